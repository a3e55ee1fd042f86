import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { noMembers } from "../../src/core/raft/configuration.ts";
import { StopCheck } from "../../src/server/stop-check.ts";
import { appFor, memberOf } from "./frontend/harness.ts";

/** Each letter is a member, and `a` is the node under test. */
type Members = Partial<Record<"voters" | "outgoing" | "wished" | "unready" | "down", string>>;

const idsOf = (names = ""): string[] => Array.from(names, (name) => memberOf(name).member);

async function createCheck({ voters, outgoing, wished, unready = "", down = "" }: Members) {
  const members = Array.from("abcde", (name) =>
    memberOf(name, { state: down.includes(name) ? "down" : "up" }),
  );
  const urls = new Map<string, string>();
  const probed: string[] = [];
  for (const { name, member } of members) {
    const server = createServer((_, response) => {
      probed.push(name);
      response.writeHead(unready.includes(name) ? 503 : 200, { "holdfast-node": name }).end();
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    urls.set(member, `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  }
  const log = vi.fn();
  const check = new StopCheck({
    self: memberOf("a").member,
    configuration: () => ({
      ...noMembers,
      voters: idsOf(voters),
      outgoing: idsOf(outgoing),
      wished: idsOf(wished),
    }),
    status: () => ({ members }),
    urlOf: (member) => urls.get(member),
    log,
  });
  const { app } = appFor(undefined, { reasonsNotToStop: () => check.reasons() });
  return { get: () => app.inject("/stopz"), check, log, probed, members };
}

describe("/stopz", () => {
  it.each<[string, Members]>([
    ["the other two voters are ready", { voters: "abc", down: "de" }],
    ["one of five voters is down", { voters: "abcde", down: "e" }],
    ["the node has no vote", { voters: "bcd", wished: "abcd", down: "bc" }],
    ["there are only two voters", { voters: "ab" }],
  ])("passes if %s", async (_, members) => {
    const { get, log } = await createCheck(members);

    expect((await get()).statusCode).toBe(200);
    expect(log).not.toHaveBeenCalled();
  });

  it.each<[string, Members, string[]]>([
    ["a connected voter is not ready", { voters: "abc", unready: "b" }, ["b"]],
    ["another node is ready at a lost voter's address", { voters: "abc", down: "b" }, ["b"]],
    ["two of five voters are down", { voters: "abcde", down: "de" }, ["d", "e"]],
    ["only a learner could complete the quorum", { voters: "abc", wished: "abcd", down: "c" }, ["c"]],
    ["the outgoing voters need the node", { voters: "abcde", outgoing: "abc", down: "c" }, ["c"]],
  ])("fails and logs why if %s", async (_, members, unready) => {
    const { get, log } = await createCheck(members);

    const response = await get();

    expect(response.statusCode).toBe(503);
    expect(log.mock.calls).toEqual([["warn", "stop-waiting", { unready, text: response.json().reasons[0] }]]);
  });

  it("passes once the missing voter is back", async () => {
    const { get, members } = await createCheck({ voters: "abc", down: "b" });
    expect((await get()).statusCode).toBe(503);

    members[1] = memberOf("b");

    expect((await get()).statusCode).toBe(200);
  });

  it("fails as soon as another voter has stopped", async () => {
    const { get, members } = await createCheck({ voters: "abc" });
    expect((await get()).statusCode).toBe(200);

    members[1] = memberOf("b", { state: "down" });

    expect((await get()).statusCode).toBe(503);
  });

  it("probes each voter once for concurrent requests", async () => {
    const { check, probed } = await createCheck({ voters: "abc" });

    await Promise.all([check.reasons(), check.reasons(), check.reasons()]);

    expect(probed.sort()).toEqual(["b", "c"]);
  });
});

/**
 * Runs the same commands and scripts against Holdfast's implementation and a real `redis-server`, if
 * installed. `UPDATE=1` records the real server's replies.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { execute } from "../../../src/server/frontend/redis/commands.ts";
import { encodeReply } from "../../../src/server/frontend/redis/resp.ts";
import {
  comparable,
  MemoryKeys,
  recordedSeeds,
  sequenceLength,
  sequenceOf,
} from "../../server/frontend/redis/sequences.ts";
import { args, keys, snippets } from "../../server/frontend/redis/snippets.ts";
import { eventually } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";

const hasRedis = ((): boolean => {
  try {
    return execFileSync("redis-server", ["--version"], { encoding: "utf8" }).includes("v=7");
  } catch {
    return false;
  }
})();

let server: ChildProcess;
let socket: Socket;

/** Sends a command and returns its raw reply, delimited by an ECHO sent right after it. */
async function send(command: readonly string[]): Promise<string> {
  const mark = "the end of this reply";
  const end = `$${mark.length}\r\n${mark}\r\n`;
  let text = "";
  const take = (bytes: Buffer): void => {
    text += bytes.toString("latin1");
  };
  socket.on("data", take);
  for (const each of [command, ["ECHO", mark]])
    socket.write(
      `*${each.length}\r\n${each.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`,
      "latin1",
    );
  while (!text.endsWith(end)) await new Promise((resolve) => socket.once("data", resolve));
  socket.off("data", take);
  return text.slice(0, -end.length);
}

describe.skipIf(!hasRedis)("compared with redis-server 7", () => {
  beforeAll(async () => {
    const [port = 0] = await freePorts(1);
    server = spawn("redis-server", ["--port", String(port), "--bind", "127.0.0.1", "--save", ""], {
      stdio: "ignore",
    });
    await eventually(
      () =>
        new Promise<boolean>((resolve) => {
          socket = connect(port, "127.0.0.1", () => resolve(true)).on("error", () => resolve(false));
        }),
      () => "redis-server is not accepting connections",
    );
  });

  afterAll(() => {
    socket.destroy();
    server.kill();
  });

  it("key commands give the same replies, including errors", async () => {
    const recorded: Record<string, readonly string[]> = {};
    for (let seed = 1; seed <= 20; seed++) {
      await send(["FLUSHALL"]);
      const space = new MemoryKeys();
      const replies: string[] = [];
      for (const command of sequenceOf(seed, sequenceLength)) {
        // Time passes in redis-server, but not in `space`. All TTLs in a sequence are multiples of 100 s.
        const theirs = comparable(await send(command)).replace(/(?<=^:)[1-9]\d*/, (number) =>
          command[0] === "TTL" ? String(Math.ceil(Number(number) / 100) * 100) : number,
        );
        expect([...command, comparable(encodeReply(execute(space, command), 2))]).toEqual([
          ...command,
          theirs,
        ]);
        replies.push(theirs);
      }
      if (recordedSeeds.includes(seed)) recorded[seed] = replies;
    }
    await compareRecord("commands.json", recorded);
  });

  it("Lua scripts that make no Redis calls return the recorded replies", async () => {
    const replies: Record<string, string> = {};
    for (const source of snippets)
      replies[source] = await send(["EVAL", source, String(keys.length), ...keys, ...args]);
    await compareRecord("scripts.json", replies);
  });
});

/**
 * Compares the replies with the recording, which stands in for redis-server on machines where it is not
 * installed.
 */
async function compareRecord(name: string, replies: object): Promise<void> {
  const file = new URL(`../../server/frontend/redis/recorded/${name}`, import.meta.url);
  if (process.env["UPDATE"] === "1") writeFileSync(file, `${JSON.stringify(replies, null, 1)}\n`);
  expect(JSON.parse(readFileSync(file, "utf8"))).toEqual(replies);
}

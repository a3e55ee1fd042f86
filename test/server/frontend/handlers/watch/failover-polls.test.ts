/** `GET /v1/cluster?afterTerm=…`, the long poll for a new leader or a silent follower. */
import { afterEach, beforeEach, expect, it } from "vitest";
import { delegate, type ServerFixture, startServer } from "../../harness.ts";

let server: ServerFixture;
let term: number;
let leader: string | undefined;
let lastContactMs: number;

beforeEach(async () => {
  [term, leader, lastContactMs] = [3, "n2", 0];
  server = await startServer({
    wrap: (node) =>
      delegate(node, {
        status: () => {
          const status = node.status();
          const members = status.members.map((one) => ({
            ...one,
            name: "n3",
            role: "follower" as const,
            lastContactMs,
          }));
          return { ...status, term, leader, members };
        },
      }),
  });
});

afterEach(() => server.close());

const poll = (query: string) => server.request("GET", `/v1/cluster?${query}`);

it("a poll for a new leader returns immediately if a newer leader is already known, and otherwise after pollMs", async () => {
  expect(await poll("afterTerm=2")).toMatchObject({ status: 200, body: { term: 3 } });
  expect(await poll("afterTerm=3&pollMs=30")).toMatchObject({ status: 200, body: { term: 3 } });
  expect(await poll("afterTerm=3&pollMs=25001")).toMatchObject({ status: 422 });
});

it("a poll for a new leader stays open during an election and returns the winner", async () => {
  const pending = poll("afterTerm=3");
  [term, leader] = [4, undefined];
  await poll("afterTerm=3&pollMs=100");

  leader = "n3";

  expect(await pending).toMatchObject({ status: 200, body: { term: 4, leader: "n3" } });
});

it("a leader poll with `member` set returns when that member stops responding, provided that a leader is known", async () => {
  const responded: string[] = [];
  const [named, other] = ["n3", "n4"].map((member) =>
    poll(`afterTerm=3&member=${member}`).finally(() => responded.push(member)),
  );
  lastContactMs = 2_400;
  await poll("afterTerm=3&pollMs=60");
  [leader, lastContactMs] = [undefined, 2_500];
  await poll("afterTerm=3&pollMs=60");
  expect(responded).toEqual([]);

  leader = "n2";

  expect(await named).toMatchObject({ status: 200, body: { term: 3, members: [{ lastContactMs: 2_500 }] } });
  expect(responded).toEqual(["n3"]);
  term = 4;
  await other;
});

it("polls for a new leader are rejected beyond the per-caller limit, and accepted again once earlier polls return", async () => {
  // The fixture allows 100 connections, of which polls get a tenth, and one caller 90% of that.
  const share = 9;
  const polls = Array.from({ length: share + 1 }, () => poll("afterTerm=3"));

  expect(await Promise.race(polls)).toMatchObject({ status: 503, body: { reason: "watchers" } });
  term = 4;

  expect((await Promise.all(polls)).filter(({ status }) => status === 200)).toHaveLength(share);
  expect(await poll("afterTerm=4&pollMs=1")).toMatchObject({ status: 200 });
});

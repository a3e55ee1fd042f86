/**
 * Tests batching of Redis commands on a real member. Each command gets its own reply, regardless of the
 * others' outcomes.
 */
import { afterEach, describe, expect, it, vi } from "vitest";
import type { Settings } from "../../../../src/core/locks/settings.ts";
import { execute } from "../../../../src/server/frontend/redis/commands.ts";
import { Keys } from "../../../../src/server/frontend/redis/keys.ts";
import { ErrorReply, ok, type RedisReply } from "../../../../src/server/frontend/redis/reply.ts";
import type { HoldfastNode } from "../../../../src/server/node/contract.ts";
import { delegate, type MemberFixture, startMember, untilStarted } from "../harness.ts";

const members: MemberFixture[] = [];

afterEach(() => {
  for (const member of members.splice(0)) member.stop();
});

const adminContext = {
  database: 0,
  caller: { grants: [{ role: "admin", names: "*" }] },
  values: [],
} as const;

async function start(
  settings: Partial<Settings> = {},
  overrides: Partial<HoldfastNode> = {},
  wallMs: () => number = () => 0,
) {
  const member = startMember(settings);
  members.push(member);
  await untilStarted(member);
  const node = delegate(member.node, overrides);
  const failures: unknown[] = [];
  const keys = new Keys({
    node: () => node,
    wallMs,
    bytesMax: 50_000,
    after: (ms, run) => void (ms === 0 ? setImmediate(run) : setTimeout(run, ms)),
    failed: (error) => failures.push(error),
  });
  const decide = (
    run: (...args: readonly string[]) => RedisReply,
    args: readonly string[] = [],
    bytes = 1,
    realm = "",
  ) =>
    new Promise<RedisReply | undefined>((resolve) => {
      const requestClass = keys.classOf(args, 0);
      keys.submit({
        realm,
        requestClass,
        queueKey: realm,
        bytes,
        decide: (space) => {
          space.begin(adminContext);
          return args.length > 0 ? execute(space, args) : run();
        },
        onReply: resolve,
        flush: () => undefined,
        drop: () => undefined,
      });
    });
  const send = (text: string) => decide(() => null, text.split(" "));
  const sendSized = (bytes: number, text: string, realm?: string) =>
    decide(() => null, text.split(" "), bytes, realm);
  return { node: member.node, keys, failures, decide, send, sendSized };
}

const firstWord = (reply: RedisReply | undefined): unknown =>
  reply instanceof ErrorReply ? reply.text.split(" ")[0] : reply;

describe("batched Redis commands", () => {
  it("see the effects of earlier commands and share one log entry", async () => {
    const { node, send } = await start();
    const before = node.staleView().revision;

    const replies = await Promise.all(
      ["SET a 1 NX", "SET a 2 NX", "INCR a", "DEL a", "GET a", "SET a 3"].map(send),
    );

    expect(replies).toEqual([ok, null, 2, 1, null, ok]);
    expect(node.staleView().revision).toBe(before + 1);
  });

  it("write no log entry if they change nothing", async () => {
    const { node, send } = await start();
    await send("SET a 1");
    const before = node.staleView().revision;

    expect(await Promise.all(["GET a", "SET a 2 NX", "EXISTS a b", "DEL b"].map(send))).toEqual([
      "1",
      null,
      1,
      0,
    ]);
    expect(node.staleView().revision).toBe(before);
  });

  it("succeed or fail individually at the cluster's claim limit", async () => {
    const { node, send } = await start({ claims: 20 });
    const commands = Array.from({ length: 50 }, (_, i) => `SET k${i} 1 NX`);

    const replies = (await Promise.all(commands.map(send))).map(firstWord);

    expect(replies.filter((reply) => reply === ok)).toHaveLength(20);
    expect(replies.filter((reply) => reply === "TRYAGAIN")).toHaveLength(30);
    expect(node.staleView().state.heldCount).toBe(20);
    expect(await Promise.all(["DEL k0", "SET new 1 NX"].map(send))).toEqual([1, ok]);
  });

  it("are re-evaluated after losing a race with an HTTP request, and are never applied twice", async () => {
    const { node, send } = await start();
    node.propose(
      {
        kind: "open-session",
        sessionId: "a-session-of-http",
        sessionRef: "0".repeat(16),
        ttlMs: 60_000,
        lockDelayMs: undefined,
        label: "",
        metadata: [],
      },
      () => undefined,
    );
    let taken = 0;
    for (let i = 0; i < 200; i++) {
      const name = `race${i}`;
      const replies = Promise.all([send("INCR count"), send(`SET ${name} 1 NX`)]);
      const resources = [{ kind: "lock", name, mode: "exclusive" }] as const;
      const terms = { lockDelayMs: undefined, maxHoldMs: undefined, minHoldMs: undefined, owner: undefined };
      const claim = { sessionId: "a-session-of-http", claimId: name, resources, waitMs: 0 };
      const held = await new Promise((resolve) => {
        // Alternate between proposing before and after the Redis commands.
        const propose = () =>
          node.propose(
            { kind: "acquire", ...claim, ...terms, metadata: [], cancelOnDisconnect: false },
            (reply) =>
              resolve(reply.kind === "applied" && "claim" in reply.outcome && reply.outcome.claim.state),
          );
        if (i % 2 === 0) propose();
        else setImmediate(propose);
      });
      const [, set] = await replies;
      if (set === ok) taken++;
      expect([i, held === "held"]).toEqual([i, set !== ok]);
    }

    expect(await send("GET count")).toBe("200");
    expect(taken).toBeGreaterThan(0);
    expect(taken).toBeLessThan(200);
  });

  it("are unaffected by an internal error in another command of the same batch", async () => {
    const { failures, decide, send } = await start();
    const bug = new TypeError("a bug");

    const replies = await Promise.all([
      send("SET a 1"),
      decide(() => {
        throw bug;
      }),
      send("GET a"),
    ]);

    expect(replies.map(firstWord)).toEqual([ok, "ERR", "1"]);
    expect(new Set(failures)).toEqual(new Set([bug]));
  });
});

describe("a Redis command gets no reply", () => {
  it("when the outcome of its log entry is unknown", async () => {
    const { send } = await start({}, { propose: (_, reply) => reply({ kind: "indeterminate" }) });

    expect(await send("SET a 1")).toBeUndefined();
  });

  it("when the node cannot confirm that its state is current", async () => {
    const { send } = await start({}, { read: (reply) => reply({ kind: "not-leader", leader: undefined }) });

    expect(await send("GET a")).toBeUndefined();
  });
});

it("Redis commands over the memory budget are rejected immediately, and the rest succeed", async () => {
  const { sendSized } = await start();

  const replies = await Promise.all(Array.from({ length: 10 }, (_, i) => sendSized(20_000, `SET k${i} v`)));

  expect(replies.map(firstWord)).toEqual([ok, ok, ...Array.from({ length: 8 }, () => "TRYAGAIN")]);
  expect(await sendSized(20_000, "GET k1")).toBe("v");
});

it("Redis commands are served round-robin by caller", async () => {
  let now = 0;
  // Each command takes so long that the remaining commands are deferred to a later batch.
  const { sendSized } = await start({}, {}, () => (now += 20));
  const completed: string[] = [];
  const track = (text: string, realm: string) => sendSized(1, text, realm).then(() => completed.push(text));

  await Promise.all([
    ...Array.from({ length: 50 }, (_, i) => track(`SET busy${i} v`, "busy")),
    track("SET a v", "other"),
    track("SET b v", "other"),
  ]);

  expect(completed.slice(0, 5)).toEqual(["SET busy0 v", "SET a v", "SET busy1 v", "SET b v", "SET busy2 v"]);
});

it("one Redis caller cannot use up the whole memory budget", async () => {
  const { sendSized } = await start();

  const busy = Array.from({ length: 100 }, (_, i) => sendSized(1_000, `SET k${i} v`, "busy"));
  const other = sendSized(1_000, "SET other v", "other");

  expect((await Promise.all(busy)).filter((reply) => reply !== ok).length).toBeGreaterThan(50);
  expect(await other).toBe(ok);
});

describe("a Redis holder", () => {
  it("is recognized by the command, or by its key's current value", async () => {
    const { keys, send } = await start();
    await Promise.all(["SET a mine", "ZADD z 1 mine"].map(send));
    const classes = {
      "pexpire a 100": "renewal",
      "DEL a": "release",
      "EVALSHA 0 1 a mine 100": "renewal",
      "EVAL x 1 z 3 mine": "renewal",
      "EVALSHA 0 1 a other 100": "ordinary",
      "EVALSHA 0 1 free mine": "ordinary",
      "SET a other NX": "ordinary",
      [`GET ${"k".repeat(600)}`]: "ordinary",
      EXEC: "ordinary",
    };

    const found = Object.keys(classes).map((text) => keys.classOf(text.split(" "), 0));

    expect(found).toEqual(Object.values(classes));
  });

  it("renews and releases while other requests use up the memory budget", async () => {
    const { send, sendSized } = await start();
    await send("SET a mine");

    const load = Array.from({ length: 100 }, (_, i) => sendSized(1_000, `SET k${i} 1 NX`));
    const replies = await Promise.all(
      ["PEXPIRE a 60000", "DELIFEQ a mine"].map((text) => sendSized(1_000, text)),
    );

    expect((await Promise.all(load)).map(firstWord)).toContain("TRYAGAIN");
    expect(replies).toEqual([1, 1]);
  });

  it("rejects a renewal that does not fit into the leader's reserve, instead of retrying it", async () => {
    const { node, send } = await start();
    await send("SET a mine");
    vi.spyOn(node, "propose").mockImplementationOnce((_, reply) =>
      reply({ kind: "overloaded", reason: "log-full" }),
    );

    expect(firstWord(await send("PEXPIRE a 60000"))).toBe("TRYAGAIN");
  });

  it("renews in a batch whose new keys the leader rejects", async () => {
    let isFull = false;
    const { node, send } = await start(
      {},
      {
        propose: (proposal, reply) =>
          isFull && proposal.kind === "change-keys" && proposal.keys.some(({ effect }) => effect === "new")
            ? reply({ kind: "overloaded", reason: "log-full" })
            : node.propose(proposal, reply),
      },
    );
    await send("SET a mine");
    isFull = true;

    const replies = await Promise.all(["SET b 1 NX", "PEXPIRE a 60000", "SET c 1 NX"].map(send));

    expect(replies.map(firstWord)).toEqual(["TRYAGAIN", 1, "TRYAGAIN"]);
  });
});

it("a command gets no reply on a node that is no longer the leader", async () => {
  const { send } = await start({}, { leaderView: () => undefined });

  expect(await send("SET a 1")).toBeUndefined();
});

it("an exception while replying drops only that connection", async () => {
  const { keys, failures, send } = await start();
  const [bug, drop] = [new Error("a bug"), vi.fn()];
  const onReply = (): never => {
    throw bug;
  };
  const request = { realm: "", requestClass: "ordinary", queueKey: "", bytes: 1 } as const;

  keys.submit({ ...request, decide: () => ok, onReply, flush: () => undefined, drop });

  expect([await send("SET a 1"), failures, drop.mock.calls.length]).toEqual([ok, [bug], 1]);
});

it("a write that exceeds the memory budget names that cause", async () => {
  const { send } = await start(
    {},
    { propose: (_, reply) => reply({ kind: "overloaded", reason: "claims" }) },
  );

  expect(await send("SET a x NX")).toMatchObject({ text: expect.stringMatching(/^TRYAGAIN .*memory limit/) });
});

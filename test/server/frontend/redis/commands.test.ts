import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { execute, type KeyEntry, type KeySpace } from "../../../../src/server/frontend/redis/commands.ts";
import { compileScript } from "../../../../src/server/frontend/redis/lua.ts";
import { ErrorReply, ok } from "../../../../src/server/frontend/redis/reply.ts";
import { encodeReply } from "../../../../src/server/frontend/redis/resp.ts";
import { runScript } from "../../../../src/server/frontend/redis/script.ts";
import { comparable, MemoryKeys, recordedSeeds, sequenceOf } from "./sequences.ts";

const recorded = JSON.parse(
  readFileSync(new URL("recorded/commands.json", import.meta.url), "utf8"),
) as Readonly<Record<string, readonly string[]>>;

it.each(recordedSeeds)("replies match those recorded from real Redis: sequence %i", (seed) => {
  const space = new MemoryKeys();
  const replies = sequenceOf(seed).map((args) => comparable(encodeReply(execute(space, args), 2)));

  expect(replies).toEqual(recorded[seed]);
});

describe("a Redis key whose name is in use over HTTP", () => {
  const names: Readonly<Record<string, KeyEntry>> = {
    held: { kind: "locked", value: "c_1", leftMs: 9_000 },
    awaited: { kind: "locked", value: "", leftMs: 700 },
    pool: { kind: "semaphore" },
  };
  const changed: string[] = [];
  const space: KeySpace = {
    get: (key) => names[key] ?? { kind: "free" },
    put: (key) => void changed.push(key),
    free: (key) => void changed.push(key),
    wallMs: () => 0,
  };
  const send = (text: string): unknown => {
    const reply = execute(space, text.split(" "));
    return reply instanceof ErrorReply ? reply.text.split(" ")[0] : reply;
  };

  it("appears held and cannot be set, changed or deleted", () => {
    expect([send("SET held x NX PX 5"), send("GET held"), send("EXISTS held"), send("PTTL held")]).toEqual([
      null,
      "c_1",
      1,
      9_000,
    ]);
    for (const change of [
      "SET held x",
      "DEL held",
      "DEL free held",
      "PEXPIRE held 5",
      "INCR held",
      "ZADD held 1 m",
    ])
      expect([change, send(change)]).toEqual([change, "LOCKED"]);
    expect([send("DELEX held IFEQ x"), send("SET held x IFEQ x PX 5")]).toEqual([0, null]);
    // This lock is free but has waiters. A multi-key script must detect the waiters before acquiring its
    // first key.
    expect([send("SET awaited x NX PX 5"), send("EXISTS awaited"), send("PTTL awaited")]).toEqual([
      null,
      1,
      700,
    ]);
    expect([send("SET pool x NX"), send("GET pool")]).toEqual(["WRONGTYPE", "WRONGTYPE"]);
    expect(changed).toEqual([]);
  });

  it("does not affect other keys", () => {
    expect(execute(space, ["SET", "free", "x", "NX", "PX", "5"])).toBe(ok);
    expect(changed).toEqual(["free"]);
  });
});

it("conditional SET and DELEX apply only if the value comparison holds", () => {
  const space = new MemoryKeys();
  const send = (text: string): string => encodeReply(execute(space, text.split(" ")), 2).trimEnd();
  const cases = [
    ["SET k me IFEQ me", "$-1"],
    ["SET k me IFNE me PX 9000", "+OK"],
    ["SET k me IFNE me", "$-1"],
    ["SET k you IFEQ other PX 5", "$-1"],
    ["SET k me PX 5000 IFEQ me", "+OK"],
    ["PTTL k", ":5000"],
    ["SET k me NX IFEQ me", "-ERR syntax error"],
    ["SET k me IFEQ", "-ERR syntax error"],
    ["DELEX k IFEQ other", ":0"],
    ["DELEX k IFNE me", ":0"],
    ["DELEX k IFDEQ 0", "-ERR syntax error"],
    ["DELEX k IFEQ", "-ERR syntax error"],
    ["DELEX k ifeq me", ":1"],
    ["DELIFEQ k me", ":0"],
    ["SET k you", "+OK"],
    ["DELIFEQ k me", ":0"],
    ["DELEX k", ":1"],
    ["ZADD k 1 m", ":1"],
    ["DELEX k IFEQ m", "-WRONGTYPE Operation against a key holding the wrong kind of value"],
  ] as const;
  for (const [text, reply] of cases) expect([text, send(text)]).toEqual([text, reply]);
});

it("a key created by KEEPTTL, INCR or ZADD has no expiry", () => {
  const leases: unknown[] = [];
  const space: KeySpace = {
    get: () => ({ kind: "free" }),
    put: (_key, _value, lease) => void leases.push(lease),
    free: () => undefined,
    wallMs: () => 0,
  };
  for (const text of ["SET k v KEEPTTL", "INCR k", "ZADD k 1 m"]) execute(space, text.split(" "));

  expect(leases).toEqual(["none", "none", "none"]);
});

it("a Redis expiry too large to store in a snapshot is rejected", () => {
  const space = new MemoryKeys();
  const send = (text: string): string => encodeReply(execute(space, text.split(" ")), 2);
  send("SET k v");

  for (const text of ["SET k v PX", "SET k v EX", "PEXPIRE k", "EXPIRE k", "EXPIREAT k"])
    expect(send(`${text} ${Number.MAX_SAFE_INTEGER}`), text).toBe("-ERR invalid expire time\r\n");
  expect(send("PTTL k")).toBe(":-1\r\n");
});

it("a Symfony lock expires at the time given by the highest score in its sorted set", () => {
  const space = new MemoryKeys();
  const call = {
    keys: ["a"],
    args: ["mine"],
    execute: (args: readonly string[]) => execute(space, args),
    work: () => undefined,
  };
  const script = compileScript(`
    local now = redis.call("TIME")
    now = now[1] * 1000 + math.floor(now[2] / 1000)
    redis.call("ZADD", KEYS[1], now + 5000, ARGV[1])
    redis.call("ZADD", KEYS[1], now + 9000, "__write__")
    redis.call("PEXPIREAT", KEYS[1], redis.call("ZREVRANGE", KEYS[1], 0, 0, "WITHSCORES")[2])
    return redis.call("PTTL", KEYS[1])`);

  expect(runScript(script, call)).toBe(9_000);
});

it("typical multi-key Lua scripts acquire and release locks", () => {
  const space = new MemoryKeys();
  const run = (source: string, keys: readonly string[], args: readonly string[]): unknown =>
    runScript(compileScript(source), {
      keys,
      args,
      execute: (args) => execute(space, args),
      work: () => undefined,
    });
  const acquire = `
    for i, key in ipairs(KEYS) do
      if redis.call("exists", key) == 1 then return 0 end
    end
    for i, key in ipairs(KEYS) do redis.call("set", key, ARGV[1], "PX", ARGV[2]) end
    return #KEYS`;
  const release = `
    local count = 0
    for i, key in ipairs(KEYS) do
      if redis.call("get", key) == ARGV[1] then count = count + redis.pcall("del", key) end
    end
    return count`;

  expect(run(acquire, ["a", "b"], ["mine", "5000"])).toBe(2);
  expect(run(acquire, ["b", "c"], ["other", "5000"])).toBe(0);
  expect(run(release, ["a", "b"], ["other"])).toBe(0);
  expect(run(release, ["a", "b"], ["mine"])).toBe(2);
  expect(run("return redis.call('HSET', KEYS[1], 'f', 1)", ["a"], [])).toEqual(
    new ErrorReply("ERR unknown command 'HSET': Holdfast supports only the commands used for locking"),
  );
});

/**
 * Tests a node's Redis replies byte for byte over a socket, and tests mutual exclusion between Redis keys and
 * HTTP locks. See `redis.test.ts` for tests with real clients and killed nodes.
 */
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { comparable, recordedSeeds, sequenceOf } from "../server/frontend/redis/sequences.ts";
import type { Cluster } from "../support/cluster.ts";
import { until } from "../support/wait.ts";
import { createTools, startShortCluster } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { request, lock, hold, name } = tools;
const sockets: Socket[] = [];

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
});

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

afterAll(() => cluster.destroy());

const encoded = (args: readonly string[]): string =>
  `*${args.length}\r\n${args.map((word) => `$${Buffer.byteLength(word, "latin1")}\r\n${word}\r\n`).join("")}`;

/** Returns the end offset of the first reply in `text`, or undefined if the reply is incomplete. */
function endOf(text: string, from = 0): number | undefined {
  const line = text.indexOf("\r\n", from);
  if (line < 0) return undefined;
  const [sign, count] = [text[from] as string, Number(text.slice(from + 1, line))];
  if (sign === "$")
    return count < 0 ? line + 2 : line + 4 + count <= text.length ? line + 4 + count : undefined;
  if (sign !== "*" && sign !== "%") return line + 2;
  let end: number | undefined = line + 2;
  for (let i = 0; i < (sign === "%" ? 2 * count : count) && end !== undefined; i++) end = endOf(text, end);
  return end;
}

class Client {
  readonly socket: Socket;
  #text = "";

  constructor() {
    this.socket = connect(Number(new URL(cluster.urls[0] as string).port), "127.0.0.1");
    this.socket.setEncoding("latin1").on("data", (text: string) => {
      this.#text += text;
    });
    this.socket.on("error", () => undefined);
    sockets.push(this.socket);
  }

  /** Sends all requests in one write and returns their replies. */
  async sendAll(requests: readonly (readonly string[])[]): Promise<readonly string[]> {
    this.socket.write(requests.map(encoded).join(""), "latin1");
    const replies: string[] = [];
    while (replies.length < requests.length) {
      await until(() => endOf(this.#text) !== undefined);
      const end = endOf(this.#text) as number;
      replies.push(this.#text.slice(0, end));
      this.#text = this.#text.slice(end);
    }
    return replies;
  }

  async send(...args: readonly string[]): Promise<string> {
    return (await this.sendAll([args]))[0] as string;
  }
}

/** Splits a reply into its protocol lines. */
const lines = (text: string): readonly string[] => text.trimEnd().split("\r\n");

const recorded = JSON.parse(
  readFileSync(new URL("../server/frontend/redis/recorded/commands.json", import.meta.url), "utf8"),
) as Readonly<Record<string, readonly string[]>>;

test.each(recordedSeeds)(
  "150 pipelined commands get the same replies that Redis would give, in order (sequence %i)",
  async (seed) => {
    const client = new Client();
    await client.send("SELECT", String(seed));

    expect((await client.sendAll(sequenceOf(seed))).map(comparable)).toEqual(recorded[seed]);
  },
);

describe("a Redis key and an HTTP lock of the same name", () => {
  test("exclude each other, and DEL grants the lock to the HTTP waiter", async () => {
    const client = new Client();
    const key = name();
    await client.send("SET", key, "me", "NX", "PX", "60000");
    const sessionId = await tools.session(60_000);
    const waiting = request("POST", `/v1/locks/${key}:acquire`, { sessionId, waitMs: 20_000 });
    await until(async () => (await lock(key))["queueLength"] === 1);

    const [deleted, again, seen] = await client.sendAll([
      ["DEL", key],
      ["SET", key, "me", "NX", "PX", "60000"],
      ["EXISTS", key],
    ]);

    expect((await waiting).body).toMatchObject({ state: "held" });
    // The HTTP waiter gets the lock ahead of the pipelined SET.
    expect([deleted, again, seen]).toEqual([":1\r\n", "$-1\r\n", ":1\r\n"]);
  });

  test("expose their holders through both interfaces", async () => {
    const client = new Client();
    const [key, held] = [name(), name()];
    await client.send("SET", key, "me", "PX", "60000");
    await hold(held);

    expect(await lock(key)).toMatchObject({
      state: "held",
      holders: [{ label: "redis", metadata: { value: "me" } }],
    });
    expect(await client.send("EXISTS", held)).toBe(":1\r\n");
    expect(await client.send("DEL", held)).toMatch(/^-LOCKED/);
  });

  test("conflict, and `holdfast run` reports the holder as a Redis client", async () => {
    const client = new Client();
    const key = name();
    await client.send("SET", key, "worker-7", "PX", "60000");

    const { code, stderr } = await tools.runInProcess([key, "-n", "--", "true"]);

    expect(code).toBe(75);
    expect(stderr).toMatch(/held by a Redis client \(value=worker-7\) for /);
  });

  test("show the key's value over HTTP as UTF-8, or as Latin-1 if it is not valid UTF-8", async () => {
    const client = new Client();
    const shown: unknown[] = [];
    for (const bytes of [Buffer.from("Jürgen ✓"), Buffer.from("ü", "latin1")]) {
      const key = name();
      await client.send("SET", key, bytes.toString("latin1"), "PX", "60000");
      const rejected = await request("POST", `/v1/locks/${key}:acquire`, {
        sessionId: await tools.session(60_000),
      });
      const [holder] = (await lock(key))["holders"] as readonly { readonly metadata: unknown }[];
      const [blocker] = rejected.body["blockedBy"] as readonly { readonly metadata: unknown }[];
      shown.push(holder?.metadata, blocker?.metadata);
    }

    const [text, other] = [{ value: "Jürgen ✓" }, { value: "ü" }];
    expect(shown).toEqual([text, text, other, other]);
  });

  test("have the same fencing token, which FENCE returns even when pipelined right after SET", async () => {
    const client = new Client();
    const key = name();
    const [, fence, other] = await client.sendAll([
      ["SET", key, "me", "NX", "PX", "60000"],
      ["FENCE", key, "me"],
      ["FENCE", key, "you"],
    ]);

    const [holder] = (await lock(key))["holders"] as readonly { readonly fence: number }[];
    expect([fence, other]).toEqual([`:${holder?.fence}\r\n`, "$-1\r\n"]);
  });

  test("report an increasing heldMs on an idle cluster, even for stale reads", async () => {
    const client = new Client();
    const key = name();
    await client.send("SET", key, "me");
    await new Promise((resolve) => setTimeout(resolve, 60));

    const { body } = await request("GET", `/v1/locks/${key}?consistency=stale`);

    expect((body["holders"] as readonly { readonly heldMs: number }[])[0]?.heldMs).toBeGreaterThan(40);
  });

  test("become free without lock-delay when the key's TTL expires", async () => {
    const client = new Client();
    const key = name();
    await client.send("SET", key, "me", "NX", "PX", "150");
    await until(async () => (await client.send("SET", key, "you", "NX", "PX", "60000")) === "+OK\r\n");

    expect(await client.send("GET", key)).toBe("$3\r\nyou\r\n");
  });
});

describe("a Redis transaction", () => {
  test("executes all queued commands atomically", async () => {
    const client = new Client();
    const key = name();
    const replies = await client.sendAll([["MULTI"], ["SET", key, "1"], ["INCR", key], ["PING"], ["EXEC"]]);

    expect(replies).toEqual([
      "+OK\r\n",
      "+QUEUED\r\n",
      "+QUEUED\r\n",
      "+QUEUED\r\n",
      "*3\r\n+OK\r\n:2\r\n+PONG\r\n",
    ]);
  });

  test("releases a lock only if the watched key is unchanged, as StackExchange.Redis expects", async () => {
    const [client, other] = [new Client(), new Client()];
    const key = name();
    const release = [["MULTI"], ["DEL", key], ["EXEC"]];
    await client.send("SET", key, "me", "NX", "PX", "60000");
    await client.sendAll([
      ["WATCH", key],
      ["GET", key],
    ]);
    await other.send("SET", key, "you");

    expect((await client.sendAll(release))[2]).toBe("$-1\r\n");
    expect((await client.sendAll([["WATCH", key], ["GET", key], ...release]))[4]).toBe("*1\r\n:1\r\n");
  });

  test("is not executed if it contains an unsupported command or is discarded", async () => {
    const client = new Client();
    const key = name();
    const replies = await client.sendAll([
      ["MULTI"],
      ["SET", key, "1"],
      ["FENCE", key, "1"],
      ["EXEC"],
      ["EXISTS", key],
    ]);
    const dropped = await client.sendAll([
      ["MULTI"],
      ["SET", key, "1"],
      ["DISCARD"],
      ["EXISTS", key],
      ["EXEC"],
    ]);

    expect([replies[3]?.split(" ")[0], replies[4]]).toEqual(["-EXECABORT", ":0\r\n"]);
    expect([dropped[3], dropped[4]?.split(" ")[0]]).toEqual([":0\r\n", "-ERR"]);
  });
});

test("Redis keys do not appear in the session list", async () => {
  const client = new Client();
  await client.send("SET", name(), "me");
  const metrics = await fetch(`${cluster.urls[0]}/metrics`);

  expect([metrics.status, (await request("GET", "/v1/sessions")).body["items"]]).toEqual([
    200,
    expect.not.arrayContaining([expect.objectContaining({ label: "redis" })]),
  ]);
});

describe("a Redis connection", () => {
  test("supports client handshake and Sentinel commands in both RESP2 and RESP3", async () => {
    const client = new Client();

    expect(await client.send("CLIENT", "SETINFO", "LIB-NAME", "x")).toBe("+OK\r\n");
    expect(await client.send("INFO")).toContain("loading:0");
    expect(await client.send("HELLO", "3", "SETNAME", "x")).toMatch(/^%7\r\n/);
    expect(await client.send("GET", name())).toBe("_\r\n");
    expect(await client.send("HELLO", "4")).toMatch(/^-NOPROTO/);
    expect(await client.send("AUTH", "x")).toMatch(/^-ERR Client sent AUTH, but no password is set/);
    const { hostname, port } = new URL(cluster.urls[0] as string);
    expect(lines(await client.send("SENTINEL", "get-master-addr-by-name", "any"))).toContain(port);
    expect(lines(await client.send("SENTINEL", "masters"))).toContain(hostname);
    // The reply must be in the format that redis-py and node-redis parse.
    expect(await client.send("SENTINEL", "MASTER", "any")).toMatch(/^%5\r\n\$4\r\nname\r\n\$3\r\nany\r\n/);
    expect(lines(await client.send("SENTINEL", "masters"))).toContain("num-other-sentinels");
    expect(await client.send("RESET")).toBe("+RESET\r\n");
    expect(await client.send("GET", name())).toBe("$-1\r\n");
  });

  test("supports SCRIPT LOAD and EVALSHA, and replies NOSCRIPT for an unknown script", async () => {
    const client = new Client();
    const text = "return {KEYS[1], ARGV[1]}";
    const unknown = await client.send("EVALSHA", "0".repeat(40), "0");
    const sha = lines(await client.send("SCRIPT", "LOAD", text))[1] as string;

    expect(unknown).toMatch(/^-NOSCRIPT/);
    expect(await client.send("EVALSHA", sha.toUpperCase(), "1", "k", "a")).toBe(
      "*2\r\n$1\r\nk\r\n$1\r\na\r\n",
    );
    expect(await client.send("SCRIPT", "EXISTS", sha, "x")).toBe("*2\r\n:1\r\n:0\r\n");
    expect(await client.send("EVAL", "while true do end", "0")).toMatch(
      /^-ERR Error compiling script: 'while'/,
    );
    expect(await client.send("EVAL", text, "3", "k")).toMatch(/^-ERR Number of keys/);
  });

  test("is closed after a protocol error", async () => {
    const client = new Client();
    const closed = new Promise((resolve) => client.socket.on("close", resolve));
    expect(await client.send("PING")).toBe("+PONG\r\n");

    client.socket.write("*1\r\nPING\r\n");

    await closed;
    expect(await new Client().send("QUIT")).toBe("+OK\r\n");
  });

  test("gets an error for a value or key that is too long", async () => {
    const client = new Client();

    expect(await client.send("SET", name(), "x".repeat(5_000))).toMatch(/^-ERR value is too long: .*4096/);
    expect(await client.send("SET", "k".repeat(600), "x")).toMatch(
      /^-ERR key name must be at most 512 bytes/,
    );
  });
});

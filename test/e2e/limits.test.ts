/**
 * Goes through the tables of docs/reference/limits.md: reaches each limit, checks the operator's signal, applies
 * each remedy as it is written there, and checks that the rejected work then succeeds.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { present } from "../../src/base/assert.ts";
import { readManual, spansIn } from "../support/manual.ts";
import { until } from "../support/wait.ts";
import { type Body, type Config, LimitedNode } from "./limited-node.ts";

interface Scenario {
  readonly config?: Config;
  /** Uses up the capacity. */
  fill?(node: LimitedNode): Promise<unknown>;
  /** Restores the load that a restart ends. */
  refill?(node: LimitedNode): Promise<unknown>;
  /** Rejected at the limit, and accepted after the remedy. */
  work(node: LimitedNode): Promise<Body>;
}

const sessionId = "the-session-of-this-test";
const smallMemory = { memoryBytes: 64 << 20, metadataBytes: 60_000 };
const placeholders: Readonly<Record<string, string>> = {
  N: "100",
  MS: "60000",
  NAME: "old",
  PREFIX: "item/",
  TOKEN: "app",
  TEXT: "full",
};

const open = (node: LimitedNode, body = {}) => node.send("POST /v1/sessions", body);
const setSemaphore = (node: LimitedNode, name: string) =>
  node.send(`PUT /v1/semaphores/${name}`, { capacity: 1 });
const setToken = (node: LimitedNode, name: string) =>
  node.send(`PUT /v1/tokens/${name}`, { grants: [{ role: "read", names: "*" }] });

async function acquire(node: LimitedNode, more = {}): Promise<Body> {
  await open(node, { sessionId });
  return node.send("POST /v1/claims", { sessionId, lock: `item/${randomUUID()}`, ...more });
}

const acquireAlone = async (node: LimitedNode) =>
  acquire(node, { sessionId: (await open(node))["sessionId"] });
const waiter = { sessionId, lock: "old", waitMs: 600_000, onDisconnect: "keep" };
const enqueue = (node: LimitedNode) => acquire(node, { ...waiter, pollMs: 0 });

async function underLock(node: LimitedNode, verb: string, body: object, claim = {}): Promise<Body> {
  const held = await acquire(node, claim);
  return "code" in held
    ? held
    : node.send(`POST /v1/claims/${held["claimId"]}:${verb}`, { sessionId, ...body });
}

/** A job beyond the quota runs anyway, so its warning stands for the rejection. */
async function startJob(node: LimitedNode, claim = {}): Promise<Body> {
  const body = await underLock(
    node,
    "start-attempt",
    { attemptId: "attempt-1", overdueAfterMs: 60_000 },
    claim,
  );
  const [warning] = (body["warnings"] ?? []) as readonly { readonly message: string }[];
  return warning === undefined ? body : { code: "quota", detail: warning.message };
}

const writeNote = (node: LimitedNode) => underLock(node, "note", { note: "x".repeat(60_000) });

/** Returns the first rejection, if there is one. */
async function repeat(count: number, work: () => Promise<Body>): Promise<Body> {
  for (let i = 0; i < count; i++) {
    const body = await work();
    if ("code" in body) return body;
  }
  return {};
}

async function floodWithPolls(node: LimitedNode): Promise<void> {
  await enqueue(node);
  await node.flood(1_300, `GET /v1/claims/${(await enqueue(node))["claimId"]}`);
}

async function connectClient(node: LimitedNode): Promise<Body> {
  const [response] = await once(node.write(node.head("GET /v1/whoami")), "data");
  return JSON.parse(String(response).split("\r\n\r\n")[1] ?? "");
}

/** The limits whose remedy is a command or a key of the cluster file. */
const scenarios: Readonly<Record<string, Scenario>> = {
  "quota sessions": { config: { sessions: 1 }, fill: open, work: open },
  "quota claims": { config: { claims: 1, claimsPerSession: 1 }, fill: acquireAlone, work: acquireAlone },
  "quota claimsPerSession": { config: { claimsPerSession: 1 }, fill: acquire, work: acquire },
  "quota waitersPerName": {
    config: { waitersPerName: 1 },
    fill: (node) => repeat(2, () => enqueue(node)),
    work: enqueue,
  },
  "quota semaphores": {
    config: { semaphores: 1 },
    fill: (node) => setSemaphore(node, "old"),
    work: (node) => setSemaphore(node, "new"),
  },
  "quota sessionsMax": {
    fill: (node) => node.becomeApp("--sessions-max 1").then(() => open(node)),
    work: open,
  },
  "quota claimsMax": {
    fill: (node) => node.becomeApp("--claims-max 1").then(() => acquire(node)),
    work: acquire,
  },
  "quota tokens": {
    async fill(node) {
      await setToken(node, "app");
      await Promise.all(Array.from({ length: 20 }, () => repeat(50, () => setToken(node, randomUUID()))));
    },
    work: (node) => setToken(node, "new"),
  },
  "quota jobs": { config: { jobs: 1 }, fill: (node) => startJob(node, { lock: "old" }), work: startJob },
  "quota noteBytes": {
    config: smallMemory,
    fill: (node) => repeat(100, () => writeNote(node)),
    work: writeNote,
  },
  "overloaded log-full": {
    config: { logBytes: 65_536, metadataBytes: 60_000 },
    work: (node) => repeat(20, () => writeNote(node)),
  },
  "overloaded connections": {
    config: { connections: 5 },
    work: (node) => repeat(6, () => connectClient(node)),
  },
  "overloaded requests": {
    config: smallMemory,
    fill: (node) => node.becomeApp().then(() => floodWithPolls(node)),
    refill: floodWithPolls,
    work: open,
  },
  "invalid metadataBytes": {
    config: { metadataBytes: 10 },
    work: (node) => open(node, { metadata: { a: "x".repeat(50) } }),
  },
  "invalid ttlMsMax": {
    config: { defaultTtlMs: 30_000, ttlMsMax: 30_000 },
    work: (node) => open(node, { ttlMs: 60_000 }),
  },
  "invalid waitMsMax": { config: { waitMsMax: 30_000 }, work: (node) => acquire(node, { waitMs: 60_000 }) },
  "invalid lockDelayMsMax": {
    config: { lockDelayMsMax: 30_000 },
    work: (node) => acquire(node, { lockDelayMs: 60_000 }),
  },
  "too-large bodyBytes": { config: { bodyBytes: 16_384, metadataBytes: 60_000 }, work: writeNote },
  "too-large batchBytes": {
    config: { bodyBytes: 16_384, batchBytes: 16_384 },
    work: (node) =>
      node.send("POST /v1/batch", { operations: Array(250).fill({ op: "get", claimId: "x".repeat(64) }) }),
  },
};

/** The limits of which one access token may use half. */
const halves: Readonly<Record<string, Scenario>> = {
  "quota jobs": { config: { jobs: 2 }, fill: (node) => startJob(node, { lock: "old" }), work: startJob },
  "quota noteBytes": present(scenarios["quota noteBytes"], "the scenario for notes"),
};

/** The limits that recover when the clients stop. */
const floods: Readonly<Record<string, Required<Pick<Scenario, "fill" | "work">>>> = {
  "overloaded connection": {
    fill: async (node) => node.write(node.head("GET /v1/changes?pollMs=25000").repeat(65)),
    work: connectClient,
  },
  "overloaded memory": {
    async fill(node) {
      for (let i = 0; i < 25; i++)
        node.write(node.head("POST /v1/sessions", "content-type: application/json", "content-length: 50000"));
    },
    work: (node) => open(node, { metadata: { a: "x".repeat(50_000) } }),
  },
  "overloaded watchers": {
    fill: (node) => node.flood(950, "GET /v1/changes?pollMs=25000"),
    work: (node) => node.send("GET /v1/changes?pollMs=1"),
  },
  "overloaded searches": {
    fill: (node) => node.flood(500, "GET /v1/history"),
    work: (node) => node.send("GET /v1/history"),
  },
};

/** The tests of the driver, the listener and the lock machine reach these. */
const elsewhere = [
  "overloaded claims",
  "overloaded queue",
  "overloaded buffers",
  "quota expectedWaitMs",
  "quota lostHolders",
  "quota stepsPerHold",
];

const rows = (readManual("reference/limits.md").match(/^\| `.*/gm) ?? []).map((row) => {
  const [[code = ""] = [], [limit = ""] = [], , spans = []] = row.split("|").slice(1).map(spansIn);
  return {
    key: `${code} ${limit}`,
    code,
    limit,
    remedies: spans.filter((span) => /^(holdfast |node\.)/.test(span)),
  };
});

async function expectSignal(node: LimitedNode, code: string, limit: string): Promise<void> {
  const isLoad = code === "quota" || code === "overloaded";
  if (isLoad) await until(() => new RegExp(`limit-reached.*${code}.*\\b${limit}\\b`).test(node.log));
  const series = isLoad
    ? `limit_rejections_total{code="${code}",limit="${limit}"}`
    : `problems_total{code="${code}"} 1`;
  // A scrape needs a connection too.
  if (limit === "connections") node.disconnect();
  await until(async () => (await node.metrics()).includes(series));
}

describe.each([
  ...rows
    .filter(({ key, remedies }) => remedies.length > 0 && !elsewhere.includes(key))
    .map((row) => ({ ...row, share: "all" })),
  ...rows.filter(({ key }) => key in halves).map((row) => ({ ...row, share: "half" })),
])("at $share of $key", ({ key, code, limit, remedies, share }) => {
  it.each(remedies)("work resumes after %s", async (remedy) => {
    const {
      config = {},
      fill,
      refill,
      work,
    } = present((share === "half" ? halves : scenarios)[key], `a scenario for ${key}`);
    const node = await LimitedNode.start(config);
    if (share === "half") await node.becomeApp();
    await fill?.(node);
    const rejection = await work(node);
    expect(rejection).toMatchObject({ code });
    if (share === "half") expect(rejection["detail"]).toMatch(/\bapp\b/);
    expect(remedies).toEqual(expect.arrayContaining([...spansIn(String(rejection["detail"]))]));
    await expectSignal(node, code, limit);

    if (remedy.startsWith("node.")) {
      const name = remedy.slice("node.".length);
      await node.restart({ [name]: 64 * present(config[name], name) });
      await refill?.(node);
    } else await node.cli(remedy.replace(/\b[A-Z]+\b/g, (word) => present(placeholders[word], word)));

    expect(await work(node)).not.toHaveProperty("code");
  });
});

it.each(rows.filter(({ key }) => key in floods))(
  "at $key, work resumes when the flood stops",
  async ({ key, code, limit }) => {
    const { fill, work } = present(floods[key], key);
    const node = await LimitedNode.start(smallMemory);
    await fill(node);
    await expectSignal(node, code, limit);

    node.disconnect();

    await until(async () => !("code" in (await work(node))));
  },
);

it("failover polls resume when other watchers stop", async () => {
  const node = await LimitedNode.start({ connections: 100 });
  const poll = "GET /v1/cluster?afterTerm=1000&pollMs=";
  await node.flood(50, `${poll}25000`);
  expect(await node.send(`${poll}1`)).toMatchObject({ code: "overloaded", max: 10 });
  await expectSignal(node, "overloaded", "watchers");

  node.disconnect();

  await until(async () => !("code" in (await node.send(`${poll}1`))));
});

it("Redis keys have the same signal and remedy as other claims", async () => {
  const node = await LimitedNode.start({ claims: 1, claimsPerSession: 1 });
  const socket = node.write("");
  const send = async (...words: readonly string[]): Promise<string> => {
    socket.write(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`);
    return String(await once(socket, "data"));
  };
  await send("AUTH", node.token);
  await send("SET", "a", "x", "NX");
  expect(await send("SET", "b", "x", "NX")).toContain("TRYAGAIN");
  await expectSignal(node, "quota", "claims");

  await node.cli("holdfast cluster settings set claims 100");

  expect(await send("SET", "b", "x", "NX")).toBe("+OK\r\n");
});

it("the manual lists these limits, and no others", () => {
  expect(rows.map(({ key }) => key).sort()).toEqual(
    [...Object.keys({ ...scenarios, ...floods }), ...elsewhere].sort(),
  );
});

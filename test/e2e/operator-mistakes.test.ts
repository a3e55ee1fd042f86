/**
 * Runs every row of `mistakes.ts` against the built CLI. The exit code must be exact, with JSON output too.
 * The message must give the problem, its location and the fix, without a stack trace. All rows share one
 * cluster, whose nodes are stopped one by one.
 */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type CliResult, endAll, run } from "../cli/process.ts";
import { type Cluster, type ClusterNode, eventually } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { shareOf } from "../support/scale.ts";
import { leakedInternalsOf, type Mistake, mismatchesOf, mistakes } from "./mistakes.ts";
import { createTools, startShortCluster } from "./run-harness.ts";

let cluster: Cluster;
/**
 * Values for the `$name` placeholders. A placeholder that is not listed here expands to a file in the
 * cluster's directory.
 */
const placeholders = new Map<string, string>();
const foreignServers: Server[] = [];

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true });
  await cluster.ready(node("n3"));
  writeClusterFiles();
  await startForeignServers();
  await makeDirectories();
  await makeClaims();
});

afterAll(async () => {
  await endAll();
  for (const server of foreignServers) server.close();
  await cluster.destroy();
});

describe("the error message checker", () => {
  const row = { code: 64, wrong: "is not a number", where: "--wait", remedy: "pass one" };
  const right = { code: 64, signal: null, stdout: "", stderr: "--wait is not a number: pass one\n" };

  it("accepts a correct result", () => {
    expect(mismatchesOf(right, row)).toEqual([]);
  });

  it.each([
    ["a different exit code", { ...right, code: 1 }, row],
    ["termination by a signal", { ...right, code: null, signal: "SIGABRT" }, row],
    ["a message that omits what is wrong", { ...right, stderr: "--wait: pass one" }, row],
    ["a message that omits the location", { ...right, stderr: "is not a number: pass one" }, row],
    ["a message that omits the remedy", { ...right, stderr: "--wait is not a number" }, row],
    ["a row with an empty expectation", right, { ...row, remedy: "" }],
    ["a stack trace", { ...right, stderr: `${right.stderr}    at main (file:///main.js:3:9)\n` }, row],
    ["output that contains `undefined`", { ...right, stdout: "name undefined" }, row],
  ])("rejects %s", (_what, result, expected) => {
    expect(mismatchesOf(result, expected)).toHaveLength(1);
  });

  it("rejects a message on the wrong stream", () => {
    expect(mismatchesOf(right, { ...row, stream: "stdout" })).toHaveLength(3);
  });
});

it("the table of operator mistakes has unique names and non-empty expectations", () => {
  const rows = Object.values(mistakes).flat();

  expect(new Set(rows.map(({ mistake }) => mistake)).size).toBe(rows.length);
  for (const { mistake, wrong, where, remedy } of rows) {
    expect(Math.min(wrong.length, where.length, remedy.length), mistake).toBeGreaterThan(0);
    expect(wrong.includes(remedy), mistake).toBe(false);
  }
});

describe("without a cluster, the CLI", () => testAll(mistakes.alone));

describe("with three nodes running, the CLI", () => testAll(mistakes.serving));

describe("with n3 stopped, the CLI", () => {
  beforeAll(async () => {
    await node("n3").stop();
    await cluster.leader();
  });

  testAll(mistakes["without-n3"]);
});

describe("with quorum lost, the CLI", () => {
  beforeAll(async () => {
    await node("n2").kill();
    await untilLeaderless();
  });

  testAll(mistakes["without-quorum"]);
});

function testAll(rows: readonly Mistake[]): void {
  const slow = new Set(shareOf(rows.filter(({ needsProcess }) => needsProcess)));
  it.each(rows.map((row) => [row.mistake, row] as const))(
    "the CLI explains this operator mistake: %s",
    async (_mistake, row) => {
      const args = row.args.map(expand);
      const text = execute(args, row);
      // Two processes on the same data directory would conflict, so run them one after the other.
      const isExclusive = /^(server|init|doctor|log|dev)$/.test(row.args[0] ?? "");
      if (isExclusive) await text;
      const runsJson = row.needsProcess !== true || slow.has(row);
      const json = runsJson ? execute(["-o", "json", ...args], row) : undefined;
      const [textResult, jsonResult] = await Promise.all([text, json]);

      const { wrong, where, remedy } = row;
      const expected = { ...row, wrong: expand(wrong), where: expand(where), remedy: expand(remedy) };
      expect(mismatchesOf(textResult, expected), JSON.stringify(textResult)).toEqual([]);
      if (jsonResult !== undefined)
        expect(jsonMismatchesOf(jsonResult, row), JSON.stringify(jsonResult)).toEqual([]);
    },
  );
}

function execute(args: readonly string[], row: Mistake): Promise<CliResult> {
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join(","), ...row.environment };
  return run(args, { environment, inProcess: row.needsProcess !== true });
}

/**
 * Checks the exit code. Also checks that the last output line is JSON, unless the row tests an invalid output
 * format.
 */
function jsonMismatchesOf({ code, stdout, stderr }: CliResult, row: Mistake): readonly string[] {
  const mismatches = code === row.code ? [] : [`exit code ${code} instead of ${row.code}`];
  if (row.args.includes("-o")) return mismatches;
  const last = `${stdout}\n${stderr}`.trim().split("\n").at(-1) ?? "";
  try {
    JSON.parse(last);
  } catch {
    mismatches.push(`not JSON: ${last}`);
  }
  return [...mismatches, ...leakedInternalsOf(`${stdout}\n${stderr}`)];
}

/** Expands `$name` placeholders. Uppercase names such as `$HOLDFAST_SEQUENCER` are left unchanged. */
function expand(text: string): string {
  return text.replace(/\$([a-z][a-z0-9.-]*[a-z0-9])/g, (_, name: string) => {
    return placeholders.get(name) ?? join(cluster.directory, name);
  });
}

function node(id: string): ClusterNode {
  return cluster.node(id);
}

function pathOf(name: string): string {
  return join(cluster.directory, name);
}

const sound = [
  "clusterName: example",
  "members:",
  "  - { id: n1, peer: 127.0.0.1:7410, http: 127.0.0.1:7400 }",
  "  - { id: n2, peer: 127.0.0.1:7411, http: 127.0.0.1:7401 }",
];

function writeClusterFiles(): void {
  const edit = (from: string, to: string) => sound.map((line) => line.replace(from, to));
  const files: Readonly<Record<string, readonly string[]>> = {
    sound,
    unclosed: ["clusterName: example", "members: ["],
    sentence: ["hello world"],
    empty: [],
    "wrong-type": [...sound, "timing: { heartbeatMs: 1s }"],
    "out-of-range": [...sound, "settings: { lockDelayMsMax: -1 }"],
    "unknown-key": [...sound, "timing: { tikMs: 50 }"],
    "duplicate-key": [...sound, "clusterName: again"],
    "duplicate-id": edit("id: n2", "id: n1"),
    "duplicate-port": edit("7411", "7410"),
    "bad-port": edit("127.0.0.1:7401", "127.0.0.1:74010"),
    url: edit("127.0.0.1:7401", "http://127.0.0.1:7401"),
    open: edit("127.0.0.1:7401", "10.0.0.1:7401"),
  };
  for (const [name, lines] of Object.entries(files))
    writeFileSync(pathOf(`${name}.yaml`), lines.map((line) => `${line}\n`).join(""));
  writeFileSync(pathOf("binary.yaml"), Buffer.from([0x89, 0x50, 0x4e, 0x47]));
}

/** Sets up local addresses that either have an unrelated service listening or have no listener. */
async function startForeignServers(): Promise<void> {
  const members = [...readFileSync(cluster.configPath, "utf8").matchAll(/peer: (\S+:\d+)/g)];
  placeholders.set("node", new URL(node("n1").url).host);
  placeholders.set("n1-port", new URL(node("n1").url).port);
  placeholders.set("n3-http", new URL(node("n3").url).host);
  placeholders.set("peer", members[0]?.[1] ?? "");
  placeholders.set("n3-peer", members[2]?.[1] ?? "");
  const servers: Readonly<Record<string, Server>> = {
    website: createHttpServer((_, response) => response.end("<html>It works!</html>")),
    "other-api": createHttpServer(({ method }, response) => {
      response.writeHead(method === "GET" ? 200 : 404, { "content-type": "application/json" });
      response.end('{"message":"hello"}');
    }),
    silent: createServer(ignoreErrors),
    ssh: createServer((socket) => void ignoreErrors(socket).end("SSH-2.0-OpenSSH_9.6\r\n")),
  };
  const ports = await freePorts(Object.keys(servers).length + 1);
  for (const [index, [name, server]] of Object.entries(servers).entries()) {
    const port = ports[index] ?? 0;
    await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
    foreignServers.push(server.unref());
    placeholders.set(name, `127.0.0.1:${port}`);
  }
  placeholders.set("nobody", `127.0.0.1:${ports.at(-1)}`);
}

function ignoreErrors(socket: Socket): Socket {
  return socket.on("error", () => {}).unref();
}

/** Creates intact and damaged copies of n3's data directory, then restarts n3. */
async function makeDirectories(): Promise<void> {
  mkdirSync(pathOf("folder"));
  mkdirSync(pathOf("full"));
  writeFileSync(pathOf("full/letter.txt"), "dear");
  await node("n3").stop();
  for (const name of ["copy", "lost", "damaged"])
    cpSync(node("n3").dataPath, pathOf(name), { recursive: true });
  node("n3").start();
  rmSync(pathOf("lost/store"), { recursive: true });
  const log = join(
    pathOf("damaged/store"),
    readdirSync(pathOf("damaged/store")).find((name) => name.endsWith(".log")) ?? "",
  );
  const bytes = readFileSync(log);
  const middle = Math.floor(bytes.length / 3);
  bytes.writeUInt8(bytes.readUInt8(middle) ^ 0x10, middle);
  writeFileSync(log, bytes);

  const yaml = readFileSync(cluster.configPath, "utf8");
  const [http, peer] = await cluster.spareAddresses(2);
  writeFileSync(pathOf("twin.yaml"), `${yaml}\nlisten: { http: "${http}", peer: "${peer}" }\n`);
  writeFileSync(pathOf("other.yaml"), yaml.replace("clusterName: example", "clusterName: other"));
  for (const [config, data] of [
    ["cluster.yaml", "fresh"],
    ["other.yaml", "elsewhere"],
  ] as const)
    await mustRun("init", "--config", pathOf(config), "--id", "n3", "--data", pathOf(data));
  await cluster.ready(node("n3"));
}

/** Creates a held lock, a held semaphore of capacity 3, and a session that holds neither. */
async function makeClaims(): Promise<void> {
  const [holder, other] = ["h".repeat(24), "o".repeat(24)] as const;
  for (const id of [holder, other]) await mustRun("session", "create", "--id", id, "--ttl", "1h");
  await mustRun("semaphore", "set", "three", "--capacity", "3");
  const { request } = createTools(() => cluster);
  const held = await request("POST", "/v1/locks/held:acquire", { sessionId: holder });
  const one = await request("POST", "/v1/semaphores/three:acquire", { sessionId: holder, permits: 1 });
  expect([held.status, one.status]).toEqual([200, 200]);
  placeholders.set("claim", String(held.body["claimId"]));
  placeholders.set("other-session", other);
}

async function mustRun(...args: readonly string[]): Promise<CliResult> {
  const result = await run(args, { environment: { HOLDFAST_ENDPOINTS: cluster.urls.join(",") } });
  expect(result.code, result.stderr).toBe(0);
  return result;
}

/** Waits until n1 has noticed that there is no leader. */
async function untilLeaderless(): Promise<void> {
  const check = async (): Promise<boolean> => {
    const response = await fetch(`${node("n1").url}/v1/cluster`);
    return ((await response.json()) as { readonly leader?: unknown }).leader === undefined;
  };
  await eventually(check, () => "n1 still reports a leader");
}

/**
 * Sends random requests to three nodes that run with a small heap. The requests vary in size and protocol,
 * and use every kind of token or none. No node may crash, and a well-behaved client must keep making
 * progress, which is impossible while other tests starve the nodes of CPU.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { WebSocket } from "ws";
import { createPrng, type Prng } from "../../../../src/base/prng.ts";
import { type CliResult, run, startFile } from "../../../cli/process.ts";
import { Cluster } from "../../../support/cluster.ts";
import { root } from "../../../support/root.ts";
import { scaled } from "../../../support/scale.ts";
import { testSeed as seed } from "../../../support/seed.ts";
import { pause } from "../../../support/wait.ts";
import { encoded } from "./harness.ts";
import { bytesOf, requestOf } from "./requests.ts";

const attackMs = scaled(120_000);
const security = "security: { anonymous: admin, open: true }";

/** Maximum number of bytes sent over one WebSocket connection. */
const frameBytesMax = 4_000_000;

let cluster: Cluster;
let sentBytes = 0;
const tokens = new Map<string, string | undefined>([["none", undefined]]);

beforeAll(async () => {
  cluster = await Cluster.create({ edit: (yaml) => `${yaml}\n${security}\n` });
  const before = process.env["NODE_OPTIONS"];
  process.env["NODE_OPTIONS"] = "--max-old-space-size=256";
  for (const node of cluster.nodes) node.start();
  if (before === undefined) delete process.env["NODE_OPTIONS"];
  else process.env["NODE_OPTIONS"] = before;
  await cluster.leader();
  const grants = { app: "acquire:app/", reader: "read:*", late: "acquire:app/", other: "acquire:other/" };
  for (const [name, grant] of Object.entries(grants)) {
    const file = join(cluster.directory, `${name}.token`);
    const expires = name === "late" ? ["--expires", "1s"] : [];
    const args = ["token", "set", name, grant, ...expires, "--to", file, "--endpoint", cluster.urls.join()];
    expect(await run(args)).toMatchObject({ code: 0 });
    tokens.set(name, readFileSync(file, "utf8").trim());
  }
  const yaml = readFileSync(cluster.configPath, "utf8");
  writeFileSync(cluster.configPath, yaml.replace(security, "security: { anonymous: none, open: true }"));
  for (const node of cluster.nodes) node.signal("SIGHUP");
});

afterAll(() => cluster.destroy());

function startBystander(): Promise<CliResult> {
  const script = join(root, "test/server/frontend/listener/bystander.mjs");
  const environment = {
    HOLDFAST_ENDPOINTS: cluster.urls.join(),
    HOLDFAST_TOKEN: tokens.get("other") as string,
  };
  return startFile(process.execPath, [script, String(attackMs)], { environment }).ended;
}

interface Attack {
  readonly random: Prng;
  readonly url: URL;
  readonly token: string | undefined;
  readonly sessions: readonly string[];
}

function overHttp({ random, url, token, sessions }: Attack): Promise<void> {
  const { method, path, body } = requestOf(random, sessions);
  const headers = {
    ...(body === undefined ? {} : { "content-type": "application/json" }),
    ...(token === undefined ? {} : { "holdfast-token": token }),
  };
  return new Promise((resolve) => {
    // Do not use an HTTP agent, because it can leave a write error unhandled. A node may respond before
    // reading the whole request, and the agent then pools the connection mid-write.
    const options = { method, headers, timeout: 1_000, agent: false };
    const sent = request(new URL(path, url), options, (response) => {
      response.resume().on("close", resolve);
    });
    sent.on("timeout", () => sent.destroy()).on("error", () => resolve());
    sent.on("close", resolve);
    const text = body === undefined ? undefined : JSON.stringify(body);
    sentBytes += path.length + (text?.length ?? 0);
    sent.end(text);
  });
}

/** Pipelines many requests behind a blocking request, so that responses pile up on the node. */
async function overPipelinedHttp({ url, token = "", sessions }: Attack): Promise<void> {
  const socket = connect(Number(url.port), url.hostname);
  socket.on("error", () => undefined).resume();
  const headers = `Host: 127.0.0.1\r\nHoldfast-Token: ${token}\r\nContent-Type: application/json\r\n`;
  const body = JSON.stringify({ sessionId: sessions[0], waitMs: 60_000 });
  const wait = `POST /v1/locks/app%2F1:acquire HTTP/1.1\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`;
  const all = wait + `GET /v1/locks?limit=1000 HTTP/1.1\r\n${headers}\r\n`.repeat(60);
  sentBytes += all.length;
  socket.write(all);
  await pause(1_000);
  socket.destroy();
}

/** Some of these clients repeat one request, and some do not read the responses. */
async function overFrames({ random, url, token, sessions }: Attack): Promise<void> {
  const headers = token === undefined ? {} : { "holdfast-token": token };
  const socket = new WebSocket(new URL("/v1/connect", url).href.replace("http", "ws"), { headers });
  socket.on("error", () => undefined);
  await new Promise((resolve) => socket.on("open", resolve).on("close", resolve));
  const isPaused = random.between(0, 1) === 0;
  if (isPaused) socket.pause();
  const count = random.pick([1, 10, 200]);
  const first = requestOf(random, sessions);
  const isSame = random.between(0, 1) === 0;
  for (let n = 1; n <= count && socket.readyState === WebSocket.OPEN; n++) {
    const frame = JSON.stringify({ n, ...(isSame ? first : requestOf(random, sessions)) });
    if (n * frame.length > frameBytesMax) break;
    sentBytes += frame.length;
    socket.send(frame);
  }
  await pause(isPaused ? 1_000 : 200);
  socket.terminate();
}

async function overRedis({ random, url, token }: Attack): Promise<void> {
  const socket = connect(Number(url.port), url.hostname);
  socket.on("error", () => undefined);
  if (random.between(0, 4) > 0) socket.resume();
  if (token !== undefined) socket.write(encoded("AUTH", token));
  for (let i = 0; i < 5 && !socket.destroyed; i++) {
    const bytes = bytesOf(random);
    sentBytes += bytes.length;
    socket.write(bytes, "latin1");
  }
  await pause(300);
  socket.destroy();
}

/** Scrapes one node's metrics. */
async function metricsOf(
  url: string,
): Promise<{ readonly turnMs: number; readonly cpuMs: number; readonly heapBytes: number }> {
  const headers = { "holdfast-token": tokens.get("reader") as string };
  const text = await (await fetch(`${url}/metrics`, { headers })).text();
  const sumOf = (pattern: RegExp): number =>
    [...text.matchAll(pattern)].reduce((sum, [, value]) => sum + 1_000 * Number(value), 0);
  return {
    turnMs: sumOf(/^holdfast_event_loop_delay_seconds\{quantile="1"\} (.*)$/gm),
    cpuMs: sumOf(/^holdfast_cpu_seconds_total\{.*\} (.*)$/gm),
    heapBytes: sumOf(/^holdfast_heap_used_bytes (.*)$/gm) / 1_000,
  };
}

it("no client can crash a node or prevent other clients from acquiring locks", async () => {
  const bystander = startBystander();
  const untilMs = performance.now() + attackMs;
  let attacks = 0;
  const attackers = [overHttp, overHttp, overPipelinedHttp, overFrames, overRedis, overRedis].flatMap(
    (attack, protocol) =>
      [...tokens].map(async ([name, token], i) => {
        const random = createPrng(seed, `${protocol} ${name}`);
        const sessions = Array.from({ length: 5 }, (_, n) => `session-of-${name}-${n}-here`);
        while (performance.now() < untilMs) {
          await attack({ random, url: new URL(cluster.urls[(i + protocol) % 3] as string), token, sessions });
          attacks++;
        }
      }),
  );
  await Promise.all(attackers);
  const crashOutput = cluster.nodes
    .filter(({ isRunning }) => !isRunning)
    .map(({ stderr }) => stderr.slice(-2_000));
  expect(crashOutput).toEqual([]);
  const metrics = await Promise.all(cluster.urls.map(metricsOf));
  const { code, stdout, stderr } = await bystander;

  const turns = metrics.map(({ turnMs }) => Math.round(turnMs));
  const cpuMs = metrics.reduce((sum, each) => sum + each.cpuMs, 0);
  const heaps = metrics.map(({ heapBytes }) => Math.round(heapBytes / 1e6));
  const cost = `${Math.round(cpuMs / (sentBytes / 1e6))} ms of node CPU time per MB sent`;
  console.log(
    `all protocols, seed ${seed}: ${attacks} attacks, longest turns ${turns} ms, heaps ${heaps} MB, ${cost}; ${stdout.trim()}`,
  );
  expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  const { locks, lost } = JSON.parse(stdout) as { readonly locks: number; readonly lost?: string };
  expect(lost).toBeUndefined();
  expect(locks).toBeGreaterThan(0);
});

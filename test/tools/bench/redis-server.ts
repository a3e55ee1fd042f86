/**
 * A `--beside` command that runs `redis-server` with every write synced. The load is the same as for
 * Holdfast's Redis listener. The argument selects the connection mode: `redis` for one connection per client,
 * or `redis-shared` for a single shared connection.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../support/ports.ts";
import type { WindowRequest } from "./beside.ts";
import { type LoadEvent, type PairsSpec, pause } from "./spec.ts";

const load = fileURLToPath(new URL("./load/main.js", import.meta.url));
const via = process.argv[2] === "redis-shared" ? "redis-shared" : "redis";
let serial = 0;

function send(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

async function measure(port: number, { clients, warmupMs, windowMs }: WindowRequest): Promise<object> {
  const target = { endpoint: `127.0.0.1:${port}`, library: "", prefix: `window-${++serial}` };
  const spec: PairsSpec = { work: "pairs", via, clients, warmupMs, windowMs, ...target };
  const child = spawn(process.execPath, [load, JSON.stringify(spec)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  for await (const line of createInterface({ input: child.stdout })) {
    const event = JSON.parse(line) as LoadEvent;
    if (event.kind === "failed") return { error: event.text };
    if (event.kind !== "pairs") continue;
    const { pairs, elapsedMs, acquireMs, pairMs, cpuMicros } = event.result;
    const pairsPerSecond = (pairs / elapsedMs) * 1_000;
    return { pairsPerSecond, acquireMs, pairMs, clientCpuMicrosPerPair: cpuMicros / pairs };
  }
  return { error: "the load process returned no result" };
}

async function start(directory: string): Promise<{ readonly server: ChildProcess; readonly port: number }> {
  const [port = 0] = await freePorts(1);
  const log = ["--appendonly", "yes", "--appendfsync", "always", "--save", "", "--dir", directory];
  const server = spawn("redis-server", ["--port", `${port}`, "--bind", "127.0.0.1", ...log], {
    stdio: "ignore",
  });
  for (let tries = 0; tries < 200; tries++) {
    const socket = connect(port, "127.0.0.1");
    const isListening = await new Promise((resolve) => {
      socket.on("connect", () => resolve(true)).on("error", () => resolve(false));
    });
    socket.destroy();
    if (isListening) return { server, port };
    await pause(50);
  }
  throw new Error("redis-server is not responding");
}

const directory = mkdtempSync(join(tmpdir(), "holdfast-redis-"));
const { server, port } = await start(directory);
const version = /v=(\S+)/.exec(spawnSync("redis-server", ["--version"], { encoding: "utf8" }).stdout)?.[1];
const connections = via === "redis" ? "a connection for each client" : "one connection for all clients";
send({ description: `one node, not replicated, append-only file synced always, ${connections}`, version });
for await (const line of createInterface({ input: process.stdin }))
  send(await measure(port, JSON.parse(line) as WindowRequest));
server.kill();
rmSync(directory, { recursive: true, force: true });

/**
 * A built-in driver: `node peers/main.js OPTIONS`, with OPTIONS as JSON. Runs one system's servers and responds
 * to the benchmark's requests, like a `--beside` command. When its stdin closes, even during a measurement,
 * it kills its processes, removes their files and exits.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { FailoverRequest, IdleRequest, WindowRequest } from "../beside.ts";
import { measureIdleCores } from "../processes.ts";
import { runFailoverRound } from "./failover-round.ts";
import type { DriverOptions } from "./launch.ts";
import { LoadProcess } from "./load-process.ts";
import { createPrivateNetwork, loopback } from "./network.ts";
import { Servers } from "./servers.ts";
import { systems } from "./systems.ts";
import { measureWindow, type Testbed } from "./windows.ts";

type DriverRequest = WindowRequest | FailoverRequest | IdleRequest;

const { name, data, isIsolated } = JSON.parse(process.argv.at(-1) ?? "") as DriverOptions;
const system = systems[name];
const servers = new Servers(system, isIsolated ? await createPrivateNetwork(system.nodes) : loopback);
const testbed: Testbed = { system, servers, load: new LoadProcess(system.load) };
const directory = mkdtempSync(join(data, "holdfast-bench-"));

// Also runs after an uncaught exception.
process.on("exit", () => {
  testbed.load.kill();
  void servers.kill();
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});
process.on("SIGINT", shutDown).on("SIGTERM", shutDown);
createInterface({ input: process.stdin })
  .on("line", (line) => respond(handleRequest(JSON.parse(line) as DriverRequest)))
  .on("close", shutDown);
respond(start());

async function start(): Promise<object> {
  await servers.start(directory);
  return {
    description: system.description,
    version: system.version(),
    workloads: [...system.workloads, "idle"],
  };
}

async function handleRequest(request: DriverRequest): Promise<object> {
  await testbed.load.closed(45_000);
  if (request.workload === "W4") return runFailoverRound(testbed, request);
  if (request.workload === "idle")
    return { idleCores: await measureIdleCores(servers.pids, request.windowMs) };
  return measureWindow(testbed, request);
}

function respond(response: Promise<object>): void {
  void response
    .catch((error: unknown) => ({ error: error instanceof Error ? error.message : String(error) }))
    .then((line) => process.stdout.write(`${JSON.stringify(line)}\n`));
}

function shutDown(): void {
  void servers.kill().then(() => process.exit(0));
}

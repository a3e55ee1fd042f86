/**
 * The load process for the TypeScript library in the checkout given as the argument, or without one for the Redis
 * protocol. See spec.ts.
 */
import { createInterface } from "node:readline";
import { runCycles } from "./cycles.ts";
import { runFailover } from "./failover.ts";
import { connectToRedis } from "./redis.ts";
import type { LoadEvent, LoadSpec, LockClient } from "./spec.ts";

const [, , checkout] = process.argv;
const library: { createHoldfast(options: object): LockClient } | undefined =
  checkout && (await import(`${checkout}/lib/index.js`));
const connected: LockClient[] = [];
const emit = (event: LoadEvent): void => console.log(JSON.stringify(event));

for await (const line of createInterface({ input: process.stdin })) {
  const spec = JSON.parse(line) as LoadSpec;
  const scheme = spec.work === "cycles" && spec.tls ? "https" : "http";
  const endpoints = spec.endpoints.map((endpoint) => `${scheme}://${endpoint}`);
  const connect = (): LockClient =>
    library?.createHoldfast({ endpoints, ttlMs: spec.ttlMs }) ?? connectToRedis(endpoints.join());
  const isShared = spec.work === "cycles" && spec.shared;
  const clients = Array.from({ length: spec.clients }, (_, i) => (connected[isShared ? 0 : i] ??= connect()));
  const run = spec.work === "cycles" ? runCycles(spec, clients, emit) : runFailover(spec, clients, emit);
  run.catch((error: unknown) => emit({ kind: "failed", text: String(error) }));
}
process.exit(0);

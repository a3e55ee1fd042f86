/** Measures one window of W1a, W2 or W3 on a driver's system. */
import type { WindowRequest } from "../beside.ts";
import { Meter } from "../load-run.ts";
import { figuresOf } from "../pairs-runs.ts";
import type { BesideRow } from "../result.ts";
import type { CyclesSpec } from "../spec.ts";
import { distribution } from "../stats.ts";
import type { LoadProcess } from "./load-process.ts";
import type { Servers } from "./servers.ts";
import type { System } from "./system.ts";

/** A running system and its load process. */
export interface Testbed {
  readonly system: System;
  readonly servers: Servers;
  readonly load: LoadProcess;
}

let serial = 0;

/**
 * Resolves before the clients have closed. ZooKeeper's client sleeps under a JVM-wide lock when it closes, so
 * 256 clients take about 15 s, which can overlap the other systems' windows.
 */
export async function measureWindow(
  { system, servers, load }: Testbed,
  { workload, ...request }: WindowRequest,
): Promise<Omit<BesideRow, "clients" | "round">> {
  const leader = await servers.leader();
  const spec: CyclesSpec = {
    ...request,
    work: "cycles",
    // As for Holdfast's clients, no request takes a hop through a follower.
    endpoints: servers.endpoints.slice(leader, leader + 1),
    isContended: workload !== "W1a",
    ttlMs: 30_000,
    prefix: `window-${++serial}`,
  };
  const meter = new Meter({ cluster: servers }, load.pid);
  load.send(system.translate?.(spec) ?? spec);
  for (;;) {
    const event = await load.next(spec.warmupMs + spec.windowMs + 45_000);
    if (event.kind === "start") meter.start();
    if (event.kind === "end") meter.end();
    if (event.kind === "pairs" || event.kind === "contended") return figuresOf(event.result, meter.usage());
    if (event.kind !== "samples") continue;
    const result = {
      pairs: event.pairMs.length,
      elapsedMs: event.elapsedMs,
      acquireMs: distribution(event.acquireMs),
      pairMs: distribution(event.pairMs),
      cpuMicros: meter.usage().loadCpuMicros ?? 0,
    };
    return figuresOf(result, meter.usage());
  }
}

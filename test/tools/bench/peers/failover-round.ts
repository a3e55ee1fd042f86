/**
 * One round of W4 on a driver's system: starts the clients, injects a fault into the leader, waits until every
 * client has recovered, and heals the cluster for the next round.
 */

import { pause } from "../../../support/wait.ts";
import type { FailoverRequest } from "../beside.ts";
import { gapsOf, hasRecovered } from "../gaps.ts";
import { libraryUrl } from "../pairs-runs.ts";
import type { FailoverRepetition } from "../result.ts";
import type { LoadProcess } from "./load-process.ts";
import type { Testbed } from "./windows.ts";

/** Holdfast's default, used for the sessions of every system. */
const ttlMs = 15_000;
const pauseMs = 10;

let serial = 0;
let settledAtMs = 0;

export async function runFailoverRound(
  { servers, load }: Testbed,
  { fault, clients, attemptMs, warmupMs, boundMs }: FailoverRequest,
): Promise<FailoverRepetition> {
  await pause(Math.max(0, settledAtMs - Date.now()));
  const { endpoints } = servers;
  const prefix = `failover-${++serial}`;
  load.send({ work: "failover", library: libraryUrl, endpoints, clients, ttlMs, attemptMs, pauseMs, prefix });
  const log = new GrantLog(load, clients);
  await log.readUntil(() => log.times.every((own) => own.length > 0), Date.now() + boundMs);
  if (log.times.some((own) => own.length === 0))
    throw new Error("a client acquired no lock before the fault");
  // The random part keeps the fault from always falling at the same point between two heartbeats.
  await pause(warmupMs + 100 * Math.random());
  const leader = await servers.leader();
  servers.inject(fault, leader);
  const faultMs = Date.now();
  await log.readUntil(() => log.times.every((own) => hasRecovered(own, faultMs)), faultMs + boundMs);
  load.send("stop");
  // TCP backs off exponentially, so a connection may stay silent for as long again as it was interrupted.
  if (fault === "drop") settledAtMs = Date.now() + Math.min(5_000, Date.now() - faultMs);
  // If the clients are stuck, the next round starts a new load process.
  await Promise.all([servers.heal(fault, leader), load.closed(5_000).catch(() => load.kill())]);
  return {
    ...gapsOf(log.times, { faultMs, endedMs: log.atMs, boundMs }),
    failedAttempts: log.failedAttempts,
    acquires: log.times.reduce((sum, own) => sum + own.length, 0),
  };
}

/** Accumulates the load process's `grants` events. */
class GrantLog {
  /** The times of each client's grants. */
  readonly times: readonly number[][];
  /** The log is complete up to this time. */
  atMs = 0;
  failedAttempts = 0;
  readonly #load: LoadProcess;

  constructor(load: LoadProcess, clients: number) {
    this.#load = load;
    this.times = Array.from({ length: clients }, () => []);
  }

  async readUntil(isDone: () => boolean, deadlineMs: number): Promise<void> {
    while (!isDone() && this.atMs < deadlineMs) {
      const event = await this.#load.next(30_000);
      if (event.kind !== "grants") continue;
      for (const [client, atMs] of event.grants) this.times[client]?.push(atMs);
      this.atMs = event.atMs;
      this.failedAttempts = event.failedAttempts;
    }
  }
}

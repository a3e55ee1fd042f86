/**
 * W4 for Holdfast: library clients that keep acquiring and releasing their own locks while the leader fails.
 * The clients only report the time of each grant. The driver injects the fault and ends the round.
 */

import { pause } from "../../../support/wait.ts";
import { type FailoverSpec, type Grant, type LoadEvent } from "../spec.ts";
import type { Library, LibraryClient } from "./library.ts";

/** State shared by all clients of a round. */
interface Round {
  readonly spec: FailoverSpec;
  /** The grants since the last report. */
  readonly grants: Grant[];
  failedAttempts: number;
  isOver: boolean;
}

/** Runs until `stopped` resolves. Rejects if a fencing token does not increase. */
export async function runFailover(
  spec: FailoverSpec,
  stopped: Promise<unknown>,
  emit: (event: LoadEvent) => void,
): Promise<void> {
  const { createHoldfast } = (await import(spec.library)) as Library;
  const endpoints = spec.endpoints.map((endpoint) => `http://${endpoint}`);
  // The event loop never blocks here, so the clients need no renewal thread.
  const clients = Array.from({ length: spec.clients }, () =>
    createHoldfast({ endpoints, ttlMs: spec.ttlMs, maxStallMs: 0 }),
  );
  const round: Round = { spec, grants: [], failedAttempts: 0, isOver: false };
  const reports = setInterval(() => {
    const { grants, failedAttempts } = round;
    emit({ kind: "grants", grants: grants.splice(0), atMs: Date.now(), failedAttempts });
  }, 100);
  const loops = Promise.all(clients.map((client, index) => loop(client, index, round)));
  await Promise.race([loops, stopped]);
  round.isOver = true;
  clearInterval(reports);
  await loops;
  await Promise.all(clients.map((client) => client.close()));
}

async function loop(client: LibraryClient, index: number, round: Round): Promise<void> {
  const { prefix, attemptMs, pauseMs } = round.spec;
  let abandoned = 0;
  let fence = 0;
  const handleFailure = async (): Promise<undefined> => {
    abandoned++;
    fence = 0;
    round.failedAttempts++;
    await pause(pauseMs);
  };
  while (!round.isOver) {
    const name = `${prefix}/${index}-${abandoned}`;
    const lock = await client.lock(name, { signal: AbortSignal.timeout(attemptMs) }).catch(handleFailure);
    if (lock === undefined) continue;
    round.grants.push([index, Date.now()]);
    if (lock.fence <= fence) throw new Error(`fence ${lock.fence} of ${name} after ${fence}`);
    fence = lock.fence;
    // The library retries a release itself.
    await lock.release().catch(handleFailure);
  }
}

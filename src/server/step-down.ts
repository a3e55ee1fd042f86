/**
 * Transfers leadership before a leader shuts down, and keeps serving until the transfer completes. In-flight
 * requests finish, new ones are redirected to the successor, and no client has to wait for an election.
 */
import type { Logger } from "../base/logger.ts";
import type { NodeDriver } from "./node/host.ts";

/** The interval between checks for a new leader. */
const pollMs = 10;

export interface HandOverOptions {
  readonly self: string;
  /** If the transfer has not succeeded after this time, Raft aborts it and an election follows. */
  readonly electionTimeoutMs: number;
  readonly log: Logger;
  readonly isFailed: () => boolean;
}

export async function handOver(
  driver: NodeDriver,
  { self, electionTimeoutMs, log, isFailed }: HandOverOptions,
): Promise<void> {
  const result = driver.transferLeadership(undefined);
  if (result.kind !== "started") {
    const why = result.kind === "refused" ? result.reason : "this node is no longer the leader";
    return log("info", "no-hand-over", { why });
  }
  const startedMs = performance.now();
  const isDone = (): boolean => {
    const { leader, members } = driver.status();
    const isAlone = members.every(({ name, state }) => name === self || state === "down");
    return (leader !== undefined && leader !== self) || isAlone || isFailed();
  };
  while (!isDone() && performance.now() - startedMs < 2 * electionTimeoutMs)
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  const { leader } = driver.status();
  log("info", "handed-over", { leader, ms: Math.round(performance.now() - startedMs) });
}

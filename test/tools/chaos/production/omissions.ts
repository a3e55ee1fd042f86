/**
 * Bounds the holds that a node may count as omitted instead of recording them. The manual promises a record for
 * the first 600 short claims of a stream in each minute (docs/guides/history.md). The bound assumes the worst
 * case, in which all names share one stream.
 */
import { type Hold, type Ledger, type Task, ttlMs } from "./ledger.ts";

const shortPerMinute = 600;
/** A short claim takes under a second of cluster time, which can run slower than the application's clock. */
const shortWorkMsMax = 2_000;
/** How far the ledger's time of a result can be from the end of its claim. */
const slackMs = 2_000;

export function mayBeShort({ workMs }: Task): boolean {
  return workMs <= shortWorkMsMax;
}

/** Returns how many of these short holds the rate limit cannot explain. `claimsOf` is an upper bound. */
export function countWronglyOmitted(
  ledger: Ledger,
  omitted: readonly Hold[],
  claimsOf: (task: Task) => number,
): number {
  const claims = shortClaimsByMinute(ledger, claimsOf);
  let count = 0;
  for (const { task, begin } of omitted) {
    const minute = minutesOf(begin.ms, endMsOf(task)).find((one) => (claims.get(one) ?? 0) > shortPerMinute);
    if (minute === undefined) count++;
    else claims.set(minute, (claims.get(minute) ?? 0) - 1);
  }
  return count;
}

/** Returns the most short claims that can have ended in each minute. */
function shortClaimsByMinute(ledger: Ledger, claimsOf: (task: Task) => number): Map<number, number> {
  const claims = new Map<number, number>();
  for (const task of ledger.tasks.values()) {
    if (!mayBeShort(task) && task.holds.at(-1)?.end?.state === "finished") continue;
    const endMs = endMsOf(task);
    for (const minute of minutesOf(endMs, endMs))
      claims.set(minute, (claims.get(minute) ?? 0) + claimsOf(task));
  }
  // The tenant is not in the ledger. Its claims are short only if a disconnect cancels a flood's waiters.
  for (const { name, fromMs, toMs } of ledger.events.values())
    if (name === "flood")
      for (const minute of minutesOf(fromMs, (toMs === Infinity ? fromMs : toMs) + ttlMs))
        claims.set(minute, Infinity);
  return claims;
}

function endMsOf({ result, instance, sent }: Task): number {
  return (result ?? instance.exited ?? sent).ms;
}

function minutesOf(fromMs: number, toMs: number): readonly number[] {
  const first = Math.floor((fromMs - slackMs) / 60_000);
  const last = Math.floor((Math.max(fromMs, toMs) + slackMs) / 60_000);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

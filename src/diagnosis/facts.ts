/** What a diagnosis knows, which node reported it, and how much of the cluster that covers. Pure. */
import { allNames, isAllowed } from "../api/access.ts";
import type { ClusterView, JobsView, JobView, LockView, SemaphoreView, WhoamiView } from "../api/types.ts";
import { listed } from "./format.ts";

export type NamedView = LockView | SemaphoreView;

/** A wait or a delay needs attention from this length on. */
export const longWaitMs = 60_000;

export interface NameFacts {
  readonly item: NamedView;
  /** Resources with waiters, which may include the sessions of this one's holders. */
  readonly awaited?: readonly NamedView[] | undefined;
  /** True if the clock that decides whether a job is overdue may be wrong. */
  readonly isClockSuspect?: boolean;
  /** Undefined unless the lock is a monitored job. */
  readonly job?: JobView | undefined;
  /** True if the source is out of contact with a leader, so that anything may have changed since. */
  readonly isStale?: boolean;
}

export interface ClusterFacts {
  /** One node's view. */
  readonly cluster: ClusterView;
  /** The members that responded when all were queried. Undefined if the others were not queried. */
  readonly responders?: readonly string[] | undefined;
}

export interface AttentionFacts extends ClusterFacts {
  /** The first page, which starts with the overdue and failing jobs. */
  readonly jobs?: JobsView | undefined;
  /** The names that may need attention. */
  readonly names: readonly NameFacts[];
  readonly awaited?: NameFacts["awaited"];
  /** The resource with the most waiters, among those with the longest waits. */
  readonly longestQueue?: NamedView | undefined;
  /** Sentences that say what was not checked. */
  readonly omitted: readonly string[];
}

/** Returns the names and prefixes that a caller may read. */
export function scopeOf({ grants }: WhoamiView): readonly string[] {
  return [...new Set(grants.filter(({ role }) => isAllowed(role, "read")).map(({ names }) => names))];
}

/** Returns undefined if the scope hides nothing. */
export function describeScope(scope: readonly string[]): string | undefined {
  if (scope.includes(allNames)) return undefined;
  return scope.length === 0
    ? "Jobs and locks were not checked, which requires the read role."
    : `You may read only ${listed(scope)}, so other jobs and locks were not checked.`;
}

export function kindOf(item: NamedView): "lock" | "semaphore" {
  return "lock" in item ? "lock" : "semaphore";
}

const normalEnds: ReadonlySet<string> = new Set(["released", "session-closed"]);

/** For a lock in lock-delay, returns true if the last holder may still assume that it holds the lock. */
export function isAfterLoss(item: NamedView): boolean {
  if (!("lock" in item) || item.handBacks?.length) return true;
  return item.delayedBy === undefined || !normalEnds.has(item.delayedBy.reason);
}

/**
 * How earlier lock machine versions differ from the newest one. A stored log must replay to the outcomes that its clients
 * were given, so every old rule stays. No other file compares a version with a number
 * (docs/internals/decisions.md#7-versions-and-rolling-upgrades).
 */

/**
 * The version of release 0.8.0. A node admits no peer that lacks it, and a leader serves nothing below it. Only stored data
 * can be older.
 */
export const floorVersion = 14;

/** For each old rule, the first version without it. */
const replacedIn = {
  /** The state hash does not cover the version. */
  hashOmitsVersion: 2,
  /** A membership change gives sessions the same grace period as a leader change. */
  membershipGivesGrace: 3,
  /** Ended claims and their rejections keep their metadata. */
  endedClaimsKeepMetadata: 4,
  /** Redis keys count only against the cluster's quota of claims. */
  keysHaveNoTokenQuota: 4,
  /** A session ID that starts with `as.` has no special meaning. */
  lacksNamedHolders: 5,
  lacksDeadlockDetection: 5,
  ttlIsAtMostOneDay: 5,
  /** An expired claim at the head of one queue holds up the grants in other queues. */
  dueClaimStallsQueues: 6,
  /** A named holder's clients cannot wait concurrently. */
  namedHolderWaitsOnce: 7,
  /** `nightly ` and `nightly` are different resources. */
  resourceNamesAreUntrimmed: 7,
  /** The names of Redis keys and of notes may have whitespace around their segments. */
  keyAndNoteNamesAreUntrimmed: 9,
  /** A snapshot does not record the claim that caused a named holder's hand-back. */
  barrierOmitsClaim: 9,
  /** A progress note that equals a job's key marks that job as done. */
  progressNoteCountsAsKey: 10,
  lacksAcks: 11,
  endedSessionsKeepMetadata: 11,
  /** The members' divergence check never covers the whole state. */
  lacksWholeStateCheck: 11,
  /** A job's run records no attempt ID, key or host. */
  runsOmitDetails: 12,
  /** The hand-back after a revoke or kill does not last one lock-delay beyond the lease. */
  handBackEndsWithLease: 13,
  /** The deadlock search spends steps on holders and waiters that lead nowhere, and so misses some cycles. */
  deadlockSearchIsUnindexed: 14,

  // While these apply, a member may run 0.8.0. The leader must then propose no command or field that it lacks.
  lacksStepLeases: 15,
  lacksRaiseFence: 15,
  /** A restore advances the fencing token counter before the bootstrap, whatever the clock says. */
  restoreAlwaysLeaps: 15,
  /** A retried open must match the first try's TTL, even if neither specified one. */
  retriedOpenComparesDefaultTtl: 15,
  /** `forget-claims` takes only claims with numbered IDs. */
  keepsFreeFormClaims: 15,
  /** A named holder's unacknowledged loss is pruned with the other ended sessions. */
  lossesArePruned: 15,
  /** A canceled grant that no client has seen counts as a named holder's loss. */
  unseenGrantIsLoss: 15,
  /** A job's key is also the lock's note, and clients check and record it through the note routes. */
  jobKeyIsNote: 15,
  /** Work under a job's lock counts for the job even if it was not declared. */
  undeclaredRunsCount: 15,
  /** A scheduled run supersedes no earlier one, and a skipped run can change the schedule. */
  staleRunsKeepWaiting: 15,
  /** A claim's capacity must match even one that an operator has set, but only on arrival. */
  setCapacityMustMatch: 15,
} as const;

/** A flag is true if that old rule applies. */
export type OldRules = Readonly<Record<keyof typeof replacedIn, boolean>>;

const byVersion = Array.from({ length: Math.max(...Object.values(replacedIn)) }, (_, version) =>
  rulesAt(version),
);
const none = rulesAt(Infinity);

export function oldRulesOf({ version }: { readonly version: number }): OldRules {
  return byVersion[version] ?? none;
}

function rulesAt(version: number): OldRules {
  return Object.fromEntries(
    Object.entries(replacedIn).map(([rule, first]) => [rule, version < first]),
  ) as OldRules;
}

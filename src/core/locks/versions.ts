/**
 * The lock machine version that introduced each feature. The leader raises the version once all members
 * support the newer one (docs/internals/decisions.md#7-versions-and-rolling-upgrades).
 */

/** First version with `kill-gone-session`. */
export const killGoneVersion = 2;

/** First version with `minHoldMs`. */
export const minHoldVersion = 3;

/** First version with access tokens. */
export const tokensVersion = 3;

/** First version with Redis keys. */
export const keysVersion = 3;

/** First version that records which token opened a session and enforces per-token quotas. */
export const sharesVersion = 4;

/** First version with `revoke`. */
export const revokeVersion = 5;

/** First version with atomic multi-resource claims. */
export const severalVersion = 5;

/** First version with named holders. */
export const namesVersion = 5;

/** First version in which a newer claim can supersede a waiting one (`latest`). */
export const latestVersion = 5;

/** First version with slot numbers for permits. */
export const slotsVersion = 5;

/** First version with deadlock detection. */
export const deadlocksVersion = 5;

/**
 * First version in which an expired claim at the head of one queue does not hold up grants in other queues.
 */
export const allQueuesVersion = 6;

/**
 * First version in which a named holder is a single owner whose processes can wait concurrently. This version
 * also trims names, so `nightly ` means `nightly`.
 */
export const oneHolderVersion = 7;

/** First version with lock notes and `latestNumber`. */
export const notesVersion = 8;

/** First version that disallows whitespace around name segments in new Redis keys and notes. */
export const trimmedNamesVersion = 9;

/** First version whose snapshots record the claim that caused a named holder's hand-back. */
export const barrierClaimsVersion = 9;

/** First version that records `--once` keys, reserves space for notes, and lets operators remove notes. */
export const onceVersion = 9;

/** First version in which a progress note that equals a job's key does not mark that job as done. */
export const progressNotesVersion = 10;

/** First version in which a release can carry an exit code. */
export const exitCodeVersion = 10;

/** First version with job outcomes, monitored jobs and standbys. */
export const jobsVersion = 11;

/** First version in which clients can acknowledge ended claims. */
export const acksVersion = 11;

/** First version in which members compare the whole of a small state. */
export const wholeStateCheckVersion = 11;

/** First version in which a token's name may exceed 64 characters, or contain `%`. */
export const longTokenNamesVersion = 11;

/** First version in which an operator can identify a hold, or its hand-back, by fencing token. */
export const revokeByFenceVersion = 12;

/** First version in which ended sessions keep no metadata. */
export const bareTombstonesVersion = 11;

/** First version with `forget-claims`. */
export const forgetClaimsVersion = 12;

/** First version in which attempts have IDs, and jobs can have schedules. */
export const attemptsVersion = 12;

/** First version in which the hand-back after a revoke or kill lasts one lock-delay beyond the lease. */
export const delayedHandBackVersion = 13;

/** First version in which the deadlock search spends no steps on holders and waiters that lead nowhere. */
export const indexedSearchVersion = 14;

/** First version in which all members rank a wrong clock as worse than low memory. */
export const clockRankVersion = 14;

/** First version with step leases. */
export const stepLeasesVersion = 15;

/** First version that keeps a named holder's unacknowledged loss apart from the other ended sessions. */
export const keptLossesVersion = 15;

/** First version in which a grant that no client has seen is not a named holder's loss. */
export const unseenGrantsVersion = 15;

/** First version in which a retried open that specifies no TTL matches any TTL. */
export const defaultTtlVersion = 15;

/** First version with `raise-fence`. */
export const raiseFenceVersion = 15;

/** First version in which `forget-claims` can take claims with free-form IDs. */
export const forgetFreeFormVersion = 15;

/** First version that keeps a job's keys apart from the note, and checks and records them with the attempt. */
export const jobKeysVersion = 15;

/** First version in which work that is not declared as a job does not count for it. */
export const declaredRunsVersion = 15;

/** First version in which a scheduled run supersedes earlier ones, and a skipped run cannot change the schedule. */
export const staleRunsVersion = 15;

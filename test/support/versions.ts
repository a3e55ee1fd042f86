/** The lock machine version that introduced each feature, for models and generators that cover old versions. */

/** First version with `kill-gone-session`. */
export const killGoneVersion = 2;

/** First version with `minHoldMs`. */
export const minHoldVersion = 3;

/** First version with access tokens. */
export const tokensVersion = 3;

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

/** First version with lock notes and `latestNumber`. */
export const notesVersion = 8;

/** First version that records `--once` keys, reserves space for notes, and lets operators remove notes. */
export const onceVersion = 9;

/** First version with job outcomes, monitored jobs and standbys. */
export const jobsVersion = 11;

/** First version in which clients can acknowledge ended claims. */
export const acksVersion = 11;

/** First version in which an operator can identify a hold, or its hand-back, by fencing token. */
export const revokeByFenceVersion = 12;

/** First version with `forget-claims`. */
export const forgetClaimsVersion = 12;

/** First version in which attempts have IDs, and jobs can have schedules. */
export const attemptsVersion = 12;

/** First version with step leases. */
export const stepLeasesVersion = 15;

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

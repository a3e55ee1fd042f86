/**
 * The library's interface to the CLI and the bridges: sessions, claims and jobs.
 * The CLI imports only the three `cli-*` modules and the public client, and each command loads only what it needs.
 */
export { type AcquireResult, holdOfOwner } from "./acquire.ts";
export type { AcquireRequest } from "./acquire-request.ts";
export { createClaims, failureOf, noResponseOf } from "./claims.ts";
export { createElapsedClock, type ElapsedClock } from "./elapsed-clock.ts";
export { type Hold, hasResource, type Lock } from "./hold.ts";
export { checkJob, type Job, type JobHold, recordJob } from "./jobs.ts";
export type { ClaimStatus, LeaseEnd, LeaseOver, Revoke } from "./lease.ts";
export { acquireByLongPoll, endClaim, getClaim } from "./long-poll.ts";
export { type JobReport, releaseWithReport, reportStep, startJob } from "./run-reports.ts";
export { type BaseSessionOptions, ClientSession, isScopedClaim } from "./session.ts";

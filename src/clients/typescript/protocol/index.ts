/** The entry point for the CLI and the bridges: the requests for claims, notes, jobs and changes. */

export { follow, type LongPollGet, orderedChanges, pollChanges } from "./changes.ts";
export { createClaims, failureOf, noResponseOf } from "./claims.ts";
export {
  type OutcomeReport,
  type ReportLimits,
  releaseWithReport,
  reportStep,
  startJobTimeoutMs,
} from "./job-reports.ts";
export { closeNamed, namedOwnerId, namedSessionId } from "./named-session.ts";
export { olderLeader, writeNote } from "./notes.ts";
export { sendWithFallback } from "./older-nodes.ts";
export { checkOnce, type NoteHold, type OnceMarker, recordOnce } from "./once-keys.ts";

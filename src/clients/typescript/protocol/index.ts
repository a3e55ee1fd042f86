/** The entry point for the CLI and the bridges: the requests for claims, notes, outcomes and changes. */

export { follow, type LongPollGet, orderedChanges, pollChanges } from "./changes.ts";
export { createClaims, failureOf, noResponseOf } from "./claims.ts";
export { closeNamed, namedOwnerId, namedSessionId } from "./named-session.ts";
export { isUnsupported, type NoteHold, olderLeader, writeNote } from "./notes.ts";
export { sendWithFallback } from "./older-nodes.ts";
export {
  type OutcomeReport,
  type ReportLimits,
  releaseWithReport,
  reportStep,
} from "./outcome-reports.ts";

/** The entry point for the CLI and the bridges: the requests for claims, notes, outcomes and changes. */

export { follow, type LongPollGet, orderedChanges, pollChanges } from "./changes.ts";
export { createClaims, failureOf, noResponseOf } from "./claims.ts";
export { closeNamed, namedOwnerId, namedSessionId } from "./named-session.ts";
export { type NoteHold, writeNote } from "./notes.ts";
export {
  type OutcomeReport,
  type ReportLimits,
  releaseWithReport,
  reportStep,
} from "./outcome-reports.ts";

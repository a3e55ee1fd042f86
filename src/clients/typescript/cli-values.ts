/**
 * The library's interface to the CLI: values, errors and response parsers. Nothing here does I/O.
 * The CLI imports only the three `cli-*` modules and the public client, and each command loads only what it needs.
 */
export { ClosedError, HoldfastError, LockLostError, NotAcquiredError, RefusedError } from "./errors.ts";
export { olderLeader } from "./notes.ts";
export {
  isOnlyPermits,
  type LockResource,
  namesIn,
  type PermitsResource,
  type RequestedResources,
  requestedResources,
  resourcesIn,
  wantedName,
  withoutRepeats,
} from "./resources.ts";
export {
  fieldErrorsOf,
  isInvalidField,
  type ProblemBody,
  parseObject,
  parseProblem,
  problemOf,
  type RawResponse,
  viewOf,
} from "./responses.ts";

/** The entry point for the CLI and the bridges: errors, resources and response parsers. */
export { defaultLabel } from "./default-label.ts";
export { keyLockOf, keysPrefixOf } from "./divide-names.ts";
export {
  ClosedError,
  expectView,
  HoldfastError,
  LockLostError,
  NotAcquiredError,
  RefusedError,
} from "./errors.ts";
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
  type ApiResponse,
  type ClaimResponse,
  fieldErrorsOf,
  isInvalidField,
  type PartialProblem,
  parseClaim,
  parseProblem,
  problemOf,
  type RawResponse,
  unknownFieldOf,
  viewOf,
} from "./responses.ts";

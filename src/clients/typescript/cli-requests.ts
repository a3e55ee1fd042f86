/**
 * The library's interface to the CLI and the bridges: sending requests to a cluster.
 * The CLI imports only the three `cli-*` modules and the public client, and each command loads only what it needs.
 */
export { deriveController, sleep, untilAborted } from "./abort.ts";
export { type ApiRequest, type ApiResponse, classify } from "./attempt.ts";
export { follow, type LongPollGet, orderedChanges, pollChanges } from "./changes.ts";
export { caFor, tokenFor } from "./credentials.ts";
export { defaultLabel } from "./default-label.ts";
export { hostTrusting, machineHost, randomHex } from "./host.ts";
export { exchange, open, readResponse } from "./http.ts";
export { lookup } from "./lookup.ts";
export { closeNamed, namedSessionId, ownerOf } from "./named-session.ts";
export { writeNote } from "./notes.ts";
export { formatNoResponse, NoResponse } from "./request-failures.ts";
export { createRequests, learnEveryMs, type Requests, type RequestsOptions } from "./requests.ts";

/** The entry point for the CLI and the bridges: HTTP, WebSocket, credentials, clocks and timers. */

export { deriveController, sleep, untilAborted } from "./abort.ts";
export { classify } from "./classify.ts";
export { createConnectedHost } from "./connection.ts";
export { caFor, reloadCa, reloadToken, tokenFor } from "./credentials.ts";
export { createElapsedClock, type ElapsedClock } from "./elapsed-clock.ts";
export { type ClientHost, hostTrusting, machineHost, randomHex } from "./host.ts";
export { exchange, open, readResponse } from "./http.ts";
export { lookup } from "./lookup.ts";

/** GET /v1/whoami: returns the caller's identity and permissions, so that a client can verify its token. */
import type { Exchange } from "../exchange.ts";
import { expiryOf } from "./tokens.ts";

export function whoami(exchange: Exchange<"whoami">): void {
  const { name, id, grants, expiresWallMs, workload } = exchange.request.caller;
  const identity =
    name === undefined ? undefined : { name, id, ...(workload && { subject: workload.subject }) };
  exchange.respond(200, { ...identity, grants, ...expiryOf(expiresWallMs) });
}

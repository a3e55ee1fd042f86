/** The entry point for the CLI and the bridges: sessions and their leases. */
export { type FinishResult, retryUntilFinal } from "./finishing.ts";
export type { ClaimStatus, LeaseEnd, LeaseOver, Revoke } from "./lease.ts";
export { type BaseSessionOptions, ClientSession, isRunClaim, type SessionOptions } from "./session.ts";

/**
 * Index of revoked holds in their grace period, by session, so that each renewal can report them. Derived
 * from the claims.
 */
import type { Claim, MachineState } from "./records.ts";

export function addRevoked({ revoked }: MachineState, claim: Claim): void {
  const known = revoked.get(claim.session);
  if (known === undefined) revoked.set(claim.session, new Set([claim]));
  else known.add(claim);
}

export function dropRevoked({ revoked }: MachineState, claim: Claim): void {
  const known = revoked.get(claim.session);
  known?.delete(claim);
  if (known?.size === 0) revoked.delete(claim.session);
}

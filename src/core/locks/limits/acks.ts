/**
 * Forgets the ended claims that their clients have acknowledged (Raft §6.3), which keeps the state small. Only
 * numbered claims qualify, because `Session.forgottenUpTo` still rejects their delayed duplicates.
 *
 * Deviates: a client lists its finished claims instead of its lowest unfinished one, because one long hold or
 * wait would keep all later claims remembered.
 */
import { present } from "../../../base/assert.ts";
import { ordinalOf, recordForgotten } from "../endings.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { Claim, MachineState, ReadableState, Session } from "../records.ts";

/** Returns the number with which the client may acknowledge this claim, if it may. */
export function ackOf(state: ReadableState, claim: Claim): number | undefined {
  return claim.state === "ended" && !oldRulesOf(state).lacksAcks
    ? ordinalOf(claim.session.ref, claim.id)
    : undefined;
}

/**
 * Ignores the numbers of unknown and live claims. The most recently acknowledged claims stay for lookups: all
 * sessions together keep as many as one session may have remembered.
 */
export function acknowledgeClaims(state: MachineState, session: Session, acks: readonly number[]): void {
  const { acknowledged, table, barriers } = state;
  for (const ack of acks) {
    const id = `${session.ref}_${ack}`;
    const fence = table.rememberedFence(id, session);
    // A barrier needs its claim, to name the last holder and to end the hand-back.
    if (fence !== undefined && !barriers.has(fence)) acknowledged.add(id);
  }
  const { rememberedClaimsPerSession } = present(state.settings, "settings");
  // The work is bounded, so the set shrinks gradually after the setting is lowered.
  let excess = Math.min(2 * acks.length, acknowledged.size - rememberedClaimsPerSession);
  for (const id of acknowledged) {
    if (excess-- <= 0) return;
    recordForgotten(state, table.forget(id));
  }
}

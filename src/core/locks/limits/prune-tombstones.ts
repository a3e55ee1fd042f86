/** Forgets ended sessions, together with their remembered claims (Guarantees §2). */
import { present } from "../../../base/assert.ts";
import { forgetBeyond } from "../endings.ts";
import type { MachineState, Session } from "../records.ts";
import { detachStep, stepEnd } from "../step-leases.ts";
import { removeTombstone } from "../tombstones.ts";

/** Maximum number of expired tombstones of each kind that one entry removes. */
const pruneBatchMax = 8;

/** Removes the tombstones that are too old or too many, oldest first. */
export function pruneTombstones(state: MachineState): void {
  const { tombstoneMs, tombstones, ttlMsMax, sweepBudget } = present(state.settings, "settings");
  for (let pruned = 0; pruned < pruneBatchMax; pruned++) {
    const session = state.lostHolders.first();
    if (session === undefined || !isOlder(state, session, Math.max(ttlMsMax, tombstoneMs))) break;
    prune(state, session);
  }
  for (let pruned = 0; ; pruned++) {
    const session = state.ended.first();
    if (session === undefined) return;
    const isOld = isOlder(state, session, tombstoneMs);
    if (pruned >= (state.ended.size > tombstones ? sweepBudget : isOld ? pruneBatchMax : 0)) return;
    if (session.stepFence === undefined || stepEnd(state, session) <= state.now) prune(state, session);
    else {
      // Its step may still be working. It goes to the back, so that it does not hold up the others.
      state.ended.remove(session);
      state.ended.add(session);
      return;
    }
  }
}

function prune(state: MachineState, session: Session): void {
  removeTombstone(state, session);
  state.sessionsByRef.delete(session.ref);
  detachStep(state, session);
  forgetBeyond(state, 0, Infinity, session);
}

function isOlder({ now }: MachineState, { end }: Session, ageMs: number): boolean {
  return present(end, "end of an ended session").at + ageMs <= now;
}

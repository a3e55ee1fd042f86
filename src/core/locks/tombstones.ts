/**
 * Remembers ended sessions. A named holder with an unacknowledged loss is kept apart from the others,
 * for as long as its next step can come, so that no number of other sessions can displace it. See Guarantees §2, §9.
 */
import { present } from "../../base/assert.ts";
import { countSession, countTombstone, realmOfSession } from "./limits/memory-usage.ts";
import { oldRulesOf } from "./old-rules.ts";
import type { Outcome } from "./outcomes.ts";
import { type MachineState, type Session, tokenNameIn } from "./records.ts";

/** A realm with this many unacknowledged losses cannot use a new name. Forgetting one would hide it. */
const lostHoldersMax = 10_000;

function isKeptApart(state: MachineState, { end }: Session): boolean {
  return !oldRulesOf(state).lossesArePruned && end?.lost === "untold";
}

export function addTombstone(state: MachineState, session: Session): void {
  state.tombstones.set(session.id, session);
  countTombstone(state, session, isKeptApart(state, session), 1);
  if (!isKeptApart(state, session)) return void state.ended.add(session);
  state.lostHolders.add(session);
  state.lostHoldersByRealm.add(realmOfSession(session), session);
  countSession(state, session, 1);
}

export function removeTombstone(state: MachineState, session: Session): void {
  state.tombstones.delete(session.id);
  countTombstone(state, session, state.lostHolders.has(session), -1);
  if (!state.lostHoldersByRealm.remove(realmOfSession(session), session))
    return void state.ended.remove(session);
  state.lostHolders.remove(session);
  countSession(state, session, -1);
}

/** Records that an ended named holder has lost holds, or that one of its clients has acknowledged that. */
export function markLost(state: MachineState, session: Session, lost: "untold" | "told"): void {
  session.end = { ...present(session.end, "end of an ended session"), lost };
  if (isKeptApart(state, session) === state.lostHolders.has(session)) return;
  removeTombstone(state, session);
  addTombstone(state, session);
}

/** Moves the losses of earlier versions out of the other tombstones. Called after the version is raised. */
export function migrateLostHolders(state: MachineState): void {
  for (const session of [...state.ended].filter(({ end }) => end?.lost === "untold"))
    markLost(state, session, "untold");
}

/** Returns the rejection of a new named holder, if its realm has too many unacknowledged losses. */
export function lostHoldersQuota(
  { lostHoldersByRealm }: MachineState,
  session: Pick<Session, "id" | "realm">,
): Outcome | undefined {
  if ((lostHoldersByRealm.get(realmOfSession(session))?.size ?? 0) < lostHoldersMax) return undefined;
  const token = session.realm === undefined ? undefined : { token: tokenNameIn(session.realm) };
  return { kind: "quota", limit: "lostHolders", max: lostHoldersMax, ...token };
}

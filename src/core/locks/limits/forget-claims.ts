/**
 * Forgets remembered claims at the leader's request. Members differ in their memory and in their estimates of it, so
 * the command carries counts. `Session.forgottenUpTo` still rejects a delayed duplicate of a numbered claim. That of a
 * free-form claim is a new claim, which queues like any other (Guarantees §3).
 */
import { present } from "../../../base/assert.ts";
import type { ForgetClaimsCommand } from "../commands.ts";
import { forgetBeyond, recordForgotten } from "../endings.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { Outcome } from "../outcomes.ts";
import type { MachineState, ReadableState } from "../records.ts";

/** The most claims that each of the three steps forgets. The last two also skip up to one row per barrier. */
export const forgetCountMax = 2_000;

export function forgetClaims(
  state: MachineState,
  { count, freeFormCount = 0 }: ForgetClaimsCommand,
): Outcome {
  forgetBeyond(state, present(state.settings, "settings").rememberedClaims, forgetCountMax);
  for (const id of oldestForgettable(
    state,
    Math.min(count, forgetCountMax),
    Math.min(freeFormCount, forgetCountMax),
  )) {
    const forgotten = state.table.forget(id);
    // An ended session's `forgottenRevision` only tells a repeated kill that it may miss a barrier. This claim has none.
    const revision = forgotten.session.end === undefined ? forgotten.revision : 0;
    recordForgotten(state, { ...forgotten, revision });
  }
  return { kind: "done" };
}

/** Skips the claims with a barrier, which needs its claim to name the last holder and to end the hand-back. */
export function oldestForgettable(
  { remembered, barriers, version }: ReadableState,
  count: number,
  freeFormCount: number,
): readonly string[] {
  const isKept = (fence: number): boolean => barriers.has(fence);
  const freeForm = oldRulesOf({ version }).keepsFreeFormClaims
    ? []
    : remembered.oldestFreeForm(freeFormCount, isKept);
  return [...remembered.oldestNumbered(count, isKept), ...freeForm];
}

/**
 * Forgets remembered claims at the leader's request. Members differ in their memory and in their estimates of it, so
 * the command carries a count. Within `rememberedClaims`, only numbered claims are forgotten, because
 * `Session.forgottenUpTo` still rejects their delayed duplicates (Guarantees §3: no ghost grants).
 */
import { present } from "../../base/assert.ts";
import type { ForgetClaimsCommand } from "./commands.ts";
import { forgetBeyond, recordForgotten } from "./endings.ts";
import type { Outcome } from "./outcomes.ts";
import type { LockState } from "./records.ts";

/** Bounds each of the two steps to a few milliseconds. */
const batchMax = 2_000;

export function forgetClaims(state: LockState, { count }: ForgetClaimsCommand): Outcome {
  const { remembered, barriers, table } = state;
  forgetBeyond(state, present(state.settings, "settings").rememberedClaims, batchMax);
  // A barrier needs its claim, to name the last holder and to end the hand-back.
  const ids = remembered.oldestNumbered(Math.min(count, batchMax), (fence) => barriers.has(fence));
  for (const id of ids) recordForgotten(state, table.forget(id));
  return { kind: "done" };
}

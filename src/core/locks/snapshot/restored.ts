/**
 * Prepares a backup's state for a new cluster. In the resulting state, no session from the old cluster holds
 * or waits for anything. Cluster time resumes from the backup's value. All members that restore the same backup
 * reach the same state. The `found` command then raises the fencing token counter above all of the old cluster's tokens.
 */
import { assert } from "../../../base/assert.ts";
import { compareStrings } from "../../../base/order.ts";
import { apply, fenceLeap } from "../machine.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { MachineState } from "../records.ts";

/**
 * Prepares `state` in place. It must come from a bootstrapped cluster. Each session is killed by its own
 * entry, as if by an operator, so its locks become available once the lease and lock-delay have elapsed. The
 * state keeps the old cluster ID until the first leader replaces it with its `found` command, which precedes
 * all other commands (`hasBootstrapped`).
 */
export function prepareRestore(state: MachineState): void {
  assert(state.settings !== undefined, "only a backup of a bootstrapped cluster can be restored");
  const refs = [...state.sessions.values()].map(({ ref }) => ref).sort(compareStrings);
  for (const sessionRef of refs) {
    const { revision, now: time, wallMs } = state;
    const command = { kind: "kill-session", sessionRef, note: "restored from a backup", wallMs } as const;
    apply(state, { index: revision + 1, time, command });
  }
  if (oldRulesOf(state).restoreAlwaysLeaps) state.fence += fenceLeap;
  assert(Number.isSafeInteger(state.fence + fenceLeap), "the fencing token counter is exhausted", {
    fence: state.fence,
  });
}

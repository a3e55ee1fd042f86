/**
 * Prepares a backup's state for a new cluster. In the resulting state, no session from the old cluster holds
 * or waits for anything. Every new fencing token exceeds all of the old cluster's tokens, even those issued
 * after the backup. Cluster time resumes from the backup's value. All members that restore the same backup
 * reach the same state.
 */
import { assert } from "../../../base/assert.ts";
import { compareStrings } from "../../../base/order.ts";
import { apply } from "../machine.ts";
import type { MachineState } from "../records.ts";

/**
 * How far a restore advances the fencing token counter, to skip any tokens that the old cluster issued after
 * the backup. This allows for a million tokens per second for an hour. The new cluster's first leader raises
 * the counter further, to 2^20 times the Unix time in seconds at bootstrap, so that two restores of one
 * backup never issue the same tokens.
 */
export const fenceLeap = 2 ** 32;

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
  state.fence += fenceLeap;
  assert(Number.isSafeInteger(state.fence), "the fencing token counter is exhausted", { fence: state.fence });
}

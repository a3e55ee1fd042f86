/**
 * Checks that the indexes over packed records are consistent with the records. Production code needs no such
 * check, because it always reads and writes an index and its records together.
 */
import { assert } from "../../../src/base/assert.ts";
import { tableOf } from "../../../src/core/locks/packed/state.ts";
import type { MachineState } from "../../../src/core/locks/records.ts";

/** Throws InvariantError unless every packed claim and lock can be found by its key. */
export function checkIndexes(state: MachineState): void {
  const { held, ended } = tableOf(state);
  for (const index of [held.byId, held.byName, ended.byId])
    for (let position = 1; position <= index.size; position++) {
      const key = index.keyAt(position);
      assert(index.positionOf(key) === position, "the index finds every packed record by its key", { key });
    }
}

/**
 * Driver options for tests in which the node never takes a snapshot. The node may still fetch a snapshot into
 * `snapshotFiles`.
 */
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import type { TableOptions } from "../../../src/core/locks/packed/table.ts";
import type { NodeOptions } from "../../../src/server/node/host.ts";
import { createInlineMaker } from "../../../src/server/node/snapshot-maker.ts";
import type { SnapshotFiles } from "../../../src/server/storage/contract.ts";
import { MemoryFolder } from "../../tools/sim/memory-snapshots.ts";

export function noSnapshots(
  snapshotFiles: SnapshotFiles = new MemoryFolder().open({ later: queueMicrotask }),
  table?: TableOptions,
): Pick<NodeOptions, "snapshotFiles" | "snapshotMaker" | "start"> {
  return {
    snapshotFiles,
    snapshotMaker: createInlineMaker(snapshotFiles),
    start: { state: createLockState(table), snapshot: undefined, configuration: undefined, damaged: [] },
  };
}

/** Creates an empty lock machine state whose table keeps most claims packed. */

import { SetMap } from "../../../base/set-map.ts";
import { OrderedSet } from "../collections/ordered-set.ts";
import { DeadlineQueue } from "../deadlines.ts";
import type { MachineState } from "../records.ts";
import { PackedTable, type TableOptions } from "./table.ts";

export function createLockState(options: TableOptions = {}): MachineState {
  const table = new PackedTable(options);
  return {
    version: 1,
    settings: undefined,
    clusterId: "",
    fence: 0,
    now: 0,
    termStart: 0,
    wallMs: 0,
    revision: 0,
    sessions: new Map(),
    tombstones: new Map(),
    ended: new OrderedSet(),
    lostHolders: new OrderedSet(),
    lostHoldersByRealm: new SetMap(),
    stepLeases: new SetMap(),
    sessionsByRef: new Map(),
    table,
    claims: table.claims,
    idleHolds: table.held,
    resources: table.resources,
    remembered: table.ended,
    mayUnblock: new Set(),
    awake: [],
    settled: new Set(),
    revoked: new SetMap(),
    barriers: new Map(),
    notes: new Map(),
    jobs: new Map(),
    attempts: new Map(),
    attemptLeases: new SetMap(),
    reports: new Map(),
    acknowledged: new Set(),
    standbys: new Set(),
    tokens: new Map(),
    shares: new Map(),
    semaphoreCount: 0,
    setSemaphores: 0,
    deadlines: new DeadlineQueue(),
    ttlCounts: new Map(),
    heldCount: 0,
    waitingCount: 0,
    textLength: 0,
    recordBytes: { sessions: 0, claims: 0, barriers: 0, semaphores: 0, tokens: 0, tombstones: 0 },
    realmMemory: new Map(),
    noteBytes: 0,
    changes: [],
    budgetLeft: 0,
  };
}

/** Returns the state's table with access to its packed claims, for snapshots and invariant checks. */
export function tableOf({ table }: MachineState): PackedTable {
  return table as PackedTable;
}

/**
 * Log compaction and snapshot installation (Raft §5). `replication.ts` offers snapshots to followers. The
 * core decides which entries to discard, which snapshot to offer, and when a fetched one replaces the log. It
 * never sees the bytes: the hosts write, fetch and verify snapshots, and report when they are durable.
 *
 *   member    snapshotTaken ─▶ discard the entries up to the previous snapshot
 *   leader    a follower needs discarded entries ─▶ offer it the latest snapshot
 *   follower  offer ─▶ fetch ─▶ snapshotFetched ─▶ install, unless the log has caught up meanwhile
 */
import { assert } from "../../base/assert.ts";
import { sendMatched } from "./append.ts";
import { advanceCommit } from "./commit.ts";
import { markSnapshotInstalled } from "./durability.ts";
import { boundaryAt, chainAt, compactTo, lastIndex, resetTo, termAt } from "./log.ts";
import { compactConfigurations, installConfiguration, updateWasMember } from "./membership.ts";
import { isReachable } from "./progress.ts";
import { isLeading, type RaftState, send, trace } from "./state.ts";
import type { ConfigurationAt, LogBoundary, LogIndex, MemberId, SnapshotOffer } from "./types.ts";

/**
 * Compacts the log once a snapshot up to `last` is durable. The log then starts at the previous snapshot. Two
 * snapshots are kept, and the log continues from either without a gap (S10). Older entries are retained in
 * three cases:
 * - The host keeps those after `keepAfter` for lagging followers, if it takes snapshots often.
 * - Entries that are not yet on this member's disk must still be written, even though a majority has them.
 * - Reachable followers need the entries after the snapshot that they are fetching (S4). If the log has no
 *   capacity for those entries (`mayPin` is false), the followers are offered the latest snapshot instead.
 *   One slow follower must not stall the cluster.
 */
export function handleSnapshotTaken(
  state: RaftState,
  last: LogBoundary,
  mayPin: boolean,
  keepAfter: LogIndex,
): void {
  assert(last.index <= state.lastApplied, "a snapshot must include only applied entries", { last });
  const { snapshot, log } = state;
  // A newer snapshot has been installed in the meantime.
  if (last.index <= (snapshot ?? log.boundary).index) return;
  assert(chainAt(log, last.index) === last.chain, "the snapshot's chain hash does not match the log", {
    last,
  });
  const written = boundaryAt(log, Math.max(log.boundary.index, state.durableIndex));
  const kept = boundaryAt(log, Math.max(log.boundary.index, keepAfter));
  const boundary = lowest([kept, snapshot ?? log.boundary, written, ...(mayPin ? pinned(state) : [])]);
  if (boundary.index > log.boundary.index) compactTo(log, boundary);
  state.snapshot = last;
  compactConfigurations(state, last.index);
  // If an earlier snapshot installation has not been persisted yet, carry its flag over so that the next
  // write records both.
  const isInstalled = state.snapshotOnDisk?.isInstalled ?? false;
  state.snapshotOnDisk = { boundary: log.boundary, last, isInstalled };
  trace(state, { kind: "compact", boundary: log.boundary.index, snapshot: last.index });
}

function lowest(boundaries: readonly LogBoundary[]): LogBoundary {
  return boundaries.reduce((low, one) => (one.index < low.index ? one : low));
}

/** Returns the snapshots that reachable followers are fetching. */
function pinned(state: RaftState): readonly LogBoundary[] {
  if (!isLeading(state)) return [];
  return [...state.leading.progress.values()].flatMap((progress) =>
    progress.offered !== undefined && isReachable(state, progress) ? [progress.offered] : [],
  );
}

// ---- follower ---------------------------------------------------------------------------------------------

/**
 * Handles a snapshot offer. The caller has already made this member a follower of `from` in this term,
 * regardless of this member's previous role (S11).
 */
export function handleSnapshotOffer(state: RaftState, from: MemberId, { last, echo }: SnapshotOffer): void {
  if (fastForward(state, last)) return sendMatched(state, from, state.commitIndex, echo);
  state.outFetch = { from, last };
  send(state, from, { kind: "heartbeat-response", term: state.currentTerm, echo });
}

/**
 * Installs a fetched snapshot that is verified and durable. It contains only committed entries, so it is
 * valid regardless of the current leader.
 */
export function handleSnapshotFetched(
  state: RaftState,
  last: LogBoundary,
  configuration: ConfigurationAt,
): void {
  assert(
    configuration.index <= last.index,
    "a snapshot's configuration must not be newer than its last entry (S2)",
    {
      last,
    },
  );
  // This member has been elected in the meantime, so its log contains all committed entries.
  if (state.role === "leader") return;
  if (fastForward(state, last)) return;
  const lost = lastIndex(state.log);
  // Existing entries may conflict with the committed ones after the snapshot, so discard the entire log (S1,
  // S5).
  resetTo(state.log, last);
  markSnapshotInstalled(state, last.index);
  state.snapshot = last;
  state.snapshotOnDisk = { boundary: last, last, isInstalled: true };
  state.commitIndex = last.index;
  state.lastApplied = last.index;
  state.outInstall = last;
  installConfiguration(state, configuration);
  updateWasMember(state);
  trace(state, { kind: "install", snapshot: last.index, lost });
}

/**
 * Returns true if the log already contains everything in the snapshot. In that case, keeps the log and
 * commits up to the snapshot's last entry.
 */
function fastForward(state: RaftState, last: LogBoundary): boolean {
  if (last.index <= state.commitIndex) return true;
  if (termAt(state.log, last.index) !== last.term) return false;
  assert(chainAt(state.log, last.index) === last.chain, "the logs diverge before a matching entry", {
    last,
  });
  advanceCommit(state, last.index);
  return true;
}

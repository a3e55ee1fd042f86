/** Derives the options of the Raft core and the driver from the cluster file. */
import { type Identity, identityMember } from "../base/identity.ts";
import { snapshotPartBytesMax } from "../core/codec/message.ts";
import { defaultRaftConfig } from "../core/raft/options.ts";
import type { ClusterConfig } from "./config/types.ts";
import type { MemoryBudgets } from "./memory-budgets.ts";
import type { NodeOptions } from "./node/host.ts";

/** The maximum number of proposals waiting for the next batch. Additional proposals are rejected. */
const queuedProposals = 20_000;
/** About two seconds of entries under full load, which covers a follower's usual lag. */
const logCacheBytesMax = 1 << 20;
/** Replaying less log than this takes a fraction of a second. */
const interimSnapshotBytesMin = 4 << 20;

export function raftConfigOf({ timing }: ClusterConfig, identity: Identity): NodeOptions["raft"] {
  return {
    ...defaultRaftConfig,
    self: identityMember(identity),
    since: identity.since ?? 0,
    electionTicks: Math.ceil(timing.electionTimeoutMs / timing.tickMs),
    heartbeatTicks: Math.ceil(timing.heartbeatMs / timing.tickMs),
    suspectsEarly: timing.earlySuspicion,
  };
}

export function nodeLimitsOf({ node }: ClusterConfig, budgets: MemoryBudgets): NodeOptions["limits"] {
  return {
    logBytes: node.logBytes,
    logCacheBytes: Math.min(logCacheBytesMax, node.snapshotEveryBytes / 32),
    snapshotEveryBytes: node.snapshotEveryBytes,
    interimSnapshotBytes: Math.max(interimSnapshotBytesMin, node.snapshotEveryBytes / 8),
    snapshotPartBytes: snapshotPartBytesMax,
    queuedProposals,
    defersWaiters: true,
    deferredEntries: 64,
    textLength: budgets.textLength,
    stateBytes: budgets.stateBytes,
  };
}

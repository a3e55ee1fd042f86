/**
 * Assembles a node for tests. A test specifies only the options that it cares about, and the rest have
 * defaults.
 */
import { memberName } from "../base/identity.ts";
import { createPrng } from "../base/prng.ts";
import { defaultSettings, type Settings } from "../core/locks/settings.ts";
import { defaultRaftConfig, type RaftConfig } from "../core/raft/options.ts";
import { createNode } from "../server/node/driver.ts";
import type { NodeDriver, NodeHost, NodeLimits, NodeOptions } from "../server/node/host.ts";

type Needed = "storage" | "snapshotFiles" | "snapshotMaker" | "start";

export interface TestNodeOptions
  extends Pick<NodeOptions, Needed>,
    Partial<Omit<NodeOptions, Needed | "raft" | "settings" | "limits" | "host">> {
  readonly raft: Partial<RaftConfig> & Pick<RaftConfig, "self">;
  readonly settings?: Partial<Settings>;
  readonly limits?: Partial<NodeLimits>;
  readonly host: Partial<NodeHost> & Pick<NodeHost, "monotonicMs" | "wallMs" | "defer">;
}

const boundless: NodeLimits = {
  logBytes: Number.MAX_SAFE_INTEGER,
  logCacheBytes: Infinity,
  snapshotEveryBytes: Number.MAX_SAFE_INTEGER,
  smallStateWeight: -1,
  interimSnapshotBytes: Infinity,
  snapshotPartBytes: 1_000,
  queuedProposals: 100_000,
  defersWaiters: false,
  deferredEntries: 0,
  textLength: Infinity,
  stateBytes: Infinity,
};

/** The default host for a node without peers. Its handlers throw on events that should never happen. */
const alone = {
  send: () => undefined,
  probe: () => undefined,
  peers: () => [],
  trace: () => undefined,
  guard: (input) => input(),
  removed: () => {
    throw new Error("unexpected removal of the test node");
  },
  diverged: (index) => {
    throw new Error(`this node's state diverged from its peers at entry ${index}`);
  },
  storageFailed: (error) => {
    throw error;
  },
} satisfies Partial<NodeHost>;

export function createTestNode({ raft, settings, limits, host, ...more }: TestNodeOptions): NodeDriver {
  return createNode({
    name: memberName(raft.self),
    initialMembers: [raft.self],
    prng: createPrng(1),
    tickMs: 50,
    clusterId: "testing",
    ...more,
    raft: { ...defaultRaftConfig, ...raft },
    settings: { ...defaultSettings, ...settings },
    limits: { ...boundless, ...limits },
    host: { ...alone, wallMsOf: host.wallMs, ...host },
  });
}

/** How a node divides its memory between the replicated state, the snapshot process and its clients' requests. */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { cgroupLimitBytes } from "./cgroup-limit.ts";
import { defaultLimits, type ListenerLimits } from "./frontend/listener/limits.ts";

export interface MemoryBudgets {
  /** For the node and its snapshot process together. */
  readonly totalBytes: number;
  /** What determines `stateBytes`: the origin of `totalBytes`, or the heap limit if that allows less. */
  readonly source: "node.memoryBytes" | "cgroup" | "host" | "heap";
  /** One copy of the state. It includes the next two. */
  readonly stateBytes: number;
  /** The total length of labels, owners and metadata. */
  readonly textLength: number;
  /** Notes never expire, so they get a separate budget to keep them from crowding out sessions and claims. */
  readonly noteBytes: number;
  readonly listener: ListenerLimits;
}

/** Thousands of callers that share one client may receive their short responses at the same time. */
const responseBytesMin = 1 << 22;

/** What both processes take under load with an empty state. */
const baseBytes = 320 << 20;
/**
 * Each process has a copy of the state, and up to half as much garbage (`heap.ts`). The rest is for
 * memory that they have freed but not returned to the system.
 */
const bytesPerStateByte = 4;

/** `configuredBytes` is `node.memoryBytes`. With 0, the budget is the cgroup's limit or the host's memory. */
export function memoryBudgetsOf(
  configuredBytes: number,
  heapLimitBytes = getHeapStatistics().heap_size_limit,
  cgroupBytes = cgroupLimitBytes(),
): MemoryBudgets {
  const totalBytes = configuredBytes || Math.min(cgroupBytes, totalmem());
  const origin = configuredBytes > 0 ? "node.memoryBytes" : totalBytes === cgroupBytes ? "cgroup" : "host";
  // About the heap limit that Node.js would derive from this much memory.
  const heapBytes = Math.min(heapLimitBytes, 0.6 * totalBytes);
  const spareBytes = Math.max(totalBytes - baseBytes, totalBytes / 3);
  // A follower has two states on its heap while it fetches a snapshot.
  const stateBytes = Math.min(spareBytes / bytesPerStateByte, heapLimitBytes / 2);
  // The listener's defaults assume a 4 GB heap.
  const share = Math.min(1, heapBytes / 2 ** 32);
  const { keptBytes, requests, queuedBytes, responseBytes } = defaultLimits;
  return {
    totalBytes,
    source: stateBytes < spareBytes / bytesPerStateByte ? "heap" : origin,
    stateBytes: Math.floor(stateBytes),
    textLength: Math.floor(heapBytes / 8),
    noteBytes: Math.floor(heapBytes / 16),
    listener: {
      ...defaultLimits,
      keptBytes: share * keptBytes,
      requests: share * requests,
      queuedBytes: share * queuedBytes,
      responseBytes: Math.max(responseBytesMin, share * responseBytes),
    },
  };
}

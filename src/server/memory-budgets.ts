/** How a node divides its heap between the replicated state and its clients' requests. */
import { getHeapStatistics } from "node:v8";
import { defaultLimits, type ListenerLimits } from "./frontend/listener/limits.ts";

export interface MemoryBudgets {
  /** The total length of labels, owners and metadata. */
  readonly textLength: number;
  /** Claims, excluding their strings. */
  readonly claimBytes: number;
  /** Notes never expire, so they get a separate budget to keep them from crowding out sessions and claims. */
  readonly noteBytes: number;
  readonly listener: ListenerLimits;
}

/** Thousands of callers that share one client may receive their short responses at the same time. */
const responseBytesMin = 1 << 22;

export function memoryBudgetsOf(heapBytes = getHeapStatistics().heap_size_limit): MemoryBudgets {
  // The listener's defaults assume a 4 GB heap.
  const share = Math.min(1, heapBytes / 2 ** 32);
  const { keptBytes, requests, queuedBytes, responseBytes } = defaultLimits;
  return {
    textLength: heapBytes / 8,
    claimBytes: heapBytes / 4,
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

/**
 * Sizes the heap for the live data. V8 sizes it for the machine: under steady load, the young generation grows to
 * 128 MiB on Node.js 24, and the old one to four times the live data. This module only slows that growth. The
 * heap limit, which Node.js derives from the machine's or the container's memory, stays as it is.
 *
 * `--max-semi-space-size` does not fit: V8 reads it only at startup, and a size that suits 64 clients is too small
 * for 640, or for the clients that reconnect after a failover.
 */
import {
  constants,
  type NodeGCPerformanceDetail,
  type PerformanceEntry,
  PerformanceObserver,
} from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

/** A semi-space of this size needs a reason to grow. It is V8's maximum on Node.js 20 and 22. */
const semiSpaceBytes = 16 << 20;
/** A semi-space counts as crowded if this fraction of it is in use just after a collection. */
const crowdedShare = 1 / 8;
/**
 * It grows after this many more crowded than uncrowded collections. One must not be enough, because V8 shrinks it
 * only when the process is idle. Many would delay the clients that reconnect after a failover.
 */
const crowdedCountMin = 3;
/** Collections that are further apart cost too little to be worth any memory, as on a node with only idle holders. */
const frequentMs = 500;
/** The garbage that a node's old generation may accumulate under heavy load. */
const heavyLoadGarbageBytes = 128 << 20;
/** A smaller memory budget has no room for a heavy load's garbage beside the snapshot process. */
const roomyBudgetBytes = 512 << 20;

export function hasRoomForGarbage(budgetBytes: number): boolean {
  return budgetBytes >= roomyBudgetBytes;
}

/** Decides whether the young generation, which consists of two semi-spaces, may grow. */
export class YoungGenerationPolicy {
  #capacityBytes = 0;
  #crowdedCount = 0;
  readonly #capacityBytesMax: number;

  constructor(budgetBytes = Infinity) {
    this.#capacityBytesMax = hasRoomForGarbage(budgetBytes) ? Infinity : semiSpaceBytes / 2;
  }

  /** Takes the state of the semi-space after a collection. Many requests in flight leave it crowded. */
  mayGrow(usedBytes: number, capacityBytes: number, sinceLastMs: number): boolean {
    const isFrequent = sinceLastMs < frequentMs;
    // V8 doubles the capacity in each step, and reports slightly less than a power of two.
    if (capacityBytes > 1.5 * this.#capacityBytes) this.#crowdedCount = 0;
    this.#capacityBytes = capacityBytes;
    if (capacityBytes >= 0.75 * this.#capacityBytesMax) return false;
    if (capacityBytes < 0.75 * semiSpaceBytes) return isFrequent;
    const step = isFrequent && usedBytes > crowdedShare * capacityBytes ? 1 : -1;
    this.#crowdedCount = Math.min(crowdedCountMin, Math.max(0, this.#crowdedCount + step));
    return this.#crowdedCount === crowdedCountMin;
  }
}

/**
 * Returns by how many percent the old generation may outgrow its live data. Under heavy load, requests outlive two
 * minor collections and are promoted, so a small old generation would be collected continuously.
 */
export function oldGrowthPercent(survivorBytes: number, liveBytes: number): number {
  if (survivorBytes <= crowdedShare * semiSpaceBytes) return 50;
  return Math.min(300, Math.max(50, Math.round((100 * heavyLoadGarbageBytes) / liveBytes)));
}

/** Applies the policy after every minor collection, unless the operator has configured the young generation. */
export function limitYoungGeneration(budgetBytes?: number): void {
  if (!maySet(/semi.space|max.heap.size/)) return;
  const policy = new YoungGenerationPolicy(budgetBytes);
  let lastMs = performance.now();
  const setFactor = flagSetter("semi-space-growth-factor");
  afterCollection(constants.NODE_PERFORMANCE_GC_MINOR, () => {
    const { usedBytes, capacityBytes } = spaceOf("new_space");
    setFactor(policy.mayGrow(usedBytes, capacityBytes, performance.now() - lastMs) ? 2 : 1);
    lastMs = performance.now();
  });
}

/**
 * Collects the old generation whenever it has grown by half, unless the operator has configured it. Only a process
 * that serves clients, and has room for it, relaxes this under heavy load. A node calls this once its state is loaded, because more
 * collections would delay its startup.
 */
export function limitOldGeneration({ mayRelax }: { readonly mayRelax: boolean }): void {
  if (!maySet(/heap.growing.percent/)) return;
  const setPercent = flagSetter("heap-growing-percent");
  let liveBytes = spaceOf("old_space").usedBytes;
  setPercent(oldGrowthPercent(0, liveBytes));
  if (!mayRelax) return;
  afterCollection(constants.NODE_PERFORMANCE_GC_MAJOR, () => {
    liveBytes = spaceOf("old_space").usedBytes;
  });
  afterCollection(constants.NODE_PERFORMANCE_GC_MINOR, () => {
    setPercent(oldGrowthPercent(spaceOf("new_space").usedBytes, liveBytes));
  });
}

type CollectionEntry = PerformanceEntry & { readonly detail?: NodeGCPerformanceDetail };

function afterCollection(kind: number, callback: () => void): void {
  const observer = new PerformanceObserver((list) => {
    const entries: readonly CollectionEntry[] = list.getEntries();
    if (entries.some(({ detail }) => detail?.kind === kind)) callback();
  });
  observer.observe({ entryTypes: ["gc"] });
}

function spaceOf(name: string): { readonly usedBytes: number; readonly capacityBytes: number } {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === name);
  const usedBytes = space?.space_used_size ?? 0;
  return { usedBytes, capacityBytes: usedBytes + (space?.space_available_size ?? 0) };
}

/** Returns a function that sets a V8 flag whenever its value changes. */
function flagSetter(name: string): (value: number) => void {
  let current: number | undefined;
  return (value) => {
    if (value !== current) setFlagsFromString(`--${name}=${value}`);
    current = value;
  };
}

/** V8's flags are not a stable interface, so they are set only on the versions in Node.js 20 to 26. */
function maySet(operatorOption: RegExp): boolean {
  const options = [...process.execArgv, process.env["NODE_OPTIONS"]].join(" ");
  return Number.parseInt(process.versions.v8, 10) <= 14 && !operatorOption.test(options);
}

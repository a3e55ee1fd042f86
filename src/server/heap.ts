/**
 * Sizes the heap for the live data. V8 sizes it for the machine: under steady load, the young generation grows to
 * 128 MiB on Node.js 24, and the old one to four times the live data. This module only slows that growth. The
 * heap limit, which Node.js derives from the machine's or the container's memory, stays as it is.
 *
 * `--max-semi-space-size` does not fit: V8 reads it only at startup, and a size that suits 64 clients is too small
 * for 640.
 */
import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

/** A semi-space of this size needs a reason to grow. It is V8's maximum on Node.js 20 and 22. */
const semiSpaceBytes = 16 << 20;
/** A semi-space counts as crowded if this fraction of it is in use just after a collection. */
const crowdedShare = 1 / 8;
/**
 * It grows after this many more crowded than uncrowded collections. A short burst must not be enough, because
 * V8 shrinks it only when the process is idle.
 */
const crowdedCountMin = 16;

/** Decides whether the young generation, which consists of two semi-spaces, may grow. */
export class YoungGenerationPolicy {
  #capacityBytes = 0;
  #crowdedCount = 0;

  /** Takes the state of the semi-space after a collection. Many requests in flight leave it crowded. */
  mayGrow(usedBytes: number, capacityBytes: number): boolean {
    // V8 doubles the capacity in each step, and reports slightly less than a power of two.
    if (capacityBytes > 1.5 * this.#capacityBytes) this.#crowdedCount = 0;
    this.#capacityBytes = capacityBytes;
    if (capacityBytes < 0.75 * semiSpaceBytes) return true;
    const step = usedBytes > crowdedShare * capacityBytes ? 1 : -1;
    this.#crowdedCount = Math.min(crowdedCountMin, Math.max(0, this.#crowdedCount + step));
    return this.#crowdedCount === crowdedCountMin;
  }
}

/** Applies the policy after every collection, unless the operator has configured the young generation. */
export function limitYoungGeneration(): void {
  if (!maySet(/semi.space|max.heap.size/)) return;
  const policy = new YoungGenerationPolicy();
  let isGrowing = true;
  const observer = new PerformanceObserver(() => {
    const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    if (space === undefined) return;
    const mayGrow = policy.mayGrow(space.space_used_size, space.space_used_size + space.space_available_size);
    if (mayGrow !== isGrowing) setFlagsFromString(`--semi-space-growth-factor=${mayGrow ? 2 : 1}`);
    isGrowing = mayGrow;
  });
  observer.observe({ entryTypes: ["gc"] });
}

/**
 * Collects the old generation whenever it has grown by half, unless the operator has configured it. A node calls
 * this only once its state is loaded, because more collections would delay its startup.
 */
export function limitOldGeneration(): void {
  if (maySet(/heap.growing.percent/)) setFlagsFromString("--heap-growing-percent=50");
}

/** V8's flags are not a stable interface, so they are set only on the versions in Node.js 20 to 26. */
function maySet(operatorOption: RegExp): boolean {
  const options = [...process.execArgv, process.env["NODE_OPTIONS"]].join(" ");
  return Number.parseInt(process.versions.v8, 10) <= 14 && !operatorOption.test(options);
}

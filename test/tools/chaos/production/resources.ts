/** Samples the memory, threads, descriptors and disk use of processes, and checks that they level off. Linux only. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { processTreeOf } from "../../bench/processes.ts";

export interface Usage {
  readonly memoryMiB: number;
  readonly threads: number;
  readonly descriptors: number;
  readonly diskMiB: number;
}

export const sampleEveryMs = 1_000;

/** Returns undefined if the process has exited. */
export function usageOf(pid: number | undefined, diskMiB = 0): Usage | undefined {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    const [, kiB, threads] = /VmRSS:\s*(\d+).*Threads:\s*(\d+)/s.exec(status) ?? [];
    const descriptors = readdirSync(`/proc/${pid}/fd`).length;
    return kiB
      ? { memoryMiB: Math.round(Number(kiB) / 1_024), threads: Number(threads), descriptors, diskMiB }
      : undefined;
  } catch {
    return undefined;
  }
}

export function folderMiB(path: string): number {
  const sizes = readdirSync(path, { recursive: true }).map(
    (name) => statSync(`${path}/${name}`, { throwIfNoEntry: false })?.size ?? 0,
  );
  return Math.round(sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20);
}

/** Includes the process's descendants, such as a node's snapshot process. */
export function totalMemoryMiB(pid: number | undefined): number {
  return (pid ? processTreeOf(pid) : []).reduce((sum, each) => sum + (usageOf(each)?.memoryMiB ?? 0), 0);
}

interface Baseline {
  readonly before: number;
  readonly hasCrowd: boolean;
}

/**
 * How long a process must run to be judged, and by how much it may grow. Heaps take minutes to warm up, and a
 * node that becomes the leader takes over the clients' connections. After an outage, each client of the crowd keeps
 * about two more idle connections. The history takes most of an hour to fill.
 */
const limits = [
  { field: "memoryMiB", samplesMin: 900, growthMax: ({ before }: Baseline) => 8 + 0.1 * before },
  {
    field: "threads",
    samplesMin: 90,
    growthMax: () => 8,
  },
  {
    field: "descriptors",
    samplesMin: 90,
    growthMax: ({ hasCrowd }: Baseline) => (hasCrowd ? 240 : 16),
  },
  { field: "diskMiB", samplesMin: 6_000, growthMax: () => 8 },
] as const;

/** Java's workers exit after 60 idle seconds. The end of a shorter life may thus show only one outage's workers. */
const javaThreadSamplesMin = 900;

/** A leak raises the minimum at the end of a process's life above the maximum of its first half. */
export function findGrowth(series: ReadonlyMap<string, readonly Usage[]>): readonly string[] {
  return [...series].flatMap(([name, samples]) =>
    limits.flatMap(({ field, samplesMin, growthMax }) => {
      const isJavaThreads = field === "threads" && /\bjava\b/.test(name);
      if (samples.length < (isJavaThreads ? javaThreadSamplesMin : samplesMin)) return [];
      const values = samples.map((sample) => sample[field]);
      const before = Math.max(...values.slice(0, values.length / 2));
      const after = Math.min(...values.slice(-values.length / 8));
      const hasCrowd = /^(node|crowd) /.test(name);
      return after - before > growthMax({ before, hasCrowd })
        ? `${name}: ${field} grew from ${before} to ${after}`
        : [];
    }),
  );
}

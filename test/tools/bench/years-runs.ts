/**
 * W6: millions of acquires and releases on one node. This reveals within minutes problems that would take
 * years to appear on a lightly loaded cluster. Measures whether the data directory stays within its size
 * bound. Also compares the speed of the last 10% of the operations with the first 10%.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { batchOf, openSessions, Poster } from "./batches.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import type { Progress, Step } from "./progress.ts";
import type { YearsResult } from "./result.ts";
import { hostClockMs } from "./spec.ts";

export interface YearsPlan {
  readonly operations: number;
}

const sessions = 100;
const sampleIntervalMs = 250;

export function yearsSteps({ operations }: YearsPlan): readonly Step[] {
  return [{ title: `W6, ${operations} operations on one node`, seconds: operations / 12_000 }];
}

/** Returns the size bound for the log and its snapshots. See docs/operations/sizing.md. */
export function boundOf(snapshotBytes: number): number {
  return 3 * snapshotBytes + 256 * 2 ** 20;
}

export async function runYears(
  { operations }: YearsPlan,
  options: ClusterOptions,
  progress: Progress,
): Promise<YearsResult> {
  const cluster = await BenchCluster.start({ ...options, nodes: 1 });
  progress.begin();
  const poster = new Poster(cluster);
  const ids = await openSessions(poster, sessions);
  const data = cluster.nodes[0]?.dataPath;
  if (data === undefined) throw new Error("the cluster has no node");
  let peakBytes = 0;
  let snapshotBytes = 0;
  let snapshots = 0;
  let known = "";
  const sample = (): void => {
    const files = filesIn(data);
    peakBytes = Math.max(
      peakBytes,
      files.reduce((sum, { bytes }) => sum + bytes, 0),
    );
    const snapshotFiles = files.filter(({ name }) => name.endsWith(".snap"));
    snapshotBytes = Math.max(snapshotBytes, ...snapshotFiles.map(({ bytes }) => bytes));
    const newest = snapshotFiles.map(({ name }) => name).join();
    if (newest !== known) snapshots++;
    known = newest;
  };
  const timer = setInterval(sample, sampleIntervalMs);
  const tenth = Math.ceil(operations / 10);
  const marks = [hostClockMs()];
  let begun = 0;
  let done = 0;
  const work = async (): Promise<void> => {
    while (begun < operations) {
      const from = begun;
      begun += 500;
      const claims = Array.from({ length: 250 }, (_, i) => ({
        sessionId: ids[(from + i) % sessions] as string,
        claimId: `y-${from + i}`,
      }));
      await batchOf(
        poster,
        claims.map((claim, i) => ({ op: "acquire", ...claim, lock: `years/${from + i}` })),
      );
      await batchOf(
        poster,
        claims.map((claim) => ({ op: "release", ...claim })),
      );
      done += 500;
      while (done >= marks.length * tenth) {
        marks.push(hostClockMs());
        progress.note(`${done} operations; peak data directory size ${(peakBytes / 2 ** 20).toFixed(0)} MiB`);
      }
    }
  };
  await Promise.race([Promise.all(Array.from({ length: 8 }, work)), cluster.failure]);
  clearInterval(timer);
  sample();
  await cluster.destroy();
  const rate = (from: number): number => (1_000 * tenth) / ((marks[from + 1] ?? 0) - (marks[from] ?? 0));
  return {
    operations: done,
    seconds: ((marks.at(-1) ?? 0) - (marks[0] ?? 0)) / 1_000,
    firstPerSecond: rate(0),
    lastPerSecond: rate(marks.length - 2),
    peakBytes,
    snapshotBytes,
    boundBytes: boundOf(snapshotBytes),
    snapshots,
  };
}

function filesIn(path: string): readonly { readonly name: string; readonly bytes: number }[] {
  return readdirSync(path, { withFileTypes: true }).flatMap((entry) => {
    const child = join(path, entry.name);
    if (entry.isDirectory()) return filesIn(child);
    try {
      return [{ name: entry.name, bytes: statSync(child).size }];
    } catch {
      // The file was deleted after it was listed.
      return [];
    }
  });
}

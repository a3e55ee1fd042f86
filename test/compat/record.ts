/**
 * Records a release. Runs seeded histories with the release's code until all of the release's features are
 * covered. Keeps only the histories that add coverage.
 */
import { rmSync } from "node:fs";
import { Readable } from "node:stream";
import { present } from "../../src/base/assert.ts";
import { checkOut } from "./checkout.ts";
import { addUsedFeatures, declaredFeatures } from "./features.ts";
import { recordHistory } from "./record-history.ts";
import { backupPath, type History, type RecordedSnapshot, writeRecording } from "./recording.ts";
import { loadRelease, type Release } from "./release.ts";

const seedsMax = 3_000;

async function record(commit: string): Promise<void> {
  const folder = checkOut(commit);
  try {
    const release = await loadRelease(folder);
    const features = featuresOf(release);
    const histories = cover(release, features);
    writeRecording(commit, { features, histories });
    const { bytes } = richestSnapshot(histories, features);
    await release.receiveBackup(Readable.from([Buffer.from(bytes, "base64")]), backupPath(commit));
    console.log(`Recorded ${commit}: ${features.length} features in ${histories.length} histories.`);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function featuresOf(release: Release): readonly string[] {
  const declared = Object.entries(release.schemas).flatMap(([path, each]) => declaredFeatures(each, path));
  return [...new Set(declared)].filter((feature) => isWritten(feature, release)).sort();
}

/** Returns false for features that the release's types allow but that the release never stores. */
function isWritten(feature: string, { newestVersion }: Release): boolean {
  // Only Redis keys end with this reason, and their claims are dropped as soon as they end.
  if (feature === "record(claim).end.reason=lease-over") return false;
  // The flag is either true or absent.
  if (feature === "record(note).isProgress=false") return false;
  // A skipped run is not added to the job's record.
  if (feature === "record(job).runs[].outcome=skipped") return false;
  // An error's text is kept only in the job's record.
  if (feature === "record(report).report.error:string") return false;
  return newestVersion > 1 || !feature.startsWith("command(raise-version)");
}

function cover(release: Release, features: readonly string[]): readonly History[] {
  const missing = new Set(features);
  const histories: History[] = [];
  for (let seed = 1; missing.size > 0; seed++) {
    if (seed > seedsMax)
      throw new Error(
        `No history uses these features. Extend random-commands.ts.\n${[...missing].join("\n")}`,
      );
    const before = missing.size;
    const history = recordHistory(release, seed, missing);
    if (missing.size < before) histories.push(history);
  }
  return histories;
}

function richestSnapshot(histories: readonly History[], features: readonly string[]): RecordedSnapshot {
  const counted = histories.flatMap(({ snapshots }) =>
    snapshots.map((snapshot) => {
      const used = new Set<string>();
      for (const each of snapshot.state.records) addUsedFeatures(each, "record", used);
      return { snapshot, count: features.filter((feature) => used.has(feature)).length };
    }),
  );
  return counted.reduce((best, next) => (next.count > best.count ? next : best)).snapshot;
}

await record(present(process.argv[2], "the commit to record"));

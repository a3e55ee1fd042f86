/** The file names and the pruning of `cluster backup --keep`. */
import { readdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  type BackupSeries,
  listBackups,
  nextBackupPath,
  pruneBackups,
} from "../../../src/cli/backup/retention.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

function createSeries(): BackupSeries {
  const temporary = temporaryDirectory();
  onTestFinished(() => temporary.remove());
  return { directory: temporary.path, clusterName: "prod" };
}

function writeBackup(series: BackupSeries, day: number): string {
  const path = nextBackupPath(series, new Date(Date.UTC(2030, 0, day)));
  writeFileSync(path, "");
  return path;
}

describe("backup retention", () => {
  it("deletes the oldest backups", () => {
    const series = createSeries();
    const old = [8, 9, 10].map((day) => writeBackup(series, day));

    const removed = pruneBackups(listBackups(series), 2, writeBackup(series, 11));

    expect(removed).toEqual([old[1], old[0]]);
    expect(readdirSync(series.directory).sort()).toEqual([
      "prod-20300110T000000.000Z.backup",
      "prod-20300111T000000.000Z.backup",
    ]);
  });

  it("keeps the new backup even if the clock went back", () => {
    const series = createSeries();
    writeBackup(series, 20);
    const latest = writeBackup(series, 1);

    pruneBackups(listBackups(series), 1, latest);

    expect(readdirSync(series.directory)).toEqual([basename(latest)]);
  });

  it("keeps the backups of concurrent runs", () => {
    const series = createSeries();
    writeBackup(series, 1);
    const earlier = listBackups(series);
    const concurrent = [writeBackup(series, 3), writeBackup(series, 2)];

    for (const latest of concurrent) pruneBackups(earlier, 1, latest);

    expect(listBackups(series)).toEqual(concurrent);
  });

  it("keeps other clusters' backups and other files", () => {
    const series = createSeries();
    writeBackup({ ...series, clusterName: "prod-eu" }, 1);
    writeFileSync(join(series.directory, "prod-before-upgrade.backup"), "");

    expect(pruneBackups(listBackups(series), 1, writeBackup(series, 2))).toEqual([]);
    expect(readdirSync(series.directory)).toHaveLength(3);
  });

  it("stays in the directory if a node reports a path as the cluster name", () => {
    const path = nextBackupPath({ directory: "backups", clusterName: "../elsewhere" }, new Date(0));

    expect(dirname(path)).toBe("backups");
  });
});

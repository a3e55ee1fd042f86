/**
 * Names and prunes the files of `cluster backup --keep`, such as `production-20300107T031500.123Z.backup`.
 * Never deletes a file with any other name, so clusters with different names can share a directory.
 */
import { readdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import { namePattern } from "../../server/config/values.ts";
import { CliError, exitCodes } from "../exit-codes.ts";

/** One cluster's backups in one directory. */
export interface BackupSeries {
  readonly directory: string;
  /** As reported by a node. Early releases report none. */
  readonly clusterName: string | undefined;
}

const suffixPattern = /^\d{8}T\d{6}\.\d{3}Z\.backup$/;

export function nextBackupPath(series: BackupSeries, now: Date): string {
  return join(series.directory, `${prefixOf(series)}${now.toISOString().replace(/[-:]/g, "")}.backup`);
}

/** Returns the paths of the complete backups, newest first. */
export function listBackups(series: BackupSeries): readonly string[] {
  const prefix = prefixOf(series);
  try {
    return readdirSync(series.directory)
      .filter((name) => name.startsWith(prefix) && suffixPattern.test(name.slice(prefix.length)))
      .sort()
      .reverse()
      .map((name) => join(series.directory, name));
  } catch (error) {
    const detail = `cannot list the backups: ${errorMessageOf(error)}\nCheck the permissions of ${series.directory}.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
  }
}

/**
 * Deletes all but `keep` backups, oldest first, and returns their paths. `earlier` must have been listed before
 * `latest` was written. Two runs then never delete each other's backups, whatever their clocks say.
 */
export function pruneBackups(earlier: readonly string[], keep: number, latest: string): readonly string[] {
  const expired = earlier.filter((path) => path !== latest).slice(keep - 1);
  try {
    for (const path of expired) rmSync(path, { force: true });
    return expired;
  } catch (error) {
    const detail = `wrote ${latest}, but cannot delete older backups: ${errorMessageOf(error)}\nCheck the permissions of ${dirname(latest)}.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
  }
}

/** The name comes from the network, so it is validated before it becomes part of a path. */
function prefixOf({ clusterName = "" }: BackupSeries): string {
  return `${namePattern.test(clusterName) ? clusterName : "holdfast"}-`;
}

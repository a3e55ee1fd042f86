/**
 * `holdfast cluster snapshot`, `backup`, `restore`, and `holdfast recover`. A backup is verified as it is
 * received, and is renamed into place only once it is complete.
 */

import { existsSync, mkdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ClusterView, SnapshotView } from "../../api/types.ts";
import { countSessions } from "../../core/locks/records.ts";
import { mustSucceed } from "../api-failure.ts";
import { downloadBackup, snapshotTimeoutMs } from "../backup/download.ts";
import {
  formatRestoreWarnings,
  type RestoreOptions,
  readRestorable,
  tokenNamesOf,
} from "../backup/restorable.ts";
import { formatRestoreEffects, previewRestore } from "../backup/restore-effects.ts";
import { listBackups, nextBackupPath, pruneBackups } from "../backup/retention.ts";
import { backupTargetOf, storeBackup } from "../backup/target.ts";
import { unusableFileFailure } from "../backup/unusable-file.ts";
import type { Invocation, Online } from "../declare.ts";
import type { Examination } from "../doctor/examine.ts";
import type { RecoverySource } from "../doctor/salvage.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { connect, getView } from "../http-client.ts";
import { pathOf } from "../operands.ts";
import { properties, table } from "../output.ts";
import { formatStartHint, loadNodeConfig, type NodeCommandOptions } from "./server.ts";

export async function snapshot({ options, output }: Online): Promise<void> {
  // `--timeout` limits the wait for the cluster, but not the snapshot, which can take much longer.
  if (options.hasExplicitTimeout === true)
    await connect(options).request({ method: "GET", path: "/v1/cluster" });
  const client = connect({ ...options, timeout: snapshotTimeoutMs });
  const request = {
    method: "POST",
    path: "/v1/cluster:snapshot",
    body: {},
    perTryMs: snapshotTimeoutMs,
  } as const;
  const response = mustSucceed<SnapshotView>(await client.request(request));
  const { node, index, bytes } = response.body;
  output.data(response, `${node} created a snapshot at log index ${index} (${bytes} bytes)`);
}

export interface BackupOptions {
  readonly force?: boolean;
  readonly keep?: number;
}

export async function backup({ operands, options, output }: Online<BackupOptions>): Promise<void> {
  const path = pathOf(operands[0], "file");
  const { keep, force } = options;
  checkDirectory(path, keep);
  const given = keep === undefined ? backupTargetOf(path, force) : undefined;
  // Probe for a reachable node first, so that during an outage the command fails with the usual message.
  const client = connect(options);
  const { body: view } = await getView<ClusterView>(client, "/v1/cluster");
  const series = { directory: path, clusterName: view.name };
  const earlier = keep === undefined ? [] : listBackups(series);
  const file = keep === undefined ? path : nextBackupPath(series, new Date());
  const target = given ?? { kind: "file", path: file };
  const { loaded, bytes, sha256 } = await downloadBackup(client, output, (parts) =>
    storeBackup(parts, target),
  );
  const { clusterId, last } = loaded;
  const fields = { clusterId, revision: last.index, bytes, sha256 };
  if (target.kind !== "file") {
    const text = `verified the backup and wrote it to ${path === "-" ? "stdout" : path} (log index ${last.index}, sha256 ${sha256})`;
    return output.note("backup", text, fields);
  }
  const removed = keep === undefined ? undefined : pruneBackups(earlier, keep, file);
  const details = properties({ "cluster id": clusterId, bytes, sha256, removed });
  output.line(
    { file, ...fields, removed },
    `wrote and verified ${file} (log index ${last.index})\n${details}`,
  );
}

/** `--keep` and a directory go together. */
function checkDirectory(path: string, keep: number | undefined): void {
  if (path === "-" && keep !== undefined) throw usageError("--keep needs a directory, not stdout");
  const isDirectory = path !== "-" && existsSync(path) && statSync(path).isDirectory();
  if (isDirectory === (keep !== undefined)) return;
  const detail = isDirectory
    ? `${path} is a directory\nPass a file name, or add --keep COUNT to keep timestamped backups there.`
    : `${path} is not a directory\nWith --keep, pass an existing directory for the backups.`;
  throw new CliError({ exitCode: exitCodes.cannotCreate, code: isDirectory ? "exists" : "unusable", detail });
}

export async function restore({
  operands,
  options,
  output,
}: Invocation<NodeCommandOptions & RestoreOptions>): Promise<void> {
  const path = pathOf(operands[0], "file");
  const { clusterName, members } = loadNodeConfig(options, output);
  const restorable = await readRestorable(path, options);
  const { loaded, sha256 } = restorable.backup;
  const { initDataDirectory } = await import("../../server/storage/data-directory.ts");
  const { name, incarnation } = initDataDirectory({
    path: options.data,
    clusterName,
    name: options.id,
    backup: restorable.seed,
  });
  const { clusterId, last, state } = loaded;
  const sessions = countSessions(state);
  const from = { clusterId, revision: last.index, sha256, sessions, tokens: tokenNamesOf(state) };
  const others = members.filter(({ id }) => id !== name).map(({ id }) => id);
  const all =
    others.length === 0
      ? ""
      : `\nRestore the same file, with the same options, for ${others.join(", ")}: all initial members bootstrap the new cluster together.`;
  const warnings = formatRestoreWarnings(restorable, options);
  const effects = previewRestore(state, Date.now());
  output.line(
    {
      id: name,
      clusterName,
      data: options.data,
      incarnation,
      backup: from,
      waitMs: restorable.seed.waitMs,
      ...effects,
    },
    `Restored ${options.data} for ${name} from cluster ${clusterId} at log index ${last.index}.\n` +
      `${[warnings, ...formatRestoreEffects(effects)].join("\n")}${all}\n${formatStartHint(options)}`,
  );
}

/**
 * Builds a backup from the surviving data directories of a cluster that has permanently lost quorum. A new
 * cluster can be restored from that backup. Works offline and does not modify the directories.
 */
export async function recover({
  operands,
  options,
  output,
}: Invocation<{ readonly to: string; readonly force?: boolean }>): Promise<void> {
  const paths = operands.map((operand) => resolve(pathOf(operand, "data directory")));
  if (new Set(paths).size !== paths.length)
    throw usageError("the same data directory was given more than once");
  const { to } = options;
  const target = backupTargetOf(to, options.force);
  const print = (fields: Readonly<Record<string, unknown>>, text: string): void =>
    target.kind === "stdout" ? output.note("backup", text, fields) : output.line(fields, text);
  const [
    { createTempDirectory },
    { BackupError },
    { examineDirectory },
    { mostUpToDate, findRecoverable, salvage },
  ] = await Promise.all([
    import("../doctor/copy.ts"),
    import("../../server/snapshots/backup-file.ts"),
    import("../doctor/examine.ts"),
    import("../doctor/salvage.ts"),
  ]);
  const failed = (error: unknown): never => {
    throw error instanceof BackupError ? unusableFileFailure(error) : error;
  };
  const tempDir = createTempDirectory();
  try {
    const examined: Examination[] = [];
    for (const [i, path] of paths.entries()) {
      const copyPath = join(tempDir.path, String(i));
      mkdirSync(copyPath);
      examined.push(await examineDirectory(path, copyPath));
    }
    const newer = examined.find(({ report }) => report.verdict.kind === "newer-format");
    if (newer !== undefined) throw newerFormatFailure(newer);
    checkOneCluster(examined);
    const found: RecoverySource[] = [];
    for (const one of examined) found.push(await findRecoverable(one).catch(failed));
    const directories = found.map(directoryOf);
    const best = mostUpToDate(found);
    if (best === undefined) throw unrecoverableFailure(directories);
    const { backup, missing, isWhole } = await salvage(best, found, (parts) =>
      storeBackup(parts, target),
    ).catch(failed);
    const { clusterId, last } = backup.loaded;
    const details = { file: to, clusterId, from: best.report.path, term: last.term, revision: last.index };
    print(
      { ...details, sha256: backup.sha256, missing, isWhole, directories },
      [
        table(
          directories.map(({ path: directory, node, term, index: last, verdict }) => {
            return { directory, node, term, last, verdict };
          }),
        ),
        "",
        `Wrote ${to} from ${best.report.path} (log index ${last.index}, term ${last.term}).`,
        ...(best.remains === undefined ? [] : [formatUnusableSource(best)]),
        formatDataLoss(missing, isWhole),
        "Restore the backup on every initial member of the new cluster, and never start a node on the old directories again:",
        `  holdfast install --config FILE --restore ${to}`,
        "or, on a host that was set up without `holdfast install`:",
        `  holdfast cluster restore ${to} --config FILE --id NAME --data NEW-DIR`,
      ].join("\n"),
    );
  } finally {
    tempDir.remove();
  }
}

/** Explains why no node can start from this directory. */
function formatUnusableSource({ report: { verdict } }: RecoverySource): string {
  return verdict.kind === "removed"
    ? "The source directory belongs to a removed member: it lacks everything committed after the removal."
    : "The source directory is corrupt: its later entries are lost.";
}

function directoryOf({ report, last: { term, index } = { term: 0, index: 0 } }: RecoverySource) {
  const node = report.identity?.readable === true ? report.identity.name : "?";
  return { path: report.path, node, term, index, verdict: report.verdict.kind };
}

function checkOneCluster(examined: readonly Examination[]): void {
  const known = examined.flatMap(({ report: { path, identity } }) =>
    identity?.readable === true && identity.clusterId !== undefined ? [{ path, id: identity.clusterId }] : [],
  );
  const [first] = known;
  const other = known.find(({ id }) => id !== first?.id);
  if (first === undefined || other === undefined) return;
  const detail =
    `${first.path} belongs to cluster ${first.id}, but ${other.path} belongs to ${other.id}\n` +
    "Pass only directories from the same cluster. `holdfast doctor DATA` shows the cluster ID of each.";
  throw new CliError({ exitCode: exitCodes.configuration, code: "wrong-cluster", detail });
}

/**
 * Builds the error for a directory written by a newer version. The directory cannot be skipped: it may hold
 * the only copy of some entries.
 */
function newerFormatFailure({ report }: Examination): CliError {
  const detail = `${report.verdict.text}\nRun \`holdfast recover\` with that release or a later one.`;
  return new CliError({ exitCode: exitCodes.configuration, code: "newer-format", detail });
}

function unrecoverableFailure(directories: readonly ReturnType<typeof directoryOf>[]): CliError {
  const verdicts = directories.map(({ path, verdict }) => `${path} is ${verdict}`).join(", ");
  const detail =
    `none of these directories contains recoverable state: ${verdicts}\n` +
    "Inspect each with `holdfast doctor DATA`, or restore the latest backup with `holdfast cluster restore`.";
  return new CliError({ exitCode: exitCodes.fault, code: "nothing-there", detail });
}

function formatDataLoss(missing: readonly string[], isWhole: boolean): string {
  if (isWhole)
    return "These directories cover a quorum of the voters: no acknowledged write is missing, unless one of them is an outdated copy.";
  return (
    `These directories do not cover a quorum of the voters (missing: ${missing.join(", ")}): acknowledged writes after the recovered log index may be lost. ` +
    "If the missing directories can still be retrieved, include them and run this again."
  );
}

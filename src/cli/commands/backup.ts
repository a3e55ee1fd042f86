/**
 * `holdfast cluster snapshot`, `backup`, `restore`, and `holdfast recover`. A backup is verified as it is
 * received, and is renamed into place only once it is complete.
 */

import { existsSync, mkdirSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { join, resolve } from "node:path";
import type { SnapshotView } from "../../api/types.ts";
import { open, readResponse } from "../../clients/typescript/cli-requests.ts";
import { parseObject, problemOf } from "../../clients/typescript/cli-values.ts";
import { countSessions } from "../../core/locks/records.ts";
import type { Backup, BackupError } from "../../server/snapshots/backup-file.ts";
import { apiFailure, mustSucceed } from "../api-failure.ts";
import type { Invocation, Online } from "../declare.ts";
import type { Examination } from "../doctor/examine.ts";
import type { RecoverySource } from "../doctor/salvage.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { type ApiResponse, connect, type HttpClient } from "../http-client.ts";
import { pathOf } from "../operands.ts";
import { properties, table } from "../output.ts";
import { loadNodeConfig, type NodeCommandOptions } from "./server.ts";

/** Time allowed for a node to write a large snapshot. */
const snapshotTimeoutMs = 290_000;
/** Maximum time to wait for the next chunk of a backup. */
const idleMsMax = 60_000;
const redirectsMax = 5;

export async function snapshot({ options, output }: Online): Promise<void> {
  const client = connect({ ...options, timeout: snapshotTimeoutMs });
  const request = {
    method: "POST",
    path: "/v1/cluster:snapshot",
    body: {},
    attemptMs: snapshotTimeoutMs,
  } as const;
  const response = mustSucceed<SnapshotView>(await client.request(request));
  const { node, index, bytes } = response.body;
  output.data(response, `${node} created a snapshot at log index ${index} (${bytes} bytes)`);
}

export async function backup({
  operands,
  options,
  output,
}: Online<{ readonly force?: boolean }>): Promise<void> {
  const file = pathOf(operands[0], "file");
  checkFree(file, options.force);
  // Probe for a reachable node first, so that during an outage the command fails with the usual message.
  const client = connect(options);
  mustSucceed(await client.request({ method: "GET", path: "/v1/cluster" }));
  const { loaded, bytes, sha256 } = await downloadBackup(client.plain, file);
  const { clusterId, last } = loaded;
  const details = properties({ "cluster id": clusterId, bytes, sha256 });
  output.line(
    { file, clusterId, revision: last.index, bytes, sha256 },
    `wrote and verified ${file} (log index ${last.index})\n${details}`,
  );
}

function checkFree(path: string, isForced = false): void {
  if (isForced || !existsSync(path)) return;
  const detail = `${path} already exists\nChoose another path, or overwrite it with --force.`;
  throw new CliError({ exitCode: exitCodes.cannotCreate, code: "exists", detail });
}

/** Downloads the backup from the first node that serves it. */
async function downloadBackup(
  { endpoints, isAnonymous }: HttpClient["plain"],
  path: string,
): Promise<Backup> {
  const { BackupError, receiveBackup } = await import("../../server/snapshots/backup-file.ts");
  let failure: CliError | undefined;
  for (const endpoint of endpoints) {
    try {
      return await receiveBackup(await requestBackup(endpoint, isAnonymous), path);
    } catch (error) {
      if (error instanceof BackupError && error.kind !== "damaged") throw unusableFileFailure(error);
      // Prefer an error response over a connection error, because it is more informative.
      if (error instanceof CliError) failure = error;
      else if (error instanceof BackupError || failure === undefined)
        failure = downloadFailure((error as Error).message);
      if (failure.failure.exitCode !== exitCodes.unavailable) throw failure;
    }
  }
  throw failure ?? downloadFailure("no endpoints to try");
}

/**
 * Builds the error for a backup file that cannot be written or is in a format that this version cannot read.
 */
function unusableFileFailure(error: BackupError): CliError {
  if (error.kind === "newer") {
    const detail = `${error.message}\nRun this command with that release or a later one.`;
    return new CliError({ exitCode: exitCodes.configuration, code: "newer-format", detail }, error);
  }
  const detail = `${error.message}\nChoose a path in a writable directory with enough free space.`;
  return new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
}

function downloadFailure(reason: string): CliError {
  const detail = `could not download a complete backup from any node (${reason})\nCheck \`holdfast cluster status\`, then retry.`;
  return new CliError({ exitCode: exitCodes.unavailable, code: "broken-off", detail });
}

/** Requests the backup, following redirects to the leader. */
async function requestBackup(endpoint: string, isAnonymous: boolean): Promise<IncomingMessage> {
  let url = `${endpoint}/v1/cluster/backup`;
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const message = await openStream(url, isAnonymous);
    if (message.statusCode === 200) return message;
    const { status, headers, text } = await readResponse(message);
    const { location } = headers;
    if (status !== 307 || typeof location !== "string") {
      const response = responseOf(status, text);
      if (status === 503) throw downloadFailure(problemOf(response).detail ?? text);
      throw apiFailure(response);
    }
    url = location;
  }
  throw downloadFailure("too many redirects");
}

/** Opens the backup stream, which fails if it stays idle for `idleMsMax`. */
async function openStream(url: string, isAnonymous: boolean): Promise<IncomingMessage> {
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), snapshotTimeoutMs);
  const opening = open(url, { signal: timeout.signal, isAnonymous }).finally(() => clearTimeout(timer));
  const message = await opening.catch((error: unknown) => {
    throw timeout.signal.aborted ? new Error("timed out waiting for a response") : error;
  });
  return message.setTimeout(idleMsMax, () => message.destroy(new Error("no data received for a minute")));
}

function responseOf(status: number, text: string): ApiResponse {
  return { status, text, body: parseObject(text) ?? {} };
}

/**
 * The new cluster derives its first fencing token from the clock. If the clock is behind the time recorded in
 * the backup, fencing tokens could be issued twice.
 */
function checkClock(backupMs: number, ignoresClock: boolean): void {
  if (ignoresClock || Date.now() >= backupMs) return;
  const [now, then] = [Date.now(), backupMs].map((ms) => new Date(ms).toISOString());
  const detail =
    `this host's clock (${now}) is behind the backup's timestamp (${then}), so fencing tokens could be reused\n` +
    "Correct the clock on all hosts of the new cluster. If the old cluster's clock was ahead, pass --despite-clock, and never restore the same file twice.";
  throw new CliError({ exitCode: exitCodes.cannotCreate, code: "clock-behind", detail });
}

export async function restore({ operands, options, output }: Invocation<NodeCommandOptions>): Promise<void> {
  const path = pathOf(operands[0], "file");
  const { clusterName, members } = loadNodeConfig(options, output);
  const { BackupError, readBackup } = await import("../../server/snapshots/backup-file.ts");
  const { loaded, sha256 } = await readBackup(path).catch((error: Error) => {
    if (error instanceof BackupError && error.kind === "newer") throw unusableFileFailure(error);
    const detail = `${error.message}\nPass a complete file written by \`holdfast cluster backup\`.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "no-backup", detail }, error);
  });
  checkClock(loaded.state.wallMs, options.despiteClock === true);
  const { initDataDirectory } = await import("../../server/storage/data-directory.ts");
  const { name, incarnation } = initDataDirectory({
    path: options.data,
    clusterName,
    name: options.id,
    backup: { path, sha256 },
  });
  const { clusterId, last, state } = loaded;
  const sessions = countSessions(state);
  const from = { clusterId, revision: last.index, sha256, sessions };
  const others = members.filter(({ id }) => id !== name).map(({ id }) => id);
  const all =
    others.length === 0
      ? ""
      : `\nRestore the same file for ${others.join(", ")}: all initial members bootstrap the new cluster together.`;
  output.line(
    { id: name, clusterName, data: options.data, incarnation, backup: from },
    `Restored ${options.data} for ${name} from cluster ${clusterId} at log index ${last.index}.\n` +
      `This creates a new cluster: ${sessions} sessions will end, and fencing tokens resume far above the old ones.${all}\n` +
      "Clients of the old cluster may act on their locks until their leases expire. Stop them, or wait for the " +
      "longest TTL in use to elapse after the old cluster stopped.\n" +
      `Start it with:\n  holdfast server --config ${options.config} --id ${name} --data ${options.data}`,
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
  checkFree(to, options.force);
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
      examined.push(await examineDirectory(path, { path: copyPath, remove: () => undefined }));
    }
    const newer = examined.find(({ report }) => report.verdict.kind === "newer-format");
    if (newer !== undefined) throw newerFormatFailure(newer);
    checkOneCluster(examined);
    const found: RecoverySource[] = [];
    for (const one of examined) found.push(await findRecoverable(one).catch(failed));
    const directories = found.map(directoryOf);
    const best = mostUpToDate(found);
    if (best === undefined) throw unrecoverableFailure(directories);
    const { backup, missing, isWhole } = await salvage(best, found, to).catch(failed);
    const { clusterId, last } = backup.loaded;
    const details = { file: to, clusterId, from: best.report.path, term: last.term, revision: last.index };
    output.line(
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

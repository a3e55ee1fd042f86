/**
 * Examines a stopped node's data directory without modifying it, and reports what would happen on startup.
 * The verdict comes from a real trial start on a copy (`store-child.ts`). The rest of the report only
 * explains the verdict.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { accessSync, constants, existsSync, readFileSync, statSync } from "node:fs";
import type { Socket } from "node:net";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { assert } from "../../base/assert.ts";
import { isSamePrefix } from "../../core/raft/chain.ts";
import type { LogBoundary } from "../../core/raft/types.ts";
import { anchorFileName } from "../../server/storage/anchor.ts";
import { type AnchorSlot, readSlots } from "../../server/storage/anchor-slots.ts";
import {
  checkNotRejected,
  rejectionFileName,
  snapshotsDirectoryName,
  storeDirectoryName,
} from "../../server/storage/data-directory.ts";
import {
  asDirectoryError,
  DamageError,
  DataDirectoryError,
  formatStorageError,
} from "../../server/storage/failure.ts";
import { readIdentity } from "../../server/storage/identity.ts";
import { checkNotHeld, copyDirectory, type DirectoryCopy, isOutOfSpace, outOfSpaceError } from "./copy.ts";
import type {
  AnchorReport,
  AnchorSlotReport,
  DoctorReport,
  DoctorVerdict,
  IdentityReport,
  ReadResult,
  SnapshotReport,
  StoreReport,
} from "./report.ts";
import { type ExaminedSnapshot, examineSnapshots } from "./snapshot-check.ts";
import type { StoreTask, TriedStart } from "./store-child.ts";
import type { StoreSurvey } from "./survey.ts";

export interface Examination {
  readonly report: DoctorReport;
  /**
   * A copy of the store that can be opened. Undefined if there is no store, or if opening it crashes the
   * process.
   */
  readonly storeCopy: string | undefined;
  /**
   * A copy of the directory without its snapshots, used for the trial start. If the trial start succeeded,
   * the copy can be opened again.
   */
  readonly copy: string;
}

/**
 * Rejects with DataDirectoryError if the path is not a data directory, is unreadable, or is in use by a
 * process. The caller removes `tempDir`.
 */
export async function examineDirectory(dataPath: string, tempDir: string): Promise<Examination> {
  const path = resolve(dataPath);
  try {
    if (!statSync(path).isDirectory()) throw new DataDirectoryError("unusable", `${path} is not a directory`);
    await checkNotHeld(path, tempDir);
    const copy = copyDirectory(path, tempDir);
    const examination = await examineCopy(path, copy);
    // Check again, in case a node started during the copy and changed the files.
    await checkNotHeld(path, tempDir);
    return examination;
  } catch (error) {
    // File system errors have a `code`. Any other error is a bug.
    throw (error as NodeJS.ErrnoException).code === undefined ? error : asDirectoryError(path, error);
  }
}

async function examineCopy(path: string, copy: DirectoryCopy): Promise<Examination> {
  const identity = readable(() => describeIdentity(path));
  const clusterId = identity?.readable === true ? identity.clusterId : undefined;
  const snapshotsPath = join(path, snapshotsDirectoryName);
  const scope = clusterId === undefined ? undefined : { clusterId };
  const { whole, unfinished } = await examineSnapshots(snapshotsPath, scope);
  const indexes = whole.map(({ index }) => index);
  const { tried, survey } = await tryStart(path, {
    copy: copy.path,
    store: copy.store,
    snapshotsPath,
    indexes,
  });
  const { verdict } = tried;
  if (verdict.kind === "missing") throw new DataDirectoryError("missing", verdict.text.split("\n")[0] ?? "");
  const startupBlock = startupBlockOf(path);
  const report: DoctorReport = {
    path,
    verdict: startupBlock ?? verdict,
    warnings: [...tried.warnings, ...unwritable(path), ...latentCorruption(verdict, survey)],
    identity,
    anchor: readable(() => describeAnchor(join(path, anchorFileName))),
    store: describeStore(copy, survey),
    snapshots: whole.map((one) => describeSnapshot(one, survey)),
    unfinished,
    refused: startupBlock && { text: readStartupBlock(path), without: verdict },
  };
  return { report, storeCopy: survey && copy.store, copy: copy.path };
}

/** Returns a component's details, or the reason it is unreadable. Returns undefined if it does not exist. */
function readable<Details extends object>(read: () => Details | undefined): ReadResult<Details> | undefined {
  try {
    const details = read();
    return details && { readable: true, ...details };
  } catch (error) {
    return { readable: false, why: formatStorageError(error) };
  }
}

function describeIdentity(path: string): IdentityReport | undefined {
  const identity = readIdentity(path);
  if (identity === undefined) return undefined;
  const { clusterName, name, incarnation, state, clusterId, founders: initialMembers } = identity;
  return { clusterName, name, incarnation, state, clusterId, founders: initialMembers };
}

function describeAnchor(path: string): AnchorReport | undefined {
  if (!existsSync(path)) return undefined;
  const slots = readSlots(readFileSync(path));
  const newest = slots.filter((slot) => slot !== undefined).sort((a, b) => b.sequence - a.sequence)[0];
  if (newest === undefined) throw new Error("neither anchor slot is valid");
  const { clusterId, memberId } = newest.state;
  const shown = slots.map((slot): ReadResult<AnchorSlotReport> => {
    if (slot === undefined) return { readable: false, why: "torn or corrupt" };
    return { readable: true, ...describeSlot(slot) };
  });
  return { ...describeSlot(newest), clusterId, memberId, slots: shown };
}

function describeSlot({ state: { step, term, vote } }: AnchorSlot): AnchorSlotReport {
  return { step, term, vote };
}

function describeStore(
  copy: DirectoryCopy,
  survey: StoreSurvey | undefined,
): ReadResult<StoreReport> | undefined {
  if (survey !== undefined) return { readable: true, ...survey.summary };
  return copy.store !== undefined
    ? { readable: false, why: "reading the store crashes the process" }
    : undefined;
}

/** Checks a snapshot against the log, as startup does. */
function describeSnapshot(
  { loaded, ...details }: ExaminedSnapshot,
  survey: StoreSurvey | undefined,
): SnapshotReport {
  if (survey?.summary.step === undefined) return details;
  const { boundary, snapshot } = survey.summary;
  const isKnown =
    snapshot !== undefined && details.index >= boundary.index && details.index <= snapshot.index;
  if (!isKnown) return { ...details, place: "unknown" };
  const place = details.index === snapshot.index ? "newest" : "older";
  if (loaded === undefined || isOfLog(loaded, survey)) return { ...details, place };
  return { ...details, place, whole: false, why: "it does not match this log" };
}

/**
 * Returns true if the snapshot belongs to this log. Also returns true if corruption has removed the log entry
 * needed for the check.
 */
function isOfLog(last: LogBoundary, { positions, summary: details }: StoreSurvey): boolean {
  const held = positions.find(({ index }) => index === last.index);
  return held === undefined ? details.faults.length > 0 : isSamePrefix(held, last);
}

function startupBlockOf(path: string): DoctorVerdict | undefined {
  try {
    checkNotRejected(path);
    return undefined;
  } catch (error) {
    const { code, exitCode, message } = asDirectoryError(path, error);
    return { kind: code, exitCode, text: message };
  }
}

function readStartupBlock(path: string): string {
  try {
    return readFileSync(join(path, rejectionFileName), "utf8").trim();
  } catch (error) {
    return formatStorageError(error);
  }
}

/**
 * Warns about files that this user cannot write. These are not errors, because the node may run as another
 * user.
 */
function unwritable(path: string): readonly string[] {
  return [path, join(path, anchorFileName), join(path, storeDirectoryName)]
    .filter((one) => existsSync(one) && readable(() => void accessSync(one, constants.W_OK)) !== undefined)
    .map((one) => `${one} is not writable by this user: a node running as this user would fail to start`);
}

/**
 * Warns about corruption that the trial start did not encounter. At startup, a node reads very few of the log
 * entries that precede the latest snapshot.
 */
function latentCorruption({ kind }: DoctorVerdict, survey: StoreSurvey | undefined): readonly string[] {
  if (kind !== "sound" || survey === undefined || survey.summary.faults.length === 0) return [];
  return [
    "the log has corrupt entries, which are needed only if the latest snapshot becomes unusable: check the disk",
  ];
}

/**
 * Runs a trial start in a child process. Returns no survey if there is no store, or if reading the store
 * crashed the child.
 */
async function tryStart(path: string, task: StoreTask) {
  const { lines, code, signal, stderr } = await runStoreTask(task);
  assert(signal !== null || code === 0, "the trial start exits cleanly or by a signal", { stderr });
  const own = (text: string): string => restorePaths(text, path, task);
  const parseLine = <Parsed>(line: string): Parsed =>
    JSON.parse(line, (_, value: unknown) => (typeof value === "string" ? own(value) : value)) as Parsed;
  const [first, second] = lines;
  const tried = first === undefined ? aborted(path, signal, own(stderr)) : parseLine<TriedStart>(first);
  // The disk that holds the copy is full. This does not indicate a problem with the original directory, which
  // was only read.
  if (first !== undefined && tried.verdict.kind === "unusable" && isOutOfSpace(tried.verdict.text))
    throw outOfSpaceError((JSON.parse(first) as TriedStart).verdict.text);
  return { tried, survey: second === undefined ? undefined : parseLine<StoreSurvey>(second) };
}

/** Rewrites the paths in a message to point to the original directory instead of the copies. */
function restorePaths(text: string, path: string, { copy, store }: StoreTask): string {
  const own = text.replaceAll(copy, path);
  return store === undefined ? own : own.replaceAll(store, join(path, storeDirectoryName));
}

/**
 * Builds the verdict for a trial start that crashed inside LevelDB, as a real startup would. `stderr`
 * contains LevelDB's message.
 */
function aborted(path: string, signal: string | null, stderr: string): TriedStart {
  const line = stderr.trim().split("\n")[0] ?? "";
  const why = `reading the store crashes the process (${signal}${line === "" ? "" : `: ${line}`})`;
  const { code, exitCode, message } = asDirectoryError(path, new DamageError(why));
  return { verdict: { kind: code, exitCode, text: message }, warnings: [] };
}

interface ChildResult {
  /**
   * The child's output lines: a TriedStart and, if there is a store, a Survey. Lines are missing if the
   * process exited early.
   */
  readonly lines: readonly string[];
  /** The exit code, or 0 if the process is still running. */
  readonly code: number | null;
  readonly signal: string | null;
  readonly stderr: string;
}

let idle: ChildProcessWithoutNullStreams | undefined;

/**
 * Sends a task to `store-child.ts`. The child process is reused, because spawning it takes longer than
 * running a task. If LevelDB aborted the child, the next task spawns a new one.
 */
function runStoreTask(task: StoreTask): Promise<ChildResult> {
  const child = idle ?? spawnChild();
  idle = undefined;
  setRef(child, true);
  const lineCount = task.store === undefined ? 1 : 2;
  let stdout = "";
  let stderr = "";
  return new Promise((resolve, reject) => {
    const lines = (): readonly string[] => stdout.split("\n").slice(0, -1);
    const onStdout = (text: string): void => {
      stdout += text;
      if (!text.endsWith("\n") || lines().length < lineCount) return;
      child.stdout.off("data", onStdout);
      child.stderr.off("data", onStderr);
      child.off("error", reject).off("close", close);
      setRef(child, false);
      idle = child;
      resolve({ lines: lines(), code: 0, signal: null, stderr });
    };
    const onStderr = (text: string): void => void (stderr += text);
    const close = (code: number | null, signal: string | null): void =>
      resolve({ lines: lines(), code, signal, stderr });
    child.stdout.on("data", onStdout);
    child.stderr.on("data", onStderr);
    child.on("error", reject).on("close", close);
    child.stdin.write(`${JSON.stringify(task)}\n`);
  });
}

function spawnChild(): ChildProcessWithoutNullStreams {
  const child = spawn(process.execPath, [fileURLToPath(new URL("./store-child.js", import.meta.url))]);
  const end = (): void => void child.kill("SIGKILL");
  // Kill the child before its temporary directory is removed.
  process.prependListener("exit", end);
  child.stdout.setEncoding("utf8");
  child.stderr.setEncoding("utf8");
  // Ignore write errors: the `close` event reports that the child has exited.
  child.stdin.on("error", () => undefined);
  child.on("close", () => {
    process.off("exit", end);
    if (idle === child) idle = undefined;
  });
  return child;
}

/** Sets whether the child keeps this process alive. */
function setRef(child: ChildProcessWithoutNullStreams, isAwaited: boolean): void {
  for (const one of [child, child.stdin, child.stdout, child.stderr] as unknown as readonly Socket[])
    if (isAwaited) one.ref();
    else one.unref();
}

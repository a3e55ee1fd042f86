/**
 * Starts a run's command, with the tracking of its processes and their watchdog. Contains no lock logic.
 *
 * Where possible, the command gets its own session (setsid), which is the strongest evidence of what belongs to
 * it. There are two exceptions. On a terminal, the command stays in the foreground group, because only that
 * group may read from the terminal. The command of a nested run stays in the outer run's session, so that the
 * outer run covers its processes too.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { accessSync, constants, statSync } from "node:fs";
import { join } from "node:path";
import { isatty } from "node:tty";
import { CliError } from "../../exit-codes.ts";
import { withProcessMarker } from "../enclosing.ts";
import { spawnExitCode } from "../plan.ts";
import { BroadcastDetector } from "./broadcasts.ts";
import { ProcessTree } from "./process-tree.ts";
import { isUnsignalable, kill, processTable } from "./processes.ts";
import { acquireReserves } from "./reserves.ts";
import { Watchdog } from "./watchdog.ts";
import type { Termination } from "./watchdog-orders.ts";

export interface ChildEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** The command and all processes that it has started. */
export interface RunningCommand {
  readonly pid: number;
  /** Resolves when the command itself exits. Its other processes may still be running. */
  readonly ended: Promise<ChildEnd>;
  /** Returns true if the signal that this process has just received has also reached the command. */
  wasBroadcast(): Promise<boolean>;
  /** Returns true if the watchdog has found the run frozen. It then stops the command, and later kills it. */
  hasWatchdogExpired(): boolean;
  /** Ends the shells that accompany the command. Returns true if the watchdog has stopped the command. */
  endWatch(): Promise<boolean>;
  signal(signal: NodeJS.Signals): void;
  /** Signals only the command itself, unless it has exited. */
  signalCommand(signal: NodeJS.Signals): void;
  /** Signals only the processes that a terminal's keys do not reach: those outside this process's group. */
  signalBackground(signal: NodeJS.Signals): void;
  /** Returns true if none of the processes is running. */
  isGone(): boolean;
  /** Returns the running processes. The list is incomplete if /proc hides some. */
  members(): readonly number[];
  /** Returns those of `members` that this process may not signal. */
  unsignalable(members: readonly number[]): readonly number[];
  /**
   * Notices new processes and updates the watchdog. Call this several times per second. Returns false if the
   * watchdog or its timer is missing.
   */
  refresh(termination: Termination): boolean;
}

export interface Launch {
  readonly file: string;
  readonly args: readonly string[];
  /** Signal names, without the SIG prefix. */
  readonly ignored: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Replaces this process's stderr. */
  readonly stderrFd?: number | undefined;
  readonly hasOwnSession: boolean;
  readonly isNested: boolean;
  readonly termination: Termination;
}

/**
 * Returns true if any standard stream is a terminal. Avoids `process.stdin`, because accessing it creates a
 * stream and makes a piped stdin non-blocking. That would affect the command, which reads from the same pipe.
 */
export function isOnTerminal(): boolean {
  return isatty(0) || isatty(1) || isatty(2);
}

/** If spawning this command would fail, throws the corresponding CliError (126 or 127). */
export function checkCommand(file: string): void {
  const candidates = file.includes("/")
    ? [file]
    : (process.env["PATH"] ?? "").split(":").map((at) => join(at, file));
  let code = "ENOENT";
  for (const candidate of file === "" ? [] : candidates) {
    try {
      accessSync(candidate, constants.X_OK);
      if (statSync(candidate).isFile()) return;
      code = "EACCES";
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EACCES") code = "EACCES";
    }
  }
  throw cannotExecute(file, Object.assign(new Error("not executable"), { code }));
}

/**
 * Spawns the command synchronously: no other code runs between the caller's last check and the spawn. Rejects
 * with CliError (126 or 127).
 */
export async function startChild(launch: Launch): Promise<RunningCommand> {
  acquireReserves();
  const marker = randomBytes(12).toString("hex");
  const environment = withProcessMarker(launch.environment, marker);
  const tree = ProcessTree.create(marker, launch.hasOwnSession);
  const watchdog = new Watchdog(launch.isNested);
  watchdog.update({ ...launch.termination, tree: tree.state });
  try {
    const child = tryToSpawn({ ...launch, environment });
    if (child.pid === undefined) {
      const error = await new Promise<NodeJS.ErrnoException>((resolve) => child.once("error", resolve));
      throw cannotExecute(launch.file, error);
    }
    tree.setCommand(child.pid);
    watchdog.update({ ...launch.termination, tree: tree.state });
    return childOf(child, child.pid, tree, watchdog, new BroadcastDetector(launch.isNested));
  } catch (error) {
    await watchdog.end();
    throw error;
  }
}

function childOf(
  child: ChildProcess,
  pid: number,
  tree: ProcessTree,
  watchdog: Watchdog,
  broadcasts: BroadcastDetector,
): RunningCommand {
  const ended = new Promise<ChildEnd>((resolve) => {
    child.once("exit", (code, signal) => resolve({ code, signal }));
  });
  // Ignore errors after the spawn. They only mean that a signal could not be sent.
  child.on("error", () => {});
  const isHidden = (): boolean =>
    child.exitCode === null && child.signalCode === null && processTable.read(pid) === undefined;
  const members = (): readonly number[] => tree.members().map((member) => member.pid);
  let isGone = false;
  return {
    pid,
    ended,
    wasBroadcast: () => broadcasts.wasBroadcast(members()),
    hasWatchdogExpired: () => watchdog.hasExpired,
    endWatch: async () => (await Promise.all([watchdog.end(), broadcasts.end()]))[0],
    signal: (signal) => {
      tree.signal(signal);
      if (!tree.state.hasOwnSession && isHidden()) kill(pid, signal);
    },
    signalCommand: (signal) => void child.kill(signal),
    signalBackground: (signal) => tree.signal(signal, processTable.read(process.pid)?.pgid),
    isGone: () => (isGone ||= !isHidden() && tree.isGone()),
    members,
    unsignalable: (pids) => pids.filter(isUnsignalable),
    refresh: (termination) => {
      tree.observe();
      // The watchdog's STOP may arrive after a run that was only late has begun the grace period.
      if (watchdog.hasExpired && termination.signal === undefined) tree.signal("SIGCONT");
      return watchdog.update({ ...termination, tree: tree.state });
    },
  };
}

function tryToSpawn(launch: Launch): ChildProcess {
  const { environment, hasOwnSession, stderrFd = 2 } = launch;
  const { file, args } = launch.ignored.length === 0 ? launch : ignoring(launch);
  try {
    return spawn(file, args, { stdio: [0, 1, stderrFd], detached: hasOwnSession, env: { ...environment } });
  } catch (error) {
    throw cannotExecute(file, error as NodeJS.ErrnoException);
  }
}

/**
 * Wraps the command in a shell, because Node.js resets ignored signals in its child processes. The shell sets
 * the signals to be ignored and then execs the command.
 */
function ignoring({ file, args, ignored }: Launch): Pick<Launch, "file" | "args"> {
  const script = `trap '' ${ignored.join(" ")}; exec "$@"`;
  return { file: "/bin/sh", args: ["-c", script, "holdfast", file, ...args] };
}

function cannotExecute(file: string, { code, message }: NodeJS.ErrnoException): CliError {
  const isEmpty = file === "";
  const exitCode = spawnExitCode(isEmpty ? "ENOENT" : code);
  const why =
    isEmpty || code === "ENOENT" ? "command not found" : code === "EACCES" ? "permission denied" : message;
  const isMissing = exitCode === 127;
  const remedy = isMissing
    ? "Check the command name after -- and your PATH. To run a shell command line, use -c."
    : "Check the command name after --, or make the file executable (chmod +x).";
  const name = isMissing ? "command-not-found" : "command-not-executable";
  const detail = `cannot run ${JSON.stringify(file)}: ${why}\n${remedy}`;
  return new CliError({ exitCode, code: name, detail });
}

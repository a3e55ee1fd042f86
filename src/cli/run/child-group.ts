/**
 * Treats the command and all its descendants as one unit that can be signaled and awaited. Contains no lock
 * logic.
 *
 * Where possible, the command gets its own process group (a new session, via setsid). A single kill then
 * reaches all of its processes, and the kernel reports when the group is empty. There are two exceptions. On
 * a terminal, the command stays in the foreground group, because only that group may read from the terminal
 * and is subject to job control. The command of a nested run stays in the outer run's group, so that the
 * outer run's signals reach it too. In these two cases, the command's processes are found in the process
 * table (`processes.ts`): its descendants, plus orphans in the same group. A process that escapes with setsid
 * and a double fork is never reached.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { accessSync, constants, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { isatty } from "node:tty";
import { CliError } from "../exit-codes.ts";
import { spawnExitCode } from "./plan.ts";
import { isGroupGone, livingIn, membersOf, readProcesses, type SignalDelivery } from "./processes.ts";

export interface ChildEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface ChildGroup {
  readonly pid: number;
  /** Resolves when the command itself exits. Other processes in its group may still be running. */
  readonly ended: Promise<ChildEnd>;
  /** Sends a signal to all processes in the group, skipping those that have exited. */
  signal(signal: NodeJS.Signals): void;
  /** Returns true if no process in the group is alive. */
  isGone(): boolean;
  /** Returns the group's live processes. The list may be incomplete if `/proc` hides some processes. */
  members(): readonly number[];
}

export interface Launch {
  readonly file: string;
  readonly args: readonly string[];
  /** Signal names, without the SIG prefix. */
  readonly ignored: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly isOwnGroup: boolean;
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
export async function startGroup(launch: Launch): Promise<ChildGroup> {
  const before = launch.isOwnGroup ? undefined : snapshot();
  const child = tryToSpawn(launch);
  const { pid } = child;
  if (pid === undefined) {
    const error = await new Promise<NodeJS.ErrnoException>((resolve) => child.once("error", resolve));
    throw cannotExecute(launch.file, error);
  }
  const ended = new Promise<ChildEnd>((resolve) => {
    child.once("exit", (code, signal) => resolve({ code, signal }));
  });
  // Ignore errors after the spawn. They only mean that a signal could not be sent.
  child.on("error", () => {});
  return before === undefined ? ownGroup(pid, ended) : sharedGroup(pid, ended, child, before);
}

function tryToSpawn(launch: Launch): ChildProcess {
  const { environment, isOwnGroup } = launch;
  const { file, args } = launch.ignored.length === 0 ? launch : ignoring(launch);
  try {
    return spawn(file, args, { stdio: "inherit", detached: isOwnGroup, env: { ...environment } });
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

function ownGroup(pid: number, ended: Promise<ChildEnd>): ChildGroup {
  return {
    pid,
    ended,
    signal: (signal) => void kill(-pid, signal),
    isGone: () => {
      const delivery = kill(-pid, 0);
      return delivery === "no-process" || isGroupGone(delivery, readProcesses(), pid);
    },
    members: () => livingIn(readProcesses() ?? [], pid),
  };
}

interface Snapshot {
  readonly pgid: number;
  readonly members: ReadonlySet<number>;
}

/** Returns the members of this process's own group, or none if the process table is unavailable. */
function snapshot(): Snapshot {
  const rows = readProcesses() ?? [];
  const pgid = rows.find(({ pid }) => pid === process.pid)?.pgid ?? -1;
  return { pgid, members: new Set(livingIn(rows, pgid)) };
}

function sharedGroup(
  pid: number,
  ended: Promise<ChildEnd>,
  child: ChildProcess,
  { pgid, members }: Snapshot,
): ChildGroup {
  const living = (): readonly number[] => {
    const rows = readProcesses() ?? [];
    const found = membersOf(rows, { child: pid, pgid, self: process.pid, before: members });
    const hasEnded = child.exitCode !== null || child.signalCode !== null;
    // The command itself may be hidden from the process table, so use the child process handle to determine
    // whether it has exited.
    return hasEnded || found.includes(pid) ? found : [pid, ...found];
  };
  return {
    pid,
    ended,
    signal: (signal) => {
      for (const member of living()) kill(member, signal);
    },
    isGone: () => living().length === 0,
    members: living,
  };
}

/** Signals one process, or a group if `pid` is negative. Signal 0 only checks for existence. */
function kill(pid: number, signal: NodeJS.Signals | 0): SignalDelivery {
  try {
    process.kill(pid, signal);
    return "sent";
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH" ? "no-process" : "refused";
  }
}

/**
 * How long to wait for the exit event of the witness process (see `startWitness`). A broadcast signal reaches
 * all processes within a millisecond, but the exit event takes several milliseconds, or longer on a busy
 * host.
 */
const exitEventMsMax = 50;

interface WitnessProcess {
  readonly child: ChildProcess | undefined;
  readonly ended: Promise<void>;
  /** When the witness exited, on the monotonic clock. Undefined while it is alive. */
  endedAtMs: number | undefined;
  /** True if a signal killed the witness. */
  isKilled: boolean;
}

export type Witness = ReturnType<typeof startWitness>;

/**
 * Starts the witness: an idle process that detects signals broadcast to all processes, as when systemd stops
 * a unit. Nothing signals the witness individually, so any signal that reaches it has also reached the
 * command. Such a signal must not be forwarded, because many programs abort on a second signal. Without
 * `/proc` or `cat`, no broadcast is ever detected.
 */
export function startWitness() {
  let witness = spawnWitness();
  let isStopped = false;
  return {
    /** Returns true if the signal just received was broadcast to all processes, including `pids`. */
    async hasGot(pids: readonly number[]): Promise<boolean> {
      // Replace a witness process that exited before this signal was sent, because its exit says nothing
      // about whether this signal was broadcast.
      if (performance.now() - (witness.endedAtMs ?? Infinity) > exitEventMsMax) witness = spawnWitness();
      const current = witness;
      // If this process was paused, the timer may fire before the witness's exit event. `setImmediate` lets
      // that event run first.
      const timeout = new Promise((resolve) => setTimeout(() => setImmediate(resolve), exitEventMsMax));
      await Promise.race([current.ended, timeout]);
      if ((!current.isKilled && !hasPendingSignal(current.child?.pid)) || isStopped) return false;
      // Several signals may be broadcast in quick succession, so wait before starting the next witness.
      setTimeout(() => {
        if (witness === current && !isStopped) witness = spawnWitness();
      }, exitEventMsMax).unref();
      return pids.every(sharesCgroup);
    },
    /** Stops the witness. Resolves once it has exited and closed its inherited file descriptors. */
    async end(): Promise<void> {
      isStopped = true;
      // Undo the initial `unref`, or this process would exit without waiting for the witness.
      witness.child?.ref();
      witness.child?.kill("SIGKILL");
      await witness.ended;
    },
  };
}

function spawnWitness(): WitnessProcess {
  let child: ChildProcess;
  try {
    // `cat` exits whenever this process does, because its stdin closes.
    child = spawn("cat", { stdio: ["pipe", "ignore", "ignore"], detached: true });
  } catch {
    // The spawn may fail if memory is low. The command is already running, so supervise it without a witness.
    return { child: undefined, ended: Promise.resolve(), endedAtMs: 0, isKilled: false };
  }
  child.unref();
  const witness: WitnessProcess = {
    child,
    ended: new Promise((resolve) => {
      const end = (isKilled: boolean): void => {
        witness.endedAtMs = performance.now();
        witness.isKilled = isKilled;
        resolve();
      };
      child.once("exit", (_code, signal) => end(signal !== null));
      child.once("error", () => end(false));
    }),
    endedAtMs: undefined,
    isKilled: false,
  };
  return witness;
}

/**
 * Returns true if the process has a pending signal. On a busy host, it can take a long time before the
 * process is scheduled and handles the signal.
 */
function hasPendingSignal(pid: number | undefined): boolean {
  try {
    return /^(SigPnd|ShdPnd):\s*0*[1-9a-f]/m.test(readFileSync(`/proc/${pid}/status`, "latin1"));
  } catch {
    return false;
  }
}

/**
 * Returns true if the given process has the same cgroup and user as the current process. A broadcast signal
 * then reaches both. Also returns true if the given process has exited.
 */
function sharesCgroup(pid: number): boolean {
  try {
    const [own, its] = ["self", pid].map((who) => readFileSync(`/proc/${who}/cgroup`, "utf8"));
    return own === its && statSync(`/proc/${pid}`).uid === process.getuid?.();
  } catch {
    return kill(pid, 0) === "no-process";
  }
}

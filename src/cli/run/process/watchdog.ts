/**
 * The watchdog is an idle shell beside the command, with two jobs.
 *
 * If the run is killed, as by the OOM killer, the shell's stdin closes. It then starts `watchdog-main.ts`, which
 * terminates the command before the lease ends.
 *
 * It also detects signals that are broadcast to all processes, as when systemd stops a unit or an enclosing
 * run forwards one. Nothing signals the watchdog individually, so a signal that reaches it has also reached
 * the command. Such a signal must not be forwarded, because many programs abort on a second signal.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { cgroupOf } from "./proc-fs.ts";
import type { TreeState } from "./process-tree.ts";
import { kill } from "./processes.ts";

export interface WatchdogOrders {
  readonly tree: TreeState;
  /** Undefined if the run has already sent it. */
  readonly signal: NodeJS.Signals | undefined;
  readonly graceMs: number;
  /** When the command must have stopped, on the clock of `monotonicMs`. */
  readonly deadlineMs: number;
}

/** Unlike `performance.now`, this clock has the same origin in all processes. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** The shell's exit code for QUIT, which bash would otherwise ignore. */
const quitCode = 131;

/**
 * Each line has a target for `kill`, and the orders. The target is the last resort if Node.js cannot start, as
 * when the host is out of memory.
 */
const script = `trap 'exit ${quitCode}' QUIT
while read -r line; do last=$line; done
trap '' HUP INT QUIT TERM USR1 USR2
echo "\${last#* }" | "$1" "$2" || kill -s KILL -- "\${last%% *}"`;

/**
 * How long to wait for the shell's exit event. A broadcast signal reaches all processes within a millisecond,
 * but the exit event takes several milliseconds, or longer on a busy host.
 */
const exitEventMsMax = 50;

interface Shell {
  readonly child: ChildProcess | undefined;
  readonly ended: Promise<void>;
  /** True if a signal has terminated the shell. */
  isSignaled: boolean;
  /** The last line that was written to the shell. */
  line: string;
}

export class Watchdog {
  readonly #isDetached: boolean;
  #shell: Shell;
  #line = "";
  #isEnded = false;
  #commandStartedAtMs = Infinity;

  /**
   * In its own session, the shell survives a KILL that is sent to the run's process group. That of a nested run
   * stays in the enclosing run's session, so that the enclosing run keeps the locks until it has finished.
   */
  constructor(orders: WatchdogOrders, isNested: boolean) {
    this.#isDetached = !isNested;
    this.#shell = this.#spawn();
    this.update(orders);
  }

  update(orders: WatchdogOrders): void {
    const { ownGroup, command, known } = orders.tree;
    if (command !== undefined)
      this.#commandStartedAtMs = Math.min(this.#commandStartedAtMs, performance.now());
    const isCommandRunning = known.length === 0 || known.some(({ pid }) => pid === command?.pid);
    const target = ownGroup === undefined ? (isCommandRunning ? command?.pid : undefined) : -ownGroup;
    this.#line = `${target ?? "none"} ${JSON.stringify(orders)}\n`;
    this.#flush();
  }

  #flush(): void {
    const shell = this.#shell;
    const stdin = shell.child?.stdin;
    // Do not queue lines for a shell that is stopped.
    if (shell.line === this.#line || !stdin || stdin.writableLength > 0) return;
    shell.line = this.#line;
    stdin.write(this.#line);
  }

  /** Returns true if the signal just received was broadcast to all processes, including `pids`. */
  async wasBroadcast(pids: readonly number[]): Promise<boolean> {
    // The shell starts first, so a broadcast at that moment may have missed the command.
    if (performance.now() - this.#commandStartedAtMs < exitEventMsMax) return false;
    const shell = this.#shell;
    // If this process was paused, the timer may fire before the shell's exit event. `setImmediate` lets that
    // event run first.
    const timeout = new Promise((resolve) => setTimeout(() => setImmediate(resolve), exitEventMsMax));
    if (shell.child?.pid !== undefined) await Promise.race([shell.ended, timeout]);
    return (
      !this.#isEnded && (shell.isSignaled || hasPendingSignal(shell.child?.pid)) && pids.every(sharesCgroup)
    );
  }

  /** Resolves once the shell has exited and closed its inherited file descriptors. */
  async end(): Promise<void> {
    this.#isEnded = true;
    const { child, ended } = this.#shell;
    // Undo the initial `unref`, or this process would exit without waiting for the shell.
    child?.ref();
    child?.kill("SIGKILL");
    await ended;
  }

  /** If the spawn fails, as when memory is low, the command runs without a watchdog. */
  #spawn(): Shell {
    const main = fileURLToPath(new URL("./watchdog-main.js", import.meta.url));
    const { NODE_OPTIONS: _, ...env } = process.env;
    let child: ChildProcess;
    try {
      const args = ["-c", script, "holdfast-watchdog", process.execPath, main];
      child = spawn("/bin/sh", args, {
        stdio: ["pipe", "ignore", "ignore"],
        detached: this.#isDetached,
        cwd: "/",
        env,
      });
    } catch {
      return { child: undefined, ended: Promise.resolve(), isSignaled: false, line: "" };
    }
    child.unref();
    child.stdin?.on("error", () => {});
    const ended = new Promise<void>((resolve) => {
      child.on("error", () => resolve());
      child.once("exit", (code, signal) => {
        shell.isSignaled = signal !== null || code === quitCode;
        // Several signals may be broadcast in quick succession, so wait before starting the next shell.
        if (shell.isSignaled) setTimeout(() => this.#replace(), exitEventMsMax).unref();
        resolve();
      });
    });
    const shell: Shell = { child, ended, isSignaled: false, line: "" };
    return shell;
  }

  #replace(): void {
    if (this.#isEnded) return;
    this.#shell = this.#spawn();
    this.#flush();
  }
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
 * then reaches both. Also returns true if the given process is exiting or has exited.
 */
export function sharesCgroup(pid: number): boolean {
  try {
    const cgroup = cgroupOf(pid);
    if (cgroup === undefined) return true;
    return cgroup === cgroupOf(process.pid) && statSync(`/proc/${pid}`).uid === process.getuid?.();
  } catch {
    return !kill(pid, 0);
  }
}

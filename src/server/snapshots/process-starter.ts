/**
 * Runs a helper program repeatedly without forking the calling process, which may have a large heap. A shell
 * of about 1 MB is spawned while the caller is still small, and that shell starts the program each time. If
 * no shell is available, the caller forks directly.
 *
 * With a million locks, each fork would stall the caller for about 100 ms in total: first while the kernel
 * copies the page tables, then in copy-on-write faults.
 */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { hasRoomForGarbage } from "../heap.ts";

/** The callbacks for one run of the program. */
export interface ProcessRun {
  onMessage(message: unknown): void;
  /** Called once, after `run` has returned, unless `stop` is called first. */
  ended(end: ProcessExit): void;
}

export interface ProcessExit {
  /** True if the exit code was 0. */
  readonly isClean: boolean;
  /** The exit code, the signal name, or the reason why the process could not be started. */
  readonly why: string;
  /** The tail of the program's stderr. */
  readonly stderrTail: string;
}

/**
 * Called for each spawned process (the shell, or the program itself if there is no shell), so that the caller
 * can set the priority that the program will run at. `hasOwnSession` is true if that process is a session
 * leader.
 */
export type SpawnListener = (pid: number | undefined, hasOwnSession: boolean) => void;

const shell = "/bin/sh";
/**
 * For each line on stdin, the shell runs the program given in its arguments and then prints the exit code.
 * The program inherits the IPC channel to this process. The shell and the program ignore signals broadcast by
 * a terminal or service manager, and instead exit when this process does. The shell's own messages about
 * killed programs are discarded.
 */
const script =
  'trap "" HUP INT TERM; exec 4>&2 2>/dev/null; while read -r _; do (exec "$@" 2>&4 4>&- </dev/null >/dev/null); echo "$?"; done';

/**
 * Node.js options. Use a single GC thread, because on a two-core host the default five threads would starve
 * the node of CPU. During incremental marking, Node.js 24 lets the young generation grow far beyond its limit, and
 * pauses do not matter here.
 */
const options = ["--single-threaded-gc", "--no-incremental-marking"];

/**
 * Nearly everything that the program allocates survives, so a young generation above 16 MiB would only take memory.
 * It uses up to three times its nominal size, which a small budget needs for the state.
 */
function youngGenerationOptionOf(totalBytes: number): string {
  return `--max-semi-space-size=${hasRoomForGarbage(totalBytes) ? 16 : 2}`;
}

/** The number of trailing stderr characters to report when the program fails. */
const stderrTailMax = 2_000;

export class ProcessStarter {
  readonly #program: string;
  readonly #onSpawn: SpawnListener;
  readonly #hasShell: boolean;
  readonly #totalBytes: number;
  /** The shell or, if there is no shell, the running program itself. */
  #child: ChildProcess | undefined;
  #run: ProcessRun | undefined;
  #lastWords = "";

  /** `program` is the path of a module. `totalBytes` is the memory budget that it shares with the node. */
  constructor(
    program: string,
    onSpawn: SpawnListener,
    hasShell = process.platform !== "win32" && existsSync(shell),
    totalBytes = Infinity,
  ) {
    this.#totalBytes = totalBytes;
    this.#program = program;
    this.#onSpawn = onSpawn;
    this.#hasShell = hasShell;
    try {
      if (hasShell) this.#child = this.#spawn();
    } catch {
      // Ignore the error: the first call to `run` tries again and reports any failure.
    }
  }

  /** Starts a run. Only one may be active at a time. Throws if no process can be started. */
  run(run: ProcessRun): void {
    this.#child ??= this.#spawn();
    this.#run = run;
    this.#lastWords = "";
    this.#child.stdin?.write("\n");
  }

  send(message: object): void {
    if (this.#child?.connected === true) this.#child.send(message);
  }

  /**
   * Kills the current run without calling `ended`, and resolves once the process has exited. Another run may
   * follow.
   */
  async stop(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    this.#run = undefined;
    if (child?.pid === undefined) return;
    const closed = new Promise((resolve) => child.once("close", resolve));
    kill(child);
    await closed;
  }

  #spawn(): ChildProcess {
    const { execPath } = process;
    const execArgv = [...options, youngGenerationOptionOf(this.#totalBytes), ...process.execArgv];
    const child = this.#hasShell
      ? spawn(shell, ["-c", script, "holdfast", execPath, ...execArgv, this.#program], {
          detached: true,
          serialization: "advanced",
          stdio: ["pipe", "pipe", "pipe", "ipc"],
        })
      : fork(this.#program, {
          execArgv,
          serialization: "advanced",
          stdio: ["ignore", "ignore", "pipe", "ipc"],
        });
    killOnExit(child);
    this.#onSpawn(child.pid, this.#hasShell);
    child.on("message", (message) => {
      if (this.#child === child) this.#run?.onMessage(message);
    });
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#lastWords = (this.#lastWords + text).slice(-stderrTailMax);
    });
    child.stdout?.setEncoding("utf8").on("data", (status: string) => {
      // The program sent its IPC messages before the shell printed the exit code. Wait until they have been
      // delivered.
      setImmediate(() => {
        if (this.#child === child) this.#end(Number(status));
      });
    });
    // Ignore write errors: they occur if the shell was killed, and the other listeners report its exit.
    child.stdin?.on("error", () => undefined);
    const handleExit = (how: number | string): void => {
      if (this.#child !== child) return;
      this.#child = undefined;
      this.#end(how);
    };
    // Only this event says why a process failed to spawn. Any other error is a failed send to a process
    // that has exited or is about to.
    child.on("error", (error) => {
      if (child.pid === undefined) handleExit(error.message);
    });
    // `close` fires after `exit`, once all of the process's output has arrived.
    child.on("close", (code, signal) => handleExit(signal ?? code ?? 0));
    return child;
  }

  /**
   * Completes the run. `how` is a shell-style exit code, a signal name, or the reason why the process could
   * not be started.
   */
  #end(how: number | string): void {
    const run = this.#run;
    this.#run = undefined;
    const signal = Object.entries(constants.signals).find(([, number]) => number + 128 === how)?.[0];
    const stderrTail =
      how === 0 || existsSync(this.#program) ? this.#lastWords.trim() : missingProgramMessage(this.#program);
    run?.ended({ isClean: how === 0, why: signal ?? String(how), stderrTail });
  }
}

/**
 * Returns the error message for a missing program file. An upgrade can remove or replace the files of a
 * running node.
 */
function missingProgramMessage(program: string): string {
  return `${program} was removed after this node started: restart the node to use the installed release`;
}

/** Kills a shell together with the program that it runs. */
function kill(child: ChildProcess): void {
  try {
    if (child.stdin === null) child.kill("SIGKILL");
    else process.kill(-(child.pid as number), "SIGKILL");
  } catch {
    // The process has already exited.
  }
}

const children = new Set<ChildProcess>();

/**
 * Kills the child if this process exits without calling `stop`. If this process is killed instead, the
 * program and the shell detect its death on their own.
 */
function killOnExit(child: ChildProcess): void {
  if (child.pid === undefined) return;
  if (children.size === 0) process.on("exit", killAll);
  children.add(child);
  child.once("close", () => {
    children.delete(child);
    if (children.size === 0) process.off("exit", killAll);
  });
}

function killAll(): void {
  for (const child of children) kill(child);
}

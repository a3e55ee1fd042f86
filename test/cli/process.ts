/** Test helpers that run the built CLI in real processes, and clean up afterwards. */
import { type ChildProcess, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { program } from "../support/root.ts";
import { canRunInProcess, runInProcess } from "./in-process.ts";

export interface CliResult {
  readonly code: number | null;
  readonly signal: string | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly environment?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Whether to run inside the test process. Defaults to true for commands that clean up after themselves. */
  readonly inProcess?: boolean | undefined;
}

/** A running process and its output so far. */
export interface RunningProcess {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly ended: Promise<CliResult>;
  stdout(): string;
  stderr(): string;
  /** Resolves once the stream's output matches `pattern`. Rejects if the process exits first. */
  waitForOutput(stream: "stdout" | "stderr", pattern: RegExp): Promise<string>;
}

const started = new Set<ChildProcess>();

export function start(args: readonly string[], options: RunOptions = {}): RunningProcess {
  return startFile(process.execPath, [program, ...args], options);
}

/** Returns a quoted shell command line that runs the CLI with these arguments. */
export function commandLine(args: readonly string[]): string {
  return [process.execPath, program, ...args].map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
}

/** Spawns `file` without the test's own `HOLDFAST_*` variables. stdin is a pipe that stays open. */
export function startFile(
  file: string,
  args: readonly string[],
  { environment = {}, cwd }: RunOptions = {},
): RunningProcess {
  const child = spawn(file, args, {
    cwd,
    env: { ...inheritedEnvironment(), ...environment },
    stdio: ["pipe", "pipe", "pipe"],
  });
  started.add(child);
  const text = { stdout: "", stderr: "" };
  const listeners = new Set<() => void>();
  for (const name of ["stdout", "stderr"] as const) {
    child[name].setEncoding("utf8").on("data", (chunk: string) => {
      text[name] += chunk;
      for (const listener of listeners) listener();
    });
  }
  child.stdin.on("error", () => {});
  const ended = new Promise<CliResult>((resolve) => {
    child.once("close", (code, signal) => {
      started.delete(child);
      resolve({ code, signal, ...text });
    });
  });
  return {
    child,
    pid: child.pid ?? 0,
    ended,
    stdout: () => text.stdout,
    stderr: () => text.stderr,
    waitForOutput: (stream, pattern) =>
      new Promise((resolve, reject) => {
        const check = () => {
          if (!pattern.test(text[stream])) return;
          listeners.delete(check);
          resolve(text[stream]);
        };
        listeners.add(check);
        void ended.then((result) =>
          reject(new Error(`exited without printing ${pattern}: ${JSON.stringify(result)}`)),
        );
        check();
      }),
  };
}

/** Returns the test's environment without `HOLDFAST_*` and color variables. */
function inheritedEnvironment(): Readonly<Record<string, string | undefined>> {
  const own = /^(HOLDFAST_|NO_COLOR|FORCE_COLOR)/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !own.test(name)));
}

/** Node reads these settings from the operating system, so they cannot be faked in-process. */
function needsOwnProcess({ cwd, environment = {} }: RunOptions): boolean {
  return cwd !== undefined || ["TMPDIR", "NODE_OPTIONS"].some((name) => name in environment);
}

/** Runs a command to completion with empty stdin, in its own process if it needs one. */
export function run(args: readonly string[], options: RunOptions = {}): Promise<CliResult> {
  if (options.inProcess ?? (!needsOwnProcess(options) && canRunInProcess(args)))
    return runInProcess(args, { ...inheritedEnvironment(), ...options.environment });
  const running = start(args, options);
  running.child.stdin?.end();
  return running.ended;
}

/** Terminates all processes that the test left running, except `kept`, and waits for them to exit. */
export async function endAll(kept?: RunningProcess): Promise<void> {
  const ending = [...started].filter((child) => child !== kept?.child);
  const endings = ending.map((child) => new Promise((resolve) => child.once("close", resolve)));
  for (const child of ending) {
    child.kill("SIGTERM");
    // A process stopped with SIGSTOP would not handle the SIGTERM.
    child.kill("SIGCONT");
  }
  await Promise.all(endings);
}

/** Writes a single-node cluster file and returns its path. */
export function writeClusterFile(path: string, base: number, more = ""): string {
  const file = join(path, "cluster.yaml");
  const member = `  - { id: n1, peer: 127.0.0.1:${base + 10}, http: 127.0.0.1:${base} }`;
  writeFileSync(file, `clusterName: test\nmembers:\n${member}\n${more}`);
  return file;
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** Owns the files and processes of one run, and tears them down in reverse order. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, mkdirSync, mkdtempSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { processTreeOf } from "../../bench/processes.ts";
import { withoutExtraCas } from "../members.ts";

export interface Started {
  readonly child: ChildProcess;
  /** Resolves with the exit code or the signal. */
  readonly exit: Promise<number | string | null>;
  /** Kills the process and its descendants. */
  kill(): Promise<unknown>;
}

interface StartOptions {
  readonly cwd?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly stdout?: number;
}

export class Workspace {
  readonly directory = mkdtempSync(join(tmpdir(), "holdfast-production-"));
  /** For the ledger and the logs, which outlive a failed run. */
  readonly artifacts: string;
  readonly #deferred: (() => unknown)[] = [() => rmSync(this.directory, { recursive: true, force: true })];
  #closed: Promise<void> | undefined;

  constructor(artifacts: string) {
    this.artifacts = artifacts;
    rmSync(artifacts, { recursive: true, force: true });
    mkdirSync(artifacts, { recursive: true });
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  /** Replaces a file atomically, as a kubelet does, and returns its path. */
  write(name: string, text: string): string {
    writeFileSync(this.path(`${name}.new`), text, { mode: 0o600 });
    renameSync(this.path(`${name}.new`), this.path(name));
    return this.path(name);
  }

  start(name: string, [command = "", ...args]: readonly string[], options: StartOptions = {}): Started {
    if (this.#closed) throw new Error("the run has ended");
    const log = openSync(join(this.artifacts, `${name}.log`), "a");
    const child = spawn(command, args, {
      cwd: options.cwd,
      env: environmentWith(options.environment),
      stdio: ["pipe", options.stdout ?? log, log],
    });
    closeSync(log);
    child.stdin?.on("error", () => {});
    const exit: Started["exit"] = new Promise((resolve) =>
      child.on("exit", (code, signal) => resolve(code ?? signal)),
    );
    const kill = (): Promise<unknown> => {
      if (child.pid && child.exitCode === null && child.signalCode === null) killTree(child.pid);
      return exit;
    };
    this.defer(kill);
    return { child, exit, kill };
  }

  every(ms: number, action: () => void): void {
    const timer = setInterval(action, ms);
    this.defer(() => clearInterval(timer));
  }

  defer(action: () => unknown): void {
    this.#deferred.push(action);
  }

  close(): Promise<void> {
    this.#closed ??= (async () => {
      while (this.#deferred.length > 0) await this.#deferred.pop()?.();
    })();
    return this.#closed;
  }
}

/** The commands of `holdfast run` have process groups of their own. */
function killTree(pid: number): void {
  process.kill(pid, "SIGSTOP");
  for (const each of processTreeOf(pid)) {
    try {
      process.kill(each, "SIGKILL");
    } catch {
      // It has just exited.
    }
  }
}

/** Drops the caller's own Holdfast settings. */
export function environmentWith(variables: Readonly<Record<string, string>> = {}): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("HOLDFAST_"));
  return { ...Object.fromEntries(inherited), ...withoutExtraCas, ...variables };
}

/** Returns whether the condition became true in time. */
export async function within(limitMs: number, condition: () => unknown): Promise<boolean> {
  const deadlineMs = performance.now() + limitMs;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) return false;
    await sleep(100);
  }
  return true;
}

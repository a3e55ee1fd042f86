/** Starts the idle shells that accompany a command. */
import { type ChildProcess, spawn } from "node:child_process";

export interface Shell {
  readonly child: ChildProcess;
  /** Resolves when the shell has exited, and its output has been read. */
  readonly closed: Promise<void>;
}

/**
 * In its own session, a shell survives a KILL that is sent to the run's process group. That of a nested run stays
 * in the enclosing run's session, so that it gets the signals that the command gets, and so that the enclosing run
 * keeps the locks until it has finished. Returns undefined if the spawn fails, as when memory is low.
 */
export function startShell(
  script: string,
  args: readonly string[],
  isNested: boolean,
  file = "/bin/sh",
): Shell | undefined {
  // In Bash, TMOUT ends a `read` as if the run had been killed.
  const { NODE_OPTIONS: _options, TMOUT: _timeout, ...env } = process.env;
  try {
    const child = spawn(file, ["-c", script, ...args], {
      stdio: ["pipe", "pipe", "ignore"],
      detached: !isNested,
      cwd: "/",
      env,
    });
    child.on("error", () => {});
    child.stdin.on("error", () => {});
    const closed = new Promise<void>((resolve) => child.once("close", () => resolve()));
    return child.pid === undefined ? undefined : { child, closed };
  } catch {
    return undefined;
  }
}

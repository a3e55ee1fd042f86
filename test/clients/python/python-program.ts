/** Runs Python programs that use the client in src/clients/python. */
import { type ChildProcessByStdio, execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { eventually } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";

export const hasPython = ((): boolean => {
  try {
    execFileSync("python3", ["--version"], { stdio: "ignore" });
    return true;
  } catch {
    return false;
  }
})();

export const pythonSkipReason = hasPython ? undefined : "`python3` is not on the PATH";

/** A running Python process, with its output so far and its exit code. */
export class Program {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly ended: Promise<number | null>;
  output = "";

  constructor(args: readonly string[], environment: Readonly<Record<string, string>>) {
    const pythonEnvironment = { PYTHONPATH: join(root, "src/clients/python"), PYTHONDONTWRITEBYTECODE: "1" };
    this.#child = spawn("python3", ["-u", ...args], {
      env: { ...process.env, ...pythonEnvironment, ...environment },
      stdio: ["pipe", "pipe", "pipe"],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.output += text;
      });
    this.ended = new Promise((resolve) => this.#child.on("close", resolve));
  }

  async waitForOutput(expected: string): Promise<void> {
    await eventually(
      () => Promise.resolve(this.output.includes(expected)),
      () => `the process never printed ${expected}:\n${this.output}`,
    );
  }

  /** Closes the process's standard input. */
  stop(): void {
    this.#child.stdin.end();
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }
}

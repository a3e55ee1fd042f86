/**
 * A process that makes calls (traffic/). A call acquires and releases a lock whose name starts with `load/`. The
 * arguments are the kind of traffic, a call's deadline in milliseconds or 0, and the system. The process prints its
 * `Counts` as JSON every 100 ms, and exits when stdin closes. It reads one command per line, which ends an earlier `loop`:
 *
 * - `call N`: starts N calls.
 * - `loop N`: starts N callers that each make one call after another.
 * - `probe N`: starts N calls that count only as `probed`, if they succeed.
 */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { createInterface } from "node:readline";

/** Totals since the start of the process. */
export interface Counts {
  /** By the wall clock of the process, so that a delayed report does not distort a rate. */
  readonly atMs: number;
  readonly started: number;
  readonly completed: number;
  /** Includes `lost`. */
  readonly failed: number;
  readonly lost: number;
  readonly probed: number;
  /** The latest failure. */
  readonly error: string;
}

export const trafficPrefix = "load/";

export class Traffic {
  readonly pid: number;
  readonly reports: Counts[] = [];
  readonly #child: ChildProcessWithoutNullStreams;
  #errorOutput = "";

  constructor(child: ChildProcessWithoutNullStreams) {
    this.pid = Number(child.pid);
    this.#child = child;
    child.stdin.on("error", () => {});
    child.stderr.on("data", (text) => {
      this.#errorOutput = `${this.#errorOutput}${text}`.slice(-2_000);
    });
    createInterface({ input: child.stdout }).on("line", (line) => {
      // A runtime may print its own warnings to stdout.
      if (line.startsWith("{")) this.reports.push(JSON.parse(line) as Counts);
    });
  }

  send(command: "call" | "loop" | "probe", count: number): void {
    this.#child.stdin.write(`${command} ${count}\n`);
  }

  /** Throws if the process has exited, because its silence would look like an overload. */
  latest(): Counts {
    const end = this.#child.exitCode ?? this.#child.signalCode;
    if (end !== null) throw new Error(`the traffic process exited (${end}): ${this.#errorOutput}`);
    return (
      this.reports.at(-1) ?? { atMs: 0, started: 0, completed: 0, failed: 0, lost: 0, probed: 0, error: "" }
    );
  }
}

export function endedOf({ completed, failed }: Counts): number {
  return completed + failed;
}

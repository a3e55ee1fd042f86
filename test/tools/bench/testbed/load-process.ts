/** A process from load/. It keeps its clients from one window to the next, so that they and its runtime stay warm. */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { createInterface } from "node:readline";
import type { LoadEvent, LoadSpec } from "../load/spec.ts";

export class LoadProcess {
  readonly pid: number;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string, undefined>;
  #errorOutput = "";

  constructor(child: ChildProcessWithoutNullStreams) {
    this.pid = Number(child.pid);
    this.#child = child;
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.stdin.on("error", () => {});
    child.stderr.on("data", (text) => {
      this.#errorOutput = `${this.#errorOutput}${text}`.slice(-2_000);
    });
  }

  send(spec: LoadSpec): void {
    this.#child.stdin.write(`${JSON.stringify(spec)}\n`);
  }

  /** Rejects if the process prints another event or exits. Kills it if the event is a minute overdue. */
  async next<Kind extends LoadEvent["kind"]>(
    kind: Kind,
    dueInMs = 0,
  ): Promise<Extract<LoadEvent, { kind: Kind }>> {
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), dueInMs + 60_000);
    const { value: line } = await this.#lines.next();
    clearTimeout(timer);
    if (line === undefined) throw new Error(`the load process exited or hung: ${this.#errorOutput}`);
    // A runtime may print its own warnings to stdout.
    if (!line.startsWith("{")) return this.next(kind, dueInMs);
    const event = JSON.parse(line) as Extract<LoadEvent, { kind: Kind }>;
    if (event.kind !== kind) throw new Error(`the load process failed: ${line}`);
    return event;
  }
}

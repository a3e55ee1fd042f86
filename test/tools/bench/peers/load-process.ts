/**
 * A driver's load process. It is started on first use and then runs one spec after another, so that its
 * runtime stays warm. Every spec gets new clients.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { CyclesSpec, LoadEvent, LoadSpec } from "../spec.ts";
import { environment } from "./programs.ts";
import type { Command } from "./system.ts";

interface Running {
  readonly child: ChildProcessWithoutNullStreams;
  readonly lines: AsyncIterator<string, undefined>;
}

export class LoadProcess {
  readonly #command: Command;
  #running: Running | undefined;
  #errorOutput = "";
  #isBusy = false;

  constructor(command: Command) {
    this.#command = command;
  }

  get pid(): number {
    return this.#start().child.pid ?? 0;
  }

  send(message: LoadSpec | CyclesSpec | "stop"): void {
    this.#isBusy = true;
    this.#start().child.stdin.write(`${JSON.stringify(message)}\n`);
  }

  /** Rejects if the process reports a failure or exits. Kills it if it prints nothing for `limitMs`. */
  async next(limitMs: number): Promise<LoadEvent> {
    const timer = setTimeout(() => this.kill(), limitMs);
    const { value: line } = await this.#start().lines.next();
    clearTimeout(timer);
    if (line === undefined) throw new Error(`the load process exited or hung: ${this.#errorOutput}`);
    // A runtime may print its own warnings to stdout.
    if (!line.startsWith("{")) return this.next(limitMs);
    const event = JSON.parse(line) as LoadEvent;
    if (event.kind === "failed") throw new Error(`the load process failed: ${event.text}`);
    if (event.kind === "done") this.#isBusy = false;
    return event;
  }

  /** Resolves once the clients of the last spec have closed. Rejects like `next`. */
  async closed(limitMs: number): Promise<void> {
    while (this.#isBusy) await this.next(limitMs);
  }

  kill(): void {
    this.#running?.child.kill("SIGKILL");
    this.#running = undefined;
    this.#isBusy = false;
  }

  #start(): Running {
    if (this.#running !== undefined) return this.#running;
    const [program, ...args] = this.#command;
    const child = spawn(program, args, { env: environment });
    child.stdin.on("error", () => {});
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      this.#errorOutput = (this.#errorOutput + text).slice(-2_000);
    });
    this.#running = { child, lines: createInterface({ input: child.stdout })[Symbol.asyncIterator]() };
    return this.#running;
  }
}

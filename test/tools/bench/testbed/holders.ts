/**
 * A process with many independent clients (holders/). It reads one command per line, and exits when stdin closes:
 *
 * - `hold NAME`: a new client acquires the lock and prints `held NAME`. After `lost NAME MESSAGE`, it releases it.
 * - `elect NAME`: a new client campaigns forever, and prints the same for each of its terms.
 * - `probe NAME`: one shared client acquires the lock, prints `held NAME` and releases it. Only in a system's probe.
 * - `ping TIME`: prints `pong TIME`.
 *
 * A command that fails prints `error NAME MESSAGE`.
 */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { createInterface } from "node:readline";
import { until } from "../../../support/wait.ts";
import type { BenchClient } from "./build-clients.ts";

interface ClientEvent {
  readonly kind: string;
  readonly name: string;
  readonly message: string;
  /** When the benchmark read the line, by `performance.now`. */
  readonly atMs: number;
}

export class Holders {
  readonly kind: BenchClient;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #events: ClientEvent[] = [];
  #errorOutput = "";

  constructor(kind: BenchClient, child: ChildProcessWithoutNullStreams) {
    this.kind = kind;
    this.#child = child;
    child.stdin.on("error", () => {});
    child.stderr.on("data", (text) => {
      this.#errorOutput = `${this.#errorOutput}${text}`.slice(-2_000);
    });
    createInterface({ input: child.stdout }).on("line", (line) => {
      const [first = "", name = "", ...words] = line.split(" ");
      const isFailure = first === "lost" || first === "error";
      if (isFailure && !this.#events.some((event) => event.kind === first))
        console.error(`         first ${line}`);
      this.#events.push({ kind: first, name, message: words.join(" "), atMs: performance.now() });
    });
    const timer = setInterval(() => this.send("ping", String(performance.now())), 100);
    child.once("exit", () => clearInterval(timer));
  }

  ready(): Promise<void> {
    return until(() => this.events("pong").length > 0);
  }

  send(command: "hold" | "elect" | "probe" | "ping", name: string): void {
    this.#child.stdin.write(`${command} ${name}\n`);
  }

  /** Throws if the process has exited, because its silence would look like survival. */
  events(kind: "held" | "lost" | "error" | "pong", sinceMs = 0): readonly ClientEvent[] {
    const end = this.#child.exitCode ?? this.#child.signalCode;
    if (end !== null) throw new Error(`the ${this.kind} clients exited (${end}): ${this.#errorOutput}`);
    return this.#events.filter((event) => event.kind === kind && event.atMs >= sinceMs);
  }

  /** The longest wait for a `pong`. A long one means that the clients were short of CPU themselves. */
  lagMs(sinceMs: number): number {
    const pongs = this.events("pong", sinceMs);
    const silentMs = performance.now() - (pongs.at(-1)?.atMs ?? sinceMs);
    return Math.round(Math.max(silentMs - 100, ...pongs.map(({ name, atMs }) => atMs - Number(name))));
  }

  /** Throws if a client has failed or lost its lock. */
  checkHealthy(): void {
    const [event] = [...this.events("error"), ...this.events("lost")];
    if (event !== undefined) throw new Error(`${event.name} failed without a fault: ${event.message}`);
  }
}

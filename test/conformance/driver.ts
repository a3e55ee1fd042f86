/** Runs a driver program and speaks its protocol (README.md). */
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Feature } from "./features.ts";

/** A response or an event. */
export interface Reply {
  readonly id: number;
  readonly event?: string;
  readonly error?: string;
  readonly [field: string]: unknown;
}

/** A request in flight. Its `id` also names the hold that it acquires. */
export interface Call {
  readonly id: number;
  readonly reply: Promise<Reply>;
}

export interface DriverCommand {
  /** A shell command, which runs in the directory where the user ran npm. */
  readonly command: string;
  readonly environment?: Readonly<Record<string, string>>;
}

export class Driver {
  features: readonly Feature[] = [];
  readonly events: Reply[] = [];
  /** The responses, by request ID. */
  readonly replies = new Map<number, Reply>();
  /** Called for each event. */
  onEvent: ((event: Reply) => void) | undefined;
  hasExited = false;
  readonly #child: ChildProcess;
  readonly #pending = new Map<number, (reply: Reply) => void>();
  #lastId = 0;
  #stderr = "";

  /** The driver gets its own process group, so that a pause or a kill also reaches its children. */
  constructor({ command, environment }: DriverCommand, cluster: Readonly<Record<string, string>>) {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("HOLDFAST_"));
    const env = { ...Object.fromEntries(inherited), ...environment, ...cluster };
    this.#child = spawn("/bin/sh", ["-c", `exec ${command}`], {
      env,
      detached: true,
      cwd: process.env["INIT_CWD"],
    });
    this.#child.stdin?.on("error", () => undefined);
    this.#child.stderr?.on("data", (text) => (this.#stderr = (this.#stderr + text).slice(-4_000)));
    if (this.#child.stdout !== null)
      createInterface({ input: this.#child.stdout }).on("line", (line) => this.#handleLine(line));
    this.#child.on("close", (code, signal) => {
      this.hasExited = true;
      const message = `the driver exited with ${signal ?? code}: ${this.#stderr}`;
      for (const id of this.#pending.keys()) this.#settle({ id, error: "exited", message });
    });
  }

  #handleLine(line: string): void {
    if (!line.startsWith("{")) return;
    const reply = JSON.parse(line) as Reply;
    if (reply.event !== undefined) {
      this.events.push(reply);
      return this.onEvent?.(reply);
    }
    this.#settle(reply);
  }

  #settle(reply: Reply): void {
    this.replies.set(reply.id, reply);
    this.#pending.get(reply.id)?.(reply);
    this.#pending.delete(reply.id);
  }

  /** Sends a request. Its reply never rejects. */
  send(op: string, fields: object = {}): Call {
    const id = ++this.#lastId;
    const reply = new Promise<Reply>((resolve) => this.#pending.set(id, resolve));
    this.#child.stdin?.write(`${JSON.stringify({ id, op, ...fields })}\n`);
    return { id, reply };
  }

  /** Sends a request, and rejects if the driver reports an error. */
  call(op: string, fields: object = {}): Promise<Reply> {
    return succeeded(this.send(op, fields));
  }

  /** Starts to acquire one exclusive lock. */
  request(lock: string, fields: object = {}): Call {
    return this.send("acquire", { resources: [{ lock }], ...fields });
  }

  lock(lock: string, fields: object = {}): Promise<Reply> {
    return succeeded(this.request(lock, fields));
  }

  release({ id }: { readonly id: number }): Promise<Reply> {
    return this.call("release", { hold: id });
  }

  async holds({ id }: { readonly id: number }): Promise<unknown> {
    return (await this.call("check", { hold: id }))["held"];
  }

  eventsOf({ id }: { readonly id: number }): readonly Reply[] {
    return this.events.filter((event) => event.id === id);
  }

  /** Linux only. */
  get threads(): number {
    return Number(/^Threads:\s+(\d+)/m.exec(readFileSync(`/proc/${this.#child.pid}/status`, "utf8"))?.[1]);
  }

  signal(name: NodeJS.Signals): void {
    try {
      if (this.#child.pid !== undefined) process.kill(-this.#child.pid, name);
    } catch {
      // All processes of the group have exited.
    }
  }
}

export async function succeeded({ reply }: Call): Promise<Reply> {
  const result = await reply;
  if (result.error !== undefined) throw new Error(`the client failed: ${result.error}: ${result["message"]}`);
  return result;
}

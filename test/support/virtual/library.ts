/** The client library in virtual time, with its real renewal thread code on a host of its own. */
import type { HoldfastOptions } from "../../../src/clients/typescript/acquire/options.ts";
import { createHoldfastOn, type Holdfast } from "../../../src/clients/typescript/holdfast.ts";
import { serveRenewals } from "../../../src/clients/typescript/session/thread-renewals.ts";
import type { HostThread } from "../../../src/clients/typescript/transport/host.ts";
import { type Faults, VirtualProcess, type World } from "./world.ts";

export interface ApplicationOptions extends HoldfastOptions {
  /** Applies to both threads. */
  readonly faults?: Faults | undefined;
  /** How long the renewal thread takes to start. */
  readonly threadStartMs?: number;
}

/** `machine.pause()` blocks only the main thread. */
export class VirtualApplication extends VirtualProcess {
  readonly holdfast: Holdfast;
  thread: VirtualProcess | undefined;
  crashThread = (): void => undefined;

  constructor(world: World, { faults, threadStartMs = 100, ...options }: ApplicationOptions = {}) {
    super(world, faults);
    const startThread = (onExit: () => void) => this.#startThread(world, threadStartMs, onExit);
    this.holdfast = createHoldfastOn(
      { ...this.host, startThread },
      { label: "", endpoints: world.endpoints, ...options },
    );
  }

  #startThread(world: World, startMs: number, onExit: () => void): HostThread {
    const thread = new VirtualProcess(world, (request) => this.faults?.(request));
    this.thread = thread;
    this.crashThread = onExit;
    const backlog: never[] = [];
    let handle = (message: never): void => void backlog.push(message);
    thread.host.after(startMs, () => {
      handle = serveRenewals(thread.host, () => thread.host);
      for (const message of backlog) handle(message);
    });
    return { postMessage: (message) => handle(message as never), terminate: () => thread.exit() };
  }
}

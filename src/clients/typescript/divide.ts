/**
 * Divides keys among the live workers of a fleet. Each key is an election that only its assigned worker enters, so
 * workers that disagree about the assignment lose time, but never run a key twice (docs/internals/divide.md).
 */
import { setMaxListeners } from "node:events";
import { resourceNameOf } from "../../api/names.ts";
import type { ChangeView } from "../../api/types.ts";
import type { OptionTypes } from "../../base/check-options.ts";
import { errorMessageOf } from "../../base/error-message.ts";
import { type ChangesOptions, type LockOptions, signalIn, type Term } from "./acquire/options.ts";
import { assign, type PlacedKey, placeKeys } from "./assignment.ts";
import { type ElectionContext, elect } from "./elections.ts";
import type { Holders } from "./inspection.ts";
import type { MissedChanges } from "./protocol/changes.ts";
import { deriveController, sleep, untilAborted } from "./transport/abort.ts";
import { jitter } from "./transport/host.ts";
import { callHook } from "./values/call-hook.ts";
import { keyLockOf, workersLockOf } from "./values/divide-names.ts";
import { ClosedError, isWorthRetrying } from "./values/errors.ts";

/** The keys, or a function that returns the current ones. */
export type DivideKeys = Iterable<string> | (() => Iterable<string> | Promise<Iterable<string>>);

/** Works on one key, and must return when `term.signal` aborts. */
export type KeyWork = (key: string, term: Term) => unknown;

export interface DivideOptions extends Pick<LockOptions, "lockDelayMs" | "metadata"> {
  /** Aborting this signal stops the callbacks, and hands their keys over. */
  readonly signal?: AbortSignal | undefined;
  /** How often a function for the keys is called. Default: 5 s. */
  readonly refreshMs?: number | undefined;
  /** Called when a callback fails, or without a key when the function for the keys does. Default: a process warning. */
  readonly onError?: ((failure: { readonly key?: string; readonly error: unknown }) => void) | undefined;
}

export const divideOptions: OptionTypes<DivideOptions> = {
  lockDelayMs: ["number"],
  metadata: ["object"],
  signal: ["object"],
  refreshMs: ["number"],
  onError: ["function"],
};

export interface DivideContext extends ElectionContext {
  holders(name: string): Promise<Holders>;
  changes(prefix: string, options: ChangesOptions): AsyncIterable<ChangeView | MissedChanges>;
}

/** Changes within this time cause one rebalance. */
const settleMs = 500;
/** A rebalance starts this many keys, or as many as are running. The first workers of a fleet soon lose most of theirs. */
const startsMin = 128;
const [backoffMinMs, backoffMaxMs] = [500, 16_000];

export class Division {
  readonly #context: DivideContext;
  readonly #name: string;
  readonly #options: DivideOptions;
  readonly #work: KeyWork;
  readonly #stop: AbortController;
  readonly #unlink: () => void;
  #failure: { readonly error: unknown } | undefined;
  readonly #tasks = new Set<Promise<void>>();
  /** Undefined while this client is not a worker. */
  #self: number | undefined;
  #workers: ReadonlySet<number> = new Set();
  #keys: readonly PlacedKey[] = [];
  #assigned = new Set<string>();
  /** Stops each key that is awaited, running or stopping. */
  readonly #running = new Map<string, AbortController>();
  #wake = (): void => undefined;

  constructor(context: DivideContext, name: string, options: DivideOptions, work: KeyWork) {
    const { controller, release } = deriveController(signalIn(options));
    [this.#context, this.#name, this.#options, this.#work] = [context, name, options, work];
    [this.#stop, this.#unlink] = [controller, release];
    setMaxListeners(0, controller.signal);
  }

  /** Resolves once it has been stopped, and all callbacks have returned. */
  async run(keys: DivideKeys): Promise<void> {
    const { draining } = this.#context;
    const stop = (): void => this.#stop.abort(draining.reason);
    draining.addEventListener("abort", stop);
    this.#spawn(async () => {
      await this.#readKeys(keys);
      for (const part of [this.#rebalance, this.#join, this.#watch]) this.#spawn(() => part.call(this));
      if (typeof keys === "function") await this.#refresh(keys);
    });
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
    this.#unlink();
    draining.removeEventListener("abort", stop);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** A task that fails stops all others. */
  #spawn(work: () => Promise<void>): void {
    const task = work()
      .catch((error: unknown) => {
        if (!this.#stop.signal.aborted && !(error instanceof ClosedError)) this.#failure = { error };
        this.#stop.abort();
      })
      .finally(() => this.#tasks.delete(task));
    this.#tasks.add(task);
  }

  /** Leaves as soon as it is stopped, so that the successors queue while the callbacks finish. */
  async #join(): Promise<void> {
    const options = { mode: "shared", lockDelayMs: 0, signal: this.#stop.signal } as const;
    await elect(this.#context, workersLockOf(this.#name), options, async ({ fence, signal }) => {
      this.#self = fence;
      this.#wake();
      await new Promise((resolve) =>
        signal.aborted ? resolve(0) : signal.addEventListener("abort", resolve),
      );
      this.#self = undefined;
      this.#wake();
    });
    this.#stop.abort();
  }

  /** Reads the workers once, and then follows the changes. Reading them after each change would flood the leader. */
  async #watch(): Promise<void> {
    const { signal } = this.#stop;
    const lock = workersLockOf(this.#name);
    for (;;) {
      try {
        const holders = await this.#context.holders(lock);
        const workers = new Set(holders.map(({ fence }) => fence));
        this.#workers = workers;
        this.#wake();
        for await (const change of this.#context.changes(lock, { since: holders.revision, signal })) {
          if (change.state === "missed") break;
          if (change.fence === undefined || !change.resources.map(resourceNameOf).includes(lock)) continue;
          if (change.state === "held") workers.add(change.fence);
          else workers.delete(change.fence);
          this.#wake();
        }
      } catch (error) {
        if (!isWorthRetrying(error)) throw error;
      }
      await sleep(settleMs, signal, this.#context.host);
    }
  }

  async #refresh(source: DivideKeys): Promise<void> {
    const { refreshMs = 0 } = this.#options;
    for (;;) {
      await sleep(refreshMs > 0 ? refreshMs : 5_000, this.#stop.signal, this.#context.host);
      try {
        await this.#readKeys(source);
      } catch (error) {
        if (!this.#stop.signal.aborted) this.#report({ error });
      }
    }
  }

  async #readKeys(source: DivideKeys): Promise<void> {
    const keys = await untilAborted(keysIn(source), this.#stop.signal);
    if (keys.size === this.#keys.length && this.#keys.every(({ key }) => keys.has(key))) return;
    this.#keys = placeKeys(keys);
    this.#wake();
  }

  /** Starts the keys outside the other tasks' async contexts, so that none is nested in another hold. */
  async #rebalance(): Promise<void> {
    const { signal } = this.#stop;
    signal.addEventListener("abort", () => this.#wake());
    for (let hasMore = false; !signal.aborted; ) {
      if (!hasMore) await new Promise<void>((resolve) => (this.#wake = resolve));
      await sleep(settleMs, signal, this.#context.host);
      this.#assigned = this.#ownKeys();
      for (const [key, controller] of this.#running) if (!this.#assigned.has(key)) controller.abort();
      const gained = [...this.#assigned].filter((key) => !this.#running.has(key));
      const startsMax = Math.max(startsMin, this.#assigned.size - gained.length);
      for (const key of gained.slice(0, startsMax)) this.#spawn(() => this.#serve(key));
      hasMore = gained.length > startsMax;
    }
  }

  #ownKeys(): Set<string> {
    const self = this.#self;
    // Until its watch shows this worker, it may lack many earlier ones too, and would claim too many keys.
    if (self === undefined || !this.#workers.has(self)) return new Set();
    const assignment = assign(this.#workers, this.#keys);
    return new Set(this.#keys.filter((_, i) => assignment[i] === self).map(({ key }) => key));
  }

  /** A key that comes back while its callback is stopping starts again only afterwards. */
  async #serve(key: string): Promise<void> {
    while (this.#assigned.has(key) && !this.#stop.signal.aborted) {
      const { controller, release } = deriveController(this.#stop.signal);
      this.#running.set(key, controller);
      await this.#runUntilStopped(key, controller.signal).finally(release);
    }
    this.#running.delete(key);
  }

  async #runUntilStopped(key: string, signal: AbortSignal): Promise<void> {
    const { host, draining } = this.#context;
    const { lockDelayMs, metadata } = this.#options;
    for (let pauseMs = backoffMinMs; !signal.aborted; pauseMs = Math.min(2 * pauseMs, backoffMaxMs)) {
      const begunMs = host.readClocks().monotonicMs;
      try {
        const options = { lockDelayMs, metadata, signal };
        await elect(this.#context, keyLockOf(this.#name, key), options, (term) => this.#work(key, term));
        pauseMs = backoffMinMs;
      } catch (error) {
        if (!signal.aborted && !draining.aborted && !(error instanceof ClosedError))
          this.#report({ key, error });
        if (host.readClocks().monotonicMs - begunMs > backoffMaxMs) pauseMs = backoffMinMs;
      }
      await sleep(pauseMs * jitter(host), signal, host).catch(() => undefined);
    }
  }

  #report(failure: { readonly key?: string; readonly error: unknown }): void {
    const { onError } = this.#options;
    const what = failure.key === undefined ? "listing the keys" : `the key ${JSON.stringify(failure.key)}`;
    if (onError !== undefined) callHook(onError, failure);
    else
      process.emitWarning(
        `divide "${this.#name}": ${what} failed, retrying: ${errorMessageOf(failure.error)}`,
        "HoldfastWarning",
      );
  }
}

async function keysIn(source: DivideKeys): Promise<ReadonlySet<string>> {
  const given = typeof source === "function" ? await source() : source;
  const keys = typeof given === "object" && given !== null ? new Set(given) : undefined;
  if (keys === undefined || [...keys].some((key) => typeof key !== "string"))
    throw new TypeError("divide: keys must be a list of strings, or a function that returns one");
  return keys;
}

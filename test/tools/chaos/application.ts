/**
 * An application that exercises the whole public client API. It works under a lock for as long as the library
 * reports the lock as held. The application restarts repeatedly. Each incarnation either shuts down cleanly
 * or is killed mid-operation.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import {
  HoldfastError,
  type Lock,
  type LockOptions,
  RefusedError,
  type Resource,
} from "../../../src/index.ts";
import { pause } from "../../support/wait.ts";
import type { ClaimTarget } from "../check/history.ts";
import { nowMs } from "./clock.ts";
import { type ClientOptions, RecordedClient } from "./recorded-client.ts";

/** The lock that is occasionally held for several seconds. */
const longHeld = "nightly";

export interface ApplicationOptions extends ClientOptions {
  /** If true, the application is never killed and never kills other sessions. Defaults to false. */
  readonly isCalm?: boolean;
}

export class ChaosApplication {
  readonly #o: ApplicationOptions;
  readonly #random: Prng;
  #isStopping = false;

  constructor(options: ApplicationOptions) {
    this.#o = options;
    this.#random = createPrng(options.spec.seed, `program ${options.name}`);
  }

  /** Stops the application from starting new operations. */
  stop(): void {
    this.#isStopping = true;
  }

  /** Resolves after `stop`, once the operations in flight have finished. */
  async run(): Promise<void> {
    while (!this.#isStopping) await this.#runIncarnation();
  }

  async #runIncarnation(): Promise<void> {
    const random = this.#random;
    const hasThread = random.chance(0.2);
    const client = new RecordedClient(this.#o, { isConnected: random.chance(0.5), hasThread });
    const until = nowMs() + random.between(2_000, 15_000);
    const isOver = (): boolean => this.#isStopping || nowMs() >= until;
    const threads = Array.from({ length: random.between(1, 2) }, async () => {
      while (!isOver()) {
        await this.#work(client).catch((error: unknown) => this.#fail(error));
        await pause(random.next() * 2 * this.#o.spec.thinkMs);
      }
    });
    const isKilled = !hasThread && this.#o.isCalm !== true && random.chance(0.2);
    while (isKilled && !isOver()) await pause(100);
    if (isKilled && !this.#isStopping) return client.kill();
    await Promise.all(threads);
    await client.holdfast.close();
  }

  async #fail(error: unknown): Promise<void> {
    // The cluster must never reject a request from these applications.
    if (!(error instanceof HoldfastError) || error instanceof RefusedError)
      this.#o.reportViolation(
        `${this.#o.name} got an unexpected error: ${error instanceof Error ? error.stack : String(error)}`,
      );
    await pause(20);
  }

  async #work(client: RecordedClient): Promise<void> {
    const random = this.#random;
    if (random.chance(0.15)) return this.#inspect(client);
    const signal = random.chance(0.05) ? AbortSignal.timeout(random.between(1, 500)) : undefined;
    const waitMs = random.between(300, 2_500);
    const maxHoldMs = random.chance(0.02) ? random.between(100, 400) : undefined;
    try {
      await this.#hold(client, this.#pickResources(), { waitMs, maxHoldMs, signal });
    } catch (error) {
      if (signal?.aborted !== true || error !== signal.reason) throw error;
    }
  }

  /**
   * Picks either hot resources, to exercise contention, or the application's own lock, to generate traffic.
   */
  #pickResources(): readonly [ClaimTarget, ...ClaimTarget[]] {
    const random = this.#random;
    const { locks, semaphores } = this.#o.spec;
    const permits = (): ClaimTarget => {
      const [name, capacity] = random.pick(semaphores);
      return { name, mode: "permits", permits: random.between(1, Math.min(3, capacity)) };
    };
    if (random.chance(0.2)) return [permits()];
    const name = random.chance(0.55) ? `own/${this.#o.name}` : random.pick(locks);
    const lock: ClaimTarget = { name, mode: random.chance(0.25) ? "shared" : "exclusive", permits: 1 };
    return random.chance(0.1) ? [lock, permits()] : [lock];
  }

  #resourceOf({ name, mode, permits }: ClaimTarget): Resource {
    return mode === "permits"
      ? { semaphore: name, permits, capacity: this.#capacityOf(name) }
      : { lock: name, mode };
  }

  #capacityOf(name: string): number {
    return new Map(this.#o.spec.semaphores).get(name) ?? 1;
  }

  async #hold(
    client: RecordedClient,
    resources: readonly [ClaimTarget, ...ClaimTarget[]],
    options: LockOptions,
  ): Promise<void> {
    const random = this.#random;
    const { holdfast } = client;
    const [{ name, mode, permits }, ...more] = resources;
    const work = (lock: Lock): Promise<void> => this.#use(client, lock, resources, options.maxHoldMs);
    const isWith = random.chance(0.5);
    const isTry = random.chance(0.35);
    const { waitMs: _, ...trying } = options;
    let lock: Lock | undefined;
    if (mode === "permits") {
      const semaphore = holdfast.semaphore(name, { permits, capacity: this.#capacityOf(name) });
      if (isWith) return semaphore.withPermits(options, work);
      lock = isTry ? await semaphore.tryAcquire(trying) : await semaphore.acquire(options);
    } else {
      const target = more.length === 0 ? name : resources.map((resource) => this.#resourceOf(resource));
      if (isWith) return holdfast.withLock(target, { ...options, mode }, work);
      lock = isTry
        ? await holdfast.tryLock(target, { ...trying, mode })
        : await holdfast.lock(target, { ...options, mode });
    }
    if (lock === undefined) return;
    try {
      await work(lock);
    } finally {
      await lock.release();
    }
  }

  async #use(
    client: RecordedClient,
    lock: Lock,
    resources: readonly ClaimTarget[],
    maxHoldMs: number | undefined,
  ): Promise<void> {
    const random = this.#random;
    const hold = client.trackHold(lock, resources);
    try {
      for (const { name, mode } of resources) {
        if (mode === "permits" || !hold.isHeld()) continue;
        const read = await client.use(lock, { name, mode });
        if (random.chance(0.3)) await pause(random.between(1, 12));
        if (read !== undefined && hold.isHeld()) await client.use(lock, { name, mode }, read);
      }
      // Hold the lock long enough for any kind of lease event to occur in the meantime.
      const isLong = resources.some(({ name }) => name === longHeld) && random.chance(0.04);
      const until = nowMs() + (isLong ? random.between(500, 3_000) : (maxHoldMs ?? 0) * 1.2);
      while (nowMs() < until && hold.isHeld()) await pause(50);
      if (random.chance(0.06))
        await client.request({
          method: "POST",
          path: "/v1/sequencers:check",
          body: { sequencers: [lock.sequencer] },
        });
    } finally {
      hold.end();
    }
  }

  /** Reads the holders of a resource, and occasionally kills a holder's session as an operator would. */
  async #inspect(client: RecordedClient): Promise<void> {
    const random = this.#random;
    const { locks, semaphores } = this.#o.spec;
    const resourcePath = random.chance(0.7)
      ? `locks/${encodeURIComponent(random.pick(locks))}`
      : `semaphores/${encodeURIComponent(random.pick(semaphores)[0])}`;
    const { holders = [] } = await client.request({ method: "GET", path: `/v1/${resourcePath}` });
    const [victim] = holders as readonly { readonly sessionRef: string }[];
    if (victim === undefined || this.#o.isCalm === true || !random.chance(0.03)) return;
    const path = `/v1/sessions/${victim.sessionRef}:kill`;
    await client.request({ method: "POST", path, body: { reason: "chaos" } });
  }
}

/**
 * Tracks the resources that one agent holds, is waiting for, and has lost. Each resource is held through one
 * claim, which covers the resource's own lock and shared locks on its parent directories. A lock on a
 * directory therefore conflicts with locks on its contents. If a tool call returns before the lock is
 * granted, the claim stays queued in the background for a while.
 */
import type { HolderView } from "../../api/types.ts";
import type { Lock } from "../../clients/typescript/acquire/index.ts";
import type { Holdfast } from "../../clients/typescript/holdfast.ts";
import { untilAborted } from "../../clients/typescript/transport/index.ts";
import { ClosedError, LockLostError, NotAcquiredError } from "../../clients/typescript/values/index.ts";
import type { AgentResource } from "./lock-names.ts";
import { quoted } from "./quoting.ts";

export interface Holding {
  readonly resource: AgentResource;
  readonly why: string;
  readonly sinceMs: number;
  readonly lock: Lock;
}

/** An in-flight attempt to acquire a resource. Several tool calls may share one attempt. */
interface PendingAcquire extends Pick<Holding, "resource" | "why"> {
  readonly waits: boolean;
  readonly controller: AbortController;
  readonly result: Promise<Holding>;
  /** The number of calls waiting for the result. */
  calls: number;
  /** Set once the lock is granted, which may happen when no tool call is waiting for it. */
  granted?: Holding;
  lapse?: NodeJS.Timeout;
}

export interface TakeRequest extends Pick<Holding, "resource" | "why"> {
  /** True to wait in the queue, false for a try-lock. */
  readonly waits: boolean;
  /** The call's timeout. */
  readonly limitMs: number;
  readonly signal: AbortSignal;
}

export type TakeOutcome =
  | { readonly kind: "taken"; readonly holding: Holding }
  /** The agent already holds the resource, or one of its parent directories, from an earlier call. */
  | { readonly kind: "had"; readonly holding: Holding }
  /** The agent would deadlock with itself: it holds or is waiting for a parent or child of the resource. */
  | { readonly kind: "own"; readonly resource: AgentResource; readonly isHeld: boolean }
  /** Another client blocks the resource. A waiting request keeps its queue position for `keptMs`. */
  | { readonly kind: "waiting" };

export interface LostHolding {
  readonly resource: AgentResource;
  readonly why: string;
  readonly reason: string;
}

export interface HoldingsOptions {
  /** The name that distinguishes this agent from the other agents of the same MCP client. */
  readonly agent: string;
  /** The clone that the agent works in, shown to other clients. */
  readonly clone?: string;
  /** The cluster ends each hold after this long, in case the agent forgets to release it. */
  readonly maxHoldMs?: number | undefined;
  /** Called when the agent loses locks. */
  readonly lost: (losses: readonly LostHolding[]) => void;
}

/** How long a queue position is kept for an agent that does not call again. */
export const keptMs = 60_000;

export class Holdings {
  readonly #holdfast: Holdfast;
  readonly #options: HoldingsOptions;
  readonly #held = new Map<string, Holding>();
  readonly #pending = new Map<string, PendingAcquire>();
  readonly #sessions = new Set<string>();
  /** Lost locks that the cluster may still have. The agent may be editing until it releases them. */
  readonly #lapsed = new Map<string, Holding>();
  #losses: LostHolding[] = [];

  constructor(holdfast: Holdfast, options: HoldingsOptions) {
    this.#holdfast = holdfast;
    this.#options = options;
  }

  get held(): readonly Holding[] {
    return [...this.#held.values()];
  }

  /**
   * Resources that were granted while no tool call was waiting. They stay held so that the next call can
   * return them.
   */
  get granted(): readonly Holding[] {
    const granted = [...this.#pending.values()].flatMap((pending) => pending.granted ?? []);
    return granted.filter((holding) => !isLost(holding));
  }

  /** Returns true if the hold belongs to this agent. */
  isOwn({ claimId }: Pick<HolderView, "claimId">): boolean {
    return [...this.held, ...this.granted].some(({ lock }) => lock.claimId === claimId);
  }

  get agent(): string {
    return this.#options.agent;
  }

  /** Returns true if `ref` identifies a current or former session of this agent. */
  isOwnSession(ref: string): boolean {
    return this.#sessions.has(ref);
  }

  /** The resources that this agent is waiting for, excluding try-locks. */
  get awaited(): readonly AgentResource[] {
    return [...this.#pending.values()].filter(({ waits }) => waits).map(({ resource }) => resource);
  }

  /**
   * Acquires a resource. Rejects with the same errors as the library's `lock`, or with the signal's reason.
   */
  async take(request: TakeRequest): Promise<TakeOutcome> {
    const { resource, waits, limitMs } = request;
    const untilMs = performance.now() + limitMs;
    for (;;) {
      this.detectLosses();
      const had = [resource.lock, ...resource.above].map((lock) => this.#held.get(lock)).find((one) => one);
      if (had !== undefined) return { kind: "had", holding: had };
      const own = this.#selfConflict(resource);
      if (own !== undefined) return own;
      // An agent that requests a lock again no longer relies on the lapsed one, which would block it.
      this.releaseLapsed([resource.lock]);
      const known = this.#pending.get(resource.lock);
      const pending = known ?? this.#begin(request);
      const holding = await this.#awaitResult(pending, {
        ...request,
        // If a request is already queued, a try-lock only checks whether that request has been granted in the
        // meantime.
        limitMs: known?.waits === true && !waits ? 0 : Math.max(0, untilMs - performance.now()),
      }).catch((error: unknown) => {
        // This call wants to wait, but it joined an in-flight try-lock that failed. Retry with a waiting
        // request.
        if (known?.waits === false && waits && error instanceof NotAcquiredError) return undefined;
        throw error;
      });
      if (holding !== undefined && !isLost(holding)) return { kind: "taken", holding };
      const isLate = performance.now() >= untilMs;
      if (holding === undefined && (known?.waits !== false || isLate)) return { kind: "waiting" };
    }
  }

  #selfConflict(resource: AgentResource): TakeOutcome | undefined {
    const isRelated = ({ lock, above }: AgentResource): boolean =>
      above.includes(resource.lock) || resource.above.includes(lock);
    const held = this.held.find((one) => isRelated(one.resource));
    const related = held ?? [...this.#pending.values()].find((one) => isRelated(one.resource));
    return related && { kind: "own", resource: related.resource, isHeld: held !== undefined };
  }

  #begin({ resource, why, waits }: TakeRequest): PendingAcquire {
    const controller = new AbortController();
    const { signal } = controller;
    const result = this.#acquire({ resource, why }, { waits, signal });
    const pending: PendingAcquire = { resource, why, waits, controller, result, calls: 0 };
    this.#pending.set(resource.lock, pending);
    result.then(
      (holding) => (pending.granted = holding),
      () => this.#forget(pending),
    );
    return pending;
  }

  /** Waits for a pending acquire. Returns undefined if the call times out. */
  async #awaitResult(
    pending: PendingAcquire,
    { limitMs, signal }: TakeRequest,
  ): Promise<Holding | undefined> {
    pending.calls++;
    clearTimeout(pending.lapse);
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<undefined>((resolve) => {
      timer = setTimeout(() => resolve(undefined), limitMs);
    });
    try {
      const holding = await untilAborted(Promise.race([pending.result, timeout]), signal);
      // Another call may be releasing the resource concurrently.
      pending.controller.signal.throwIfAborted();
      if (holding !== undefined) {
        this.#forget(pending);
        this.#keep(holding);
      }
      return holding;
    } finally {
      clearTimeout(timer);
      if (--pending.calls === 0 && this.#pending.get(pending.resource.lock) === pending) {
        const leftMs = pending.waits && !signal.aborted ? keptMs : 0;
        pending.lapse = setTimeout(() => this.#cancel(pending), leftMs).unref();
      }
    }
  }

  #keep(holding: Holding): void {
    if (isLost(holding) || this.#held.get(holding.resource.lock) === holding) return;
    this.#held.set(holding.resource.lock, holding);
    // All locks of a session are lost together, so `detectLosses` reports them as one batch.
    holding.lock.signal.addEventListener("abort", () => this.detectLosses());
  }

  #forget(pending: PendingAcquire): void {
    clearTimeout(pending.lapse);
    if (this.#pending.get(pending.resource.lock) === pending) this.#pending.delete(pending.resource.lock);
  }

  async #cancel(pending: PendingAcquire): Promise<void> {
    this.#forget(pending);
    pending.controller.abort(new ClosedError("the wait was cancelled"));
    const holding = await pending.result.catch(() => undefined);
    await holding?.lock.release().catch(() => undefined);
  }

  async #acquire(
    { resource, why }: Pick<Holding, "resource" | "why">,
    { waits, signal }: { readonly waits: boolean; readonly signal: AbortSignal },
  ): Promise<Holding> {
    const { maxHoldMs, agent, clone } = this.#options;
    const folders = resource.above.map((lock) => ({ lock, mode: "shared" as const }));
    const lock = await this.#holdfast.lock(
      folders.length === 0 ? resource.lock : [resource.lock, ...folders],
      {
        metadata: { why, ...(agent === "" ? {} : { agent }), ...(clone === undefined ? {} : { clone }) },
        signal,
        // Skip the queue for directories in which the agent already holds a lock. A client that is waiting
        // for such a directory is blocked by this agent, so queuing behind it would deadlock.
        beside: [...this.held, ...this.granted][0]?.lock,
        ...(waits ? {} : { waitMs: 0 }),
        maxHoldMs,
      },
    );
    // A claim ID starts with the ref of its session.
    this.#sessions.add(lock.claimId.slice(0, lock.claimId.lastIndexOf("_")));
    return { resource, why, sinceMs: performance.now(), lock };
  }

  /**
   * Releases a resource, or stops waiting for it. Rejects with the same errors as the library's `release`.
   */
  async release(resource: AgentResource): Promise<"released" | "not-held" | "no-longer-waiting"> {
    this.releaseLapsed([resource.lock]);
    const holding = this.#held.get(resource.lock);
    if (holding !== undefined) {
      this.#held.delete(resource.lock);
      await holding.lock.release();
      return "released";
    }
    const pending = this.#pending.get(resource.lock);
    if (pending === undefined) return "not-held";
    await this.#cancel(pending);
    return "no-longer-waiting";
  }

  /** Releases those of `locks` that were lost in an outage, by default all. */
  releaseLapsed(locks: readonly string[] = [...this.#lapsed.keys()]): void {
    for (const name of locks) {
      const holding = this.#lapsed.get(name);
      this.#lapsed.delete(name);
      // This rejects with the loss, which has already been reported, and continues in the background.
      holding?.lock.release().catch(() => undefined);
    }
  }

  /** Detects lost locks and reports them. */
  detectLosses(): void {
    // Skip resources that a reentrant call has already reported. Checking a lock can invoke its loss
    // listeners synchronously, and they call this method again.
    const lostHoldings = this.held.filter(isLost).filter((one) => this.#held.get(one.resource.lock) === one);
    const losses = lostHoldings.map((holding): LostHolding => {
      if (holding.lock.state === "unknown") this.#lapsed.set(holding.resource.lock, holding);
      this.#held.delete(holding.resource.lock);
      return { resource: holding.resource, why: holding.why, reason: reasonOf(holding) };
    });
    if (losses.length === 0) return;
    this.#losses.push(...losses);
    this.#options.lost(losses);
  }

  /** Cancels all waiting claims. */
  async stopWaiting(): Promise<void> {
    const waiting = [...this.#pending.values()].filter(({ waits }) => waits);
    await Promise.all(waiting.map((pending) => this.#cancel(pending)));
  }

  /** Starts to release every hold, so that closing the client frees them without reporting a loss. */
  releaseAll(): void {
    for (const { lock } of this.#held.values()) lock.release().catch(() => undefined);
    this.#held.clear();
    this.releaseLapsed();
  }

  /** Returns the losses since the last call. */
  takeLosses(): readonly LostHolding[] {
    this.detectLosses();
    const losses = this.#losses;
    this.#losses = [];
    return losses;
  }
}

function isLost({ lock: { state } }: Holding): boolean {
  return state === "lost" || state === "unknown";
}

const reasons: Readonly<Record<string, string>> = {
  lapsed: "the cluster was unreachable for too long",
  "session-expired": "your session was not renewed in time",
  "max-hold": "you held it for longer than the configured maximum",
};

function reasonOf({ lock }: Holding): string {
  try {
    lock.assertHeld();
    return "";
  } catch (error) {
    if (!(error instanceof LockLostError)) throw error;
    const { reason, note } = error;
    if (note !== undefined) return `an operator revoked it: ${quoted(note)}`;
    return reasons[reason] ?? reason;
  }
}

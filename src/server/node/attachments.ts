/**
 * Tracks which clients are listening for which claims. Decides what to propose when a claim's last listener
 * disconnects (Guarantees §3, connection loss). This state is not replicated: the leader keeps it in memory
 * and discards it on stepping down.
 */
import { SlotMap } from "../../base/slot-map.ts";
import type { Claim, ClaimChange } from "../../core/locks/records.ts";
import type { ClaimListener, SessionListener, View } from "./contract.ts";

export interface CancelRequest {
  readonly claimId: string;
  readonly fence: number | undefined;
}

export class Attachments {
  readonly #listeners = new SlotMap<string, Set<ClaimListener>>();
  readonly #sessionListeners = new SlotMap<string, Set<SessionListener>>();
  /** Counts of in-flight requests, by session and claim. Kept across leader terms. */
  readonly #requests = new Map<string, number>();
  /**
   * Claims for which one request was aborted while another was still in flight. When the last request ends,
   * such a claim counts as disconnected unless a response has reported it.
   */
  readonly #aborted = new Set<string>();
  /**
   * Live claims that have appeared in no response since this term created them, or found their waiter gone. Other
   * claims are excluded, because a previous leader may have reported them.
   */
  readonly #unreported = new Set<string>();
  /**
   * Waiting claims that no client is polling, each with the monotonic time at which polling stopped. These
   * claims are cancelled after the grace period.
   */
  readonly #unpolledSince = new SlotMap<string, { readonly claim: Claim; readonly since: number }>();
  /** The unreported claims whose client is gone. */
  readonly #disconnected = new Set<string>();
  /**
   * True once the first entry of this leader term has been applied. Clients may have learned of older claims
   * from a previous leader.
   */
  #hasTermStarted = false;

  watch(claimId: string, listener: ClaimListener): () => void {
    this.#unpolledSince.delete(claimId);
    this.#disconnected.delete(claimId);
    return addListener(this.#listeners, claimId, listener);
  }

  /**
   * Registers a listener for all claims of a session. `waiting` lists the claims that are currently waiting.
   */
  watchSession(sessionId: string, waiting: Iterable<Claim>, listener: SessionListener): () => void {
    for (const { id } of waiting) {
      this.#unpolledSince.delete(id);
      this.#disconnected.delete(id);
    }
    return addListener(this.#sessionListeners, sessionId, listener);
  }

  /**
   * Marks a request for this claim as in flight. The caller must call the returned function exactly once,
   * when the request ends. The client counts as connected while the claim's own session has a request in
   * flight.
   */
  trackRequest(sessionId: string, claimId: string): () => void {
    const key = requestKey(sessionId, claimId);
    this.#requests.set(key, (this.#requests.get(key) ?? 0) + 1);
    return () => {
      const remaining = (this.#requests.get(key) ?? 1) - 1;
      if (remaining > 0) this.#requests.set(key, remaining);
      else this.#requests.delete(key);
    };
  }

  #hasRequestInFlight({ id, session }: Claim): boolean {
    return this.#requests.has(requestKey(session.id, id));
  }

  /**
   * Records that a request for the claim has ended. Starts the reconnect grace period unless another request
   * is in flight.
   */
  recordRequestEnded(claim: Claim, monotonicMs: number): void {
    if (this.#hasRequestInFlight(claim)) return;
    if (this.#aborted.delete(claim.id) && this.#unreported.has(claim.id)) this.#disconnected.add(claim.id);
    this.#recordUnpolled(claim, monotonicMs);
  }

  /**
   * Records that the session's last poll has ended, and starts the reconnect grace period for its waiting
   * claims.
   */
  leaveSession(waiting: Iterable<Claim>, monotonicMs: number): void {
    for (const claim of waiting) this.#recordUnpolled(claim, monotonicMs);
  }

  #isPolled({ id, session }: Claim): boolean {
    return this.#listeners.has(id) || this.#sessionListeners.has(session.id);
  }

  recordResponded(claim: Claim, monotonicMs: number): void {
    if (claim.state === "ended") return;
    // This response reports the claim to its client.
    this.#recordReported(claim.id);
    this.#recordUnpolled(claim, monotonicMs);
  }

  #recordUnpolled(claim: Claim, monotonicMs: number): void {
    const shouldCancel = claim.state === "waiting" && claim.terms.cancelOnDisconnect;
    // Reinsert the claim to keep the map ordered by time.
    this.#unpolledSince.delete(claim.id);
    if (shouldCancel && !this.#isPolled(claim))
      this.#unpolledSince.set(claim.id, { claim, since: monotonicMs });
  }

  /**
   * Gives every waiting claim the full grace period, because a new leader does not know which clients were
   * connected.
   */
  startTerm(waiting: Iterable<Claim>, monotonicMs: number): void {
    this.#hasTermStarted = true;
    for (const claim of waiting) this.#recordUnpolled(claim, monotonicMs);
  }

  /**
   * Handles a request that was aborted before its response was sent. Returns the cancel command to propose,
   * if any. Never cancels a claim while another request for it is in flight.
   */
  abandon(claim: Claim): CancelRequest | undefined {
    if (!claim.terms.cancelOnDisconnect || this.#isPolled(claim)) return undefined;
    if (this.#hasRequestInFlight(claim)) {
      if (claim.state !== "ended") this.#aborted.add(claim.id);
      return undefined;
    }
    if (claim.state === "waiting") {
      this.#recordGone(claim);
      return { claimId: claim.id, fence: undefined };
    }
    return claim.state === "held" ? this.#cancelUnreported(claim) : undefined;
  }

  /**
   * A waiter can be granted before its cancellation is applied. Earlier responses said only that it was waiting, so
   * that grant is released too, unless the client returns first.
   */
  #recordGone({ id }: Claim): void {
    if (!this.#hasTermStarted) return;
    this.#unreported.add(id);
    this.#disconnected.add(id);
  }

  /**
   * Returns the cancel command that releases a grant, or undefined if a response has already reported the
   * claim.
   */
  #cancelUnreported(claim: Claim): CancelRequest | undefined {
    if (!this.#unreported.has(claim.id) || claim.grant === undefined) return undefined;
    return { claimId: claim.id, fence: claim.grant.fence };
  }

  /**
   * Records the claims that an applied entry created. Must be called before any response reports the entry's
   * outcome.
   */
  recordNew(changes: readonly ClaimChange[]): void {
    if (!this.#hasTermStarted) return;
    for (const { claim, state } of changes) {
      if (state === "waiting") this.#unreported.add(claim.id);
      if (claim.end?.denial?.kind === "already-held") this.#recordReported(claim.end.denial.claimId);
    }
  }

  /**
   * Marks a claim as reported to a client. From then on, a disconnect of the original requester no longer
   * releases the hold.
   */
  #recordReported(claimId: string): void {
    this.#unreported.delete(claimId);
    this.#disconnected.delete(claimId);
  }

  /**
   * Notifies the listeners of a change. Returns the cancel command to propose if the claim was granted after
   * its client disconnected.
   */
  handleChange(change: ClaimChange, view: () => View): CancelRequest | undefined {
    const { claim } = change;
    if (change.state === "waiting") return undefined;
    const listeners = this.#listeners.get(claim.id);
    this.#listeners.delete(claim.id);
    this.#unpolledSince.delete(claim.id);
    const wasDisconnected = this.#disconnected.delete(claim.id);
    if (change.state === "ended") {
      this.#unreported.delete(claim.id);
      this.#aborted.delete(claim.id);
    }
    if (listeners !== undefined) for (const listener of listeners) listener(claim, view());
    const sessionListeners = this.#sessionListeners.get(claim.session.id);
    if (sessionListeners !== undefined) {
      this.#sessionListeners.delete(claim.session.id);
      for (const listener of sessionListeners) listener(view());
    }
    return change.state === "held" &&
      wasDisconnected &&
      listeners === undefined &&
      sessionListeners === undefined &&
      !this.#hasRequestInFlight(claim)
      ? this.#cancelUnreported(claim)
      : undefined;
  }

  /** Removes and returns the waiting claims that have not been polled for `graceMs`. */
  takeUnpolled(monotonicMs: number, graceMs: number): readonly Claim[] {
    const expired: Claim[] = [];
    // The map is ordered by time, so stop at the first claim that is still within its grace period.
    for (const { claim, since } of this.#unpolledSince.values()) {
      if (monotonicMs - since < graceMs) break;
      expired.push(claim);
    }
    for (const { id } of expired) this.#unpolledSince.delete(id);
    // Skip claims with a request in flight, which may be waiting for quorum confirmation before it starts to
    // poll. The grace period restarts when that request ends.
    const gone = expired.filter((claim) => !this.#hasRequestInFlight(claim));
    for (const claim of gone) this.#recordGone(claim);
    return gone;
  }

  /**
   * Clears the term's state when this node steps down, and notifies all listeners so that their clients retry
   * on the next leader.
   */
  endTerm(view: View): void {
    const all = [...this.#listeners.values()];
    const allSessionListeners = [...this.#sessionListeners.values()];
    this.#listeners.clear();
    this.#sessionListeners.clear();
    this.#hasTermStarted = false;
    this.#unreported.clear();
    this.#aborted.clear();
    this.#unpolledSince.clear();
    this.#disconnected.clear();
    for (const listeners of all) for (const listener of listeners) listener(undefined, view);
    for (const listeners of allSessionListeners) for (const listener of listeners) listener(undefined);
  }
}

/** Returns a function that removes the listener. */
function addListener<T>(all: SlotMap<string, Set<T>>, key: string, listener: T): () => void {
  const listeners = all.get(key) ?? new Set();
  all.set(key, listeners.add(listener));
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0 && all.get(key) === listeners) all.delete(key);
  };
}

/** A space is a safe separator, because session IDs never contain one. */
function requestKey(sessionId: string, claimId: string): string {
  return `${sessionId} ${claimId}`;
}

/**
 * Tracks grants that are being cancelled because their client disconnected before learning of them. Responses
 * that mention such a grant are deferred until the cancel command is applied, so that no client relies on a
 * hold that is about to end. See Guarantees §3 (connection loss).
 */
export class UndeliveredGrants {
  readonly #claims = new Set<string>();
  readonly #deferredResponses: (() => void)[] = [];
  /**
   * Abandoned claims whose cancellation is postponed until the responses deferred by earlier cancellations
   * have been sent.
   */
  #abandonedLater: string[] = [];

  get isEmpty(): boolean {
    return this.#claims.size === 0;
  }

  has(claimId: string): boolean {
    return this.#claims.has(claimId);
  }

  /**
   * Starts tracking a claim that is about to be cancelled. If responses are already deferred by earlier
   * cancellations, postpones the claim and returns false, because a stream of client disconnects could
   * otherwise delay those responses forever. `isResponseWaiting` is true if the caller is itself holding back
   * responses.
   */
  add(claimId: string, isResponseWaiting: boolean): boolean {
    if (!this.isEmpty && (isResponseWaiting || this.#deferredResponses.length > 0)) {
      this.#abandonedLater.push(claimId);
      return false;
    }
    this.#claims.add(claimId);
    return true;
  }

  remove(claimId: string): void {
    this.#claims.delete(claimId);
  }

  deferResponse(respond: () => void): void {
    this.#deferredResponses.push(respond);
  }

  /** Removes and returns the deferred responses. */
  takeResponses(): readonly (() => void)[] {
    return this.#deferredResponses.splice(0);
  }

  takeAbandoned(): readonly string[] {
    return this.#abandonedLater.splice(0);
  }

  /**
   * Clears the tracked claims when the leader term ends. `takeResponses` still returns the deferred
   * responses.
   */
  clear(): void {
    this.#claims.clear();
    this.#abandonedLater = [];
  }
}

/**
 * Tracks which clients are listening for which claims, and which claims have been abandoned by a client that
 * disconnected (Guarantees §3). This state is not replicated: the leader keeps it in memory and discards it on
 * stepping down.
 */
import { SlotMap } from "../../base/slot-map.ts";
import type { Claim, ClaimChange } from "../../core/locks/records.ts";
import type { ClaimListener, SessionListener, View } from "./contract.ts";

export class Attachments {
  readonly #listeners = new SlotMap<string, Set<ClaimListener>>();
  readonly #sessionListeners = new SlotMap<string, Set<SessionListener>>();
  /** Counts of in-flight requests, by session and claim. Kept across leader terms. */
  readonly #requests = new Map<string, number>();
  /**
   * Waiting claims that no client is polling, each with the monotonic time at which polling stopped. These
   * claims are cancelled after the grace period.
   */
  readonly #unpolledSince = new SlotMap<string, { readonly claim: Claim; readonly since: number }>();
  /** Live claims whose client has disconnected or stopped polling, and has had no response since. */
  readonly #disconnected = new Set<string>();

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
    this.#disconnected.delete(claim.id);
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
    for (const claim of waiting) this.#recordUnpolled(claim, monotonicMs);
  }

  /** Records that a request for the claim was closed before its response was sent. */
  recordDisconnected(claim: Claim): void {
    if (claim.state !== "ended" && claim.terms.cancelOnDisconnect && !this.#isPolled(claim))
      this.#disconnected.add(claim.id);
  }

  /** Returns true if the claim's client has disconnected, and has no other request for it in flight. */
  isAbandoned(claim: Claim): boolean {
    return this.#disconnected.has(claim.id) && !this.#hasRequestInFlight(claim);
  }

  /** Notifies the listeners of a change. */
  handleChange(change: ClaimChange, view: () => View): void {
    const { claim } = change;
    if (change.state === "waiting") return;
    const listeners = this.#listeners.get(claim.id);
    this.#listeners.delete(claim.id);
    this.#unpolledSince.delete(claim.id);
    if (change.state === "ended") this.#disconnected.delete(claim.id);
    if (listeners !== undefined) for (const listener of listeners) listener(claim, view());
    const sessionListeners = this.#sessionListeners.get(claim.session.id);
    if (sessionListeners !== undefined) {
      this.#sessionListeners.delete(claim.session.id);
      for (const listener of sessionListeners) listener(view());
    }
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
    for (const { id } of gone) this.#disconnected.add(id);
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

/**
 * Tracks which clients are listening for which claims, and which claims have been abandoned by a client that
 * disconnected (Guarantees §3). This state is not replicated: the leader keeps it in memory and discards it on
 * stepping down.
 */
import { SetMap } from "../../base/set-map.ts";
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
  /**
   * The number of each session's unfinished polls, and when its last one ended. A session has one grace period for
   * all its waiters, so that a poll costs the same however many there are.
   */
  readonly #sessionPolls = new Map<string, number>();
  readonly #sessionUnpolledSince = new SlotMap<
    string,
    { readonly sessionId: string; readonly since: number }
  >();
  /** Live claims whose client has disconnected or stopped polling, and has had no response since. */
  readonly #disconnected = new Map<string, Claim>();
  readonly #disconnectedBySession = new SetMap<string, Claim>();
  readonly #waitingOf: (sessionId: string) => Iterable<Claim>;

  constructor(waitingOf: (sessionId: string) => Iterable<Claim>) {
    this.#waitingOf = waitingOf;
  }

  watch(claimId: string, listener: ClaimListener): () => void {
    this.#unpolledSince.delete(claimId);
    this.#markConnected(claimId);
    return addListener(this.#listeners, claimId, listener);
  }

  /**
   * Registers a listener for all claims of a session. The caller must call the returned function exactly once, when
   * the poll ends. After the session's last poll, that starts the grace period of its waiting claims.
   */
  watchSession(sessionId: string, listener: SessionListener): (monotonicMs: number) => void {
    for (const { id, state } of this.#disconnectedBySession.get(sessionId) ?? [])
      if (state === "waiting") this.#markConnected(id);
    this.#sessionUnpolledSince.delete(sessionId);
    const uncount = count(this.#sessionPolls, sessionId);
    const remove = addListener(this.#sessionListeners, sessionId, listener);
    return (since) => {
      remove();
      uncount();
      if (!this.#sessionPolls.has(sessionId)) this.#sessionUnpolledSince.set(sessionId, { sessionId, since });
    };
  }

  /**
   * Marks a request for this claim as in flight. The caller must call the returned function exactly once,
   * when the request ends. The client counts as connected while the claim's own session has a request in
   * flight.
   */
  trackRequest(sessionId: string, claimId: string): () => void {
    return count(this.#requests, requestKey(sessionId, claimId));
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

  #isPolled({ id, session }: Claim): boolean {
    return this.#listeners.has(id) || this.#sessionListeners.has(session.id);
  }

  recordResponded(claim: Claim, monotonicMs: number): void {
    if (claim.state === "ended") return;
    this.#markConnected(claim.id);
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
      this.#markDisconnected(claim);
  }

  #markDisconnected(claim: Claim): void {
    this.#markConnected(claim.id);
    this.#disconnected.set(claim.id, claim);
    this.#disconnectedBySession.add(claim.session.id, claim);
  }

  #markConnected(claimId: string): void {
    const claim = this.#disconnected.get(claimId);
    if (claim === undefined) return;
    this.#disconnected.delete(claimId);
    this.#disconnectedBySession.remove(claim.session.id, claim);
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
    if (change.state === "ended") this.#markConnected(claim.id);
    if (listeners !== undefined) for (const listener of listeners) listener(claim, view());
    const sessionListeners = this.#sessionListeners.get(claim.session.id);
    if (sessionListeners !== undefined) {
      this.#sessionListeners.delete(claim.session.id);
      for (const listener of sessionListeners) listener(view());
    }
  }

  /** Removes and returns the waiting claims that have not been polled for `graceMs`. */
  takeUnpolled(monotonicMs: number, graceMs: number): readonly Claim[] {
    const latestMs = monotonicMs - graceMs;
    const claims = olderThan(this.#unpolledSince.values(), latestMs).map(({ claim }) => claim);
    for (const { id } of claims) this.#unpolledSince.delete(id);
    // Of a claim's grace period and its session's, the one that ends last counts.
    const expired = claims.filter(
      ({ session: { id } }) => !this.#sessionPolls.has(id) && !this.#sessionUnpolledSince.has(id),
    );
    for (const { sessionId } of olderThan(this.#sessionUnpolledSince.values(), latestMs)) {
      this.#sessionUnpolledSince.delete(sessionId);
      for (const claim of this.#waitingOf(sessionId))
        if (claim.terms.cancelOnDisconnect && !this.#isPolled(claim) && !this.#unpolledSince.has(claim.id))
          expired.push(claim);
    }
    // Skip claims with a request in flight, which may be waiting for quorum confirmation before it starts to
    // poll. The grace period restarts when that request ends.
    const gone = expired.filter((claim) => !this.#hasRequestInFlight(claim));
    for (const claim of gone) this.#markDisconnected(claim);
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
    this.#sessionUnpolledSince.clear();
    for (const id of this.#disconnected.keys()) this.#markConnected(id);
    for (const listeners of all) for (const listener of listeners) listener(undefined, view);
    for (const listeners of allSessionListeners) for (const listener of listeners) listener(undefined);
  }
}

/** The entries must be ordered by time. */
function olderThan<T extends { readonly since: number }>(
  entries: Iterable<T>,
  latestMs: number,
): readonly T[] {
  const older: T[] = [];
  for (const entry of entries) {
    if (entry.since > latestMs) break;
    older.push(entry);
  }
  return older;
}

/** Returns a function that undoes the increment. */
function count(counts: Map<string, number>, key: string): () => void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
  return () => {
    const remaining = (counts.get(key) ?? 1) - 1;
    if (remaining > 0) counts.set(key, remaining);
    else counts.delete(key);
  };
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

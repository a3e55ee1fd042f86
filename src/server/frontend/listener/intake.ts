/**
 * Decides when the event loop accepts connections and starts TLS handshakes. A new client costs more CPU time than
 * several requests, and needs several requests before it has a lock. A node that starts more clients than it can
 * finish therefore finishes none. See docs/internals/overload.md.
 *
 *     kernel's accept queue ─▶ accept slice ─▶ waiting handshakes ─▶ TLS ─▶ open a session
 *                                                      ▲───── slow down ─────────┘
 */
import { LinkedList, type ListNode } from "../../../base/linked-list.ts";

/** Node.js accepts one connection per event loop iteration, so an accept slice keeps the iterations short. */
const acceptSliceMs = 50;
/** Each blocks the event loop for a millisecond or more. */
const handshakesPerIteration = 4;
/** While a request to open a session has been pending for this long, handshakes get only their share. */
const slowOpeningMs = 300;
/** If the event loop was busy for less of that time, the request has waited for a disk or the network. */
const busyShareMin = 0.5;
/**
 * The share of time that new clients' handshakes keep, whichever client causes the load. A handshake has no access token yet,
 * and may be that of a holder that renews without a library. Only those that lead to a new session count toward the share.
 */
const handshakeShareMin = 0.1;
const openerSamples = 64;
/** A throttled process stalls in few handshakes, so their mean time needs many samples. */
const costSamples = 128;
const pauseMsMax = 200;
/** A backlog that lasts longer is not a burst. Its oldest clients are about to give up, so the newest go first. */
const burstMs = 5_000;
/** Newest first applies only to a handshake that has waited for less than this. */
const freshMs = 1_000;
const waitMsMax = 30_000;
export const waitingHandshakesMax = 8_192;

export interface IntakeHost {
  /** Monotonic time. */
  nowMs(): number;
  /** The total time that the event loop has not spent waiting for events. */
  busyMs(): number;
  /** Runs `run` at the end of the current event loop iteration. */
  afterTurn(run: () => void): void;
  /** Runs `run` after the callbacks that are already deferred, and before any other event. */
  nextTick(run: () => void): void;
  /** Returns a function that cancels the timer. */
  after(ms: number, run: () => void): () => void;
  /** The current term, or undefined while there is no leader. */
  leaderTerm(): number | undefined;
  /** A follower that proxies to such a leader may be idle itself. */
  isLeaderShortOfCpu(): boolean;
}

/** At most one of the methods is called. */
export interface Handshake {
  /** The client says that it connects for a keepalive. It is not authenticated, so it must not starve the others. */
  readonly isRenewal: boolean;
  start(): void;
  drop(): void;
}

interface Waiting {
  readonly handshake: Handshake;
  readonly sinceMs: number;
  /** The value of `#turns` when it was added. */
  readonly turn: number;
  node?: ListNode<Waiting>;
}

interface Opening {
  readonly sinceMs: number;
  /** The host's `busyMs` at that time. */
  readonly busyMs: number;
  readonly term: number;
}

export class Intake {
  readonly #host: IntakeHost;
  readonly #renewals = new LinkedList<Waiting>();
  /** The other handshakes. */
  readonly #waiting = new LinkedList<Waiting>();
  /** The pending requests to open a session. */
  readonly #openings = new LinkedList<Opening>();
  #backlogSinceMs = 0;
  /** The connections that have asked to open a session. */
  readonly #openers = new WeakSet<object>();
  /** The moving average of such connections per handshake, at most 1. It starts high. */
  #openerRatio = 1;
  /** When new clients' handshakes last started. */
  #startedAtMs = Number.NEGATIVE_INFINITY;
  /** How long after that they are all within their share again. */
  #pauseMs = 0;
  /** The mean time that a handshake blocks the event loop. It starts high. */
  #costMs = (pauseMsMax * handshakeShareMin) / handshakesPerIteration;
  #acceptingSinceMs: number | undefined;
  #hasAccepted = false;
  /** True for the iteration after an accept slice, which belongs to handshakes and requests. */
  #isYielding = false;
  #isScheduled = false;
  #cancelPause: (() => void) | undefined;
  #turns = 0;

  constructor(host: IntakeHost) {
    this.#host = host;
  }

  /** True during an accept slice, in which only urgent requests may run. */
  get isAccepting(): boolean {
    return this.#acceptingSinceMs !== undefined;
  }

  /** Must be called for each new connection. */
  recordAccepted(): void {
    this.#hasAccepted = true;
    if (!this.#isYielding) this.#acceptingSinceMs ??= this.#host.nowMs();
    this.#schedule();
  }

  /** Queues a handshake. Returns a function that removes it, for a client that has closed its connection. */
  add(handshake: Handshake): () => void {
    const waiting: Waiting = { handshake, sinceMs: this.#host.nowMs(), turn: this.#turns };
    const list = this.#listOf(handshake);
    if (this.#waiting.size === 0) this.#backlogSinceMs = waiting.sinceMs;
    waiting.node = list.add(waiting);
    if (list.size > waitingHandshakesMax) this.#take(list.oldest)?.drop();
    this.#schedule();
    return () => void this.#take(waiting);
  }

  /** Counts a request to open a session until the returned function is called. That function is idempotent. */
  trackOpening(connection: object): () => void {
    if (!this.#openers.has(connection))
      this.#openerRatio = Math.min(1, this.#openerRatio + 1 / openerSamples);
    this.#openers.add(connection);
    const term = this.#host.leaderTerm();
    if (term === undefined) return () => undefined;
    const node = this.#openings.add({ sinceMs: this.#host.nowMs(), busyMs: this.#host.busyMs(), term });
    return () => {
      if (!node.isRemoved) this.#openings.remove(node);
      if (this.#cancelPause !== undefined && !this.#isBehind(this.#host.nowMs())) this.#schedule();
    };
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#host.afterTurn(() => this.#next());
  }

  #next(): void {
    const nowMs = this.#host.nowMs();
    const continues = this.#hasAccepted && nowMs - (this.#acceptingSinceMs ?? -Infinity) < acceptSliceMs;
    this.#isYielding = this.isAccepting && !continues;
    if (!continues) this.#acceptingSinceMs = undefined;
    this.#isScheduled = this.#hasAccepted = false;
    this.#turns++;
    if (!continues) this.#startHandshakes(nowMs);
    if (continues || this.#isYielding) this.#schedule();
  }

  #startHandshakes(nowMs: number): void {
    this.#cancelPause?.();
    this.#cancelPause = undefined;
    for (const list of [this.#renewals, this.#waiting])
      while (nowMs - (list.oldest?.sinceMs ?? nowMs) > waitMsMax) this.#take(list.oldest)?.drop();
    // Every new client delays the waiting renewals, but only one that opens a session adds to the slow openings.
    const hasRenewals = this.#renewals.size > 0;
    const dueInMs = this.#startedAtMs + this.#pauseMs * (hasRenewals ? 1 : this.#openerRatio) - nowMs;
    const isPaused = dueInMs > 0 && (hasRenewals || this.#isBehind(nowMs));
    let [started, newcomers] = [0, 0];
    for (; started < handshakesPerIteration; started++) {
      const newcomer = isPaused ? undefined : this.#choose(nowMs);
      const { oldest } = this.#renewals;
      const next = this.#take(
        newcomer ?? (oldest !== undefined && this.#isReady(oldest) ? oldest : undefined),
      );
      if (next === undefined) break;
      if (newcomer !== undefined) newcomers++;
      next.start();
    }
    if (newcomers > 0) this.#recordNewcomers(newcomers, nowMs);
    // Node.js defers a handshake's work to the next tick.
    if (started > 0) this.#host.nextTick(() => this.#recordCost(started, this.#host.nowMs() - nowMs));
    if (this.#renewals.size > 0 || (this.#waiting.size > 0 && !isPaused)) this.#schedule();
    else if (this.#waiting.size === 0) return;
    else this.#cancelPause = this.#host.after(this.#isBehind(nowMs) ? dueInMs : 0, () => this.#schedule());
  }

  #recordNewcomers(count: number, nowMs: number): void {
    this.#startedAtMs = nowMs;
    this.#pauseMs = Math.min(pauseMsMax, (count * this.#costMs) / handshakeShareMin);
    this.#openerRatio *= 1 - count / openerSamples;
  }

  #recordCost(count: number, tookMs: number): void {
    this.#costMs += (tookMs - count * this.#costMs) / costSamples;
  }

  /** Requests from before an election have waited for the leader, and not for CPU time. */
  #isBehind(nowMs: number): boolean {
    const term = this.#host.leaderTerm();
    while (this.#openings.size > 0 && this.#openings.oldest?.term !== term) this.#openings.removeOldest();
    const { oldest } = this.#openings;
    if (oldest === undefined) return false;
    const pendingMs = nowMs - oldest.sinceMs;
    if (pendingMs <= slowOpeningMs) return false;
    return this.#host.busyMs() - oldest.busyMs >= busyShareMin * pendingMs || this.#host.isLeaderShortOfCpu();
  }

  /**
   * A handshake waits for a whole iteration, in which its client's close may be read. After a stall, the accept
   * queue is full of closed connections, and their handshakes would delay the clients' retries.
   */
  #isReady({ turn }: Waiting): boolean {
    return this.#turns - turn > 1;
  }

  #choose(nowMs: number): Waiting | undefined {
    let newest = this.#waiting.newest;
    while (newest !== undefined && !this.#isReady(newest)) newest = newest.node?.older?.item;
    if (newest === undefined) return undefined;
    const isLasting = nowMs - this.#backlogSinceMs > burstMs && nowMs - newest.sinceMs < freshMs;
    return isLasting ? newest : this.#waiting.oldest;
  }

  #take(waiting: Waiting | undefined): Handshake | undefined {
    if (waiting?.node === undefined || waiting.node.isRemoved) return undefined;
    this.#listOf(waiting.handshake).remove(waiting.node);
    return waiting.handshake;
  }

  #listOf({ isRenewal }: Handshake): LinkedList<Waiting> {
    return isRenewal ? this.#renewals : this.#waiting;
  }
}

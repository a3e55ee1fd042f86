/**
 * Executes Redis key commands in batches. Callers are served round-robin, and each caller's requests stay in
 * order. The requests in a batch are evaluated in sequence, and each sees the effects of the previous ones.
 * If the batch changes anything, the new key state is proposed as one log entry. Otherwise a quorum confirms
 * that the state is current. While a batch is in flight, new requests accumulate for the next one.
 */

import { commandClasses, type RequestClass } from "../../../api/routes.ts";
import { InvariantError } from "../../../base/assert.ts";
import { RoundRobinQueue } from "../../../base/round-robin-queue.ts";
import type { KeyChange } from "../../../core/locks/commands.ts";
import type { HoldfastNode, View } from "../../node/contract.ts";
import { byteShares, type FairShare } from "../listener/fair-share.ts";
import type { OnLimit } from "../listener/limits.ts";
import { ErrorReply, type RedisReply } from "./reply.ts";
import { BatchKeySpace, isOwnedBy } from "./space.ts";
import { valuesIn } from "./transaction.ts";

export interface KeysRequest {
  /** The fairness key for memory accounting. */
  readonly realm: string;
  readonly requestClass: RequestClass;
  /** Requests with the same key are executed in order, and take turns with those of other keys. */
  readonly queueKey: string;
  /**
   * Computes the reply. May be called again on newer state, in which case only the last call counts. May
   * throw NeedsCommit.
   */
  readonly decide: (space: BatchKeySpace) => RedisReply;
  /** Memory that the request uses until its reply is sent. */
  readonly bytes: number;
  /** Delivers the reply, which is undefined if the outcome is unknown or this node is not the leader. */
  readonly onReply: (reply: RedisReply | undefined) => void;
  /** Called after all replies of the batch have been delivered. */
  readonly flush: () => void;
  /** Closes the connection immediately. Called if `onReply` or `flush` throws. */
  readonly drop: () => void;
}

/** Thrown if a request needs a result that exists only after the preceding requests have been committed. */
export class NeedsCommit extends Error {}

export interface KeysHost {
  node(): HoldfastNode | undefined;
  wallMs(): number;
  /** Memory limit for the pending requests of one class, shared fairly between callers. */
  readonly bytesMax: number;
  /** With a delay of 0, `run` is called after all currently pending events. */
  after(ms: number, run: () => void): void;
  /** Called when a request triggers a bug. */
  failed(error: unknown): void;
  readonly onLimit?: OnLimit | undefined;
}

/** Maximum number of requests per log entry. */
const requestsMax = 1_000;
/** Time limit for evaluating one batch, because evaluation blocks the leader. */
const turnMs = 10;
/**
 * Delay before the next batch starts, so that clients that have just received a reply can send their next
 * request in time to share a log entry with those already queued.
 */
const gatherMs = 2;
/**
 * Maximum number of attempts per batch. A batch is retried if an HTTP client or a lease expiry changed its
 * locks concurrently.
 */
const triesMax = 20;

const rejected = "A Redis request was rejected.";
const tooMany = new ErrorReply("TRYAGAIN overloaded (queue)");

const { "keep-alive": renewal, release, acquire } = commandClasses;

/** Assigns Redis requests to the classes of the admission policy (`admission.ts`). */
const redisClasses: ReadonlyMap<string, RequestClass> = new Map([
  ...["EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT"].map((name) => [name, renewal] as const),
  ...["DEL", "UNLINK", "DELEX", "DELIFEQ", "ZREM"].map((name) => [name, release] as const),
]);

interface Decided {
  readonly requests: readonly KeysRequest[];
  readonly replies: readonly RedisReply[];
  readonly changes: readonly KeyChange[] | undefined;
}

export class Keys {
  readonly #host: KeysHost;
  readonly #waiting = new RoundRobinQueue<KeysRequest>();
  /** Requests that must be evaluated again. They take priority over queued requests. */
  #retries: KeysRequest[] = [];
  /** Memory used by all pending requests. */
  readonly #bytes: Readonly<Record<RequestClass, FairShare>>;
  /** The next batch starts when this many requests are queued. Infinity while a batch is in flight. */
  #startThreshold = 1;
  /** Maximum size of the next batch. Reduced after an entry is rejected. */
  #batchMax = requestsMax;

  constructor(host: KeysHost) {
    this.#host = host;
    this.#bytes = byteShares(host.bytesMax);
  }

  get #size(): number {
    return this.#retries.length + this.#waiting.size;
  }

  /**
   * Lock libraries renew and release with scripts, whose effect is unknown until they run. A request therefore
   * also counts as a renewal if it includes the current value of its first key, which proves ownership.
   */
  classOf(request: readonly string[], database: number): RequestClass {
    const name = (request[0] ?? "").toUpperCase();
    const known = redisClasses.get(name);
    if (known !== undefined) return known;
    const key = request[name === "EVAL" || name === "EVALSHA" ? 3 : 1];
    const view = this.#host.node()?.staleView();
    if (key === undefined || view === undefined) return acquire;
    return isOwnedBy(view, key, { database, values: valuesIn(request) }) ? renewal : acquire;
  }

  submit(request: KeysRequest): void {
    const { realm, bytes, requestClass, queueKey } = request;
    if (!this.#bytes[requestClass].take(realm, bytes)) {
      this.#host.onLimit?.("overloaded", "requests", rejected);
      return request.onReply(tooMany);
    }
    this.#waiting.add(queueKey, request);
    if (this.#size >= this.#startThreshold) this.#begin();
  }

  #begin(): void {
    if (this.#startThreshold === Infinity) return;
    this.#startThreshold = Infinity;
    this.#host.after(0, () => this.#next());
  }

  #next(): void {
    if (this.#size > 0) this.#decide(this.#batchMax, 1);
    else this.#startThreshold = 1;
  }

  /**
   * Dequeues one request at a time. Dequeuing many in advance would make a newly arrived caller wait behind
   * all of them.
   */
  #take(): KeysRequest | undefined {
    return this.#retries.shift() ?? this.#waiting.next();
  }

  /** Evaluates and commits a batch of up to `count` requests. */
  #decide(count: number, tries: number): void {
    const node = this.#host.node();
    const view = node?.leaderView();
    if (node === undefined || view === undefined) {
      const requests = Array.from({ length: Math.min(count, this.#size) }, () => this.#take() as KeysRequest);
      return this.#finish(requests);
    }
    const decided = this.#decideOn(view, count);
    const { requests } = decided;
    if (decided.changes !== undefined) return this.#write(node, decided, tries);
    node.read((reply) => {
      if (reply.kind !== "confirmed") return this.#finish(requests);
      this.#retries.unshift(...requests);
      const confirmed = this.#decideOn(reply.view, requests.length);
      if (confirmed.changes === undefined) this.#finish(confirmed.requests, confirmed.replies);
      else this.#write(node, confirmed, tries);
    });
  }

  #decideOn(view: View, count: number): Decided {
    const startMs = this.#host.wallMs();
    const space = new BatchKeySpace(view, startMs);
    const requests: KeysRequest[] = [];
    const replies: RedisReply[] = [];
    while (requests.length < count) {
      if (requests.length > 0 && (space.isFull || this.#host.wallMs() - startMs > turnMs)) break;
      const request = this.#take();
      if (request === undefined) break;
      try {
        replies.push(request.decide(space));
      } catch (error) {
        if (error instanceof NeedsCommit) {
          this.#retries.unshift(request);
          break;
        }
        if (error instanceof InvariantError) throw error;
        // Contain the bug. Otherwise one request could crash each new leader in turn.
        this.#host.failed(error);
        replies.push(new ErrorReply("ERR internal error: see the leader's log"));
      }
      requests.push(request);
    }
    return { requests, replies, changes: space.changes() };
  }

  #write(node: HoldfastNode, decided: Decided, tries: number): void {
    const { requests, replies, changes: keys = [] } = decided;
    node.propose({ kind: "change-keys", keys }, (reply) => {
      if (reply.kind === "overloaded") this.#host.onLimit?.("overloaded", reply.reason, rejected);
      if (reply.kind === "applied" && reply.outcome.kind === "quota")
        this.#host.onLimit?.("quota", reply.outcome.limit, rejected);
      if (reply.kind === "overloaded" && reply.reason !== "notes" && reply.reason !== "claims")
        return this.#shed(requests, new ErrorReply(`TRYAGAIN overloaded (${reply.reason})`));
      if (reply.kind === "not-leader" || reply.kind === "indeterminate") return this.#finish(requests);
      const outcome = reply.kind === "applied" ? reply.outcome.kind : reply.kind;
      if (outcome === "keys-changed") return this.#finish(requests, replies);
      const isMoved = outcome === "keys-moved" && tries < triesMax;
      if (requests.length === 1 && !isMoved)
        return this.#finish(requests, new ErrorReply(`TRYAGAIN write not applied: ${causeOf(outcome)}`));
      this.#retries.unshift(...requests);
      if (isMoved) return this.#decide(requests.length, tries + 1);
      // A single request may be the cause, so halve the batch size to isolate it.
      this.#batchMax = Math.ceil(requests.length / 2);
      this.#next();
    });
  }

  /** Rejects a batch's ordinary requests. Without them, the others may fit into the leader's reserve. */
  #shed(requests: readonly KeysRequest[], error: ErrorReply): void {
    const ordinary = requests.filter(({ requestClass }) => requestClass === "ordinary");
    if (ordinary.length === 0) return this.#finish(requests, error);
    this.#retries.unshift(...requests.filter(({ requestClass }) => requestClass !== "ordinary"));
    this.#finish(ordinary, error);
  }

  /**
   * Completes a batch. `replies` is either a single error that applies to all requests, or one reply per
   * request. `replies` is undefined if the outcome is unknown or this node is not the leader.
   */
  #finish(requests: readonly KeysRequest[], replies?: ErrorReply | readonly RedisReply[]): void {
    for (const { realm, bytes, requestClass } of requests) this.#bytes[requestClass].release(realm, bytes);
    this.#batchMax = Math.min(requestsMax, 2 * this.#batchMax);
    this.#startThreshold = Math.min(this.#batchMax, this.#size + requests.length);
    if (this.#startThreshold > 1) this.#host.after(gatherMs, () => this.#begin());
    for (const [i, request] of requests.entries())
      this.#guard(request, () => request.onReply(replies instanceof ErrorReply ? replies : replies?.[i]));
    for (const request of requests) this.#guard(request, request.flush);
    if (this.#size >= this.#startThreshold) this.#begin();
  }

  /**
   * An error while replying closes only that connection. Otherwise one client could crash each new leader in
   * turn.
   */
  #guard({ drop }: KeysRequest, run: () => void): void {
    try {
      run();
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#host.failed(error);
      drop();
    }
  }
}

function causeOf(outcome: string): string {
  if (outcome === "overloaded") return "a memory limit was reached; see `holdfast cluster status`";
  return "the keys are contended, the claim limit was reached, or the write is too large";
}

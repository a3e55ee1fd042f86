/**
 * Notices that a silent leader has been replaced, for all of a client's requests at once. A dead machine
 * refuses nothing, so its requests would otherwise wait for their timeouts. While any attempt is slow or queued,
 * the client keeps one long poll at another node, which responds when it knows the leader of a later term.
 */
import { nodeUrl } from "../../api/endpoints.ts";
import type { ClusterView } from "../../api/types.ts";
import { sleep } from "./abort.ts";
import { attempt } from "./attempt.ts";
import type { ClientHost } from "./host.ts";
import { viewOf } from "./responses.ts";

export interface SlowAttempt {
  readonly origin: string;
  /** The term that the client knew when it sent the attempt. NaN if it knew none. */
  sentInTerm: number;
  /** Ends the attempt, so that its request is retried. */
  readonly giveUp: () => void;
}

const pollMs = 25_000;
const responseMsMax = 2_000;
/** The delay after a poll that failed or returned without news. */
const retryMs = 500;
/** The delay after a node had no capacity for the poll. Long, because thousands of waiters may be rejected. */
const overloadedMs = 60_000;

export class LeaderWatch {
  /** The latest term that a node has reported. NaN until the first report, so that no term is later. */
  term = Number.NaN;
  readonly #host: ClientHost;
  readonly #endpoints: () => readonly string[];
  readonly #onNewLeader: (origin: string) => void;
  readonly #slow = new Set<SlowAttempt>();
  #polling: AbortController | undefined;
  #polls = 0;

  /** `onNewLeader` gets the endpoint of a new leader, before the attempts at other nodes are ended. */
  constructor(host: ClientHost, endpoints: () => readonly string[], onNewLeader: (origin: string) => void) {
    this.#host = host;
    this.#endpoints = endpoints;
    this.#onNewLeader = onNewLeader;
  }

  /** Watches on behalf of an attempt, until the returned function is called. */
  add(slow: SlowAttempt): () => void {
    this.#slow.add(slow);
    if (this.#polling === undefined) {
      this.#polling = new AbortController();
      // The loop ends only by being aborted.
      this.#pollUntil(this.#polling.signal).catch(() => undefined);
    }
    return () => {
      this.#slow.delete(slow);
      if (this.#slow.size > 0) return;
      this.#polling?.abort();
      this.#polling = undefined;
    };
  }

  async #pollUntil(signal: AbortSignal): Promise<void> {
    let canHold = true;
    for (;;) {
      const slow = [...this.#slow];
      const others = this.#endpoints().filter((origin) => slow.every((one) => one.origin !== origin));
      const origin = others[this.#polls++ % others.length];
      const afterTerm = Math.min(...slow.map(({ sentInTerm }) => sentInTerm));
      const isHeld = canHold && !Number.isNaN(afterTerm);
      const path = isHeld ? `/v1/cluster?afterTerm=${afterTerm}&pollMs=${pollMs}` : "/v1/cluster";
      const limits = { timeoutMs: (isHeld ? pollMs : 0) + responseMsMax, held: () => undefined };
      const request = { method: "GET", path, isDirect: true, signal } as const;
      const result = origin === undefined ? undefined : await attempt(this.#host, origin, request, limits);
      signal.throwIfAborted();
      const response = result?.kind === "response" ? result.response : undefined;
      // Nodes before 0.3.0 reject the parameters.
      if (response?.status === 422) canHold = false;
      const hasNews = response !== undefined && this.#handleView(viewOf<ClusterView>(response));
      const isOverloaded = result?.kind === "failure" && result.failure.code === "overloaded";
      if (!hasNews) await sleep(isOverloaded ? overloadedMs : retryMs, signal, this.#host);
    }
  }

  /** Ends the attempts that were sent to another node in an earlier term. Returns true if the term is news. */
  #handleView({ term, leader, members = [] }: Partial<ClusterView> = {}): boolean {
    if (typeof term !== "number" || leader === undefined) return false;
    const origin = nodeUrl(members.find(({ id }) => id === leader)?.http ?? "")?.origin;
    const outdated = [...this.#slow].filter(({ sentInTerm }) => !(term <= sentInTerm));
    const replaced = outdated.filter((one) => term > one.sentInTerm && one.origin !== origin);
    if (outdated.length > 0) this.term = term;
    for (const one of outdated) one.sentInTerm = term;
    if (replaced.length > 0 && origin !== undefined && this.#endpoints().includes(origin))
      this.#onNewLeader(origin);
    for (const { giveUp } of replaced) giveUp();
    return outdated.length > 0;
  }
}

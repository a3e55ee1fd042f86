/**
 * Notices a dead node for all of a client's requests at once. A dead machine refuses nothing, so its requests
 * would otherwise wait for their timeouts. While any attempt is slow or queued, the client keeps one long poll
 * at another node. That node responds when it knows the leader of a later term, or when the follower that the
 * client uses has gone silent.
 */
import { nodeUrl } from "../../api/endpoints.ts";
import { isSilentFollower } from "../../api/silence.ts";
import type { ClusterView, MemberView } from "../../api/types.ts";
import { sleep } from "./abort.ts";
import { type Attempt, attempt } from "./attempt.ts";
import type { ClientHost } from "./host.ts";
import { viewOf } from "./responses.ts";

export interface SlowAttempt {
  readonly origin: string;
  /** The term that the client knew when it sent the attempt. NaN if it knew none. */
  sentInTerm: number;
  /** Ends the attempt, so that its request is retried. */
  readonly giveUp: () => void;
}

/** Receives the endpoint to use from now on, before the attempts at a dead node are ended. */
export type FailoverListener = (origin: string, isNewLeader: boolean) => void;

const pollMs = 25_000;
const responseMsMax = 2_000;
/** The delay after a poll that returned without news. Doubled for each consecutive poll that failed. */
const retryMs = 250;
const retryMsMax = 8_000;
/** The delay after a node rejected the poll. Long, because thousands of waiters may be rejected. */
const rejectedMs = 60_000;

export class FailoverWatch {
  /** The latest term that a node has reported. NaN until the first report, so that no term is later. */
  term = Number.NaN;
  /** The members that a node last reported. */
  members: readonly MemberView[] = [];
  readonly #host: ClientHost;
  readonly #endpoints: () => readonly string[];
  readonly #onFailover: FailoverListener;
  readonly #slow = new Set<SlowAttempt>();
  #polling: AbortController | undefined;
  #polls = 0;

  constructor(host: ClientHost, endpoints: () => readonly string[], onFailover: FailoverListener) {
    this.#host = host;
    this.#endpoints = endpoints;
    this.#onFailover = onFailover;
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
    for (let failures = 0; ; ) {
      const slow = [...this.#slow];
      const others = this.#endpoints().filter((origin) => slow.every((one) => one.origin !== origin));
      const origin = others[this.#polls++ % others.length];
      const result = origin === undefined ? undefined : await this.#poll(origin, slow, signal);
      signal.throwIfAborted();
      const view = result?.kind === "response" ? viewOf<ClusterView>(result.response) : undefined;
      const hasNews = origin !== undefined && view !== undefined && this.#handleView(origin, view);
      const delayMs = isRejection(result) ? rejectedMs : Math.min(retryMs * 2 ** failures, retryMsMax);
      failures = view === undefined ? failures + 1 : 0;
      if (!hasNews) await sleep(delayMs, signal, this.#host);
    }
  }

  #poll(origin: string, slow: readonly SlowAttempt[], signal: AbortSignal): Promise<Attempt> {
    const afterTerm = slow.reduce((least, { sentInTerm }) => Math.min(least, sentInTerm), Infinity);
    const used = this.members.find((member) => slow.some((one) => one.origin === originOf(member)));
    const query = `?afterTerm=${afterTerm}${used === undefined ? "" : `&member=${used.id}`}&pollMs=${pollMs}`;
    // A client that knows neither the term nor the members has to fetch them first.
    const isHeld = !Number.isNaN(afterTerm) && this.members.length > 0;
    const request = {
      method: "GET",
      path: `/v1/cluster${isHeld ? query : ""}`,
      isDirect: true,
      signal,
    } as const;
    const limits = { timeoutMs: (isHeld ? pollMs : 0) + responseMsMax, held: () => undefined };
    return attempt(this.#host, origin, request, limits);
  }

  /**
   * Ends the attempts at a replaced leader or a silent follower. Returns true if the view changed what the next
   * poll asks for.
   */
  #handleView(polled: string, { term, leader, members = [] }: Partial<ClusterView>): boolean {
    if (typeof term !== "number" || leader === undefined) return false;
    const hasLearnedMembers = this.members.length === 0 && members.length > 0;
    this.members = members;
    const leaderOrigin = originOf(members.find(({ id }) => id === leader));
    const outdated = [...this.#slow].filter(({ sentInTerm }) => !(term <= sentInTerm));
    const replaced = outdated.filter((one) => term > one.sentInTerm && one.origin !== leaderOrigin);
    if (outdated.length > 0) this.term = term;
    for (const one of outdated) one.sentInTerm = term;
    const silent = members.filter(isSilentFollower).map(originOf);
    const stranded = [...this.#slow].filter(({ origin }) => silent.includes(origin));
    if (replaced.length > 0 && leaderOrigin !== undefined && this.#endpoints().includes(leaderOrigin))
      this.#onFailover(leaderOrigin, true);
    // The client may have used a follower because it cannot reach the leader, but it does reach `polled`.
    else if (stranded.length > 0) this.#onFailover(polled, false);
    for (const { giveUp } of new Set([...replaced, ...stranded])) giveUp();
    return outdated.length > 0 || hasLearnedMembers;
  }
}

function originOf(member: MemberView | undefined): string | undefined {
  return nodeUrl(member?.http ?? "")?.origin;
}

/** Returns true if the node has no capacity for the poll, or is older than 0.3.0 and rejects its parameters. */
function isRejection(result: Attempt | undefined): boolean {
  if (result?.kind === "response") return result.response.status === 422;
  return result?.kind === "failure" && result.failure.code === "overloaded";
}

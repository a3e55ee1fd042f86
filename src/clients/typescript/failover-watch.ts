/**
 * Detects a dead node on behalf of all of a client's requests. A dead machine does not reset its connections,
 * so requests to it would otherwise hang until they time out. While any attempt is slow or queued, the client
 * keeps one long poll open to another node. That node responds when it learns of a leader with a higher term,
 * or when the follower that the client is using becomes unresponsive.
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
  /** The highest Raft term known to the client when it sent the attempt, or NaN if none was known. */
  sentInTerm: number;
  /** Aborts the attempt, so that the request is retried. */
  readonly giveUp: () => void;
}

/** Called with the endpoint to fail over to, before the attempts pending on the dead node are aborted. */
export type FailoverListener = (origin: string, isNewLeader: boolean) => void;

const pollMs = 25_000;
const responseMsMax = 2_000;
/** Delay after a poll that returned no new information. Doubles with each consecutive failure. */
const retryMs = 250;
const retryMsMax = 8_000;
/** Delay after a node rejects the poll. It is long because thousands of waiting clients may be retrying. */
const rejectedMs = 60_000;

export class FailoverWatch {
  /**
   * The latest Raft term reported by any node. Initially NaN, so that the first reported term does not look
   * like a leader change.
   */
  term = Number.NaN;
  /** The most recently reported cluster members. */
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

  /** Monitors a slow attempt for a failover until the returned function is called. */
  add(slow: SlowAttempt): () => void {
    this.#slow.add(slow);
    if (this.#polling === undefined) {
      this.#polling = new AbortController();
      // Ignore the rejection, which only means that polling was aborted.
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
    // A long poll needs the term and the member list. If either is unknown, fetch them first.
    const isLongPoll = !Number.isNaN(afterTerm) && this.members.length > 0;
    const request = {
      method: "GET",
      path: `/v1/cluster${isLongPoll ? query : ""}`,
      isDirect: true,
      signal,
    } as const;
    const limits = { timeoutMs: (isLongPoll ? pollMs : 0) + responseMsMax, onQueued: () => undefined };
    return attempt(this.#host, origin, request, limits);
  }

  /**
   * Aborts the attempts that are pending on a deposed leader or an unresponsive follower. Returns true if the
   * cluster view changes the parameters of the next poll.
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
    // Fail over to the polled node, which is known to be reachable. The leader may not be, which could be why
    // the client was using a follower.
    else if (stranded.length > 0) this.#onFailover(polled, false);
    for (const { giveUp } of new Set([...replaced, ...stranded])) giveUp();
    return outdated.length > 0 || hasLearnedMembers;
  }
}

function originOf(member: MemberView | undefined): string | undefined {
  return nodeUrl(member?.http ?? "")?.origin;
}

/**
 * Returns true if the node rejected the poll, either because it is overloaded or because it predates 0.3.0
 * and does not support the parameters.
 */
function isRejection(result: Attempt | undefined): boolean {
  if (result?.kind === "response") return result.response.status === 422;
  return result?.kind === "failure" && result.failure.code === "overloaded";
}

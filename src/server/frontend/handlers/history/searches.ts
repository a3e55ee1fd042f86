/**
 * Runs history queries in time slices, for this node's clients and for other members. Queries between members
 * travel on the channel for forwarded clients. They carry the caller's grants, so a member returns only what the
 * caller may read.
 */
import type { RoleGrant } from "../../../../api/access.ts";
import type { HistoryRequest } from "../../../../api/schemas.ts";
import type { HistoryReader, HistorySearch, RevisionRange } from "../../../history/contract.ts";
import { FairShare } from "../../listener/fair-share.ts";
import type { HttpServerOptions } from "../contract.ts";
import { SliceScheduler } from "../load-shedding/slice-scheduler.ts";
import { parseQuery, presentOf } from "./query.ts";

interface RemoteQuery {
  readonly method: keyof HistoryReader;
  readonly parameters: HistoryRequest;
  readonly grants: readonly RoleGrant[];
  /** The caller's realm, under the name that the peer protocol has for it. */
  readonly owner: string;
  readonly ranges?: readonly RevisionRange[] | undefined;
}

/** `history` is the query's ID. A response has no `result` if the member keeps no history or is overloaded. */
export type HistoryMessage =
  | { readonly history: string; readonly query: RemoteQuery }
  | { readonly history: string; readonly result?: unknown };

interface SearchHost {
  after(ms: number, run: () => void): () => void;
  randomHex(bytes: number): string;
}

/** Each search holds up to a page of results in memory. */
const searchesMax = 32;
const memberTimeoutMs = 2_000;

export class HistorySearches {
  readonly slots = new FairShare(searchesMax);
  readonly #options: HttpServerOptions;
  readonly #host: SearchHost;
  readonly #scheduler: SliceScheduler;
  readonly #pending = new Map<string, (result?: unknown) => void>();

  constructor(options: HttpServerOptions, host: SearchHost) {
    this.#options = options;
    this.#host = host;
    // A search spends much of its time waiting for a file, so it pauses less.
    this.#scheduler = new SliceScheduler(
      () => performance.now(),
      (ms, run) => host.after(ms, run),
      0.5,
    );
  }

  /** Calls `finish` once, without a result if the search was abandoned. */
  run<Result>(
    realm: string,
    search: HistorySearch<Result>,
    isAbandoned: () => boolean,
    finish: (result?: Result) => void,
  ): void {
    this.#scheduler.submit(realm, (done) => {
      if (isAbandoned()) {
        search.cancel();
        finish();
        return done(false);
      }
      search.step((result) => {
        if (result !== undefined) finish(result);
        done(result === undefined);
      });
    });
  }

  /** Calls `finish` once, without a result if the member provides none in time. */
  request<Result>(member: string, query: RemoteQuery, finish: (result?: Result) => void): void {
    const id = this.#host.randomHex(8);
    const settle = (result?: unknown): void => {
      cancelTimer();
      this.#pending.delete(id);
      finish(result as Result | undefined);
    };
    const cancelTimer = this.#host.after(memberTimeoutMs, settle);
    this.#pending.set(id, settle);
    if (!this.#send(member, { history: id, query })) settle();
  }

  handleMessage(member: string, message: HistoryMessage): void {
    if (!("query" in message)) return this.#pending.get(message.history)?.(message.result);
    const { method, parameters, grants, owner: realm, ranges } = message.query;
    const respond = (result?: unknown): void => void this.#send(member, { history: message.history, result });
    const [node, history] = [this.#options.node(), this.#options.history?.()];
    if (node === undefined || history === undefined) return respond();
    const query = parseQuery(parameters, { grants }, () => presentOf(node));
    const search = history[method](ranges === undefined ? query : { ...query, ranges, present: undefined });
    if (!this.slots.take(realm)) return respond();
    const deadlineMs = performance.now() + memberTimeoutMs;
    this.run<unknown>(
      realm,
      search,
      () => performance.now() > deadlineMs,
      (result) => {
        this.slots.release(realm);
        respond(result);
      },
    );
  }

  #send(member: string, message: HistoryMessage): boolean {
    return this.#options.otherMembers?.send(member, JSON.stringify(message)) === true;
  }
}

/**
 * One keepalive, from its first try to its first definitive response. It runs as up to three concurrent copies
 * (`copies.ts`), each of which retries at the address that the rotation picks.
 */
import { deriveController, sleep, untilAborted } from "../transport/abort.ts";
import { needsToken, type TryResult } from "../transport/classify.ts";
import { type ApiResponse, problemOf } from "../values/responses.ts";
import { hedgeMs, nextCopy, retryMs } from "./copies.ts";
import { backgroundMsMax, hasResponse, type KeepAliveRoutes } from "./keepalive-routes.ts";
import type { ApiRequest } from "./try.ts";

export interface KeepAliveApiRequest extends ApiRequest {
  readonly leaseLeftMs: number;
  /** Receives the result of each try that has failed or is overdue. */
  readonly onFailure: (origin: string, result: string) => void;
}

interface Copy {
  readonly controller: AbortController;
  pending?: { readonly origin: string; readonly sinceMs: number } | undefined;
}

export class KeepAliveCall {
  /** Undefined if the lease ends first. Rejects with the signal's reason if it is aborted. */
  readonly response: Promise<ApiResponse | undefined>;
  readonly #routes: KeepAliveRoutes;
  readonly #request: KeepAliveApiRequest;
  /** Returns a response if the request must no longer be sent. */
  readonly #preempt: () => ApiResponse | undefined;
  readonly #endMs: number;
  readonly #copies = new Set<Copy>();
  readonly #started: string[] = [];
  #respondedMs = Number.NEGATIVE_INFINITY;
  #isDone = false;
  #cancelTimer = (): void => undefined;
  #resolve: (response: ApiResponse | undefined | Promise<never>) => void = () => undefined;

  constructor(routes: KeepAliveRoutes, request: KeepAliveApiRequest, preempt: () => ApiResponse | undefined) {
    this.#routes = routes;
    this.#request = request;
    this.#preempt = preempt;
    this.#endMs = routes.nowMs() + request.leaseLeftMs;
    this.response = new Promise((resolve) => (this.#resolve = resolve));
    this.#hedge();
  }

  get #leftMs(): number {
    return this.#endMs - this.#routes.nowMs();
  }

  #hedge(): void {
    const routes = this.#routes;
    const [nowMs, leftMs, copies] = [routes.nowMs(), this.#leftMs, [...this.#copies]];
    const pauseMs = hedgeMs(leftMs);
    const pendingMs = copies.map(({ pending }) => nowMs - (pending?.sinceMs ?? nowMs));
    for (const { pending } of copies) {
      if (pending === undefined || nowMs - pending.sinceMs < 0.9 * pauseMs) continue;
      routes.recordOverdue(pending.origin, 0.9 * pauseMs);
      this.#request.onFailure(pending.origin, "no response");
    }
    if (copies.length > 0) routes.recheckOthers();
    const next = nextCopy(pendingMs, nowMs - this.#respondedMs);
    if (next.action === "replace") this.#abort(copies[next.copy]);
    if (next.action !== "wait") void this.#startCopy();
    const then = (): void => (pauseMs < leftMs ? this.#hedge() : this.#finish(undefined));
    this.#cancelTimer = routes.host.after(Math.max(0, Math.min(pauseMs, leftMs)), then, true);
  }

  async #startCopy(): Promise<void> {
    const { controller, release } = deriveController(this.#request.signal);
    const copy: Copy = { controller };
    this.#copies.add(copy);
    try {
      const response = await this.#retry(copy);
      this.#copies.delete(copy);
      this.#finish(response);
    } catch (error) {
      // A replaced copy is no longer in the set.
      if (this.#copies.delete(copy) && !this.#isDone) this.#finish(Promise.reject(error));
    } finally {
      release();
    }
  }

  async #retry(copy: Copy): Promise<ApiResponse | undefined> {
    const { host } = this.#routes;
    const { token } = host;
    const { signal } = copy.controller;
    /** The token is refreshed once for a node's 401, and once for a proxy's. */
    const refreshedFor = new Set<TryResult["kind"]>();
    for (let pauses = 0; !this.#isDone && this.#leftMs > 0; ) {
      signal.throwIfAborted();
      const preempted = this.#preempt();
      if (preempted !== undefined) return preempted;
      const sentToken = typeof token === "object" ? token.current : undefined;
      const result = await this.#try(copy);
      if (this.#isDone) break;
      if (needsToken(result) && typeof token === "object" && !refreshedFor.has(result.kind)) {
        refreshedFor.add(result.kind);
        if (token.current === sentToken) await untilAborted(token.refresh(this.#leftMs), signal);
        if (token.current !== sentToken) continue;
      }
      if (result.kind === "response") return result.response;
      const hasUntried = this.#routes.candidates.some((origin) => !this.#started.includes(origin));
      const retryAfterMs = result.kind === "failure" ? result.failure.retryAfterMs : undefined;
      const pauseMs = retryMs({ pauses, hasUntried, retryAfterMs });
      if (pauseMs > 0) pauses++;
      await sleep(pauseMs, signal, host);
    }
    return undefined;
  }

  async #try(copy: Copy): Promise<TryResult> {
    const routes = this.#routes;
    const pending = [...this.#copies].flatMap((each) => each.pending?.origin ?? []);
    const origin = routes.pick({ started: this.#started, pending });
    this.#started.push(origin);
    copy.pending = { origin, sinceMs: routes.nowMs() };
    const result = await routes.send(
      origin,
      { ...this.#request, signal: copy.controller.signal },
      this.#leftMs,
    );
    copy.pending = undefined;
    if (hasResponse(result)) this.#respondedMs = routes.nowMs();
    const failure = describeFailure(result);
    if (failure !== undefined && !this.#isDone) this.#request.onFailure(origin, failure);
    return result;
  }

  #finish(response: ApiResponse | undefined | Promise<never>): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#cancelTimer();
    this.#resolve(response);
    for (const copy of this.#copies)
      if (copy.pending === undefined) this.#abort(copy);
      else this.#routes.host.after(backgroundMsMax, () => this.#abort(copy), true);
  }

  #abort(copy: Copy | undefined): void {
    if (copy !== undefined && this.#copies.delete(copy)) copy.controller.abort();
  }
}

function describeFailure(result: TryResult): string | undefined {
  if (result.kind === "redirect") return `redirect to ${result.origin}`;
  if (result.kind === "failure") return result.failure.kind === "late" ? "no response" : result.failure.text;
  const { response } = result;
  return response.status === 200 ? undefined : (problemOf(response).detail ?? `status ${response.status}`);
}

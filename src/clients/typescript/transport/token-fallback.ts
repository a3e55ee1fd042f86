/**
 * Falls back to the last accepted JWT while a node cannot verify a new one. An issuer may sign with a new key
 * before the nodes have fetched it, and the previous JWT is usually still valid.
 */

import { parseObject } from "../../../base/json.ts";
import { parseProblem } from "../values/responses.ts";
import { monotonicMs } from "./host-clock.ts";
import type { ClientHttpResponse } from "./http-types.ts";

/** How long the fallback is used before the new JWT is tried again. */
const retryMs = 30_000;
/** The same once the fallback has been rejected. Each switch of tokens costs a TLS handshake. */
const rejectedRetryMs = 1_000;

interface UnverifiedToken {
  readonly token: string;
  readonly response: ClientHttpResponse;
  readonly atMs: number;
  retryMs: number;
}

export class TokenFallback {
  /** The last two accepted tokens, newest first. One node may accept a JWT that another cannot verify. */
  #accepted: readonly string[] = [];
  #unverified: UnverifiedToken | undefined;
  /** The token that last stood in for a newer one. */
  #substitute: string | undefined;
  #newest: string | undefined;

  get lastAccepted(): string | undefined {
    return this.#accepted[0];
  }

  /** Returns the token to send in place of `newest`. */
  choose(newest: string): string {
    const unverified = this.#unverified;
    this.#newest = newest;
    if (newest === this.#substitute) this.#substitute = undefined;
    if (unverified?.token !== newest || monotonicMs() >= unverified.atMs + unverified.retryMs) return newest;
    this.#substitute = this.#accepted.find((token) => token !== newest);
    return this.#substitute ?? newest;
  }

  accept(token: string): void {
    const [last] = this.#accepted;
    if (token !== last) this.#accepted = last === undefined ? [token] : [token, last];
  }

  /**
   * Returns the response for the caller. A 401 for the fallback says nothing about the application's token, so
   * the retryable response to that token takes its place.
   */
  record(sent: string, response: ClientHttpResponse): ClientHttpResponse {
    const unverified = this.#unverified;
    if (response.status < 300) this.accept(sent);
    else if (isUnverified(response))
      this.#unverified = { token: sent, response, atMs: monotonicMs(), retryMs };
    else if (response.status === 401 && this.#isFallback(sent) && unverified !== undefined) {
      unverified.retryMs = rejectedRetryMs;
      const { status, headers, text } = unverified.response;
      return { status, headers: { ...headers, ...response.headers }, text };
    } else if (response.status === 401 && sent === unverified?.token) unverified.retryMs = 0;
    return response;
  }

  /** A WebSocket keeps the token of its handshake, so `choose` need not have returned it as a substitute. */
  #isFallback(sent: string): boolean {
    return sent === this.#substitute || (sent !== this.#newest && this.#newest === this.#unverified?.token);
  }
}

/** Returns true if the node lacks the JWT's signing key. */
export function isUnverified(response: ClientHttpResponse): boolean {
  if (response.status !== 503) return false;
  return parseProblem(response.body ?? parseObject(response.text)).reason === "jwt-key";
}

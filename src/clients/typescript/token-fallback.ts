/**
 * Falls back to the last accepted JWT while a node cannot verify a new one. An issuer may sign with a new key
 * before the nodes have fetched it, and the previous JWT is usually still valid.
 */
import { monotonicMs } from "./host-clock.ts";
import type { ClientHttpResponse } from "./http-types.ts";
import { parseObject, parseProblem } from "./responses.ts";

/** How long the fallback is used before the new JWT is tried again. */
const retryMs = 30_000;

export class TokenFallback {
  /** The last two accepted tokens, newest first. One node may accept a JWT that another cannot verify. */
  #accepted: readonly string[] = [];
  #unverified: { readonly token: string; readonly untilMs: number } | undefined;

  get lastAccepted(): string | undefined {
    return this.#accepted[0];
  }

  /** Returns the token to send in place of `newest`. */
  choose(newest: string): string {
    const unverified = this.#unverified;
    if (unverified?.token !== newest || monotonicMs() >= unverified.untilMs) return newest;
    return this.#accepted.find((token) => token !== newest) ?? newest;
  }

  accept(token: string): void {
    const [last] = this.#accepted;
    if (token !== last) this.#accepted = last === undefined ? [token] : [token, last];
  }

  record(sent: string, response: ClientHttpResponse): void {
    if (response.status < 300) this.accept(sent);
    else if (response.status === 401) this.#unverified = undefined;
    else if (isUnverified(response)) this.#unverified = { token: sent, untilMs: monotonicMs() + retryMs };
  }
}

/** Returns true if the node lacks the JWT's signing key. */
export function isUnverified(response: ClientHttpResponse): boolean {
  if (response.status !== 503) return false;
  return parseProblem(response.body ?? parseObject(response.text)).reason === "jwt-key";
}

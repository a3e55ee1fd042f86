/**
 * Falls back to the last accepted JWT while a node cannot verify a new one. An issuer may sign with a new key
 * before the nodes have fetched it, and the previous JWT is usually still valid.
 */
import type { ClientHttpResponse } from "./http-types.ts";
export declare class TokenFallback {
    #private;
    get lastAccepted(): string | undefined;
    /** Returns the token to send in place of `newest`. */
    choose(newest: string): string;
    accept(token: string): void;
    /**
     * Returns the response for the caller. A 401 for the fallback says nothing about the application's token, so
     * the retryable response to that token takes its place.
     */
    record(sent: string, response: ClientHttpResponse): ClientHttpResponse;
}
/** Returns true if the node lacks the JWT's signing key. */
export declare function isUnverified(response: ClientHttpResponse): boolean;

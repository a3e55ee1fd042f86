import type { ClientHttpResponse } from "./http-types.ts";
import { TokenFallback } from "./token-fallback.ts";
/** A token that an application's function supplies. */
export interface TokenSource {
    /** Undefined until the first `refresh` has succeeded. */
    readonly current: string | undefined;
    readonly fallback: TokenFallback;
    /**
     * Calls the function, and waits at most `timeoutMs` for it. Rejects only if there is no earlier token to keep.
     */
    refresh(timeoutMs?: number): Promise<void>;
    /** Starts a refresh in the background if the token is a JWT that is about to expire. */
    maybeRefresh(): void;
}
/** Makes `caFor(given)` return the file's current contents. Never rejects. */
export declare function reloadCa(given: string | undefined): Promise<void>;
/** Makes `tokenFor(given)` return the file's current contents. Never rejects. */
export declare function reloadToken(given: string | TokenSource | undefined): Promise<void>;
/**
 * Returns the CA from the library option `given` or from HOLDFAST_CA. Returns undefined if neither is set, in
 * which case Node.js's default CAs apply.
 */
export declare function caFor(given: string | undefined): string | undefined;
/**
 * Returns the token from the library option `given`, HOLDFAST_TOKEN, or the file at HOLDFAST_TOKEN_FILE, in
 * that order. Error messages never contain the token.
 */
export declare function tokenFor(given: string | TokenSource | undefined): string | undefined;
/**
 * Records the response to a request that carried `sent`, which `tokenFor(given)` had returned. Returns the
 * response for the caller.
 */
export declare function recordTokenResult(given: string | TokenSource | undefined, sent: string | undefined, response: ClientHttpResponse): ClientHttpResponse;
export declare function fallbackOf(given: string | TokenSource | undefined): TokenFallback | undefined;
export declare function checkedToken(token: string, source: string): string;

/** A token that an application's function supplies. */
export interface TokenSource {
    /** Undefined until the first `refresh` has succeeded. */
    readonly current: string | undefined;
    /** Calls the function. Rejects only if there is no earlier token to keep. */
    refresh(): Promise<void>;
}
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
export declare function checkedToken(token: string, source: string): string;

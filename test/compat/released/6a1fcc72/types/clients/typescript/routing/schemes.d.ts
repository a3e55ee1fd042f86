import type { ClientHost } from "../transport/host.ts";
export declare class Schemes {
    #private;
    /** The URLs of the configured endpoints: an origin, and possibly a path prefix. */
    origins: readonly string[];
    /** True after the fallback to HTTP. */
    isAnonymous: boolean;
    mayFallBack: boolean;
    constructor(endpoints: readonly string[], { ca, token }: Pick<ClientHost, "ca" | "token">);
    /** Once a node has responded over TLS, the client never falls back. */
    recordResponse(origin: string): void;
    /** Call this if an endpoint does not speak TLS. Returns true if `origins` now use HTTP. */
    fallBack(): boolean;
    /** Spells an origin for another client or process, so that it also withholds the token. */
    portable(origin: string): string;
}

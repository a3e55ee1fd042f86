/**
 * A client's sessions: the current one, which is opened on demand and replaced when it ends, and retired ones
 * that still have holds. `lifecycle.ts` decides when they are stopped and closed.
 */
import type { HoldfastOptions } from "../acquire/options.ts";
import { type BaseSessionOptions, ClientSession } from "../session/session.ts";
type SessionParts = Pick<BaseSessionOptions, "requests" | "claims" | "clock" | "timeoutMs">;
export declare class Sessions {
    #private;
    constructor(parts: SessionParts, options: HoldfastOptions);
    /** The most recently opened session, which may have ended. */
    get last(): ClientSession | undefined;
    /**
     * Returns the live session, opening one if necessary. Concurrent callers share the same session.
     * `checkAllowed` throws once no session may be opened any longer.
     */
    live(checkAllowed: () => void): Promise<ClientSession>;
    /** Waits for a session that is being opened, and then stops all sessions. `onSettled` is called in between. */
    stop(onSettled: () => void): Promise<void>;
    /** Closes the stopped sessions, which frees their locks. */
    close(): Promise<void>;
    /** Leaves the stopped sessions to expire. */
    abandon(): void;
}
export {};

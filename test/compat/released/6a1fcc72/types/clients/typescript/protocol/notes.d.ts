/** Writes lock notes (Guarantees §4). */
import type { SendRequest } from "../routing/try.ts";
import { type ApiResponse } from "../values/responses.ts";
export interface NoteRequest {
    readonly sessionId: string;
    readonly claimId: string;
    readonly note: string;
    /** Required for a multi-resource claim. */
    readonly lock?: string | undefined;
    /** The latest revision of the claim known to the caller. */
    readonly seen: number;
    /**
     * See `POST /v1/claims/{id}:note`. If the cluster does not support `once` and `replaces`, the write is
     * retried without them.
     */
    readonly once?: boolean | undefined;
    readonly replaces?: string | undefined;
    readonly attemptId?: string | undefined;
}
/** A hold, and the lock whose note it reads or writes. */
export interface NoteHold extends Pick<NoteRequest, "sessionId" | "claimId" | "seen"> {
    readonly lock: string;
}
/**
 * Writes a note. The response contains either the updated claim or the reason why nothing was written. `seen`
 * prevents a delayed duplicate request from overwriting a later write. If the claim has changed for another
 * reason, retries with the claim's new revision.
 */
export declare function writeNote(request: SendRequest, { claimId, ...body }: NoteRequest): Promise<ApiResponse>;
/** Returns true if the leader or another member is too old to support this note request's verb or fields. */
export declare function isUnsupported(response: ApiResponse): boolean;
/** Converts an older node's rejection into the `config-conflict` error that newer nodes return. */
export declare function olderLeader(response: ApiResponse, why: string): ApiResponse;

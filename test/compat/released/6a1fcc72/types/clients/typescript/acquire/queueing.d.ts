/** The library's strategy for waiting on a queued claim. The CLI's strategy is in `long-poll.ts`. */
import type { WaitingClaimView } from "../../../api/types.ts";
import { type ClaimFields } from "../protocol/claims.ts";
import type { TryObserver } from "../routing/try.ts";
import type { ClientSession } from "../session/session.ts";
import type { RawResponse } from "../values/responses.ts";
/**
 * A strategy for sending a claim and waiting until it is granted or denied. Both methods resolve with
 * undefined if the session ends first. `untilMs` is when the caller's wait ends, on the session's clock.
 */
export interface Queueing {
    /** True if the cluster cancels a waiting claim when its connection closes. */
    readonly endsOnDisconnect: boolean;
    /**
     * Sends the claim and returns the first response. Status 202 means that the claim is waiting. The node may
     * instead defer its response until the claim leaves the queue. In that case, `queued` is called.
     */
    submit(session: ClientSession, fields: ClaimFields, queued?: () => void, untilMs?: number, observer?: TryObserver): Promise<RawResponse | undefined>;
    /** Waits for the response that grants or denies the claim. `first` is the claim from the first response. */
    decided(session: ClientSession, claimId: string, first: WaitingClaimView, untilMs: number): Promise<RawResponse | undefined>;
}
/**
 * Keeps the claim queued for as long as its session is live, even across disconnects. If a request for a
 * queued claim gets no response, it is retried until the lease or the caller's wait ends.
 */
export declare const persistentQueueing: Queueing;

/**
 * Watches changes to locks (`GET /v1/changes`). All nodes report the same changes with the same revisions, so
 * a watch resumes on another node after a failure. Each change is delivered exactly once, in order.
 */
import type { ChangesView, ChangeView, FeedEventView } from "../../../api/types.ts";
import type { ClientHost } from "../transport/host.ts";
import type { ApiResponse } from "../values/responses.ts";
/**
 * Marks a gap in the stream, where changes are no longer retained by any node. The missed changes occurred
 * after the last delivered change, and may affect any lock.
 */
export interface MissedChanges {
    readonly state: "missed";
    readonly revision: number;
}
/** Sends a GET request. `pollMs` is how long the node may hold it open. */
export type LongPollGet = (path: string, pollMs: number) => Promise<ApiResponse>;
export interface FollowOptions {
    readonly prefix: string;
    /** The revision of the last known change. Default: the current revision. */
    readonly since: number | undefined;
    readonly signal: AbortSignal | undefined;
    readonly get: LongPollGet;
    /** Called when a request fails. The request is retried unless this callback throws. */
    readonly failed: (error: unknown) => void;
    readonly host?: ClientHost;
}
/**
 * Long-polls for changes after revision `since`. Without `since`, the node responds immediately with the
 * revision to start from. `filter` is the query parameter that selects the names.
 */
export declare function pollChanges(get: LongPollGet, filter: string, since: number | undefined): Promise<ApiResponse>;
/** Yields each response that contains changes or reports a gap. Ends when `signal` is aborted. */
export declare function follow({ prefix, since, signal, get, failed, host, }: FollowOptions): AsyncGenerator<ChangesView, void, undefined>;
/** Merges all kinds of changes in a response, ordered by revision. */
export declare function orderedChanges({ changes, revoked, notes, }: Pick<ChangesView, "changes" | "revoked" | "notes">): readonly FeedEventView[];
/** Yields the changes one at a time. Ends immediately when `signal` is aborted. */
export declare function eachChange(responses: AsyncIterable<ChangesView>, signal: AbortSignal | undefined): AsyncGenerator<ChangeView | MissedChanges, void, undefined>;

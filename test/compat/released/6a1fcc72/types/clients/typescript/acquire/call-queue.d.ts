/** An acquire that waits for a place, or has one. */
export interface QueuedCall {
    readonly sinceMs: number;
    /** Undefined if it is unknown. */
    readonly deadlineMs: number | undefined;
}
export declare class CallQueue<Entry extends QueuedCall> {
    #private;
    get places(): number;
    /** Takes a place without `add` and `next`, if no call would have to wait for that. */
    maybeTake(): boolean;
    /** A call that has had a place before goes ahead of those that have not. */
    add(call: Entry, isRetry: boolean): void;
    /** Gives a free place to the oldest call that is not late, or else to the oldest. */
    next(nowMs: number): Entry | undefined;
    /** Removes a call that is waiting. One that is in flight keeps its place until `free`. */
    recordGiveUp(call: Entry, nowMs: number): void;
    recordOverload(): void;
    /** Follows an acquire's final response, or the report that a node has queued it. */
    recordResponse(): void;
    free(): void;
}

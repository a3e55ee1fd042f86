/** Follows the tries of one claim's acquire request, to find out whether a node may have applied it. */
import type { TryObserver } from "../routing/try.ts";
import type { Place } from "./places.ts";
export declare class Submission implements TryObserver {
    #private;
    isCancelled: boolean;
    constructor(place: Place | undefined);
    get stalledMs(): number;
    get idleMs(): number;
    /** False if no try was sent, or if a node has rejected each one as overloaded before it could apply it. */
    get mayHaveApplied(): boolean;
    recordSent(): void;
    /** A long poll can get that response after its claim was applied. */
    recordOverloaded(isLongPoll: boolean): void;
}

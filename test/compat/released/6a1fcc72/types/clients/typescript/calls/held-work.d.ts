/** The work that a call runs under its hold. Jobs and elections build on it. */
import type { Hold } from "../acquire/hold.ts";
import type { Work } from "../acquire/options.ts";
import { type WorkFailure } from "../acquire/outcome.ts";
export interface HeldWork<T> {
    run(): Promise<T> | T;
    /** Follows `run`, and precedes the release. Returns a promise if the release must wait. */
    report(failure: WorkFailure): Promise<unknown> | undefined;
    /** Returns why the application's callback was not called, for the `onCall` hook. */
    omission?(): "skipped" | "start-failed" | undefined;
}
/** Called once per grant. */
export type WorkFactory<T> = (hold: Hold) => HeldWork<T>;
/** Runs the callback, and reports its outcome. */
export declare function plainWork<T>(work: Work<T>): WorkFactory<T>;

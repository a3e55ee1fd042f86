/** Explains why a lease lapsed. Pure. See test/conformance/rules/keepalives.json. */
export interface FailedTry {
    readonly address: string;
    readonly result: string;
}
export interface Lapse {
    /** The time since the last successful renewal was sent. */
    readonly renewedAgoMs: number;
    /** The latest result from each address since then. */
    readonly tries: readonly FailedTry[];
    /** The longest time since then for which the client could not run. */
    readonly stalledMs: number;
}
export declare function explainLapse({ renewedAgoMs, tries, stalledMs }: Lapse): string;

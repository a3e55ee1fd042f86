/** How one attempt at a job ends. The order of both lists is stored, so append new values at the end. */
export declare const jobOutcomes: readonly ["succeeded", "failed", "terminated", "skipped", "lost"];
export type JobOutcome = (typeof jobOutcomes)[number];
/** Why a job was `terminated`. */
export declare const terminationCauses: readonly ["max-hold", "revoked", "signal", "shutdown"];
export type TerminationCause = (typeof terminationCauses)[number];
/** Returns true if the job ran, and did not succeed. */
export declare function isUnsuccessful(outcome: string | undefined): boolean;
/** The parts of a finished hold's history record that tell how it went. */
export interface HoldEnd {
    readonly reason: string;
    readonly outcome?: JobOutcome | undefined;
    readonly exitCode?: number | undefined;
}
/** Classifies a finished hold. Releases before 0.5.0 report only an exit code. */
export declare function verdictOf({ reason, outcome, exitCode }: HoldEnd): "lost" | "failed" | "clean";

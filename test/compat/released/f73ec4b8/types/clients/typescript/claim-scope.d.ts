/** Whose claim it is. With every scope but `caller`, other processes may use the same session and owner. */
export type ClaimScope = 
/** One caller's, in a private session. */
"caller"
/** The owner's, which keeps it. The acquire also succeeds if that owner already holds the resources. */
 | "owner"
/** Permits that one process of a named holder releases itself. */
 | "process"
/** A run's, which releases it when its command exits (see `isScopedClaim`). */
 | "run"
/** Like `run`, but the run can retry under a new owner, and so does not poll while its owner is waiting. */
 | "separable-run";
export declare function isRunScope(scope: ClaimScope): boolean;

/** The entry point for the CLI: attempts, and how they are reported. */
export { type AttemptPlan, type AttemptStart, JobAttempt, startJobTimeoutMs } from "./attempt.ts";
export { type EnclosingClaims, type JobPolicy, jobPolicyOf } from "./policy.ts";
export { type ZoneRules, zoneRulesOf } from "./zone-rules.ts";

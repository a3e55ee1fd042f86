/** Converts the outcome fields of a request. Never rejects them, because a release must not fail for their sake. */
import type { ReleaseBody } from "../../../../api/schemas.ts";
import type { JobOutcome } from "../../../../base/job-outcomes.ts";
import type { JobReport } from "../../../../core/locks/commands.ts";

const keyLengthMax = 128;

export function jobReportOf(outcome: JobOutcome, { cause, exitCode, jobKey }: ReleaseBody): JobReport {
  // The round trip replaces lone surrogates, such as the half of a pair that the cut may leave.
  const key = jobKey === undefined ? undefined : Buffer.from(jobKey.slice(0, keyLengthMax)).toString();
  return { outcome, cause: outcome === "terminated" ? cause : undefined, exitCode, key };
}

/** Converts the fields of a request that describe a job and its outcome. */
import { stripVTControlCharacters } from "node:util";
import { isWellFormed, jobErrorBytesMax, utf8Length } from "../../../../api/names.ts";
import type { ReleaseBody, StartAttemptBody } from "../../../../api/schemas.ts";
import type { JobOutcome } from "../../../../base/job-outcomes.ts";
import { printable } from "../../../../base/printable.ts";
import type { JobMarker, JobReport } from "../../../../core/locks/commands.ts";
import { invalid } from "../render/problems.ts";

const keyLengthMax = 128;

/** Never rejects the fields, because a release must not fail for their sake. */
export function jobReportOf(outcome: JobOutcome, body: ReleaseBody): JobReport {
  const { cause, jobKey } = body;
  const report = {
    outcome,
    cause: outcome === "terminated" ? cause : undefined,
    exitCode: exitCodeOf(body),
    key: jobKeyOf(jobKey),
  };
  const error = body.error === undefined ? "" : errorTextOf(body.error);
  return error === "" ? report : { ...report, error };
}

/** Drops a code that the history cannot keep, such as the 32-bit status of a crash on Windows. */
export function exitCodeOf({ exitCode = -1 }: ReleaseBody): number | undefined {
  return exitCode >= 0 && exitCode <= 255 ? exitCode : undefined;
}

/** Returns what a request with `once` checks or records. `keyBytesMax` limits the key's size. */
export function jobMarkerOf(
  { jobKey, jobNumber }: Pick<StartAttemptBody, "jobKey" | "jobNumber">,
  keyBytesMax: number,
  bytesMax: number | undefined,
): JobMarker {
  if (jobNumber !== undefined) {
    if (jobKey !== undefined) throw invalid("/jobNumber", "cannot be combined with jobKey");
    return { text: String(jobNumber), isKey: false, bytesMax };
  }
  if (!jobKey || !isWellFormed(jobKey) || jobKey.includes("\0"))
    throw invalid("/jobKey", "must be well-formed Unicode without NUL, and not empty");
  if (utf8Length(jobKey) > keyBytesMax) throw invalid("/jobKey", `must be at most ${keyBytesMax} bytes`);
  return { text: jobKey, isKey: true, bytesMax };
}

export function jobKeyOf(given: string | undefined): string | undefined {
  // The round trip replaces lone surrogates, such as the half of a pair that the cut may leave.
  return given === undefined ? undefined : Buffer.from(given.slice(0, keyLengthMax)).toString();
}

/** Returns the end of the output as lines of plain text, which are safe to print on any terminal. */
function errorTextOf(output: string): string {
  const lines = stripVTControlCharacters(output.slice(-jobErrorBytesMax))
    .trimEnd()
    .split(/\r\n|[\r\n]/);
  const bytes = Buffer.from(lines.map((line) => printable(line.replaceAll("\t", " "))).join("\n"));
  // The cut may split a character.
  return bytes
    .subarray(-jobErrorBytesMax)
    .toString()
    .replace(/^\ufffd+/, "");
}

/** Converts the outcome fields of a request. Never rejects them, because a release must not fail for their sake. */
import { stripVTControlCharacters } from "node:util";
import { jobErrorBytesMax } from "../../../../api/names.ts";
import type { ReleaseBody } from "../../../../api/schemas.ts";
import type { JobOutcome } from "../../../../base/job-outcomes.ts";
import { printable } from "../../../../base/printable.ts";
import type { JobReport } from "../../../../core/locks/commands.ts";
import { attemptsVersion } from "../../../../core/locks/versions.ts";

const keyLengthMax = 128;

export function jobReportOf(outcome: JobOutcome, body: ReleaseBody, version: number): JobReport {
  const { cause, exitCode, jobKey } = body;
  const report = {
    outcome,
    cause: outcome === "terminated" ? cause : undefined,
    exitCode,
    key: jobKeyOf(jobKey),
  };
  const error = body.error === undefined || version < attemptsVersion ? "" : errorTextOf(body.error);
  return error === "" ? report : { ...report, error };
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

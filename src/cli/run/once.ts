/**
 * `--once KEY` and `--newer N`: the guard lock that serializes jobs under one hold, and the related messages.
 * The protocol is in `protocol/jobs.ts`.
 */
import { guardNameOf } from "../../api/names.ts";
import type { HeldClaimView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import {
  type ClientSession,
  checkJob,
  type Hold,
  type Job,
  type JobHold,
} from "../../clients/typescript/cli-claims.ts";
import { apiFailure } from "../api-failure.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import { formatNoteLine } from "../messages.ts";
import { lockNamesOf } from "./nesting.ts";
import type { RunReport } from "./report.ts";

/**
 * Returns the first guard lock for `lock` that is not held by an enclosing run. A nested job must wait for
 * its siblings, but not for its parent.
 */
export function freeGuardOf(lock: string, enclosing: readonly HeldClaimView[]): string {
  const held = new Set(enclosing.flatMap(lockNamesOf));
  let depth = 1;
  while (held.has(guardNameOf(lock, depth))) depth++;
  return guardNameOf(lock, depth);
}

/**
 * Returns true if the command must run, and false if the job is already done. Rejects with CliError if the
 * job is superseded. Also rejects if the cluster would be unable to record the job as done.
 */
export async function isDue(check: {
  readonly request: HttpClient["request"];
  readonly report: RunReport;
  readonly hold: JobHold;
  readonly job: Job;
  /**
   * True if other pipeline steps share the hold. One of them may already have completed the job, and skipping
   * a job is more surprising in a pipeline than under cron.
   */
  readonly isShared: boolean;
}): Promise<boolean> {
  const { request, report, hold, job, isShared } = check;
  const { lock } = hold;
  if (/\$\(|`/.test(job.note)) {
    const text = `warning: the key ${shellQuote(formatNoteLine(job.note))} looks like an unexpanded command substitution, so it will never change`;
    report.warn("unexpanded", text, { lock });
  }
  const found = await checkJob(request, hold, job);
  if (found.kind === "due") return true;
  if (found.kind === "rejected") throw notStarted(apiFailure(found.response));
  const { kind, note } = found;
  // Clearing the note inside a run would count as a success of a monitored job.
  const reset = `holdfast notes remove --lock ${shellQuote(lock)}`;
  if (kind === "not-a-number") {
    const detail = `--newer requires a numeric note, but the note on ${printable(lock)} is ${shellQuote(formatNoteLine(note))}.\nIf the note is no longer needed, remove it: ${reset}`;
    throw new CliError({ exitCode: exitCodes.usage, code: "invalid", detail });
  }
  if (kind === "superseded") {
    const detail = `run ${job.note} is older than run ${note}, which has already succeeded\nIf the numbering has restarted, reset it: ${reset}`;
    throw new CliError({ exitCode: exitCodes.notAcquired, code: "superseded", detail });
  }
  const isUsual = note === job.note && job.number === undefined && !isShared;
  const later = note === job.note || note === "" ? "" : ` (the note is now ${formatNoteLine(note)})`;
  (isUsual ? report.hint : report.warn)(
    "skipped",
    `skipped: ${formatNoteLine(job.note)} is already done${later}`,
    {
      lock,
      note,
    },
  );
  return false;
}

function notStarted(error: CliError): CliError {
  const { failure } = error;
  if (failure.code !== "quota") return error;
  const why = "The command was not started, because there is no quota left to record its completion.";
  return new CliError({ ...failure, detail: `${failure.detail}\n${why}` }, error);
}

export function jobHoldOf(
  { id: sessionId }: ClientSession,
  { claimId, revision: seen, names }: Hold,
): JobHold {
  return { sessionId, claimId, lock: names[0] ?? "", seen };
}

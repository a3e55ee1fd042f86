/** `--once KEY` and `--newer N`: the guard lock that serializes jobs under one hold, and the related messages. */
import { guardNameOf } from "../../api/names.ts";
import type { HeldClaimView } from "../../api/types.ts";
import type { SkipReason } from "../../base/job-outcomes.ts";
import { printable } from "../../base/printable.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import type { Hold } from "../../clients/typescript/acquire/index.ts";
import type { NoteHold } from "../../clients/typescript/protocol/index.ts";
import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { apiFailure } from "../api-failure.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import { formatNoteLine } from "../messages.ts";
import { lockNamesOf } from "./nesting.ts";
import { checkOnce } from "./note-markers.ts";
import type { OnceMarker } from "./plan.ts";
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

/** A job that is not due. */
export interface Skip {
  readonly lock: string;
  readonly marker: OnceMarker;
  readonly reason: SkipReason;
  /** The lock's note. */
  readonly note: string;
}

/**
 * Says why the command is not run. Throws CliError if a higher number has superseded the job. `isShared` is true if
 * other pipeline steps share the hold: a skip is more surprising in a pipeline than under cron.
 */
export function reportSkip(report: RunReport, { lock, marker, reason, note }: Skip, isShared: boolean): void {
  if (reason === "superseded") {
    const detail = `run ${marker.note} is older than run ${note}, which has already succeeded\nIf the numbering has restarted, reset it: ${resetCommandOf(lock)}`;
    throw new CliError({ exitCode: exitCodes.notAcquired, code: "superseded", detail });
  }
  const isUsual = reason === "done" && marker.number === undefined && !isShared;
  const later = reason === "done" ? "" : " (another key has succeeded since)";
  const text = `skipped: ${formatNoteLine(marker.note)} is already done${later}`;
  (isUsual ? report.hint : report.warn)("skipped", text, { lock, note });
}

/** Asks a cluster below lock machine version 15 whether the job is due. Returns undefined if it is. */
export async function checkByNote(
  request: HttpClient["request"],
  hold: NoteHold,
  marker: OnceMarker,
): Promise<Skip | undefined> {
  const { lock } = hold;
  const found = await checkOnce(request, hold, marker);
  if (found.kind === "due") return undefined;
  if (found.kind === "rejected") throw notStarted(apiFailure(found.response));
  const { kind, note } = found;
  if (kind !== "not-a-number")
    return { lock, marker, note, reason: kind === "done" && note !== marker.note ? "done-earlier" : kind };
  const detail = `--newer requires a numeric note, but the note on ${printable(lock)} is ${shellQuote(formatNoteLine(note))}.\nIf the note is no longer needed, remove it: ${resetCommandOf(lock)}`;
  throw new CliError({ exitCode: exitCodes.usage, code: "invalid", detail });
}

function resetCommandOf(lock: string): string {
  return `holdfast notes remove --lock ${shellQuote(lock)}`;
}

/** Adds the consequence to a rejection for lack of quota. */
export function notStarted(error: CliError): CliError {
  const { failure } = error;
  if (failure.code !== "quota") return error;
  const why = "The command was not started, because there is no quota left to record its completion.";
  return new CliError({ ...failure, detail: `${failure.detail}\n${why}` }, error);
}

export function noteHoldOf(
  { id: sessionId }: ClientSession,
  { claimId, revision: seen, names }: Hold,
): NoteHold {
  return { sessionId, claimId, lock: names[0] ?? "", seen };
}

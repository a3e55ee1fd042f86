/**
 * Ends a run after all of its command's processes have exited: records the job, ends the hold as its ownership
 * requires, and chooses the exit code.
 */

import { unreachable } from "../../base/assert.ts";
import { printable } from "../../base/printable.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import { type ClientSession, endRun, recordJob } from "../../clients/typescript/cli-claims.ts";
import { sleep } from "../../clients/typescript/cli-requests.ts";
import { type HeldClaim, outlivesCommand } from "../claims.ts";
import { exitCodes } from "../exit-codes.ts";
import { age, formatNoteLine } from "../messages.ts";
import { signalExitCode } from "../signals.ts";
import { enclosingHolder, type RunParts } from "./acquisition.ts";
import { jobHoldOf } from "./once.ts";
import { childExitCode } from "./plan.ts";
import type { ReleaseWatch } from "./release-watch.ts";
import { retryUntilDecided } from "./retry.ts";
import type { EndCause, SupervisionEnd } from "./supervise.ts";

export interface RunEnd {
  readonly exitCode: number;
  /** True if the command was terminated because its lock was lost or revoked. */
  readonly isLost: boolean;
}

interface Ending extends RunParts, HeldClaim, SupervisionEnd {
  /** Aborted by the next termination signal. */
  readonly stopped: AbortSignal;
  /** The last termination signal that arrived while the command ran. */
  readonly stopSignal: NodeJS.Signals | undefined;
}

/** Exit codes for a command that was terminated because its hold was about to end. */
const endedCodes = { "max-hold": exitCodes.maxHold, revoked: exitCodes.lost } as const;

/** Timeout for acknowledging that a hold has ended. */
const acknowledgeMsMax = 2_000;

/** `watch` is defined if the hold outlives the command. */
export async function finish(
  parts: RunParts,
  held: HeldClaim,
  end: SupervisionEnd,
  watch: ReleaseWatch | undefined,
): Promise<RunEnd> {
  const { signals } = parts;
  const ending = {
    ...parts,
    ...held,
    ...end,
    stopped: signals.untilStopped(),
    stopSignal: signals.lastStopSignal(),
  };
  const { hold, cause, session } = ending;
  // No release will be sent, so check explicitly that the lock was held until the end.
  if (watch !== undefined && cause === undefined)
    await Promise.all([
      session.isNamedHolder && session.verify(acknowledgeMsMax),
      watch.poll(acknowledgeMsMax),
    ]);
  watch?.stop();
  // The command no longer relies on the hold, so it is safe to acknowledge that the hold has ended.
  session.remove(hold);
  if (cause?.kind === "lost") return acknowledgeLoss(ending, cause);
  // The lease may expire during the requests below. That is harmless, because the command no longer needs
  // the lease.
  const wasHeld = (watch?.status ?? session.statusOf(hold.claimId)).kind === "held";
  const commandCode = cause === undefined ? childExitCode(end.child) : endedCodes[cause.kind];
  const result = commandCode === exitCodes.ok ? await recordDone(ending) : commandCode;
  const isLost = cause?.kind === "revoked";
  if (typeof result === "number") return { exitCode: await endHold(ending, result, wasHeld), isLost };
  if (!outlivesCommand(held.ownership)) await session.close();
  return { exitCode: reportUnprotected(ending, result.lost), isLost };
}

/** The acknowledgment lets the next client acquire the lock (Guarantees §4). */
async function acknowledgeLoss(
  { session, hold, ownership }: Ending,
  { over, isOwnLease }: EndCause & { readonly kind: "lost" },
): Promise<RunEnd> {
  if (over.kind !== "lapsed" || !isOwnLease) {
    if (session.isOwn) await session.verify(acknowledgeMsMax);
    await session.close();
  } else if (ownership !== "enclosing-hold") {
    await Promise.race([session.releaseInTheEnd(hold.claimId), sleep(acknowledgeMsMax)]);
  }
  const isMaxHold = over.kind === "claim-ended" && over.reason === "max-hold";
  return { exitCode: isMaxHold ? exitCodes.maxHold : exitCodes.lost, isLost: !isMaxHold };
}

/**
 * Records a `--once` or `--newer` job as done after the command has succeeded. Returns the exit code or, if
 * the lock was lost, the reason for the loss.
 */
async function recordDone(ending: Ending): Promise<number | { readonly lost: string }> {
  const { client, plan, report, hold, session, stopSignal, stopped } = ending;
  const { once } = plan;
  const { name } = hold;
  if (once === undefined) return exitCodes.ok;
  if (stopSignal !== undefined) {
    // Exit code 0 does not prove that the work is complete. Many programs exit with 0 when signaled to
    // stop, for example at shutdown.
    const text = `${name}: the command exited with 0 but was interrupted by ${stopSignal}, so ${formatNoteLine(once.note)} is not recorded as done`;
    report.warn("unnoted", text, { lock: name, signal: stopSignal });
    return signalExitCode(stopSignal);
  }
  const written = await retryUntilDecided(session, stopped, (limits) =>
    recordJob((apiRequest) => client.request({ ...apiRequest, ...limits }), jobHoldOf(session, hold), once),
  );
  if (written.kind === "done") return exitCodes.ok;
  if (written.kind === "lost") return { lost: written.detail };
  const text = `${name}: the command succeeded, but its completion could not be recorded, so it may run again: ${written.detail}`;
  report.warn("unnoted", text, { lock: name });
  return exitCodes.unavailable;
}

/** Returns the run's exit code, which is `exitCode` unless the command turns out to have run unprotected. */
async function endHold(ending: Ending, exitCode: number, wasHeld: boolean): Promise<number> {
  const { ownership, hold, session } = ending;
  switch (ownership) {
    case "own-session":
    case "borrowed-session":
      return release(ending, exitCode, wasHeld);
    case "named-holder":
    case "enclosing-hold":
      if (!wasHeld) return reportUnprotected(ending, `${enclosingHolder(ending)} lost ${hold.name}`);
      if (ownership === "named-holder") reportKept(ending, session);
      return exitCode;
    default:
      return unreachable(ownership);
  }
}

async function release(ending: Ending, exitCode: number, wasHeld: boolean): Promise<number> {
  const { client, report, hold, session, cause, stopped } = ending;
  const { name, claimId } = hold;
  const run = { sessionId: session.id, claimId, exitCode: childExitCode(ending.child) };
  const outcome = await retryUntilDecided(session, stopped, (limits) => endRun(client.request, run, limits));
  if (outcome.kind === "undecided") {
    if (!wasHeld) return reportUnprotected(ending, outcome.detail);
    const text = `could not release ${name}; it expires within ${age(outcome.leftMs)}: ${outcome.detail}`;
    report.warn("unreleased", text, { lock: name, leftMs: Math.floor(outcome.leftMs) });
    return exitCode;
  }
  await session.close();
  if (outcome.kind === "lost")
    return cause === undefined ? reportUnprotected(ending, outcome.detail) : exitCode;
  report.info("released", `released ${name}`, { lock: name });
  return exitCode;
}

/**
 * Reports that the claim remains held. Only `holdfast release --as` releases it, because another command of
 * the same named holder may be working under it.
 */
export function reportKept({ plan: { name }, options, report }: RunParts, session: ClientSession): void {
  const leftMs = session.leftMs();
  const { as = "" } = options;
  const text = `${name} remains held by ${printable(as)} for ${age(leftMs)}: release it with \`holdfast release --as ${shellQuote(as)}\``;
  report.info("kept", text, { lock: name, leftMs: Math.floor(leftMs) });
}

function reportUnprotected({ plan: { name }, report }: RunParts, why: string): number {
  const detail = `${name} was lost while the command was running, so it ran unprotected: ${why}`;
  report.failure({ exitCode: exitCodes.lost, code: "claim-lost", detail, fields: { lock: name } });
  return exitCodes.lost;
}

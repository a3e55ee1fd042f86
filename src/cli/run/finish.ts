/**
 * Ends a run after all of its command's processes have exited: records the job, ends the hold as its policy
 * requires, and reports the outcome (`outcome.ts`).
 */

import { printable } from "../../base/printable.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import type { OutcomeReport } from "../../clients/typescript/protocol/index.ts";
import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { type HeldClaim, releaseMsMax } from "../claims.ts";
import { exitCodes } from "../exit-codes.ts";
import { age, formatNoteLine } from "../messages.ts";
import { enclosingHolder, type RunParts } from "./acquisition.ts";
import { closeUnlessBorrowed } from "./borrowers.ts";
import type { Monitoring } from "./monitoring.ts";
import { type AttemptFacts, outcomeOf } from "./outcome.ts";
import { childExitCode } from "./plan.ts";
import type { ReleaseWatch } from "./release-watch.ts";
import { retryUntilDecided } from "./retry.ts";
import type { SupervisionEnd } from "./supervise.ts";
import type { EndCause } from "./supervision.ts";

export interface RunEnd {
  readonly exitCode: number;
  /** True if the command was terminated because its lock was lost or revoked, and none of it is left. */
  readonly isLost: boolean;
}

interface Ending extends RunParts, HeldClaim, SupervisionEnd {
  readonly monitoring: Monitoring;
  /** Aborted by the next termination signal. */
  readonly stopped: AbortSignal;
}

/** Timeout for acknowledging that a hold has ended. */
const acknowledgeMsMax = 2_000;

/** `watch` is defined if the policy has `watchesClaim`. */
export async function finish(
  parts: RunParts & Pick<Ending, "monitoring">,
  held: HeldClaim,
  end: SupervisionEnd,
  watch: ReleaseWatch | undefined,
): Promise<RunEnd> {
  const ending = { ...parts, ...held, ...end, stopped: parts.signals.untilStopped() };
  const { hold, cause, session, hasSurvivors } = ending;
  const facts = factsOf(ending);
  // No release will be sent, so check explicitly that the lock was held until the end.
  if (watch !== undefined && cause === undefined)
    await Promise.all([
      hold.policy.watchesSession && session.verify(acknowledgeMsMax),
      watch.poll(acknowledgeMsMax),
    ]);
  watch?.stop();
  // An acknowledgment would shorten the hand-back, although some of the command's processes are running.
  if (hasSurvivors) return { exitCode: outcomeOf(facts).exitCode, isLost: false };
  // The command no longer relies on the hold, so it is safe to acknowledge that the hold has ended.
  session.remove(hold);
  // The lease may expire during the requests below. That is harmless, because the command no longer needs
  // the lease.
  const wasHeld = (watch?.status ?? session.statusOf(hold.claimId)).kind === "held";
  const last =
    cause?.kind === "lost"
      ? await endLostHold(ending, cause, facts)
      : await endHold(ending, await recordIfDone(ending, facts), wasHeld);
  return { exitCode: outcomeOf(last).exitCode, isLost: last.cause === "lost" || last.cause === "revoked" };
}

function factsOf({ plan, monitoring, child, cause, signals }: Ending): AttemptFacts {
  const reason = cause?.kind === "lost" && cause.over.kind === "claim-ended" ? cause.over.reason : undefined;
  return {
    commandCode: child === undefined ? exitCodes.fault : childExitCode(child),
    cause: reason === "max-hold" || reason === "revoked" ? reason : cause?.kind,
    stopSignal: signals.lastStopSignal(),
    kind: plan.isElection ? "term" : monitoring.marker === undefined ? "command" : "once",
    isUnrecorded: false,
    wasUnprotected: false,
  };
}

function reportOf(facts: AttemptFacts): OutcomeReport {
  const { outcome, cause } = outcomeOf(facts);
  return { outcome, cause, exitCode: facts.commandCode };
}

/** The acknowledgment ends the hand-back, which closing the session does not (Guarantees §4). */
async function acknowledgeAndClose({ client, session, hold }: Ending): Promise<void> {
  if (hold.policy.closesSession) {
    // A renewal acknowledges only what an earlier one has reported.
    const isReported = session.lease().ended.some(({ claimId }) => claimId === hold.claimId);
    if (isReported || (await session.verify(acknowledgeMsMax))) await session.verify(acknowledgeMsMax);
  }
  await closeUnlessBorrowed(client, session, hold.policy);
}

async function endLostHold(
  ending: Ending,
  { over, isOwnLease }: EndCause & { readonly kind: "lost" },
  facts: AttemptFacts,
): Promise<AttemptFacts> {
  const { session, hold, monitoring } = ending;
  // The cluster may still have the hold, and would then see no reason for its end.
  const report = (): Promise<void> => monitoring.maybeSend(reportOf(facts), acknowledgeMsMax);
  if (over.kind !== "lapsed" || !isOwnLease) {
    if (!isOwnLease) await report();
    await acknowledgeAndClose(ending);
  } else if (hold.policy.releasedBy === "caller") {
    void session.releaseWithRetry(hold.claimId, monitoring.complete(reportOf(facts)));
    ending.cleanup.add(session);
  } else if (hold.policy.releasedBy === "named-holder") {
    // The holder's other processes may still be renewing the session, and working under the hold.
    await report();
  }
  return facts;
}

/** Records a job's key as done if it has succeeded. Returns the facts after that. */
async function recordIfDone(ending: Ending, facts: AttemptFacts): Promise<AttemptFacts> {
  const { monitoring, report, hold } = ending;
  const { marker: once } = monitoring;
  const { name } = hold;
  if (once === undefined) return facts;
  const { outcome, cause } = outcomeOf(facts);
  if (cause === "signal" && facts.commandCode === exitCodes.ok) {
    const text = `${name}: the command exited with 0 but was interrupted by ${facts.stopSignal}, so ${formatNoteLine(once.note)} is not recorded as done`;
    report.warn("unnoted", text, { lock: name, signal: facts.stopSignal });
  }
  if (outcome !== "succeeded") return facts;
  const written = await retryUntilDecided({ ...ending, isHeld: () => isHeld(ending) }, (limits) =>
    monitoring.record(limits),
  );
  if (written.kind === "done") return facts;
  if (written.kind === "lost") return reportUnprotected(ending, facts, written.detail);
  const text = `${name}: the command succeeded, but its completion could not be recorded, so it may run again: ${written.detail}`;
  report.warn("unnoted", text, { lock: name });
  return { ...facts, isUnrecorded: true };
}

/** Returns the final facts: the command may turn out to have run unprotected. */
async function endHold(ending: Ending, facts: AttemptFacts, wasHeld: boolean): Promise<AttemptFacts> {
  const { hold, session } = ending;
  const { releasedBy } = hold.policy;
  if (facts.wasUnprotected) {
    if (releasedBy === "caller") await acknowledgeAndClose(ending);
    return facts;
  }
  if (releasedBy === "caller") return release(ending, facts, wasHeld);
  if (!wasHeld) return reportUnprotected(ending, facts, `${enclosingHolder(ending)} lost ${hold.name}`);
  if (!ending.monitoring.hasReported) await endStep(ending, reportOf(facts));
  if (releasedBy === "named-holder") reportKept(ending, session);
  return facts;
}

/** A step that stays unreported is lost, so a monitored one retries while the hold is valid. */
async function endStep(ending: Ending, report: OutcomeReport): Promise<void> {
  const { client, monitoring, signals } = ending;
  if (signals.lastStopSignal() !== undefined) return monitoring.maybeSend(report, releaseMsMax);
  if (!monitoring.isMonitored)
    return monitoring.maybeSend(report, monitoring.attempt.hasId ? client.timeoutMs : releaseMsMax);
  await retryUntilDecided({ ...ending, isHeld: () => isHeld(ending) }, (limits) =>
    monitoring.send(report, limits),
  );
}

function isHeld({ session, hold }: Ending): boolean {
  return session.statusOf(hold.claimId).kind === "held";
}

async function release(ending: Ending, facts: AttemptFacts, wasHeld: boolean): Promise<AttemptFacts> {
  const { client, report, hold, session, cause } = ending;
  const { name } = hold;
  const released = await retryUntilDecided(ending, (limits) =>
    ending.monitoring.send(reportOf(facts), limits),
  );
  if (released.kind === "undecided") {
    if (!wasHeld) return reportUnprotected(ending, facts, released.detail);
    const text = `could not release ${name}; it expires within ${age(released.leftMs)}: ${released.detail}`;
    report.warn("unreleased", text, { lock: name, leftMs: Math.floor(released.leftMs) });
    return facts;
  }
  if (released.kind === "lost") {
    await acknowledgeAndClose(ending);
    return cause === undefined ? reportUnprotected(ending, facts, released.detail) : facts;
  }
  await closeUnlessBorrowed(client, session, hold.policy);
  report.info("released", `released ${name}`, { lock: name });
  return facts;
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

function reportUnprotected(
  { plan: { name }, report }: RunParts,
  facts: AttemptFacts,
  why: string,
): AttemptFacts {
  const detail = `${name} was lost while the command was running, so it ran unprotected: ${why}`;
  report.failure({ exitCode: exitCodes.lost, code: "claim-lost", detail, fields: { lock: name } });
  return { ...facts, wasUnprotected: true };
}

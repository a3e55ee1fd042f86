/**
 * Supervises a command that runs under a claim, until its last process exits. Forwards signals, and performs the
 * actions that `supervision.ts` decides on. Never releases the claim.
 *
 * Every event is handled with a fresh reading of the clock. The deadlines are therefore checked before anything
 * else whenever this process wakes from a response, a signal or a suspend.
 */

import { assert, unreachable } from "../../base/assert.ts";
import type { Hold } from "../../clients/typescript/acquire/index.ts";
import type { ClaimStatus, ClientSession } from "../../clients/typescript/session/index.ts";
import type { ClientHost } from "../../clients/typescript/transport/index.ts";
import type { ForwardedSignal, RunSignals } from "../signals.ts";
import { watchJumps } from "./clock-jumps.ts";
import { reportLingering, reportNotice } from "./notices.ts";
import type { RunPlan } from "./plan.ts";
import type { ChildEnd, RunningCommand } from "./process/child.ts";
import { ProcessWarnings } from "./process/process-warnings.ts";
import type { Termination } from "./process/watchdog-orders.ts";
import { type RunReport, remind } from "./report.ts";
import type { StepLease } from "./step-lease.ts";
import {
  type Action,
  type EndCause,
  initialState,
  nextDeadlineOf,
  type Observation,
  type SupervisionEvent,
  type SupervisionState,
  statusOf,
  step,
  terminationOf,
} from "./supervision.ts";

export interface Supervised {
  readonly host: ClientHost;
  readonly group: RunningCommand;
  readonly session: ClientSession;
  /** The hold that protects the command. */
  readonly hold: Hold;
  readonly stepLease: StepLease;
  /**
   * The status of the command's other dependencies, with times on the session's clock. An undefined status
   * counts as held.
   */
  readonly alsoNeeds?: readonly (() => ClaimStatus | undefined)[];
  readonly plan: RunPlan;
  /** The lock-delay that applies to this claim. */
  readonly lockDelayMs: number;
  /**
   * When the maximum hold time expires, on the session's clock. Used only if the plan sets a maximum hold
   * time.
   */
  readonly maxHoldUntilMs: number;
  /** True if running on a terminal, which sends INT and QUIT directly to its foreground group. */
  readonly isOnTerminal: boolean;
  readonly isNested: boolean;
  readonly signals: RunSignals;
  readonly report: RunReport;
}

export interface SupervisionEnd {
  /** Undefined if the command itself has survived. */
  readonly child: ChildEnd | undefined;
  /** True if the hold has ended, but processes that this one may not signal are still running. */
  readonly hasSurvivors: boolean;
  /** Undefined if the command exited on its own. */
  readonly cause: EndCause | undefined;
  /** The original session, or the same session resumed after a clock jump. */
  readonly session: ClientSession;
}

/** Resolves when the whole group has exited, apart from ignored leftovers and survivors. */
export function supervise(supervised: Supervised): Promise<SupervisionEnd> {
  return new Supervisor(supervised).run();
}

/** Returns the orders that the watchdog needs before the command starts. */
export function firstTermination(
  terms: Omit<Supervised, "group" | "isOnTerminal" | "isNested" | "signals" | "report">,
): Termination {
  const { host, session, plan, lockDelayMs, maxHoldUntilMs } = terms;
  const termination = terminationOf(
    initialState(plan, lockDelayMs, maxHoldUntilMs),
    statusesOf(session, terms),
  );
  return shifted(termination, host.readClocks().monotonicMs - session.clock.now());
}

const checkIntervalMs = 250;
/** The initial and maximum polling intervals for detecting that the group has exited. */
const goneMsMin = 20;
const goneMsMax = 1000;
/** Timeout for confirming with the cluster that the session survived a clock jump. */
const resumeMsMax = 5000;
/** A command has survived a HUP after `--grace`, or after this time if that is longer. */
const reloadMsMin = 1000;

class Supervisor {
  readonly #parts: Supervised;
  readonly #jumps: ReturnType<typeof watchJumps>;
  readonly #warnings: ProcessWarnings;
  #state: SupervisionState;
  #session: ClientSession;
  #childEndedAtMs = 0;
  /** The watchdog's deadline on the session's clock, and that clock's offset when the deadline was set. */
  #deadline = { atMs: Number.NaN, offsetMs: 0 };
  #goneEveryMs = goneMsMin;
  #wake = () => {};
  #stopReminders = () => {};

  constructor(parts: Supervised) {
    const { plan, session, group, report } = parts;
    this.#parts = parts;
    this.#state = initialState(plan, parts.lockDelayMs, parts.maxHoldUntilMs);
    this.#session = session;
    this.#jumps = watchJumps(session.clock);
    this.#warnings = new ProcessWarnings(group, report, parts.isOnTerminal || plan.maxHoldMs !== undefined);
  }

  async run(): Promise<SupervisionEnd> {
    const { group, hold, signals, isOnTerminal, plan } = this.#parts;
    signals.forwardTo({
      forward: (signal) => void this.#forward(signal),
      // `run` cannot renew the session while it is suspended, so the command must be suspended too. A
      // terminal suspends the foreground group on its own.
      stopping: () => (isOnTerminal ? group.signalBackground("SIGSTOP") : group.signal("SIGSTOP")),
      continued: () => this.#continued(),
    });
    void group.ended.then((child) => this.#childEnded(child));
    hold.signal.addEventListener("abort", () => this.#wake());
    for (;;) {
      const { phase, child } = this.#handle({ kind: "poll" });
      if (phase.kind === "finished") return this.#finish();
      // A command that is still running when the run terminates it did not stop for the HUP.
      if (child === undefined)
        signals.forgetHangUpAfter(phase.kind === "terminating" ? 0 : Math.max(reloadMsMin, plan.graceMs));
      this.#warnings.maybeScan(this.#session.clock.now());
      // After a clock jump, the watchdog keeps its deadline until the cluster has responded.
      if (phase.kind !== "confirming" && !group.refresh(this.#termination())) this.#warnings.warnUnwatched();
      await this.#pause();
    }
  }

  async #finish(): Promise<SupervisionEnd> {
    this.#stopReminders();
    if (await this.#parts.group.endWatch()) this.#handle({ kind: "frozen" });
    const { phase, child } = this.#state;
    assert(phase.kind === "finished", "the supervision has finished");
    return { child, hasSurvivors: phase.hasSurvivors, cause: phase.cause, session: this.#session };
  }

  #handle(event: SupervisionEvent): SupervisionState {
    const { state, actions } = step(this.#state, event, this.#observe());
    this.#state = state;
    for (const action of actions) this.#perform(action);
    return this.#state;
  }

  #observe(): Observation {
    const { hold, group, stepLease } = this.#parts;
    // The time comes first: after a freeze between the two, an expired lease must not appear valid at the later time.
    const nowMs = this.#session.clock.now();
    const [own, ...others] = dependenciesOf(this.#session, this.#parts);
    const statuses = { own, step: stepLease.status, others };
    if (statusOf(statuses).kind === "held") this.#jumps.sawGood();
    const revoke = this.#session.revokeOf(hold.claimId);
    return {
      nowMs,
      ...statuses,
      keepsLock: stepLease.keepsLock,
      revoke,
      jumpedMs: this.#jumps.jumpedMs(),
      hasWatchdogExpired: group.hasWatchdogExpired(),
      isGone: () => group.isGone(),
    };
  }

  #perform(action: Action): void {
    const { host, group, plan } = this.#parts;
    switch (action.kind) {
      case "report":
        return reportNotice(this.#parts, action.notice, this.#state.fatalJumpMs);
      case "signal":
        return group.signal(action.signal);
      case "terminate":
        this.#goneEveryMs = goneMsMin;
        group.signal(`SIG${plan.onLost}`);
        // A stopped process would not handle the signal.
        return group.signal("SIGCONT");
      case "kill":
        // The hold may end before the next poll at the current interval.
        if (action.isFirst) this.#goneEveryMs = goneMsMin;
        group.signal("SIGKILL");
        return void this.#handle({ kind: "killed", hasOnlySurvivors: this.#warnings.checkSurvivors() });
      case "keep-lock":
        return this.#parts.stepLease.openLate();
      case "confirm":
        return void this.#confirm();
      case "remind":
        this.#stopReminders = remind(host, (passedMs) => reportLingering(this.#parts, passedMs));
        return;
      default:
        return unreachable(action);
    }
  }

  async #confirm(): Promise<void> {
    const { host, hold, stepLease } = this.#parts;
    const timeout = new AbortController();
    host.after(resumeMsMax, () => timeout.abort(), true);
    let isLive = true;
    try {
      if (this.#session.hasLapsed) {
        this.#session = await this.#session.resume(timeout.signal);
        this.#session.add(hold);
      }
      await stepLease.resume(timeout.signal);
    } catch {
      // Regardless of why the request failed, no node has confirmed that the session is live.
      isLive = false;
    }
    this.#handle({ kind: "confirmed", isLive });
    this.#wake();
  }

  /** Returns the watchdog's orders, on the monotonic clock. */
  #termination(): Termination {
    const termination = terminationOf(this.#state, statusesOf(this.#session, this.#parts));
    const atMs = termination.deadlineMs;
    // A deadline is converted only once, so that a later jump of the wall clock does not advance it.
    if (atMs !== this.#deadline.atMs)
      this.#deadline = {
        atMs,
        offsetMs: this.#parts.host.readClocks().monotonicMs - this.#session.clock.now(),
      };
    return shifted(termination, this.#deadline.offsetMs);
  }

  async #forward(signal: ForwardedSignal): Promise<void> {
    const { group, isOnTerminal, isNested, plan, report } = this.#parts;
    this.#handle({ kind: "signaled" });
    // The terminal has already sent this signal to the foreground group, and many programs abort on a second
    // Ctrl-C. To stop the command from elsewhere, send TERM.
    if (isOnTerminal && (signal === "SIGINT" || signal === "SIGQUIT")) {
      // Nested runs receive the same Ctrl-C, and leave the other groups to the outermost run.
      if (!isNested) group.signalBackground(signal);
      // Processes that a shell started in the background ignore both SIGINT and SIGQUIT.
      if (this.#state.child !== undefined && !group.isGone())
        reportLingering(this.#parts, this.#parts.host.readClocks().monotonicMs - this.#childEndedAtMs);
      return;
    }
    if (await group.wasBroadcast()) {
      // A nested run's detector shares its process group, so the signal may have been sent only to that group.
      if (isNested) group.signalBackground(signal);
      const text = `${signal} was sent to all processes, including the command; not forwarding it`;
      return report.info("signal", text, { signal });
    }
    if (this.#state.phase.kind === "finished") return;
    report.info("signal", `forwarding ${signal} to the command`, { signal });
    if (plan.forwardTo === "command" && this.#state.child === undefined) group.signalCommand(signal);
    else group.signal(signal);
  }

  #continued(): void {
    const { group, isOnTerminal } = this.#parts;
    if (this.#handle({ kind: "signaled" }).phase.kind === "confirming") return;
    if (isOnTerminal) group.signalBackground("SIGCONT");
    else group.signal("SIGCONT");
  }

  #childEnded(child: ChildEnd): void {
    const { host, signals } = this.#parts;
    this.#childEndedAtMs = host.readClocks().monotonicMs;
    this.#handle({ kind: "exited", child, wasAskedToStop: signals.lastStopSignal() !== undefined });
    this.#wake();
  }

  async #pause(): Promise<void> {
    const statuses = statusesOf(this.#session, this.#parts);
    const nowMs = this.#session.clock.now();
    let everyMs = checkIntervalMs;
    if (this.#state.child !== undefined) {
      everyMs = this.#goneEveryMs;
      this.#goneEveryMs = Math.min(goneMsMax, 1.5 * this.#goneEveryMs);
    }
    const waitMs = Math.min(everyMs, nextDeadlineOf(this.#state, statuses, nowMs) - nowMs);
    await new Promise<void>((resolve) => {
      const cancelTimer = this.#parts.host.after(waitMs, resolve);
      this.#wake = () => {
        cancelTimer();
        resolve();
      };
    });
  }
}

function statusesOf(
  session: ClientSession,
  parts: Pick<Supervised, "hold" | "stepLease" | "alsoNeeds">,
): readonly ClaimStatus[] {
  return dependenciesOf(session, parts).concat(parts.stepLease.status ?? []);
}

/** The run's own claim comes first. */
function dependenciesOf(
  session: ClientSession,
  { hold, alsoNeeds = [] }: Pick<Supervised, "hold" | "alsoNeeds">,
): readonly [ClaimStatus, ...ClaimStatus[]] {
  return [session.statusOf(hold.claimId), ...alsoNeeds.flatMap((status) => status() ?? [])];
}

function shifted(termination: Termination, offsetMs: number): Termination {
  return {
    ...termination,
    deadlineMs: termination.deadlineMs + offsetMs,
    killAtMs: termination.killAtMs + offsetMs,
  };
}

/**
 * Supervises a command that runs under a claim, until its last process exits. Forwards signals.
 * Terminates the processes if the claim is lost or is about to reach its maximum hold time. Never releases the
 * claim.
 *
 * All decisions are made in `#check`, which reads the clock first. The deadline is therefore checked before
 * anything else whenever this process wakes from a response, a signal or a suspend. If the deadline has
 * passed only because the wall clock jumped, the group is paused until the cluster confirms whether the
 * session is still live.
 */

import { printable } from "../../base/printable.ts";
import type { Hold } from "../../clients/typescript/acquire/index.ts";
import type {
  ClaimStatus,
  ClientSession,
  LeaseEnd,
  LeaseOver,
  Revoke,
} from "../../clients/typescript/session/index.ts";
import type { ClientHost } from "../../clients/typescript/transport/index.ts";
import { age, formatLeaseLoss } from "../messages.ts";
import type { ForwardedSignal, RunSignals } from "../signals.ts";
import { formatClockJump, isOverByJump, watchJumps } from "./clock-jumps.ts";
import { clipGrace, killAtMs, maxHoldTimes, type RunPlan } from "./plan.ts";
import type { ChildEnd, RunningCommand } from "./process/child.ts";
import { formatProcesses, namedProcesses, ProcessWarnings } from "./process/process-warnings.ts";
import type { Termination } from "./process/watchdog.ts";
import { type RunReport, remind } from "./report.ts";

/** Why `run` terminated the group. */
export type EndCause =
  /**
   * `isOwnLease` is true if the run's own session or hold ended, and false if one of the dependencies in
   * `alsoNeeds` ended.
   */
  | { readonly kind: "lost"; readonly over: LeaseOver; readonly isOwnLease: boolean }
  | { readonly kind: "max-hold" }
  /** An operator revoked the hold. `note` is the reason given. */
  | { readonly kind: "revoked"; readonly note: string };

export interface Supervised {
  readonly host: ClientHost;
  readonly group: RunningCommand;
  readonly session: ClientSession;
  /** The hold that protects the command. */
  readonly hold: Hold;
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
  return new Supervision(supervised).run();
}

const checkIntervalMs = 250;
/** If a revocation deadline shifts by less than this, it is not reported again. */
const sameEndMs = 1_000;
/** The initial and maximum polling intervals for detecting that the group has exited. */
const goneMsMin = 20;
const goneMsMax = 1000;
/** Timeout for confirming with the cluster that the session survived a clock jump. */
const resumeMsMax = 5000;
/** A command has survived a HUP after `--grace`, or after this time if that is longer. */
const reloadMsMin = 1000;

class Supervision {
  readonly #parts: Supervised;
  #maxHold: { readonly signalAtMs: number; readonly killAtMs: number } | undefined;
  #revoke: Revoke | undefined;
  #session: ClientSession;
  readonly #jumps: ReturnType<typeof watchJumps>;
  /** True while checking with the cluster whether the session is still live. */
  #isResuming = false;
  /** True while `run` keeps the group paused to check whether the session is still live. */
  #isGroupStopped = false;
  /** The size of the clock jump, if the session could not be renewed after it. */
  #fatalJumpMs: number | undefined;
  #child: ChildEnd | undefined;
  #childEndedAtMs = 0;
  #ending: { readonly cause: EndCause; readonly killAtMs: number } | undefined;
  /** When to kill the processes that outlive the command, once they have been signaled to stop. */
  #leftoversKillAtMs: number | undefined;
  readonly #warnings: ProcessWarnings;
  /** True if the last KILL left only processes that cannot be signaled. */
  #hasOnlySurvivors = false;
  /** The watchdog's deadline on the session's clock, and that clock's offset when the deadline was set. */
  #deadline = { atMs: Number.NaN, offsetMs: 0 };
  #isKilled = false;
  #isInJeopardy = false;
  #isFinished = false;
  #goneEveryMs = goneMsMin;
  #wake = () => {};
  #stopReminders = () => {};

  constructor(parts: Supervised) {
    this.#parts = parts;
    const { plan, maxHoldUntilMs: untilMs, session } = parts;
    const { maxHoldMs, graceMs } = plan;
    this.#session = session;
    this.#jumps = watchJumps(session.clock);
    this.#warnings = new ProcessWarnings(
      parts.group,
      parts.report,
      parts.isOnTerminal || maxHoldMs !== undefined,
    );
    if (maxHoldMs !== undefined) this.#maxHold = maxHoldTimes({ untilMs, maxHoldMs, graceMs });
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
    void group.ended.then((end) => this.#childEnded(end));
    hold.signal.addEventListener("abort", () => this.#wake());
    for (;;) {
      // The group has exited. The release response will show whether the command was protected until it
      // exited.
      const hasExited = this.#child !== undefined && (this.#ignoresLeftovers || group.isGone());
      // Waiting for survivors protects nothing once the hold has ended, and keeps systemd from killing them.
      if (hasExited || (this.#hasOnlySurvivors && this.#ending?.cause.kind === "lost")) {
        this.#stopReminders();
        this.#isFinished = true;
        if (await group.endWatch()) this.#handleFreeze();
        return {
          child: this.#child,
          hasSurvivors: !hasExited,
          cause: this.#ending?.cause,
          session: this.#session,
        };
      }
      this.#check();
      // A command that is still running when the run terminates it did not stop for the HUP.
      if (this.#child === undefined)
        signals.forgetHangUpAfter(this.#ending === undefined ? Math.max(reloadMsMin, plan.graceMs) : 0);
      this.#warnings.maybeScan(this.#session.clock.now());
      this.#continueGroup();
      // After a clock jump, the watchdog keeps its deadline until the cluster has responded.
      if (!this.#isResuming) group.refresh(this.#termination());
      await this.#pause();
    }
  }

  /** A command that the run is terminating has no leftovers: all of its processes must exit. */
  get #ignoresLeftovers(): boolean {
    return this.#parts.plan.leftovers === "ignore" && this.#killAtMs === Infinity;
  }

  #check(): void {
    if (this.#isResuming) return;
    const { hold, plan, lockDelayMs } = this.#parts;
    const session = this.#session;
    const own = session.statusOf(hold.claimId);
    const status = [own, ...this.#otherStatuses()].find(({ kind }) => kind === "over") ?? own;
    const isOwnLease = status === own;
    const nowMs = session.clock.now();
    if (status.kind === "over") {
      // A command that exited while this process was suspended needs no signal. The release response will
      // show whether the command was protected.
      if (this.#ending?.cause.kind !== "lost" && !this.#parts.group.isGone()) {
        const jumpedMs = this.#jumps.jumpedMs();
        const mayResume = isOwnLease && this.#ending === undefined && this.#fatalJumpMs === undefined;
        if (mayResume && isOverByJump(status, { nowMs, jumpedMs })) return void this.#resume(jumpedMs);
        const killAt = killAtMs(status, { nowMs, graceMs: plan.graceMs, lockDelayMs });
        const before = this.#ending?.killAtMs ?? killAt;
        this.#end({ kind: "lost", over: status.over, isOwnLease }, Math.min(killAt, before), nowMs);
      }
    } else {
      this.#jumps.sawGood();
      this.#reportJeopardy(status.phase === "jeopardy", status.untilMs - nowMs);
      this.#applyRevoke(nowMs);
      // Leftovers that are being terminated do not make a finished command exceed its hold.
      const isTerminating = this.#ending !== undefined || this.#leftoversKillAtMs !== undefined;
      if (!isTerminating && this.#maxHold !== undefined && nowMs >= this.#maxHold.signalAtMs)
        this.#end(this.#maxHoldCause, this.#maxHold.killAtMs, nowMs);
    }
    if (nowMs >= this.#killAtMs) this.#kill();
  }

  get #maxHoldCause(): EndCause {
    return this.#revoke === undefined ? { kind: "max-hold" } : { kind: "revoked", note: this.#revoke.note };
  }

  /** The watchdog may have killed unfinished work, so the command's exit code proves nothing. */
  #handleFreeze(): void {
    const { group, hold } = this.#parts;
    // Ignored leftovers would stay stopped forever.
    group.signal("SIGKILL");
    if (this.#ending !== undefined) return;
    const status = this.#session.statusOf(hold.claimId);
    const nowMs = this.#session.clock.now();
    const isOwnLease = status.kind === "over";
    const cause: EndCause =
      !isOwnLease && nowMs >= (this.#maxHold?.killAtMs ?? Infinity)
        ? this.#maxHoldCause
        : { kind: "lost", over: isOwnLease ? status.over : { kind: "lapsed" }, isOwnLease };
    this.#ending = { cause, killAtMs: nowMs };
    this.#reportEnd(
      cause,
      { signal: "KILL", killInMs: 0 },
      "this process was frozen, so its watchdog stopped the command",
    );
  }

  /** Infinite unless the processes have been signaled to stop. */
  get #killAtMs(): number {
    const ofLeftovers = this.#leftoversKillAtMs;
    const ofEnding = this.#ending?.killAtMs ?? Infinity;
    return ofLeftovers === undefined
      ? ofEnding
      : Math.min(ofEnding, ofLeftovers, this.#maxHold?.killAtMs ?? Infinity);
  }

  #termination(): Termination {
    const { host, hold, plan, lockDelayMs } = this.#parts;
    const statuses = [this.#session.statusOf(hold.claimId), ...this.#otherStatuses()];
    const deadlines = statuses.map((status) =>
      status.kind === "held" ? status.untilMs : status.knownUntilMs,
    );
    // After a loss, only the rest of the grace period counts.
    const leaseUntilMs = this.#ending?.cause.kind === "lost" ? Infinity : Math.min(...deadlines);
    const holdUntilMs = (this.#ending ?? this.#maxHold)?.killAtMs ?? Infinity;
    const atMs = Math.min(leaseUntilMs, holdUntilMs);
    // A deadline is converted only once, so that a later jump of the wall clock does not advance it.
    if (atMs !== this.#deadline.atMs)
      this.#deadline = { atMs, offsetMs: host.readClocks().monotonicMs - this.#session.clock.now() };
    const { offsetMs } = this.#deadline;
    return {
      signal: this.#ending === undefined ? `SIG${plan.onLost}` : undefined,
      graceMs: plan.graceMs,
      deadlineMs: atMs + offsetMs,
      killAtMs: Math.min(leaseUntilMs + clipGrace(plan.graceMs, lockDelayMs), holdUntilMs) + offsetMs,
    };
  }

  #otherStatuses(): readonly ClaimStatus[] {
    return (this.#parts.alsoNeeds ?? []).flatMap((status) => status() ?? []);
  }

  /** Enforces a revocation deadline like a maximum hold time, if the revocation deadline comes first. */
  #applyRevoke(nowMs: number): void {
    const { hold, plan, report } = this.#parts;
    const revoke = this.#session.revokeOf(hold.claimId);
    if (revoke === undefined || revoke.untilMs >= (this.#revoke?.untilMs ?? Infinity)) return;
    const { untilMs, note } = revoke;
    const times = maxHoldTimes({ untilMs, maxHoldMs: untilMs - nowMs, graceMs: plan.graceMs });
    if (times.signalAtMs >= (this.#maxHold?.signalAtMs ?? Infinity)) return;
    const known = this.#revoke;
    this.#revoke = revoke;
    this.#maxHold = times;
    // Every renewal reports the same deadline again, shifted slightly by the request latency.
    if (known?.note === note && known.untilMs - untilMs < sameEndMs) return;
    const text = `an operator is revoking ${plan.name} in ${age(untilMs - nowMs)}: ${printable(note)}`;
    report.warn("revoked", text, { lock: plan.name, leftMs: Math.floor(untilMs - nowMs), note });
  }

  /**
   * Pauses the group until the cluster responds. If the host really was suspended, another client may now
   * hold the lock. The command must not run concurrently with that client.
   */
  async #resume(jumpedMs: number): Promise<void> {
    const { host, group, hold, report } = this.#parts;
    const timeout = new AbortController();
    host.after(resumeMsMax, () => timeout.abort(), true);
    this.#isResuming = true;
    this.#isGroupStopped = true;
    try {
      group.signal("SIGSTOP");
      const session = await this.#session.resume(timeout.signal);
      session.add(hold);
      this.#session = session;
      const { signalAtMs, killAtMs: killAt } = this.#maxHold ?? {};
      // The maximum hold time is measured in elapsed time, so the clock jump does not count toward it. If the
      // jump reflects time that really passed, the cluster ends the hold itself.
      if (signalAtMs !== undefined && killAt !== undefined)
        this.#maxHold = { signalAtMs: signalAtMs + jumpedMs, killAtMs: killAt + jumpedMs };
      const text = `${formatClockJump(jumpedMs)}; the session holding ${hold.name} is still live`;
      report.info("clock-jumped", text, { lock: hold.name, jumpedMs: Math.round(jumpedMs) });
    } catch {
      // Regardless of why the request failed, no node has confirmed that the session is live.
      this.#fatalJumpMs = jumpedMs;
    }
    this.#isResuming = false;
    this.#wake();
  }

  /**
   * Resumes a paused group. Called after `#check`, so that any termination signal is sent before the group
   * resumes.
   */
  #continueGroup(): void {
    if (!this.#isGroupStopped || this.#isResuming) return;
    this.#isGroupStopped = false;
    this.#parts.group.signal("SIGCONT");
  }

  #end(cause: EndCause, killAt: number, nowMs: number): void {
    const { onLost } = this.#parts.plan;
    this.#ending = { cause, killAtMs: killAt };
    const leftMs = Math.max(0, killAt - nowMs);
    const then = `sending ${onLost} to the command, then KILL in ${age(leftMs)}`;
    this.#reportEnd(cause, { signal: onLost, killInMs: Math.floor(leftMs) }, then);
    this.#signalToStop();
  }

  #reportEnd(
    cause: EndCause,
    action: { readonly signal: string; readonly killInMs: number },
    then: string,
  ): void {
    const {
      plan: { name },
      report,
    } = this.#parts;
    const fields = { lock: name, ...action };
    if (cause.kind === "lost") {
      const { over } = cause;
      const { reason, note } = over as Partial<LeaseEnd>;
      const jumpedMs = this.#fatalJumpMs;
      const jump = jumpedMs === undefined ? "" : `${formatClockJump(jumpedMs)}, and `;
      report.warn("lost", `${name} was lost: ${jump}${formatLeaseLoss(over)}; ${then}`, {
        cause: over.kind,
        jumpedMs: jumpedMs && Math.round(jumpedMs),
        reason,
        note,
        ...fields,
      });
    } else {
      report.warn("max-hold", `the hold on ${name} is about to expire; ${then}`, fields);
    }
  }

  #signalToStop(): void {
    const { group, plan } = this.#parts;
    this.#goneEveryMs = goneMsMin;
    group.signal(`SIG${plan.onLost}`);
    // A stopped process would not handle the signal.
    group.signal("SIGCONT");
  }

  /** Called repeatedly, because a process may have been forked since the last KILL. */
  #kill(): void {
    const { group, report } = this.#parts;
    if (!this.#isKilled) {
      report.info("killed", "the command did not exit in time; sending KILL", { pid: group.pid });
      // The hold may end before the next poll at the current interval.
      this.#goneEveryMs = goneMsMin;
    }
    this.#isKilled = true;
    group.signal("SIGKILL");
    this.#hasOnlySurvivors = this.#warnings.checkSurvivors();
  }

  #reportJeopardy(isNow: boolean, leftMs: number): void {
    if (isNow === this.#isInJeopardy) return;
    this.#isInJeopardy = isNow;
    const { plan, report } = this.#parts;
    const [event, text] = isNow
      ? ["jeopardy", `cannot renew the session; the hold on ${plan.name} is valid for another ${age(leftMs)}`]
      : ["healthy", "session renewals have resumed"];
    report.info(event, text, { lock: plan.name, leftMs: Math.floor(leftMs) });
  }

  async #forward(signal: ForwardedSignal): Promise<void> {
    const { group, isOnTerminal, isNested, plan, report } = this.#parts;
    this.#check();
    // The terminal has already sent this signal to the foreground group, and many programs abort on a second
    // Ctrl-C. To stop the command from elsewhere, send TERM.
    if (isOnTerminal && (signal === "SIGINT" || signal === "SIGQUIT")) {
      // Nested runs receive the same Ctrl-C, and leave the other groups to the outermost run.
      if (!isNested) group.signalBackground(signal);
      // Processes that a shell started in the background ignore both SIGINT and SIGQUIT.
      if (this.#child !== undefined && !group.isGone())
        this.#reportLingering(this.#parts.host.readClocks().monotonicMs - this.#childEndedAtMs);
      return;
    }
    if (await group.wasBroadcast()) {
      // A nested run's detector shares its process group, so the signal may have been sent only to that group.
      if (isNested) group.signalBackground(signal);
      const text = `${signal} was sent to all processes, including the command; not forwarding it`;
      return report.info("signal", text, { signal });
    }
    if (this.#isFinished) return;
    report.info("signal", `forwarding ${signal} to the command`, { signal });
    if (plan.forwardTo === "command" && this.#child === undefined) group.signalCommand(signal);
    else group.signal(signal);
  }

  #continued(): void {
    const { group, isOnTerminal } = this.#parts;
    this.#check();
    if (this.#isGroupStopped) return;
    if (isOnTerminal) group.signalBackground("SIGCONT");
    else group.signal("SIGCONT");
  }

  #childEnded(end: ChildEnd): void {
    const { group, report, hold, plan, signals } = this.#parts;
    this.#child = end;
    this.#childEndedAtMs = this.#parts.host.readClocks().monotonicMs;
    report.info("exited", `the command exited with ${end.signal ?? end.code}`, { ...end });
    // A shell dies of a stop signal at once, while its current step may still be working under the lock.
    if (this.#ignoresLeftovers && plan.forwardTo !== "command" && signals.lastStopSignal() !== undefined)
      this.#leftoversKillAtMs = this.#session.clock.now() + plan.graceMs;
    if (!this.#ignoresLeftovers && !group.isGone()) {
      const count = Math.max(1, group.members().length);
      const others =
        count === 1 ? "one of its processes is still running" : `${count} of its processes are still running`;
      const terminates = plan.leftovers === "terminate" && this.#ending === undefined;
      const then = terminates ? `sending ${plan.onLost}` : `holding ${hold.name} until all have exited`;
      report.info("lingering", `${others}; ${then}`, { count });
      if (terminates) {
        const processes = namedProcesses(group.members());
        report.warn("leftovers", `terminating ${formatProcesses(processes)} (--leftovers terminate)`, {
          processes,
        });
        this.#leftoversKillAtMs = this.#session.clock.now() + plan.graceMs;
        this.#signalToStop();
      }
      this.#stopReminders = remind(this.#parts.host, (passedMs) => this.#reportLingering(passedMs));
    }
    this.#wake();
  }

  /** Reports leftover processes even without -v. Otherwise they would make a finished job appear to hang. */
  #reportLingering(passedMs: number): void {
    const { group, hold, report } = this.#parts;
    const processes = namedProcesses(group.members());
    const who = formatProcesses(processes);
    const pids = processes.map(({ pid }) => pid).join(" ");
    const remedy = processes.length === 0 ? "" : `. To release it, run: kill ${pids}`;
    const text = `the command exited ${age(passedMs)} ago, but ${hold.name} is still held because it left processes running in the background: ${who}${remedy}`;
    report.warn("still-lingering", text, { lock: hold.name, passedMs: Math.round(passedMs), processes });
  }

  async #pause(): Promise<void> {
    const { host, hold } = this.#parts;
    const statuses = [this.#session.statusOf(hold.claimId), ...this.#otherStatuses()];
    const nowMs = this.#session.clock.now();
    const dues = [
      ...statuses.map((status) => (status.kind === "held" ? status.untilMs : undefined)),
      this.#ending === undefined ? this.#maxHold?.signalAtMs : undefined,
      this.#killAtMs,
    ].filter((due) => due !== undefined && due > nowMs) as readonly number[];
    let everyMs = checkIntervalMs;
    if (this.#child !== undefined) {
      everyMs = this.#goneEveryMs;
      this.#goneEveryMs = Math.min(goneMsMax, 1.5 * this.#goneEveryMs);
    }
    await new Promise<void>((resolve) => {
      const cancelTimer = host.after(Math.min(everyMs, ...dues.map((due) => due - nowMs)), resolve);
      this.#wake = () => {
        cancelTimer();
        resolve();
      };
    });
  }
}

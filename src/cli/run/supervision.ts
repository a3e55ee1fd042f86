/**
 * The rules by which a run supervises its command, as a pure step function. `supervise.ts` supplies the events
 * and performs the actions. All times are on the session's clock.
 *
 *    confirming ◀──▶ running ──▶ terminating ──▶ finished
 *
 * Every phase leads to `finished` once the command's processes have exited.
 */

import { assert, unreachable } from "../../base/assert.ts";
import type { ClaimStatus, LeaseOver, Revoke } from "../../clients/typescript/session/index.ts";
import { isOverByJump } from "./clock-jumps.ts";
import { clipGrace, killAtMs, maxHoldTimes, type RunPlan } from "./plan.ts";
import type { ChildEnd } from "./process/child.ts";
import type { Termination } from "./process/watchdog-orders.ts";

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

export type Phase =
  | { readonly kind: "running" }
  /**
   * The lease has lapsed only by a jump of the wall clock. If the host really was suspended, another client may
   * now hold the lock, so the group is paused until the cluster responds.
   */
  | { readonly kind: "confirming"; readonly jumpedMs: number }
  /** The group has received the `--on-lost` signal. */
  | { readonly kind: "terminating"; readonly cause: EndCause; readonly killAtMs: number }
  | { readonly kind: "finished"; readonly cause: EndCause | undefined; readonly hasSurvivors: boolean };

export interface SupervisionState {
  readonly rules: Pick<RunPlan, "graceMs" | "onLost" | "leftovers" | "forwardTo"> & {
    readonly lockDelayMs: number;
  };
  readonly phase: Phase;
  /** The end of the hold: its maximum hold time, or the deadline of `revoke` if that comes first. */
  readonly limit?: { readonly signalAtMs: number; readonly killAtMs: number; readonly revoke?: Revoke };
  /** Set once the command itself has exited. */
  readonly child?: ChildEnd;
  /** When to kill the processes that outlive the command, once they have been signaled to stop. */
  readonly leftoversKillAtMs?: number;
  /** `survived` if the last KILL left only processes that cannot be signaled. */
  readonly kill: "unsent" | "sent" | "survived";
  /** The size of a clock jump after which the session could not be renewed. */
  readonly fatalJumpMs?: number;
  readonly isInJeopardy: boolean;
}

/** What the run sees at the moment of an event. */
export interface Observation {
  readonly nowMs: number;
  /** The status of the run's own claim, of its step lease, and of the command's other dependencies. */
  readonly own: ClaimStatus;
  readonly step: ClaimStatus | undefined;
  readonly others: readonly ClaimStatus[];
  /** True if a step lease keeps the lock unavailable even after the hold has ended. */
  readonly keepsLock: boolean;
  readonly revoke: Revoke | undefined;
  /** How far the wall clock has jumped since the lease was last seen valid. */
  readonly jumpedMs: number;
  readonly hasWatchdogExpired: boolean;
  /** Returns true if all processes have exited. A function, because it may scan the process table. */
  readonly isGone: () => boolean;
}

export type SupervisionEvent =
  | { readonly kind: "poll" }
  /** The run has received a signal. It may have been suspended, so the deadlines come first. */
  | { readonly kind: "signaled" }
  | { readonly kind: "exited"; readonly child: ChildEnd; readonly wasAskedToStop: boolean }
  /** The result of the action `confirm`. */
  | { readonly kind: "confirmed"; readonly isLive: boolean }
  /** The result of the action `kill`. */
  | { readonly kind: "killed"; readonly hasOnlySurvivors: boolean }
  /** The watchdog found the run frozen, and stopped the command. */
  | { readonly kind: "frozen" };

export type Notice =
  | { readonly kind: "jeopardy" | "healthy"; readonly leftMs: number }
  | { readonly kind: "revoked"; readonly leftMs: number; readonly note: string }
  | { readonly kind: "clock-jumped"; readonly jumpedMs: number }
  | { readonly kind: "terminating"; readonly cause: EndCause; readonly killInMs: number }
  | { readonly kind: "frozen"; readonly cause: EndCause }
  | { readonly kind: "killed" }
  | { readonly kind: "exited"; readonly child: ChildEnd }
  | { readonly kind: "lingering"; readonly terminates: boolean };

export type Action =
  | { readonly kind: "report"; readonly notice: Notice }
  | { readonly kind: "signal"; readonly signal: "SIGSTOP" | "SIGCONT" | "SIGKILL" }
  /** Sends the `--on-lost` signal. */
  | { readonly kind: "terminate" }
  /** Sends KILL, and checks for survivors. */
  | { readonly kind: "kill"; readonly isFirst: boolean }
  /** Opens a step lease, unless there is one. */
  | { readonly kind: "keep-lock" }
  /** Checks with the cluster whether the session is still live. */
  | { readonly kind: "confirm" }
  /** Starts the reminders about leftover processes. */
  | { readonly kind: "remind" };

export interface Step {
  readonly state: SupervisionState;
  readonly actions: readonly Action[];
}

/** If a revocation deadline shifts by less than this, it is not reported again. */
const sameEndMs = 1_000;

/** `maxHoldUntilMs` counts only if the plan sets a maximum hold time. */
export function initialState(
  plan: Omit<SupervisionState["rules"], "lockDelayMs"> & Pick<RunPlan, "maxHoldMs">,
  lockDelayMs: number,
  maxHoldUntilMs: number,
): SupervisionState {
  const { graceMs, onLost, leftovers, forwardTo, maxHoldMs } = plan;
  return {
    rules: { graceMs, onLost, leftovers, forwardTo, lockDelayMs },
    phase: { kind: "running" },
    kill: "unsent",
    isInJeopardy: false,
    ...(maxHoldMs !== undefined && { limit: maxHoldTimes({ untilMs: maxHoldUntilMs, maxHoldMs, graceMs }) }),
  };
}

export function step(state: SupervisionState, event: SupervisionEvent, seen: Observation): Step {
  const next = handleEvent(state, event, seen);
  const [from, to] = [state.phase, next.state.phase];
  assert(from.kind !== "finished" || to.kind === "finished", "a finished supervision stays finished");
  assert(!isLost(from) || isLost(to), "a lost lock stays lost");
  if (from.kind === "terminating" && to.kind !== "finished")
    assert(to.kind === "terminating" && to.killAtMs <= from.killAtMs, "KILL is never postponed");
  return next;
}

function handleEvent(state: SupervisionState, event: SupervisionEvent, seen: Observation): Step {
  switch (event.kind) {
    case "poll":
      return handlePoll(state, seen);
    case "signaled":
      return enforceDeadlines(state, seen);
    case "exited":
      return handleExit(state, event, seen);
    case "confirmed":
      return handleConfirmation(state, event.isLive, seen);
    case "killed":
      return handleKill(state, event.hasOnlySurvivors);
    case "frozen":
      return handleFreeze(state, seen);
    default:
      return unreachable(event);
  }
}

function handlePoll(state: SupervisionState, seen: Observation): Step {
  if (state.phase.kind === "finished") return stay(state);
  // The release response will show whether the command was protected until it exited.
  const hasExited = state.child !== undefined && (ignoresLeftovers(state) || seen.isGone());
  // Waiting for survivors protects nothing once the lock can pass on, and keeps systemd from killing them.
  const isKept = !isLost(state.phase) || (seen.keepsLock && !isEndedByOperator(state.phase));
  if (hasExited || (state.kill === "survived" && !isKept))
    return stay({
      ...state,
      phase: { kind: "finished", cause: causeOf(state.phase), hasSurvivors: !hasExited },
    });
  return enforceDeadlines(state, seen);
}

function enforceDeadlines(state: SupervisionState, seen: Observation): Step {
  if (state.phase.kind === "confirming" || state.phase.kind === "finished") return stay(state);
  const status = statusOf(seen);
  if (status.kind === "over") return chain(handleLoss(state, status, seen), seen, [maybeKill]);
  const isInJeopardy = status.phase === "jeopardy";
  const notice = {
    kind: isInJeopardy ? "jeopardy" : "healthy",
    leftMs: status.untilMs - seen.nowMs,
  } as const;
  const actions = isInJeopardy === state.isInJeopardy ? [] : [report(notice)];
  const rules = [applyRevoke, enforceLimit, followWatchdog, maybeKill];
  return chain({ state: { ...state, isInJeopardy }, actions }, seen, rules);
}

/** Returns the first dependency that has ended, or else the run's own claim. */
export function statusOf({ own, step, others }: Pick<Observation, "own" | "step" | "others">): ClaimStatus {
  return [own, step, ...others].find((status) => status?.kind === "over") ?? own;
}

function handleLoss(
  state: SupervisionState,
  status: ClaimStatus & { readonly kind: "over" },
  seen: Observation,
): Step {
  const { phase, rules } = state;
  const { nowMs, jumpedMs } = seen;
  // A command that exited while this process was suspended needs no signal.
  if (isLost(phase) || seen.isGone()) return stay(state);
  const isOwnLease = status === seen.own;
  const mayConfirm =
    (isOwnLease || status === seen.step) && phase.kind === "running" && state.fatalJumpMs === undefined;
  if (mayConfirm && isOverByJump(status, seen))
    return {
      state: { ...state, phase: { kind: "confirming", jumpedMs } },
      actions: [{ kind: "signal", signal: "SIGSTOP" }, { kind: "confirm" }],
    };
  const earlierMs = phase.kind === "terminating" ? phase.killAtMs : Infinity;
  // The step lease may be all that keeps the next holder out, and its next renewal may fail.
  const stepMs =
    seen.step === undefined ? Infinity : deadlineOf(seen.step) + clipGrace(rules.graceMs, rules.lockDelayMs);
  const atMs = Math.min(killAtMs(status, { nowMs, ...rules }), earlierMs, stepMs);
  return becomeTerminating(state, { kind: "lost", over: status.over, isOwnLease }, atMs, nowMs);
}

/** Treats a revocation deadline like a maximum hold time, if the revocation deadline comes first. */
function applyRevoke(state: SupervisionState, { revoke, nowMs }: Observation): Step {
  const known = state.limit?.revoke;
  if (revoke === undefined || revoke.untilMs >= (known?.untilMs ?? Infinity)) return stay(state);
  const { untilMs, note } = revoke;
  const times = maxHoldTimes({ untilMs, maxHoldMs: untilMs - nowMs, graceMs: state.rules.graceMs });
  if (times.signalAtMs >= (state.limit?.signalAtMs ?? Infinity)) return stay(state);
  // Every renewal reports the same deadline again, shifted slightly by the request latency.
  const isKnown = known?.note === note && known.untilMs - untilMs < sameEndMs;
  return {
    state: { ...state, limit: { ...times, revoke } },
    actions: isKnown ? [] : [report({ kind: "revoked", leftMs: untilMs - nowMs, note })],
  };
}

function enforceLimit(state: SupervisionState, { nowMs }: Observation): Step {
  const { phase, limit } = state;
  // Leftovers that are being terminated do not make a finished command exceed its hold.
  if (phase.kind !== "running" || state.leftoversKillAtMs !== undefined) return stay(state);
  if (limit === undefined || nowMs < limit.signalAtMs) return stay(state);
  return becomeTerminating(state, limitCauseOf(state), limit.killAtMs, nowMs);
}

/**
 * The watchdog misses a renewal that arrives just as the run freezes, so it can expire while the lease is valid. Its
 * KILL cannot be cancelled, and may come before the run's own.
 */
function followWatchdog(state: SupervisionState, seen: Observation): Step {
  if (!seen.hasWatchdogExpired || killTimeOf(state) !== Infinity || seen.isGone()) return stay(state);
  const { nowMs, own, others } = seen;
  const { killAtMs: latestMs } = terminationOf(state, [own, ...others].concat(seen.step ?? []));
  const atMs = Math.min(nowMs + clipGrace(state.rules.graceMs, state.rules.lockDelayMs), latestMs);
  return becomeTerminating(state, { kind: "lost", over: { kind: "lapsed" }, isOwnLease: false }, atMs, nowMs);
}

function becomeTerminating(state: SupervisionState, cause: EndCause, atMs: number, nowMs: number): Step {
  return {
    state: { ...state, phase: { kind: "terminating", cause, killAtMs: atMs } },
    actions: [
      report({ kind: "terminating", cause, killInMs: Math.max(0, atMs - nowMs) }),
      { kind: "terminate" },
    ],
  };
}

/** Kills at every check, because a process may have been forked since the last KILL. */
function maybeKill(state: SupervisionState, { nowMs }: Observation): Step {
  if (state.phase.kind === "confirming" || nowMs < killTimeOf(state)) return stay(state);
  if (state.kill !== "unsent") return { state, actions: [{ kind: "kill", isFirst: false }] };
  return {
    state: { ...state, kill: "sent" },
    actions: [report({ kind: "killed" }), { kind: "kill", isFirst: true }],
  };
}

/** The cluster ends a hold at its limit, even if the command cannot be stopped. */
function handleKill(state: SupervisionState, hasOnlySurvivors: boolean): Step {
  assert(state.kill !== "unsent", "survivors are counted after KILL");
  const mustKeep = hasOnlySurvivors && state.limit !== undefined && state.limit.revoke === undefined;
  return {
    state: { ...state, kill: hasOnlySurvivors ? "survived" : "sent" },
    actions: mustKeep && !isEndedByOperator(state.phase) ? [{ kind: "keep-lock" }] : [],
  };
}

function handleExit(
  state: SupervisionState,
  { child, wasAskedToStop }: SupervisionEvent & { readonly kind: "exited" },
  seen: Observation,
): Step {
  assert(state.child === undefined, "the command exits once");
  const { leftovers, forwardTo, graceMs } = state.rules;
  const exited = { ...state, child };
  const stopping = { ...exited, leftoversKillAtMs: seen.nowMs + graceMs };
  // A shell dies of a stop signal at once, while its current step may still be working under the lock.
  const next = ignoresLeftovers(state) && forwardTo !== "command" && wasAskedToStop ? stopping : exited;
  const actions = [report({ kind: "exited", child })];
  if (ignoresLeftovers(next) || seen.isGone()) return { state: next, actions };
  const terminates = leftovers === "terminate" && causeOf(state.phase) === undefined;
  actions.push(report({ kind: "lingering", terminates }), { kind: "remind" });
  return terminates
    ? { state: stopping, actions: [...actions, { kind: "terminate" }] }
    : { state: next, actions };
}

function handleConfirmation(state: SupervisionState, isLive: boolean, seen: Observation): Step {
  const { phase, limit } = state;
  if (phase.kind === "finished") return stay(state);
  assert(phase.kind === "confirming", "only a paused group awaits confirmation");
  const { jumpedMs } = phase;
  const running: SupervisionState = { ...state, phase: { kind: "running" } };
  // The maximum hold time is measured in elapsed time, so the clock jump does not count toward it. If the
  // jump reflects time that really passed, the cluster ends the hold itself.
  const shifted = limit && {
    limit: { ...limit, signalAtMs: limit.signalAtMs + jumpedMs, killAtMs: limit.killAtMs + jumpedMs },
  };
  const first = isLive
    ? { state: { ...running, ...shifted }, actions: [report({ kind: "clock-jumped", jumpedMs })] }
    : stay({ ...running, fatalJumpMs: jumpedMs });
  // In this order, any termination signal is sent before the group resumes.
  return chain(first, seen, [handlePoll, maybeContinue]);
}

function maybeContinue(state: SupervisionState): Step {
  const isSupervising = state.phase.kind === "running" || state.phase.kind === "terminating";
  return { state, actions: isSupervising ? [{ kind: "signal", signal: "SIGCONT" }] : [] };
}

/** The watchdog may have killed unfinished work, so the command's exit code proves nothing. */
function handleFreeze(state: SupervisionState, { own, nowMs }: Observation): Step {
  const { phase } = state;
  assert(phase.kind === "finished", "the watchdog's result is read last");
  // Ignored leftovers would stay stopped forever.
  const kill: Action = { kind: "signal", signal: "SIGKILL" };
  if (phase.cause !== undefined) return { state, actions: [kill] };
  const isOwnLease = own.kind === "over";
  const cause: EndCause =
    !isOwnLease && nowMs >= (state.limit?.killAtMs ?? Infinity)
      ? limitCauseOf(state)
      : { kind: "lost", over: isOwnLease ? own.over : { kind: "lapsed" }, isOwnLease };
  return {
    state: { ...state, phase: { ...phase, cause } },
    actions: [kill, report({ kind: "frozen", cause })],
  };
}

/** Returns what the watchdog must do if the run is killed or frozen now. */
export function terminationOf(
  { phase, limit, rules }: SupervisionState,
  statuses: readonly ClaimStatus[],
): Termination {
  const deadlines = statuses.map(deadlineOf);
  // After a loss, only the rest of the grace period counts.
  const leaseUntilMs = isLost(phase) ? Infinity : Math.min(...deadlines);
  const holdUntilMs = (phase.kind === "terminating" ? phase : limit)?.killAtMs ?? Infinity;
  return {
    signal: phase.kind === "terminating" ? undefined : `SIG${rules.onLost}`,
    graceMs: rules.graceMs,
    deadlineMs: Math.min(leaseUntilMs, holdUntilMs),
    killAtMs: Math.min(leaseUntilMs + clipGrace(rules.graceMs, rules.lockDelayMs), holdUntilMs),
  };
}

function deadlineOf(status: ClaimStatus): number {
  return status.kind === "held" ? status.untilMs : status.knownUntilMs;
}

/** Returns the next time at which a poll has something to do, or infinity. */
export function nextDeadlineOf(
  state: SupervisionState,
  statuses: readonly ClaimStatus[],
  nowMs: number,
): number {
  const deadlines = [
    ...statuses.map((status) => (status.kind === "held" ? status.untilMs : Infinity)),
    state.phase.kind === "terminating" ? Infinity : (state.limit?.signalAtMs ?? Infinity),
    killTimeOf(state),
  ];
  return Math.min(...deadlines.filter((atMs) => atMs > nowMs));
}

/** Infinite unless the processes have been signaled to stop. */
function killTimeOf({ phase, limit, leftoversKillAtMs }: SupervisionState): number {
  const ofPhase = phase.kind === "terminating" ? phase.killAtMs : Infinity;
  if (leftoversKillAtMs === undefined) return ofPhase;
  return Math.min(ofPhase, leftoversKillAtMs, limit?.killAtMs ?? Infinity);
}

/** A command that the run is terminating has no leftovers: all of its processes must exit. */
function ignoresLeftovers(state: SupervisionState): boolean {
  return state.rules.leftovers === "ignore" && killTimeOf(state) === Infinity;
}

function causeOf(phase: Phase): EndCause | undefined {
  return phase.kind === "terminating" || phase.kind === "finished" ? phase.cause : undefined;
}

function isLost(phase: Phase): boolean {
  return causeOf(phase)?.kind === "lost";
}

/** An operator who revokes a hold or kills a session wants the lock to pass on. */
function isEndedByOperator(phase: Phase): boolean {
  const cause = causeOf(phase);
  const reason = cause?.kind === "lost" && cause.over.kind !== "lapsed" ? cause.over.reason : cause?.kind;
  return reason === "revoked" || reason === "killed" || reason === "session-killed";
}

function limitCauseOf({ limit }: SupervisionState): EndCause {
  return limit?.revoke === undefined ? { kind: "max-hold" } : { kind: "revoked", note: limit.revoke.note };
}

/** Applies each rule to the state that the previous one left, and collects the actions. */
function chain(
  first: Step,
  seen: Observation,
  rules: readonly ((state: SupervisionState, seen: Observation) => Step)[],
): Step {
  return rules.reduce((before, rule) => {
    const { state, actions } = rule(before.state, seen);
    return { state, actions: [...before.actions, ...actions] };
  }, first);
}

function stay(state: SupervisionState): Step {
  return { state, actions: [] };
}

function report(notice: Notice): Action {
  return { kind: "report", notice };
}

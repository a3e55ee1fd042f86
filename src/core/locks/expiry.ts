/**
 * Expires sessions, claims and barriers whose deadline has passed. All expiry is driven from here, so command
 * handlers need not check the time (Guarantees rule 4).
 *
 *    entry ──▶ sweep            everything due, in order, within the entry's work budget
 *          ──▶ endDueBefore     anything still due that the command refers to
 *          ──▶ the command
 *
 * The budget can therefore delay an expiry notification, but does not change any decision. One exception: a
 * claim may time out while waiting for a hold that has expired but that the sweep has not reached yet.
 */
import { present } from "../../base/assert.ts";
import { barrierEnd, lowerBarrier } from "./barriers.ts";
import type { Command } from "./commands.ts";
import type { DeadlineMark } from "./deadlines.ts";
import { endClaimIfDue, endDueClaimsOf, endSessionIfDue } from "./endings.ts";
import { grantAvailable } from "./grants.ts";
import type { Outcome } from "./outcomes.ts";
import { keysSessionId, type LiveResource, type MachineState, ownDeadline, type Touched } from "./records.ts";

/** Handles expired deadlines in order until the work budget is spent. */
export function sweep(state: MachineState): void {
  for (;;) {
    const mark = state.deadlines.first();
    if (mark === undefined || mark.at > state.now || state.budgetLeft <= 0) return;
    if (!validateFirstMark(state, mark)) continue;
    state.deadlines.takeFirst();
    const touched = new Set<LiveResource>();
    endMarked(state, mark, touched);
    grantAvailable(state, touched);
  }
}

function endMarked(state: MachineState, { kind, id }: DeadlineMark, touched: Touched): void {
  if (kind === "session") endSessionIfDue(state, present(state.sessions.get(id), "due session"), touched);
  else if (kind === "barrier")
    lowerBarrier(state, present(state.barriers.get(Number(id)), "due barrier"), touched);
  else endClaimIfDue(state, present(state.table.claim(id), "due claim"), touched);
}

/** Handles all expired deadlines, ignoring the work budget. */
export function sweepAll(state: MachineState): void {
  // Set the budget even if nothing is due. It is stored in snapshots, so it must be the same on all members.
  state.budgetLeft = Number.MAX_SAFE_INTEGER;
  sweep(state);
}

/**
 * Runs a quota check. On failure, expires everything that is due and checks again. Objects past their
 * deadline therefore do not count toward the limit.
 */
export function quotaAfterSweep(state: MachineState, quota: () => Outcome | undefined): Outcome | undefined {
  if (quota() === undefined) return undefined;
  sweepAll(state);
  return quota();
}

// ---- expiry of what a command refers to -------------------------------------------------------------------

/**
 * Handles the expired deadlines of the command's session, claim or resource. `acquire` and `change-keys` call
 * `endDueIn` themselves, because they may be rejected before reading their resources.
 */
export function endDueBefore(state: MachineState, command: Command, touched: Touched): void {
  if (!state.deadlines.isBehind(state.now)) return;
  switch (command.kind) {
    case "open-session":
      return endDueOf(state, command.sessionId, touched);
    case "acquire":
    case "release":
    case "shrink":
    case "write-note":
    case "reserve-note":
    case "start-attempt":
    case "start-job":
    case "report-job":
    case "close-session":
      return endDueAround(state, command.sessionId, touched);
    case "kill-session":
    case "kill-gone-session":
      return endDueAround(state, state.sessionsByRef.get(command.sessionRef)?.id, touched);
    case "cancel":
      for (const { resource } of state.table.claim(command.claimId)?.resources ?? [])
        endDueIn(state, resource);
      return;
    case "end-hand-back":
    case "set-semaphore":
    case "delete-semaphore":
      return endDueIn(state, state.table.resource(command.name));
  }
}

/**
 * Ends the session if its deadline has passed. Otherwise, ends any of its claims whose deadlines have passed.
 */
export function endDueOf(state: MachineState, sessionId: string, touched: Touched): void {
  const session = state.sessions.get(sessionId);
  if (session === undefined) return;
  endSessionIfDue(state, session, touched);
  if (session.end === undefined) endDueClaimsOf(state, session, state.now, touched);
}

/**
 * Like `endDueOf`, but also handles expired deadlines on the resources that the session has claimed. As a
 * result, some of the session's claims may be granted.
 */
export function endDueAround(state: MachineState, sessionId: string | undefined, touched: Touched): void {
  if (sessionId === undefined || sessionId === keysSessionId) return;
  endDueOf(state, sessionId, touched);
  const known = new Set<LiveResource>();
  for (const claim of state.sessions.get(sessionId)?.claims.busy() ?? [])
    for (const { resource } of claim.resources)
      if (known.size < known.add(resource).size) endDueIn(state, resource);
}

/** Handles a resource's expired deadlines, then grants whatever became available. */
export function endDueIn(state: MachineState, resource: LiveResource | undefined): void {
  if (resource === undefined || !state.deadlines.isBehind(state.now)) return;
  const touched = new Set([resource]);
  // Also visit the other resources of any multi-resource claim in the queue, because handling their deadlines
  // could remove that claim from this queue.
  const related = new Set([resource]);
  const { settled } = state;
  for (const current of related) {
    // Time does not advance within an entry, so a resource that was already processed cannot become due
    // again.
    if (settled.has(current)) continue;
    settled.add(current);
    for (const barrier of current.barriers)
      if (barrierEnd(barrier) <= state.now) lowerBarrier(state, barrier, touched);
    for (const waiter of current.queue) {
      if (settled.has(waiter)) continue;
      settled.add(waiter);
      endClaimIfDue(state, waiter, touched);
      for (const { resource: other } of waiter.resources) related.add(other);
    }
    for (const holder of current.holders) endClaimIfDue(state, holder, touched);
  }
  grantAvailable(state, touched);
}

// ---- deadline marks ---------------------------------------------------------------------------------------

/**
 * Returns the current deadline of the mark's session, claim or barrier. Returns undefined if that object no
 * longer exists.
 */
function deadlineOf(state: MachineState, { kind, id }: DeadlineMark): number | undefined {
  if (kind === "session") return state.sessions.get(id)?.expiresAt;
  if (kind === "barrier") {
    const barrier = state.barriers.get(Number(id));
    return barrier && barrierEnd(barrier);
  }
  const claim = state.claims.get(id);
  return claim && ownDeadline(claim);
}

/**
 * Returns true if the first mark in the heap still matches its record's deadline. Otherwise removes the stale
 * mark and, for a session, adds a new one at the current deadline.
 */
function validateFirstMark(state: MachineState, first: DeadlineMark): boolean {
  const at = deadlineOf(state, first);
  if (at === first.at) return true;
  state.deadlines.takeFirst();
  if (first.kind === "session" && at !== undefined) state.deadlines.add({ ...first, at });
  return false;
}

/**
 * Removes stale marks once they far outnumber the live objects. For example, granting a claim leaves a stale
 * mark for its wait deadline.
 */
export function dropStaleMarks(state: MachineState): void {
  const live = state.sessions.size + state.waitingCount + state.heldCount + state.barriers.size;
  if (state.deadlines.size <= 1024 + 2 * live) return;
  const seen = new Set<string>();
  state.deadlines.keepOnly((mark) => {
    const at = deadlineOf(state, mark);
    // A session whose deadline was extended may have two marks. Only the earlier one is needed.
    return mark.kind === "session" ? at !== undefined && seen.size < seen.add(mark.id).size : at === mark.at;
  });
}

/** Returns the cluster time of the next deadline, or undefined if there is none. */
export function nextDeadline(state: MachineState): number | undefined {
  for (;;) {
    const mark = state.deadlines.first();
    if (mark === undefined || validateFirstMark(state, mark)) return mark?.at;
  }
}

/** Formats durations, holders and losses consistently across commands. */

import { resourceNameOf } from "../api/names.ts";
import type {
  BlockerView,
  EndedHolderView,
  FeedEventView,
  HolderView,
  LockView,
  MemberView,
  WaitingClaimView,
  WireMetadata,
} from "../api/types.ts";
import { unreachable } from "../base/assert.ts";
import { formatDuration } from "../base/duration.ts";
import { printable } from "../base/printable.ts";
import { shellQuote } from "../base/shell-quote.ts";
import type { LeaseEnd, LeaseOver } from "../clients/typescript/session/index.ts";
import type { PartialProblem } from "../clients/typescript/values/index.ts";

/**
 * The `sessionRef` shared by all Redis keys. This session cannot be inspected or ended. A key's holder is
 * identified by the key's value rather than by a session.
 */
const keysRef = "_keys";

/** Formats a duration, rounded for display: `812ms`, `3.4s`, `25s`, `1h30m`. */
export function age(ms: number): string;
export function age(ms: number | undefined): string | undefined;
export function age(ms: number | undefined): string | undefined {
  if (ms === undefined) return undefined;
  if (ms < 1000) return `${Math.max(0, Math.round(ms))}ms`;
  if (ms < 10_000) return `${(Math.floor(ms / 100) / 10).toString()}s`;
  return formatDuration(Math.floor(ms / 1000) * 1000);
}

/** Names a client by the label that it chose and its verified token: `billing@host [token billing]`. */
export function formatClient(client: Pick<HolderView, "label" | "sessionRef" | "token">): string {
  return `${printable(client.label) || client.sessionRef}${tokenSuffix(client)}`;
}

function tokenSuffix({ token }: Pick<HolderView, "token">): string {
  return token === undefined ? "" : ` [token ${printable(token)}]`;
}

/**
 * Formats a blocking claim: `held by billing@host (session 3f9a…) for 25s, which is waiting for db/9 (20s),
 * held by …`. The blocking claim may itself be a waiter rather than a holder.
 */
function formatBlocker(one: HolderView | BlockerView, glue = ", "): string {
  const { label, sessionRef, heldMs, metadata, waitsFor } = one;
  const who =
    sessionRef === keysRef
      ? `a Redis client (${printable(formatMetadataCell(metadata)).slice(0, 80)})`
      : label === ""
        ? `session ${sessionRef}${tokenSuffix(one)}`
        : `${formatClient(one)} (session ${sessionRef})`;
  const position = heldMs === undefined ? `behind ${who}` : `held by ${who} for ${age(heldMs)}`;
  if (waitsFor === undefined) return heldMs === undefined ? `${position}, which is also waiting` : position;
  const { lock, semaphore = "", waitedMs, blockedBy, availableInMs } = waitsFor;
  const [first] = blockedBy;
  const why =
    first !== undefined
      ? `, ${formatBlocker(first, glue)}`
      : availableInMs === undefined
        ? ""
        : `, which becomes available in ${age(availableInMs)}`;
  return `${position}${glue}which is waiting for ${printable(lock ?? semaphore)} (${age(waitedMs)})${why}`;
}

/** Returns one line for each of the first three blockers in a 423 response or a waiting claim. */
export function formatBlockers(obstacles: Obstacles): readonly string[] {
  const { blockedBy: blockers = [], availableInMs, delayedBy, reason } = obstacles;
  const lines = blockers
    .slice(0, 3)
    .map((one) => `${one.name === undefined ? "" : `${one.name} `}${formatBlocker(one)}`);
  if (blockers.length > 3) lines.push(`and ${blockers.length - 3} more`);
  if (availableInMs === undefined) return lines;
  const minHold = formatAtLeast(obstacles);
  if (minHold !== undefined) return [...lines, minHold];
  const why = reason === "hand-back" ? "hand-back" : "lock-delay";
  const after = delayedBy === undefined ? "" : `, previously held by ${formatEndedHolder(delayedBy)}`;
  return [...lines, `available in ${age(availableInMs)} (${why})${after}`];
}

type Obstacles = Pick<PartialProblem, "blockedBy" | "availableInMs" | "delayedBy" | "reason">;
type Delay = Pick<Obstacles, "availableInMs" | "delayedBy" | "reason"> & Pick<LockView, "handBacks">;

/**
 * If a hold ended for one of these reasons, the lock stays unavailable only for its remaining `--at-least`
 * time, or until its holder's steps have stopped, which is a hand-back.
 */
const cleanEndReasons: ReadonlySet<string> = new Set(["released", "session-closed"]);

/**
 * Formats the remaining minimum hold time: `unavailable for another 57s (--at-least of billing@host)`.
 * Returns undefined unless that time is the reason why the lock is unavailable.
 */
export function formatAtLeast({ availableInMs, delayedBy, reason, handBacks }: Delay): string | undefined {
  if (reason === "hand-back" || handBacks?.length) return undefined;
  if (availableInMs === undefined || delayedBy === undefined || !cleanEndReasons.has(delayedBy.reason))
    return undefined;
  return `unavailable for another ${age(availableInMs)} (--at-least of ${formatClient(delayedBy)})`;
}

/**
 * Formats the previous holder of an unavailable lock and why that hold ended:
 * `billing@host (session-expired)`.
 */
export function formatEndedHolder(holder: EndedHolderView): string {
  const { reason, note } = holder;
  const why = note === undefined ? reason : `${reason}: ${printable(note)}`;
  return `${formatClient(holder)} (${why})`;
}

/**
 * Formats a lock's state: `held by …`, `free`, or `delayed, available in …`. `glue` separates the links of a
 * wait chain.
 */
export function formatLockState(lock: LockView, glue?: string): string {
  const { state, holders, availableInMs, queueLength } = lock;
  const waiting = queueLength > 0 ? `, ${queueLength} waiting` : "";
  const minHold = formatAtLeast(lock);
  if (minHold !== undefined) return `${minHold}${waiting}`;
  const holder = holders[0];
  // A free lock can have waiters only if the first waiter is also waiting for another resource.
  const free =
    queueLength > 0 ? "reserved for the first waiter, which is also waiting for another resource" : state;
  const words =
    state === "held" && holder !== undefined ? formatBlocker(holder, glue) : state === "free" ? free : state;
  const available = availableInMs === undefined ? "" : `, available in ${age(availableInMs)}`;
  return `${words}${available}${waiting}`;
}

/** Formats a waiting claim: `waiting for NAME at position 2, held by …`. */
export function formatWaiting(name: string, claim: Partial<WaitingClaimView>): string {
  const { position } = claim;
  const suffix = typeof position === "number" ? ` at position ${position}` : "";
  return [`waiting for ${name}${suffix}`, ...formatBlockers(claim)].join(", ");
}

/** Explains why a node without a leader shows no counts. */
export function formatUnknownCounts(node: string): string {
  return `unknown until ${node} is contacted by a leader`;
}

/** Formats metadata as `name=value` pairs for one table cell. */
export function formatMetadataCell(metadata: WireMetadata): string {
  return Object.entries(metadata)
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");
}

/**
 * Returns a member's replication lag and the time since its last contact with the leader. Both are undefined
 * unless the cluster view comes from the leader.
 */
export function lagOf({ lagEntries, fetchedBytes, lastContactMs }: MemberView) {
  return {
    lag:
      lagEntries === undefined || fetchedBytes === undefined
        ? lagEntries
        : `${lagEntries}, ${formatSnapshotFetch(fetchedBytes)}`,
    contact: lastContactMs === undefined ? undefined : `${age(lastContactMs)} ago`,
  };
}

export function formatSnapshotFetch(bytes: number): string {
  return `receiving a snapshot (${(bytes / 2 ** 20).toFixed(1)} MiB so far)`;
}

/** Completes the sentence "the session …" for a session that has ended. */
export function formatSessionEnd({ reason, note, detail }: LeaseEnd): string {
  if (reason === undefined) return `has ended: ${detail}`;
  const suffix = note === undefined ? "" : `: ${printable(note)}`;
  return reason === "expired" ? "has expired" : `was ${reason}${suffix}`;
}

/** Completes the sentence "the session …" for a session that could not be renewed. */
export function formatLapse({ why }: { readonly why?: string }): string {
  return `could not be renewed in time${why === undefined ? "" : `: ${why}`}`;
}

/** Returns a clause that explains why a claim is no longer valid. */
export function formatLeaseLoss(over: LeaseOver): string {
  switch (over.kind) {
    case "lapsed":
      return `its session ${formatLapse(over)}`;
    case "session-ended":
      return `its session ${formatSessionEnd(over)}`;
    case "claim-ended":
      return `the cluster ended the hold (${over.reason}${over.note === undefined ? "" : `: ${printable(over.note)}`})`;
    default:
      return unreachable(over);
  }
}

/** Formats a change: `2026-11-23T09:55:53.780Z deploy/prod: held by ann after 3.4s`. */
export function formatChangeLine(change: FeedEventView): string {
  const { at, resources } = change;
  const names = resources.map(resourceNameOf).join(" + ");
  return printable(`${at} ${names}: ${describeChange(change, formatClient(change))}`);
}

function describeChange(change: FeedEventView, who: string): string {
  if (change.state === "noted")
    return change.note === ""
      ? `${who} removed the note`
      : `${who} wrote the note ${shellQuote(formatNoteLine(change.note))}`;
  if (change.state === "revoked") {
    const { leftMs, reason: why } = change.revoke;
    return `revoking from ${who} in ${age(leftMs)}: ${why}`;
  }
  const { state, reason = "", note, heldMs, waitedMs = 0 } = change;
  if (state === "waiting") return `${who} is waiting`;
  if (state === "held") return `held by ${who}${waitedMs > 0 ? ` after ${age(waitedMs)}` : ""}`;
  const why = note === undefined ? reason : `${reason}: ${note}`;
  if (heldMs === undefined) return `${who} stopped waiting after ${age(waitedMs)} (${why})`;
  return `no longer held by ${who} after ${age(heldMs)} (${why})`;
}

/** Formats a note on one line, with newlines and tabs escaped. */
export function formatNoteLine(note: string): string {
  return printable(note.replaceAll("\n", "\\n").replaceAll("\t", "\\t"));
}

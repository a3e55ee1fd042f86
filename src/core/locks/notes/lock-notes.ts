/**
 * Lock notes. A note is a short string that only the lock's exclusive holder can write. The note outlives the
 * hold, and the next holder receives it with the grant. The same record has the keys of the lock's run-once jobs.
 * A job reserves space first, so that the write that records its success cannot be rejected. See Guarantees §4.
 */

import { present } from "../../../base/assert.ts";
import { ownLiveClaim } from "../claims.ts";
import type { RemoveNotesCommand, ReserveNoteCommand, WriteNoteCommand } from "../commands.ts";
import { quotaAfterSweep } from "../expiry.ts";
import { recordAttemptKey } from "../jobs/attempt-ends.ts";
import { hasKey, withKey } from "../jobs/once-keys.ts";
import { noteBytes } from "../limits/memory-usage.ts";
import { claimsQuota, tokenQuota } from "../limits/quotas.ts";
import { exclusiveLockOf } from "../names.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { Outcome } from "../outcomes.ts";
import { type Claim, type LiveLock, type LockNote, type MachineState, tokenNameIn } from "../records.ts";
import { countsAsKey, erasedNote, isBlank, noteNameOf, storeNote } from "./note-store.ts";

export function writeNote(state: MachineState, command: WriteNoteCommand): Outcome {
  const target = noteTargetOf(state, command);
  if ("kind" in target) return target;
  const isKeyOnly = command.isKey === true && !oldRulesOf(state).jobKeyIsNote;
  const outcome = (isKeyOnly ? maybeAddKey : maybeWrite)(state, target, command);
  if (outcome.kind === "noted" && command.attemptId !== undefined)
    recordAttemptKey(state, outcome.claim, command.attemptId);
  return outcome;
}

type NoteWrite = Omit<WriteNoteCommand, "kind">;

/** Updates the record's time, so that removing old notes spares recent keys. */
function maybeAddKey(state: MachineState, { claim, known }: NoteTarget, write: NoteWrite): Outcome {
  const keys = withKey(known.keys, write.text);
  const next = { ...known, keys, wallMs: state.wallMs, realm: claim.session.realm };
  const quota = quotaFor(state, next, write.bytesMax);
  if (quota !== undefined) return quota;
  storeNote(state, next);
  return { kind: "noted", claim };
}

function maybeWrite(state: MachineState, target: NoteTarget, command: NoteWrite): Outcome {
  const { claim, lock, known } = target;
  const { text, seen, replaces } = command;
  const isSameText = text === known.text;
  if (!isSameText) {
    if (replaces !== undefined && replaces !== known.text) return { kind: "note-changed", claim };
    if (seen !== undefined && claim.revision > seen) return { kind: "note-conflict", claim };
  }
  const next = noteAfterWrite(state, target, command);
  if (isSameText && next.keys === known.keys && command.isKey !== true) {
    // Advance the revision even though the note is unchanged, so that an in-flight write with the same `seen`
    // cannot be applied after this one.
    if (seen !== undefined && claim.revision <= seen) claim.revision = state.revision;
    return { kind: "noted", claim };
  }
  const quota = text === "" ? undefined : quotaFor(state, next, command.bytesMax);
  if (quota !== undefined) return quota;
  storeNote(state, next);
  claim.revision = state.revision;
  lock.revision = state.revision;
  if (!isSameText) state.changes.push({ claim, state: "held", noted: { name: lock.name, text } });
  return { kind: "noted", claim };
}

/** Returns the note record that results from a write. */
function noteAfterWrite(
  state: MachineState,
  { claim, known }: NoteTarget,
  { text, isKey }: NoteWrite,
): LockNote {
  const isReserved = known.reserved !== undefined;
  const areKeysApart = !oldRulesOf(state).jobKeyIsNote;
  // Clearing a note never changes which token is charged, so it cannot exceed a quota.
  if (text === "") return { ...erasedNote(known), keys: areKeysApart || isReserved ? known.keys : undefined };
  return {
    ...known,
    text,
    fence: present(claim.grant, "grant of a held claim").fence,
    wallMs: state.wallMs,
    realm: claim.session.realm,
    keys: isKey === true ? withKey(known.keys, text) : known.keys,
    isProgress: !areKeysApart && isReserved && isKey !== true ? true : undefined,
  };
}

/**
 * Reports whether the job has already run. If not, or for a rerun, reserves quota for its key or note, `text`,
 * so that recording the job cannot fail later in the hold. Idempotent.
 */
export function reserveNote(
  state: MachineState,
  command: Omit<ReserveNoteCommand, "kind">,
  isRerun = false,
): Outcome {
  const target = noteTargetOf(state, command);
  if ("kind" in target) return target;
  const { claim, known } = target;
  const { text, isKey } = command;
  const isKeyOnly = isKey && !oldRulesOf(state).jobKeyIsNote;
  // A number is recorded as a plain note under a reservation, so `isProgress` applies only to keys.
  const isProgress = isKey && known.isProgress === true && !oldRulesOf(state).progressNoteCountsAsKey;
  const isDone = (text === known.text && !isProgress && !isKeyOnly) || (isKey && hasKey(known.keys, text));
  if (isDone && !isRerun) return { kind: "note-reserved", claim, isDone: true };
  // In older versions, the note counts as a key, and this job is about to overwrite it.
  const isPlainKey = isKey && !isKeyOnly && countsAsKey(known);
  const next = {
    ...known,
    realm: claim.session.realm,
    keys: isPlainKey ? withKey(known.keys, known.text) : known.keys,
    reserved: Math.max(isKeyOnly ? 0 : text.length, known.reserved ?? 0),
  };
  const quota = quotaFor(state, next, command.bytesMax);
  if (quota !== undefined) return quota;
  storeNote(state, next);
  return { kind: "note-reserved", claim, isDone: false };
}

/** Removes notes at an operator's request. Skips any note that was rewritten after the leader selected it. */
export function removeNotes(state: MachineState, { notes }: RemoveNotesCommand): Outcome {
  let count = 0;
  for (const { name, wallMs } of notes) {
    const note = state.notes.get(name);
    if (note?.wallMs !== wallMs || isBlank(note)) continue;
    storeNote(state, erasedNote(note));
    count++;
  }
  return { kind: "notes-removed", count };
}

export interface NoteTarget {
  readonly claim: Claim;
  readonly lock: LiveLock;
  /** The stored note record, or an empty one. */
  readonly known: LockNote;
}

/**
 * Resolves the command's target lock. If the command names no lock, the target is the claim's only lock. The
 * claim must hold the target exclusively.
 */
export function noteTargetOf(
  state: MachineState,
  command: Pick<WriteNoteCommand, "sessionId" | "claimId" | "name">,
): NoteTarget | Outcome {
  const claim = ownLiveClaim(state, command);
  if ("kind" in claim) return claim;
  const lock = exclusiveLockOf(state, claim, command.name);
  if (claim.grant === undefined || lock === undefined) return { kind: "not-writable", claim };
  const name = noteNameOf(state, lock.name);
  const { fence } = claim.grant;
  const known = state.notes.get(name) ?? { name, text: "", fence, wallMs: state.wallMs, realm: undefined };
  return { claim, lock, known };
}

/**
 * Returns the quota rejection for storing this record, if any. Only growth over the stored record is charged,
 * so a write that adds nothing always succeeds.
 */
function quotaFor(state: MachineState, next: LockNote, bytesMax = Infinity): Outcome | undefined {
  return quotaAfterSweep(state, () => {
    const { name, realm } = next;
    const known = state.notes.get(name);
    return (
      (known === undefined ? claimsQuota(state, 1) : undefined) ??
      (known?.realm === realm ? undefined : tokenQuota(state, realm, "claims")) ??
      bytesQuota(state, next, bytesMax)
    );
  });
}

export function tokenNoteBytesMax(bytesMax: number): number {
  return Math.floor(bytesMax / 2);
}

/** Checks the memory budget: `bytesMax` for all notes, and half of that for one token's notes. */
function bytesQuota(state: MachineState, next: LockNote, bytesMax: number): Outcome | undefined {
  const { name, realm } = next;
  const known = state.notes.get(name);
  const addedBytes = noteBytes(next) - (known === undefined ? 0 : noteBytes(known));
  if (addedBytes > 0 && state.noteBytes + addedBytes > bytesMax)
    return { kind: "quota", limit: "noteBytes", max: bytesMax };
  if (realm === undefined) return undefined;
  const addedTokenBytes = known?.realm === realm ? addedBytes : noteBytes(next);
  const max = tokenNoteBytesMax(bytesMax);
  const isOver = addedTokenBytes > 0 && (state.shares.get(realm)?.noteBytes ?? 0) + addedTokenBytes > max;
  return isOver ? { kind: "quota", limit: "noteBytes", max, token: tokenNameIn(realm) } : undefined;
}

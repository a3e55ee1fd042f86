/**
 * Storage for lock notes. Every change goes through this file, which keeps the cluster and per-token usage
 * counters up to date.
 */
import { trimName } from "../../../base/trim-name.ts";
import { withExtraKey } from "../jobs/once-keys.ts";
import { noteBytes } from "../limits/memory-usage.ts";
import { addTokenUsage } from "../limits/quotas.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { ClaimedResource, LockNote, MachineState, ReadableState } from "../records.ts";

/**
 * Returns the name under which a lock's note is stored. A lock created before version 7 may still have
 * whitespace around its name.
 */
export function noteNameOf(state: ReadableState, lock: string): string {
  return oldRulesOf(state).keyAndNoteNamesAreUntrimmed ? lock : trimName(lock);
}

/** Returns the note as clients see it, or undefined if it is absent or empty. */
export function visibleNote(state: ReadableState, lock: string): LockNote | undefined {
  if (state.notes.size === 0) return undefined;
  const note = state.notes.get(noteNameOf(state, lock));
  return note?.text === "" ? undefined : note;
}

export function isBlank({ text, keys }: LockNote): boolean {
  return text === "" && keys === undefined;
}

/** Stores a note record, replacing the one with the same name. An empty record is deleted. */
export function storeNote(state: MachineState, note: LockNote): void {
  const known = state.notes.get(note.name);
  if (known !== undefined) count(state, known, -1);
  if (isBlank(note) && note.reserved === undefined) return void state.notes.delete(note.name);
  state.notes.set(note.name, note);
  count(state, note, 1);
}

/**
 * Returns the record without its text and keys. A reservation is kept, because a running job relies on it.
 */
export function erasedNote(note: LockNote): LockNote {
  return { ...note, text: "", keys: undefined, isProgress: undefined };
}

/** Frees the quota that a hold reserved for writing notes. Called when the hold ends. */
export function endReservations(state: MachineState, resources: readonly ClaimedResource[]): void {
  if (state.notes.size === 0) return;
  for (const { resource, mode } of resources) {
    const note = mode === "exclusive" ? state.notes.get(noteNameOf(state, resource.name)) : undefined;
    if (note?.reserved !== undefined) storeNote(state, { ...note, reserved: undefined });
  }
}

/**
 * Moves each note to its trimmed lock name, where the next holder will read it. If two notes collide, the
 * later one wins.
 */
export function trimNoteNames(state: MachineState): void {
  const untrimmed = [...state.notes.values()].filter(({ name }) => trimName(name) !== name);
  for (const note of untrimmed) {
    const name = trimName(note.name);
    storeNote(state, erasedNote(note));
    if (note.fence > (state.notes.get(name)?.fence ?? 0)) storeNote(state, { ...note, name });
  }
}

/** Under the old rule `jobKeyIsNote`, a note that no running job wrote marks the job with that key as done. */
export function countsAsKey({ text, isProgress }: LockNote): boolean {
  return text !== "" && isProgress !== true;
}

/** Adds each note that counts as a key to its lock's keys, so that no finished job runs again. */
export function separateKeysFromNotes(state: MachineState): void {
  for (const note of state.notes.values()) {
    const keys = countsAsKey(note) ? withExtraKey(note.keys, note.text) : note.keys;
    storeNote(state, { ...note, keys, isProgress: undefined });
  }
}

function count(state: MachineState, note: LockNote, sign: 1 | -1): void {
  const bytes = sign * noteBytes(note);
  addTokenUsage(state, note.realm, "claims", sign);
  addTokenUsage(state, note.realm, "noteBytes", bytes);
  state.noteBytes += bytes;
}

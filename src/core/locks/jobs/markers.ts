/** Decides whether a job with a key or a number is due, and records its success. Both live in the lock's note record. */
import type { SkipReason } from "../../../base/job-outcomes.ts";
import type { JobMarker, OwnClaim } from "../commands.ts";
import { noteTargetOf, reserveNote, writeNote } from "../notes/lock-notes.ts";
import type { Outcome } from "../outcomes.ts";
import type { MachineState } from "../records.ts";
import { isNewestKey } from "./once-keys.ts";

/** A hold, and the job's lock if the hold has several. */
export interface JobHold extends OwnClaim {
  readonly name: string | undefined;
}

/** `due` means that space for the record is reserved. An outcome is a rejection. */
export type Verdict = "due" | SkipReason | Outcome;

export function checkMarker(state: MachineState, hold: JobHold, marker: JobMarker, isRerun = false): Verdict {
  const target = noteTargetOf(state, hold);
  if ("kind" in target) return target;
  const { name, text: note, keys } = target.known;
  if (!marker.isKey && note !== "") {
    const last = numberIn(note);
    if (last === undefined) return { kind: "not-a-number", name, note };
    if (last >= Number(marker.text)) return last === Number(marker.text) ? "done" : "superseded";
  }
  const reserved = reserveNote(state, { ...hold, ...marker }, isRerun);
  if (reserved.kind !== "note-reserved") return reserved;
  if (!reserved.isDone) return "due";
  return isNewestKey(keys, marker.text) ? "done" : "done-earlier";
}

/** Returns the rejection, if any. */
export function recordMarker(
  state: MachineState,
  hold: JobHold,
  marker: JobMarker,
  attemptId: string,
): Outcome | undefined {
  const target = noteTargetOf(state, hold);
  if ("kind" in target) return target;
  const { text: note } = target.known;
  // A nested job may have recorded a higher number.
  const text = !marker.isKey && (numberIn(note) ?? -1) > Number(marker.text) ? note : marker.text;
  const outcome = writeNote(state, {
    kind: "write-note",
    ...hold,
    ...marker,
    text,
    seen: undefined,
    attemptId,
  });
  return outcome.kind === "noted" ? undefined : outcome;
}

function numberIn(note: string): number | undefined {
  return /^\d+$/.test(note) && Number.isSafeInteger(Number(note)) ? Number(note) : undefined;
}

/**
 * Checks and records a job's key or number through the note routes, for a cluster below lock machine version 15. The
 * caller needs exclusive use of its hold from the check until the record. See Guarantees §4.
 */
import { encodeLockName } from "../../api/names.ts";
import type { LockView, NoteReservationView } from "../../api/types.ts";
import { type NoteHold, writeNote } from "../../clients/typescript/protocol/index.ts";
import type { SendRequest } from "../../clients/typescript/routing/index.ts";
import { type ApiResponse, problemOf, viewOf } from "../../clients/typescript/values/index.ts";
import type { OnceMarker } from "./plan.ts";

/** `note` is the lock's current note. */
export type OnceCheck =
  /** The job may run, and space has been reserved to record its success. */
  | { readonly kind: "due" }
  | { readonly kind: "done" | "superseded" | "not-a-number"; readonly note: string }
  | { readonly kind: "rejected"; readonly response: ApiResponse };

export async function checkOnce(send: SendRequest, hold: NoteHold, marker: OnceMarker): Promise<OnceCheck> {
  const { claimId, sessionId, lock } = hold;
  const isKey = marker.number === undefined;
  if (!isKey) {
    // Read the note first. A superseded job is then skipped even when no space is left for notes.
    const note = await currentNote(send, lock);
    if (typeof note !== "string") return { kind: "rejected", response: note };
    const check = compare(marker, note);
    if (check.kind !== "due") return check;
  }
  const body = { sessionId, lock, note: marker.note, once: isKey };
  const response = await send({ method: "POST", path: `/v1/claims/${claimId}:reserve-note`, body });
  const reservation = viewOf<NoteReservationView>(response);
  if (reservation === undefined) return { kind: "rejected", response };
  if (reservation.done) return { kind: "done", note: reservation.note };
  // Only the cluster can tell a recorded key from a progress note with the same text.
  return isKey ? { kind: "due" } : compare(marker, reservation.note);
}

/**
 * Records the job's success. Idempotent, and never lowers a recorded number. Status 200 means that the job
 * was recorded as done.
 */
export async function recordOnce(
  send: SendRequest,
  hold: NoteHold,
  marker: OnceMarker,
  attemptId: string | undefined,
): Promise<ApiResponse> {
  if (marker.number === undefined)
    return writeNote(send, { ...hold, note: marker.note, once: true, attemptId });
  for (;;) {
    const replaces = await currentNote(send, hold.lock);
    if (typeof replaces !== "string") return replaces;
    // A nested job may have recorded a higher number. Rewriting that number still verifies that the lock is
    // held.
    const note = compare(marker, replaces).kind === "superseded" ? replaces : marker.note;
    const response = await writeNote(send, { ...hold, note, replaces, attemptId });
    if (problemOf(response).code !== "note-changed") return response;
  }
}

/**
 * Returns the current note, or the error response. The note in the grant may be stale, because other
 * processes may share the hold.
 */
async function currentNote(send: SendRequest, lock: string): Promise<string | ApiResponse> {
  const response = await send({ method: "GET", path: `/v1/locks/${encodeLockName(lock)}` });
  const view = viewOf<LockView>(response);
  return view === undefined ? response : (view.note ?? "");
}

function compare(marker: OnceMarker, note: string): OnceCheck {
  if (note === marker.note) return { kind: "done", note };
  if (marker.number === undefined || note === "") return { kind: "due" };
  if (!/^\d+$/.test(note) || !Number.isSafeInteger(Number(note))) return { kind: "not-a-number", note };
  return Number(note) < marker.number ? { kind: "due" } : { kind: "superseded", note };
}

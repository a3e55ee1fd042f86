/**
 * GET /v1/notes and POST /v1/notes:remove: let an operator find notes by lock, prefix, token and age, and
 * remove them to free memory.
 */
import { firstToken } from "../../../../api/access.ts";
import type { RemoveNotesBody } from "../../../../api/schemas.ts";
import type { NoteView } from "../../../../api/types.ts";
import { type Scan, scanEach } from "../../../../base/scan.ts";
import { trimName } from "../../../../base/trim-name.ts";
import { countKeys } from "../../../../core/locks/jobs/once-keys.ts";
import { noteBytes } from "../../../../core/locks/limits/memory-usage.ts";
import { isBlank } from "../../../../core/locks/notes/note-store.ts";
import { type LockNote, tokenNameIn } from "../../../../core/locks/records.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { scheduleScan } from "../load-shedding/scans.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { respondWithPage } from "../render/pagination.ts";
import { invalid } from "../render/problems.ts";
import { tokenView, wallTime } from "../render/views.ts";

/** The number of maximum-length names that fit in one log entry. */
const removedMax = 1_000;

/** Identifies one version of a note, so that a note that is rewritten in the meantime is kept. */
type NoteId = Pick<LockNote, "name" | "wallMs">;

export function listNotes(exchange: Exchange<"list-notes">): void {
  const { olderThanMs, ...filters } = exchange.request.query;
  const matches = matcherOf({ ...filters, olderThanMs: Number(olderThanMs ?? 0) });
  respondWithPage<LockNote>(exchange, {
    scan: ({ state }, visit) => scanEach(state.notes.values(), (note) => matches(note) && visit(note.name)),
    find: (name, { state }) => {
      const note = state.notes.get(name);
      return note !== undefined && matches(note) ? note : undefined;
    },
    show: (note, _view, budget) => {
      budget.take(note.text, []);
      return noteView(note);
    },
  });
}

export function removeNotes(exchange: Exchange<"remove-notes">): void {
  const filters = exchange.request.body;
  if (Object.keys(filters).length === 0)
    throw invalid("/prefix", 'or another filter is required; to remove all notes, send "prefix": ""');
  const matches = matcherOf(filters);
  function* scanNotes({ state }: View): Scan<readonly NoteId[]> {
    const notes: NoteId[] = [];
    yield* scanEach(state.notes.values(), (note) => {
      if (matches(note) && !isBlank(note)) notes.push({ name: note.name, wallMs: note.wallMs });
      return notes.length > removedMax ? "stop" : undefined;
    });
    return notes;
  }
  const remove = (notes: readonly NoteId[]): void =>
    exchange.write({ kind: "remove-notes", notes: notes.slice(0, removedMax) }, ({ outcome, view }) => {
      if (outcome.kind !== "notes-removed") return exchange.problem(problemForOutcome(outcome, view));
      exchange.respond(200, { removed: outcome.count, more: notes.length > removedMax });
    });
  exchange.readConfirmed(() => scheduleScan(exchange, exchange.latestView(), scanNotes, remove));
}

function matcherOf({
  lock,
  prefix = "",
  token,
  olderThanMs = 0,
}: RemoveNotesBody): (note: LockNote) => boolean {
  const wanted = lock === undefined ? undefined : trimName(lock);
  const writtenBy = olderThanMs === 0 ? Infinity : Date.now() - olderThanMs;
  return ({ name, realm, wallMs }) =>
    (wanted === undefined || name === wanted) &&
    name.startsWith(prefix) &&
    wallMs <= writtenBy &&
    // A note written without a token is attributed to the initial admin token, because their sessions are
    // indistinguishable.
    (token === undefined || token === (realm === undefined ? firstToken : tokenNameIn(realm)));
}

function noteView(note: LockNote): NoteView {
  const { name, text, wallMs, keys, realm } = note;
  return {
    lock: name,
    note: text,
    noteAt: wallTime(wallMs),
    keys: countKeys(keys),
    bytes: noteBytes(note),
    ...tokenView(realm),
  };
}

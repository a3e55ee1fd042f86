/**
 * GET /v1/notes and POST /v1/notes:remove: let an operator find notes by lock, prefix, token and age, and
 * remove them to free memory.
 */
import { firstToken } from "../../../../api/access.ts";
import type { RemoveNotesBody } from "../../../../api/schemas.ts";
import type { NoteView } from "../../../../api/types.ts";
import { trimName } from "../../../../base/trim-name.ts";
import { noteBytes } from "../../../../core/locks/memory-usage.ts";
import { isBlank } from "../../../../core/locks/note-store.ts";
import { countKeys } from "../../../../core/locks/once-keys.ts";
import { type LockNote, tokenNameIn } from "../../../../core/locks/records.ts";
import { onceVersion } from "../../../../core/locks/versions.ts";
import type { Exchange } from "../exchange.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { respondWithPage } from "../render/pagination.ts";
import { invalid } from "../render/problems.ts";
import { wallTime } from "../render/views.ts";

/** The number of maximum-length names that fit in one log entry. */
const removedMax = 1_000;

export function listNotes(exchange: Exchange): void {
  const { olderThanMs, ...filters } = exchange.request.query as Readonly<Record<string, string>>;
  const matches = matcherOf({ ...filters, olderThanMs: Number(olderThanMs ?? 0) });
  respondWithPage<LockNote>(exchange, {
    walk:
      ({ state }) =>
      (visit) => {
        for (const note of state.notes.values()) if (matches(note)) visit(note);
      },
    keyOf: ({ name }) => name,
    show: (note, _view, budget) => {
      budget.take(note.text, []);
      return noteView(note);
    },
  });
}

export function removeNotes(exchange: Exchange): void {
  const filters = exchange.request.body as RemoveNotesBody;
  if (Object.keys(filters).length === 0)
    throw invalid("/prefix", 'or another filter is required; to remove all notes, send "prefix": ""');
  const matches = matcherOf(filters);
  exchange.requireVersion(onceVersion, "removing notes requires", (state) => {
    const notes: Pick<LockNote, "name" | "wallMs">[] = [];
    for (const note of state.notes.values()) {
      if (matches(note) && !isBlank(note)) notes.push({ name: note.name, wallMs: note.wallMs });
      if (notes.length > removedMax) break;
    }
    exchange.write({ kind: "remove-notes", notes: notes.slice(0, removedMax) }, ({ outcome, view }) => {
      if (outcome.kind !== "notes-removed") return exchange.problem(problemForOutcome(outcome, view));
      exchange.respond(200, { removed: outcome.count, more: notes.length > removedMax });
    });
  });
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
  const token = realm === undefined ? undefined : { token: tokenNameIn(realm) };
  return {
    lock: name,
    note: text,
    noteAt: wallTime(wallMs),
    keys: countKeys(keys),
    bytes: noteBytes(note),
    ...token,
  };
}

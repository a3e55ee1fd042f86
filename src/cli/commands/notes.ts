/** `holdfast notes ls` and `remove`. */
import type { NoteView, RemovedNotesView } from "../../api/types.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { usageError } from "../exit-codes.ts";
import { connect } from "../http-client.ts";
import { formatNoteLine } from "../messages.ts";
import { lockNameOf } from "../operands.ts";
import { type ListOptions, listAll } from "./resources.ts";

interface Filters {
  readonly lock?: string;
  readonly ofToken?: string;
  readonly olderThan?: number;
}

export function list(invocation: Online<ListOptions & Filters>): Promise<void> {
  const { lock, ofToken, olderThan } = invocation.options;
  const filters = { lock: lock && lockNameOf(lock), token: ofToken, olderThanMs: olderThan?.toString() };
  const row = ({ lock: name, noteAt, token, keys, bytes, note }: NoteView) => {
    return { lock: name, written: noteAt, token, keys, bytes, note: formatNoteLine(note) };
  };
  return listAll(invocation, "/v1/notes", row, filters);
}

export async function remove({
  operands: [prefix = ""],
  options,
  output,
}: Online<Filters & { readonly all?: boolean }>): Promise<void> {
  const { lock, ofToken, olderThan, all = false } = options;
  // An empty prefix, for example from an unset shell variable, must not remove every note.
  const isFiltered = prefix !== "" || lock !== undefined || ofToken !== undefined || Boolean(olderThan);
  if (isFiltered === all)
    throw usageError("pass either --all or a filter (a prefix, --lock, --of-token or --older-than)");
  const body = { prefix, lock: lock && lockNameOf(lock), token: ofToken, olderThanMs: olderThan };
  const client = connect(options);
  for (let removed = 0, requests = 1; ; requests++) {
    const response = await client.request({ method: "POST", path: "/v1/notes:remove", body });
    const { body: batch } = mustSucceed<RemovedNotesView>(response);
    removed += batch.removed;
    const text = `removed ${removed} ${removed === 1 ? "note" : "notes"}`;
    if (!batch.more) return output.line({ removed }, text);
    if (requests % 20 === 0) output.note("progress", `${text} so far`, { removed });
  }
}

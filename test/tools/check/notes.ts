/**
 * Checks lock notes (Guarantees §4): each grant returns the last note written by an earlier holder, so no
 * note is lost and no note is written after its writer's hold has ended. If the outcome of a write is
 * unknown, both the old and the new value are allowed until a grant reveals which one is current.
 */

import type { Checker, Finding, NoteRecord } from "./history.ts";
import { groupBy } from "./history-index.ts";

export const noteRule = "notes";

export const checkNotes: Checker = ({ notes = [] }) =>
  [...groupBy(notes, ({ name }) => name).values()].flatMap(checkName);

function checkName(records: readonly NoteRecord[]): readonly Finding[] {
  const findings: Finding[] = [];
  /** The values that the note may currently have. */
  let possible = [""];
  // The sort is stable, so records with the same fencing token keep their order.
  for (const { name, fence, text, how } of records.toSorted((a, b) => a.fence - b.fence)) {
    if (how === "tried") possible = [...possible, text];
    else {
      if (how === "seen" && !possible.includes(text))
        findings.push({
          rule: noteRule,
          detail: `grant ${fence} of ${name} returned the note ${JSON.stringify(text)}, expected one of ${JSON.stringify(possible)}`,
          operations: [],
        });
      possible = [text];
    }
  }
  return findings;
}

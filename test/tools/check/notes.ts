/**
 * Checks lock notes (Guarantees §4). Each grant must return the last note written by an earlier holder. This
 * rules out lost notes and writes after the writer's hold has ended. After a write with an unknown outcome,
 * both the old and the new value are allowed. A later grant reveals which value is current.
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

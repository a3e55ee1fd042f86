/** A journal in memory, fed by a real lock machine. */
import type { HistorySummary } from "../../../src/server/history/contract.ts";
import { Totals } from "../../../src/server/history/totals.ts";
import { MemoryFolder } from "../../support/memory-journal.ts";
import { Feeder } from "./feeder.ts";

export function start(bytesMax = 1_000_000) {
  const folder = new MemoryFolder();
  const journal = folder.open(bytesMax);
  const write = (): void => {
    journal.maybeFlush();
    folder.settle();
  };
  return { folder, journal, feeder: new Feeder(journal), write };
}

/** Returns one field of every row. */
export function columnOf(
  { rows }: Pick<HistorySummary, "rows">,
  field: keyof Totals = "holds",
): Record<string, unknown> {
  return Object.fromEntries(rows.map((row) => [row[0], Totals.decode(row)[field]]));
}

/** Opens and reads a journal in a real folder. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { present } from "../../../src/base/assert.ts";
import type {
  HistoryPage,
  HistoryQuery,
  HistoryReader,
  HistorySearch,
} from "../../../src/server/history/contract.ts";
import type { Journal } from "../../../src/server/history/journal.ts";
import { openHistory } from "../../../src/server/history/node-history.ts";
import { everything } from "../../support/memory-journal.ts";

export async function openJournal(
  dataPath: string,
  bytesMax: number,
  logged: string[] = [],
): Promise<Journal> {
  const history = await openHistory({
    dataPath,
    clusterId: "test",
    bytesMax,
    log: (_level, _event, fields) => void logged.push(String(fields?.["text"])),
  });
  return present(history, "the history").journal;
}

export function flushed(journal: Journal): Promise<void> {
  return new Promise((resolve) => journal.flush(resolve));
}

export function firstPage(journal: HistoryReader, query: Partial<HistoryQuery> = {}): Promise<HistoryPage> {
  return finished(journal.search({ ...everything, ...query }));
}

export async function finished<Result>(search: HistorySearch<Result>): Promise<Result> {
  for (;;) {
    const result = await new Promise<Result | undefined>((resolve) => search.step(resolve));
    if (result !== undefined) return result;
  }
}

export function historyBytesIn(dataPath: string): number {
  const folder = join(dataPath, "history");
  return readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
}

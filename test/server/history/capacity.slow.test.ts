/** Tests the journal at full size: many cycles, and a search of a full journal of the default size. */
import { afterEach, beforeEach, expect, it } from "vitest";
import { defaultNode } from "../../../src/server/config/types.ts";
import type { HistoryPage } from "../../../src/server/history/contract.ts";
import { Totals } from "../../../src/server/history/totals.ts";
import { everything, named } from "../../support/memory-journal.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { epochMs, Feeder, locks } from "./feeder.ts";
import { finished, firstPage, flushed, historyBytesIn, openJournal } from "./on-disk.ts";

let data: TemporaryDirectory;

beforeEach(() => {
  data = temporaryDirectory();
});

afterEach(() => data.remove());

const deploys = named("deploy/prod");

it("keeps last night's deploy through 200,000 short cycles, within its bound", async () => {
  // At the default size, these cycles would not even fill the journal.
  const bytesMax = 1_048_576;
  const journal = await openJournal(data.path, bytesMax);
  const feeder = new Feeder(journal);
  const claimId = feeder.cycle("deploy/prod", { heldMs: 300_000, exitCode: 0 });

  for (let i = 0; i < 200_000; i++) {
    feeder.cycle(i % 2 === 0 ? `busy-${i % 64}` : `orders/${i}`, { heldMs: 30 });
    if (i % 5_000 > 0) continue;
    await flushed(journal);
    expect(historyBytesIn(data.path)).toBeLessThanOrEqual(bytesMax);
  }

  expect(await firstPage(journal, deploys)).toMatchObject({
    records: [{ claimId, exitCode: 0 }],
    gaps: [],
  });
  const { rows, gaps } = await finished(journal.summarize(everything));
  expect([rows.reduce((sum, row) => sum + Totals.decode(row).holds, 0), gaps]).toEqual([200_001, []]);
});

it("searches a full journal for one lock in a single page, and for a rare match in bounded pages", async () => {
  const journal = await openJournal(data.path, defaultNode.historyBytes);
  const feeder = new Feeder(journal);
  const names = Array.from({ length: 16 }, (_, i) => `jobs/${i}`.padEnd(500, "x"));
  const expected: string[] = [];
  for (let i = 0; i < 32_000; i++) {
    feeder.cycle(locks(...names), { heldMs: 6_000 });
    if (i % 200 === 0) await flushed(journal);
    if (i > 20_000 && i % 1_000 === 0) expected.unshift(feeder.cycle("deploy/prod", { heldMs: 60_000 }));
  }
  const sinceWallMs = epochMs + feeder.state.now - 86_400_000;

  const lastDay = await firstPage(journal, { ...deploys, sinceWallMs });
  const pages: HistoryPage[] = [];
  do pages.push(await firstPage(journal, { isWanted: deploys.isWanted, before: pages.at(-1)?.next }));
  while (pages.at(-1)?.next !== undefined);

  expect(lastDay).toMatchObject({
    records: expected.map((claimId) => ({ claimId })),
    next: undefined,
    gaps: [],
  });
  expect(pages.length).toBeGreaterThan(4);
  expect(pages.flatMap(({ records }) => records)).toEqual(lastDay.records);
  expect(pages.at(-1)?.gaps).toMatchObject([{ reason: "rotated-short" }]);
  expect(historyBytesIn(data.path)).toBeLessThanOrEqual(defaultNode.historyBytes);
});

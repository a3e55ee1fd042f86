/** Tests where a page ends, on segments that claim to be large but hold only a few records. */
import { describe, expect, it } from "vitest";
import { present } from "../../../src/base/assert.ts";
import type { HistoryPage, Position } from "../../../src/server/history/contract.ts";
import { rangeFrom } from "../../../src/server/history/ranges.ts";
import { inSteps, type JournalView } from "../../../src/server/history/reading.ts";
import { search } from "../../../src/server/history/search.ts";
import type { Segment } from "../../../src/server/history/segments.ts";
import { everything, readAll, resultOf } from "../../support/memory-journal.ts";
import { start } from "./in-memory.ts";

const { feeder, journal, folder, write } = start();
feeder.cycle("backup");
write();
const [record] = readAll(journal).records;
const stored = present(folder.stored.segments[0], "a segment");

/** Returns a segment with one record at each of these revisions. */
function segmentOf(revisions: readonly number[], mebibytes = 1): Segment {
  return {
    stored: { ...stored, first: [Math.min(...revisions), 0], last: [Math.max(...revisions), 0] },
    unwritten: revisions.map((revision) => `${JSON.stringify({ ...record, position: [revision, 0] })}\n`),
    size: mebibytes * 2 ** 20,
  };
}

function pageOf(segments: readonly Segment[], before?: Position): HistoryPage {
  const view: Partial<JournalView> = { revision: 100, segments, omissions: [], gaps: [] };
  const query = { ...everything, ranges: [rangeFrom(1, 100)], ...(before && { before }) };
  const reading = search(query, view as JournalView);
  return resultOf(inSteps(reading, ({ unwritten }, done) => done(Buffer.from(unwritten.join("")))));
}

const revisionsOf = ({ records }: HistoryPage) => records.map(({ position }) => position[0]);

describe("a page", () => {
  it("continues after reading 90 MiB", () => {
    const page = pageOf([segmentOf([10, 30], 90), segmentOf([20])]);

    expect([revisionsOf(page), page.next]).toEqual([[30, 20, 10], undefined]);
  });

  it("ends after 100 MiB, and leaves the records that are older than an unread one to the next page", () => {
    const segments = [segmentOf([10, 30], 100), segmentOf([20])];

    const first = pageOf(segments);
    const second = pageOf(segments, first.next);

    expect([first, second].map(revisionsOf)).toEqual([[30], [20, 10]]);
  });

  it("reports a segment with a malformed line as a gap, and includes the other segments", () => {
    const page = pageOf([segmentOf([10]), { ...segmentOf([20]), unwritten: ['{"position":\n'] }]);

    expect(revisionsOf(page)).toEqual([10]);
    expect(page.gaps).toMatchObject([{ afterRevision: 19, throughRevision: 20 }]);
  });
});

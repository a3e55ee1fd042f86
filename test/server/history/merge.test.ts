/** Tests filling one member's gaps from the others. */
import { describe, expect, it, vi } from "vitest";
import type { Journal } from "../../../src/server/history/journal.ts";
import { encodeManifest } from "../../../src/server/history/manifest.ts";
import { historyPeersOf } from "../../../src/server/history/node-history.ts";
import { MemoryFolder, pagesOf, readAll, summaryOf } from "../../support/memory-journal.ts";
import { epochMs } from "./feeder.ts";
import { columnOf, start } from "./in-memory.ts";

function startThree(b = start().journal) {
  const { feeder, journal: a, folder, write } = start();
  const c = start().journal;
  /** Runs backups that only `up` see. The others then install a snapshot. */
  const run = (up: readonly Journal[], count = 1, heldMs = 1_000): readonly string[] => {
    feeder.journal = {
      recordApplied: (applied) => up.forEach((one) => one.recordApplied(applied)),
      recordSnapshot: () => undefined,
    };
    const ids = Array.from({ length: count }, () => feeder.cycle("backup", { heldMs }));
    for (const one of [a, b, c]) one.recordSnapshot(feeder.state);
    return ids;
  };
  return { a, b, c, run, folder, write };
}

describe("a gap", () => {
  it.each([1, 2, 100])("is filled from several members, at a page size of %i", (limit) => {
    const { a, b, c, run } = startThree();
    const ids = [[a, b], [b], [c], [a, c], [b, c]].flatMap((up) => run(up, 3));

    const pages = pagesOf(a, { limit }, [b, c]);
    const summary = summaryOf(a, {}, [b, c]);

    expect(pages.flatMap(({ records }) => records.map(({ claimId }) => claimId))).toEqual(ids.toReversed());
    expect(
      pages.filter((page) => page.gaps.length > 0 || page.records.length > limit || page.mayOmitMore),
    ).toEqual([]);
    expect([columnOf(summary), summary.gaps]).toEqual([{ "=backup": 15 }, []]);
  });

  it("shrinks to what no member has, and is not filled by a member that lags", () => {
    const { a, b, c, run } = startThree();
    for (const up of [[b], [], [c]]) run(up);
    const others = [start().journal, b, c];
    const gap = { reason: "snapshot", afterRevision: 6, throughRevision: 8 };

    expect(readAll(a, {}, others).gaps).toEqual([
      { ...gap, fromWallMs: epochMs + 1_000, toWallMs: epochMs + 2_000 },
    ]);
    expect(summaryOf(a, {}, others).gaps).toMatchObject([gap]);
  });

  it("within a sampled minute leaves the totals exact, and the omissions declared", () => {
    const { a, b, c, run } = startThree();
    for (const up of [[a, b], [b], [a, b]]) run(up, 500, 0);

    expect(columnOf(summaryOf(a, {}, [c, b]))).toEqual({ "=backup": 1_500 });
    expect(readAll(a, {}, [b]).mayOmitMore).toBe(true);
  });

  it("within a sampled minute is counted in full by a member that was upgraded from release 0.4.0", () => {
    const { folder, write } = start();
    write();
    const { totals: _totals, waits: _waits, ...released } = folder.stored;
    folder.manifest = encodeManifest(released);
    const { a, b, run } = startThree(folder.open(1_000_000));
    for (const up of [[a, b], [b], [a, b]]) run(up, 500, 0);

    const summary = summaryOf(a, {}, [b]);

    expect([columnOf(summary), summary.mayOmitRefusals]).toEqual([{ "=backup": 1_500 }, true]);
  });

  it("from a damaged file is filled, by no more members than needed", () => {
    const { a, b, c, run, folder, write } = startThree();
    run([a, b], 3, 3_600_000);
    write();
    folder.segments.clear();
    const search = vi.spyOn(c, "search");

    expect(readAll(a, {}, [b, c])).toMatchObject({ records: { length: 3 }, gaps: [] });
    expect(columnOf(summaryOf(a, {}, [b, c]))).toEqual({ "=backup": 3 });
    expect(search).not.toHaveBeenCalled();
  });

  it("after a restore reaches to the start of the new cluster, also on a member that joins later", () => {
    const { feeder } = start();
    const [first, later] = [new MemoryFolder().open(1_000_000), new MemoryFolder().open(1_000_000)];
    feeder.journal = first;
    feeder.stall(60_000);
    feeder.restore(epochMs);
    feeder.cycle("warm-up", { heldMs: 5_000 });
    later.recordSnapshot(feeder.state);
    const query = { sinceWallMs: epochMs + 30_000 };

    for (const { gaps } of [readAll(first, query), readAll(later, query, [first]), summaryOf(first, query)])
      expect(gaps).toMatchObject([{ reason: "restored", fromWallMs: 0, toWallMs: epochMs + 60_000 }]);
  });
});

it("queries only connected members, the most recently heard first", () => {
  const peers = [true, false, false, true].map((connected, i) => ({
    member: `n${i}`,
    connected,
    lastContactMs: 9 - i,
  }));

  expect(historyPeersOf(peers)).toEqual(["n3", "n0"]);
});

/** Tests statistics, and what they say about their own limits. */
import { describe, expect, it, vi } from "vitest";
import { encodeManifest } from "../../../src/server/history/manifest.ts";
import { Totals } from "../../../src/server/history/totals.ts";
import { named, readAll, summaryOf } from "../../support/memory-journal.ts";
import { epochMs, sessionId } from "./feeder.ts";
import { columnOf, start } from "./in-memory.ts";

const [minute, hour] = [60_000, 3_600_000];
const exact = { omitted: 0, mayOmitMore: false, mayOmitRefusals: false, gaps: [] };

describe("statistics", () => {
  it.each([0, minute, hour])("count every kind of ending, also after %i ms and a restart", (ms) => {
    const { folder, feeder, write } = start();
    feeder.open("a-crashing-client", "", undefined, 15_000);
    feeder.acquire("db", { session: "a-crashing-client" });
    feeder.acquire("db");
    feeder.acquire("db", { waitMs: 700 });
    feeder.acquire("db", { waitMs: 900, isStandby: true });
    feeder.pass(20_000);
    feeder.cycle("db", { heldMs: 5, exitCode: 1 });
    feeder.pass(ms);
    feeder.cycle("other");
    write();

    const summary = summaryOf(folder.open(1_000_000), named("db"));

    expect(summary).toMatchObject(exact);
    expect(summary.rows.map((row) => Totals.decode(row))).toMatchObject([
      {
        holds: 2,
        heldMs: 15_005,
        waitedMs: 700,
        longestWaitMs: 900,
        medianWaitMs: 350,
        timeouts: 2,
        losses: 1,
        failures: 1,
        refusals: 1,
      },
    ]);
  });

  it("stay exact when records are sampled and rotated, and read only the hours", () => {
    const { folder, journal, feeder, write } = start(131_072);
    for (let i = 0; i < 3_000; i++) feeder.cycle("stock", { heldMs: i % 800 === 0 ? hour : 0 });
    write();
    const read = vi.spyOn(folder, "read");

    const summary = summaryOf(journal);

    expect([columnOf(summary), summary]).toMatchObject([{ "=stock": 3_000 }, exact]);
    expect(read.mock.calls.map(([name]) => name)).toEqual([expect.stringContaining("hours")]);
  });

  it("use the records for a part of a minute, a name in a group, and a filter", () => {
    const { journal, feeder } = start(100_000_000);
    for (let i = 0; i < 200; i++) feeder.cycle(`orders/${i}`, { heldMs: 1_000, exitCode: i === 9 ? 1 : 0 });
    feeder.cycle("later", { heldMs: hour });

    const summaries = [
      { sinceWallMs: epochMs + 70_500, untilWallMs: epochMs + 71_000 },
      named("orders/5"),
      { isFailedOnly: true },
      { fence: 101 },
    ].map((query) => summaryOf(journal, query));

    expect(summaries.map((one) => columnOf(one))).toEqual([
      { "=orders/70": 1, "=orders/71": 1 },
      { "=orders/5": 1 },
      { "=orders/9": 1 },
      { "=orders/0": 1 },
    ]);
    expect(summaries).toMatchObject(Array(4).fill(exact));
    expect(summaries[0]?.widened).toEqual({});
  });

  it("count a sampled minute in full, and report the longer period", () => {
    const { journal, feeder } = start();
    for (let i = 0; i < 2_250; i++) feeder.cycle("stock", { heldMs: 80 });

    const summary = summaryOf(journal, { sinceWallMs: epochMs + 70_000, untilWallMs: epochMs + 80_000 });

    expect([columnOf(summary), summary]).toMatchObject([{ "=stock": 750 }, exact]);
    expect(summary.widened).toEqual({
      sinceWallMs: epochMs + minute,
      untilWallMs: epochMs + 2 * minute - 160,
    });
  });

  it("report what they cannot count for a token, or for one name of a sampled group", () => {
    const { journal, feeder } = start(100_000_000);
    for (let i = 0; i < 1_000; i++) feeder.cycle(`orders/${i}`);
    for (let i = 0; i < 2; i++) feeder.acquire("orders/1");

    expect(summaryOf(journal, { token: "ci" })).toMatchObject({
      omitted: 200,
      mayOmitMore: true,
      mayOmitRefusals: true,
    });
    expect(summaryOf(journal, named("orders/999"))).toMatchObject({
      rows: [],
      mayOmitMore: true,
      mayOmitRefusals: true,
    });
  });

  it("fall back on the records if release 0.4.0 has dropped the totals", () => {
    const { folder, feeder, write } = start();
    for (let i = 0; i < 3; i++) feeder.cycle("deploy", { heldMs: hour });
    write();
    const { totals: _totals, waits: _waits, ...released } = folder.stored;
    folder.manifest = encodeManifest(released);
    const journal = folder.open(1_000_000);
    feeder.journal = journal;
    feeder.cycle("deploy", { heldMs: hour });

    expect([columnOf(summaryOf(journal)), summaryOf(journal).mayOmitRefusals]).toEqual([
      { "=deploy": 4 },
      true,
    ]);
    expect(summaryOf(journal, { isFailedOnly: true })).toMatchObject(exact);
    expect(summaryOf(journal, { sinceWallMs: epochMs + 3 * hour + 1 })).toMatchObject(exact);
  });
});

describe("a query for failures", () => {
  it.each([
    ["succeeded", false],
    ["failed", true],
  ] as const)(
    "reports omissions only if they include a failure: callbacks that %s",
    (outcome, mayOmitMore) => {
      const { journal, feeder } = start();
      for (let i = 0; i < 700; i++)
        feeder.run({ kind: "release", sessionId, claimId: feeder.acquire("stock"), report: { outcome } });

      expect(readAll(journal).omitted).toBeGreaterThan(0);
      for (const read of [readAll, summaryOf])
        expect(read(journal, { isFailedOnly: true })).toMatchObject({ omitted: 0, mayOmitMore });
    },
  );
});

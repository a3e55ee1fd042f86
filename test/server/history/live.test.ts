/** Tests the claims that have not ended, and the times of requests. */
import { describe, expect, it } from "vitest";
import { everything, named, readAll, resultOf, summaryOf, under } from "../../support/memory-journal.ts";
import { epochMs, Feeder } from "./feeder.ts";
import { columnOf, start } from "./in-memory.ts";

const outageMs = 600_000;

describe("a live claim", () => {
  it("is found at the time of its wait through an outage, a restart, its grant and its end", () => {
    const { folder, feeder, write } = start();
    const holder = feeder.acquire("deploy/prod");
    feeder.pass(1_000);
    const waiter = feeder.acquire("deploy/prod", { waitMs: 60_000 });
    write();
    const journal = folder.open(1_000_000);
    feeder.journal = journal;
    feeder.stall(outageMs);
    const at = {
      ...under("deploy/"),
      sinceWallMs: epochMs + 2_000,
      untilWallMs: epochMs + 2_000,
      present: feeder.present,
    };

    for (const released of ["none", holder, waiter]) {
      feeder.release(released);
      const { records, live = [] } = readAll(journal, at);
      const found = [...records, ...live].map((one) => [
        one.claimId,
        one.requestedWallMs - epochMs,
        one.isEstimated,
      ]);
      expect(found.sort()).toEqual([
        [holder, 0, undefined],
        [waiter, 1_000, undefined],
      ]);
    }
  });

  it.each([
    [0, undefined],
    [outageMs, true],
  ])("that was requested in a gap with an outage of %i ms has isEstimated: %s", (ms, isEstimated) => {
    const { journal, feeder } = start();
    feeder.acquire("db");
    feeder.journal = start().journal;
    feeder.acquire("db", { waitMs: 60_000 });
    feeder.stall(ms);
    feeder.cycle("other");
    journal.recordSnapshot(feeder.state);

    expect(readAll(journal, { present: feeder.present }).live?.[1]).toMatchObject({
      requestedWallMs: epochMs,
      isEstimated,
    });
  });

  it("obeys the filters", () => {
    const { journal, feeder } = start();
    for (const name of ["a", "ab"]) feeder.acquire(name);

    const counts = [
      {},
      named("a"),
      under("ab"),
      { fence: 101 },
      { token: "other" },
      { isFailedOnly: true },
      { sinceWallMs: epochMs + 1 },
      { untilWallMs: epochMs - 1 },
    ].map((query) => readAll(journal, { ...query, present: feeder.present }).live?.length);

    expect([counts, readAll(journal).live]).toEqual([[2, 1, 1, 1, 0, 0, 0, 0], undefined]);
  });

  it("adds its wait to the statistics, unless it is or was a standby", () => {
    const { journal, feeder } = start();
    const [leader = ""] = ["leader", "db"].map((name) => feeder.acquire(name));
    for (const name of ["leader", "leader", "db"])
      feeder.acquire(name, { waitMs: 60_000, isStandby: name === "leader" });
    feeder.pass(5_000);
    feeder.release(leader);

    const summary = summaryOf(journal, { present: feeder.present });

    expect([columnOf(summary, "waitedMs"), columnOf(summary, "live")]).toEqual([
      { "=leader": 0, "=db": 5_000 },
      { "=leader": 2, "=db": 2 },
    ]);
  });

  it("is listed once if it ends during the search", () => {
    const { journal, feeder } = start();
    const ids = Array.from({ length: 1_500 }, (_, i) => feeder.acquire(`items/${i}`));
    feeder.acquire("items/0", { waitMs: 1 });
    const search = journal.search({ ...everything, present: feeder.present });
    search.step((page) => expect(page).toBeUndefined());
    for (const id of ids.slice(0, 700)) feeder.release(id);

    const { records, omitted, live = [], mayOmitLive } = resultOf(search);

    expect([records.length + omitted, live.length, mayOmitLive]).toEqual([700, 801, false]);
  });
});

describe("the live claims are declared incomplete", () => {
  it("if there are too many, of which the contended ones are listed", () => {
    const { journal, feeder } = start();
    for (let i = 0; i < 1_500; i++) feeder.acquire(`${i}`.padEnd(500, "x"));
    const contended = [feeder.acquire("db"), feeder.acquire("db", { waitMs: 1 })];

    const { live = [], mayOmitLive } = readAll(journal, { present: feeder.present });

    expect([live.slice(0, 2).map(({ claimId }) => claimId), live.length < 1_500, mayOmitLive]).toEqual([
      contended,
      true,
      true,
    ]);
  });

  it("while a restarted node replays its log", () => {
    const { journal, feeder } = start();
    feeder.cycle("db");
    const replay = new Feeder(journal);
    replay.acquire("db");

    expect(readAll(journal, { present: replay.present })).toMatchObject({
      records: { length: 1 },
      live: [],
      mayOmitLive: true,
    });
    expect(summaryOf(journal, { present: replay.present }).mayOmitLive).toBe(true);
  });
});

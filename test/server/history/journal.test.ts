/** Tests the journal with a real lock machine and a folder in memory. */
import fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { resourceNameOf } from "../../../src/api/names.ts";
import type { ClaimRecord, Gap } from "../../../src/server/history/contract.ts";
import { withGap } from "../../../src/server/history/gaps.ts";
import { named, pagesOf, readAll } from "../../support/memory-journal.ts";
import { check } from "../../support/prop.ts";
import { epochMs, Feeder, locks, sessionId } from "./feeder.ts";
import { start } from "./in-memory.ts";

const smallest = 131_072;
const minute = 60_000;

const idsOf = ({ records }: { readonly records: readonly ClaimRecord[] }) =>
  records.map(({ claimId }) => claimId);

describe("a record", () => {
  it("has the client, the wait, the hold and the exit code, and nothing secret", () => {
    const { folder, journal, feeder, write } = start();
    feeder.open("another-session-id", "ann");
    const first = feeder.acquire("deploy", { session: "another-session-id" });
    const second = feeder.acquire("deploy", { waitMs: 10_000 });
    feeder.pass(3_000);
    feeder.run({ kind: "release", sessionId: "another-session-id", claimId: first });
    feeder.pass(4_000);
    feeder.run({ kind: "release", sessionId, claimId: second, exitCode: 2 });
    write();

    expect(readAll(journal).records).toMatchObject([
      {
        resources: [{ lock: "deploy", mode: "exclusive" }],
        label: "deployer",
        token: "ci",
        requestedWallMs: epochMs,
        waitedMs: 3_000,
        hold: { fence: 102, wallMs: epochMs + 3_000, ms: 4_000 },
        endedWallMs: epochMs + 7_000,
        reason: "released",
        exitCode: 2,
      },
      { label: "ann", waitedMs: 0, hold: { fence: 101, ms: 3_000 } },
    ]);
    expect([...folder.segments.values()].join()).not.toMatch(/secret|session-id/);
  });

  it("dates a timeout and a loss at their deadlines, and gives neither the exit code of a late release", () => {
    const { journal, feeder } = start();
    feeder.open("a-crashing-client", "crasher", undefined, 15_000);
    const claimId = feeder.acquire("deploy", { session: "a-crashing-client" });
    feeder.acquire("deploy", { waitMs: 500 });
    feeder.pass(minute);
    feeder.run({ kind: "release", sessionId: "a-crashing-client", claimId, exitCode: 0 });

    expect(
      readAll(journal).records.map((one) => [one.reason, one.endedWallMs - epochMs, one.exitCode]),
    ).toEqual([
      ["session-expired", 15_000, undefined],
      ["wait-timeout", 500, undefined],
    ]);
  });

  it("is not made for a failed try-lock, a retried release or a release without an acquire", () => {
    const { journal, feeder } = start();
    const claimId = feeder.acquire("deploy");
    feeder.acquire("deploy");
    for (const id of [claimId, claimId, "unknown"]) feeder.run({ kind: "release", sessionId, claimId: id });

    expect(idsOf(readAll(journal))).toEqual([claimId]);
  });
});

describe("a search", () => {
  const cycles = fc.array(
    fc.record({
      names: fc.subarray(["a/1", "a/2", 'b"1', "c"], { minLength: 1 }),
      heldMs: fc.constantFrom(0, 2_000, 30_000),
      isWritten: fc.boolean(),
    }),
    { maxLength: 55, size: "max" },
  );

  it("returns each matching claim once, newest first, at any page size", () => {
    const query = fc.record({
      prefix: fc.constantFrom("", "a/", 'b"', "d"),
      sinceMs: fc.nat(200_000),
      lengthMs: fc.nat(400_000),
      limit: fc.integer({ min: 1, max: 20 }),
    });
    check(
      fc.property(cycles, query, (all, { prefix, sinceMs, lengthMs, limit }) => {
        const { journal, feeder, write } = start(2 * smallest);
        const isWanted = (name: string): boolean => name.startsWith(prefix);
        const expected: string[] = [];
        for (const { names, heldMs, isWritten } of all) {
          const fromMs = feeder.state.now;
          const claimId = feeder.cycle(locks(...names), { heldMs });
          if (names.some(isWanted) && fromMs + heldMs >= sinceMs && fromMs <= sinceMs + lengthMs)
            expected.unshift(claimId);
          if (isWritten) write();
        }
        const range = { sinceWallMs: epochMs + sinceMs, untilWallMs: epochMs + sinceMs + lengthMs };

        const pages = pagesOf(journal, { prefix, isWanted, limit, ...range });

        expect(pages.flatMap(idsOf)).toEqual(expected);
        expect(pages.every(({ records }) => records.length <= limit)).toBe(true);
      }),
      500,
      40,
    );
  });

  it("filters by token and by fencing token, and can keep only the latest claim of each name", () => {
    const { journal, feeder } = start();
    feeder.open("another-session-id", "ci");
    const ids = [feeder.cycle("a"), feeder.cycle("b", { session: "another-session-id" }), feeder.cycle("a")];

    expect(idsOf(readAll(journal, { token: "ci" }))).toEqual([ids[2], ids[0]]);
    expect(idsOf(readAll(journal, { fence: 102 }))).toEqual([ids[1]]);
    expect(idsOf(readAll(journal, { fence: 10 }))).toEqual([]);
    expect(idsOf(readAll(journal, { isLatestOnly: true }))).toEqual([ids[2], ids[1]]);
  });

  it("reads only the files that have claims of the requested family", () => {
    const { folder, journal, feeder, write } = start(2 * smallest);
    const deploy = feeder.cycle("deploy/prod", { heldMs: minute });
    for (let i = 0; i < 200; i++) feeder.cycle(`orders/${i}`, { heldMs: i < 60 ? 1_440 * minute : minute });
    write();
    const read = vi.spyOn(folder, "read");

    expect(idsOf(readAll(journal, named("deploy/prod")))).toEqual([deploy]);
    expect([read.mock.calls.length, folder.segments.size > 5]).toEqual([1, true]);
  });

  it("ends a page early if its records are large", () => {
    const { journal, feeder } = start(100_000_000);
    const names = Array.from({ length: 64 }, (_, i) => `${i}`.padEnd(500, "x"));
    for (let i = 0; i < 40; i++) feeder.cycle(locks(...names));

    const pages = pagesOf(journal);

    expect(pages.map(({ records }) => records.length)).toEqual([24, 16]);
    expect(pages[0]?.records[0]?.resources.map(resourceNameOf)).toEqual(names);
  });
});

describe("after a crash", () => {
  it("at any step of a write, replaying the log leaves each claim recorded or counted once", () => {
    for (let steps = 0; steps < 20; steps++) {
      const replay = (feeder: Feeder, between = (): void => {}): void => {
        for (let i = 0; i < 100; i++) {
          feeder.cycle(i % 10 === 0 ? "deploy" : "busy", { heldMs: i % 10 === 0 ? 2_000 : 0 });
          if (i === 80) between();
        }
      };
      const { folder, journal, feeder, write } = start();
      replay(feeder, write);
      journal.maybeFlush();
      for (let i = 0; i < steps; i++) folder.step();

      const restarted = folder.open(1_000_000);
      replay(new Feeder(restarted));

      const { records, omitted, gaps } = readAll(restarted);
      expect([new Set(idsOf({ records })).size + omitted, records.length + omitted, gaps]).toEqual([
        100,
        100,
        [],
      ]);
    }
  });

  it("at any step of a rotation, the removed files count as rotated and not as damaged", () => {
    for (let steps = 1; steps < 8; steps++) {
      const { folder, journal, feeder, write } = start(smallest);
      const deploy = (count: number): void => {
        for (let i = 0; i < count; i++) feeder.cycle("deploy", { heldMs: minute });
      };
      deploy(300);
      write();
      deploy(100);
      const files = folder.segments.size;
      journal.maybeFlush();
      for (let i = 0; i < steps; i++) folder.step();
      expect(folder.segments.size).toBe(files - steps);

      const { gaps } = readAll(folder.open(smallest));

      expect([gaps.map(({ reason }) => reason), folder.errors]).toEqual([["rotated-short"], []]);
    }
  });
});

describe("a gap", () => {
  it("covers the entries that a snapshot skipped, for searches that a claim ending in it could match", () => {
    const { journal, feeder } = start();
    feeder.cycle("deploy", { heldMs: minute });
    journal.recordSnapshot({ ...feeder.state, revision: 50, wallMs: epochMs + 3 * minute });

    const gap = {
      afterRevision: 6,
      throughRevision: 50,
      fromWallMs: epochMs + minute,
      toWallMs: epochMs + 3 * minute,
    };

    expect(readAll(journal).gaps).toEqual([{ reason: "snapshot", ...gap }]);
    expect(readAll(journal, { untilWallMs: epochMs }).gaps).toHaveLength(1);
    expect(readAll(journal, { sinceWallMs: epochMs + 4 * minute }).gaps).toEqual([]);
  });

  it("covers the claims of a failed write, and later claims are recorded again", () => {
    const { folder, journal, feeder, write } = start();
    const before = feeder.cycle("deploy");
    write();
    feeder.cycle("deploy");
    journal.maybeFlush();
    folder.step();
    folder.failWrite();
    const after = feeder.cycle("deploy");
    write();

    const found = readAll(folder.open(1_000_000));

    expect(idsOf(found)).toEqual([after, before]);
    expect(found.gaps).toMatchObject([{ reason: "write-error", afterRevision: 6, throughRevision: 8 }]);
    expect(folder.errors).toMatchInlineSnapshot(`
      [
        "cannot write the history: no space left on device",
      ]
    `);
  });

  it("counts as damage if all files are missing at startup", () => {
    const { folder, feeder, write } = start();
    feeder.cycle("deploy");
    write();
    folder.segments.clear();

    expect(readAll(folder.open(1_000_000)).gaps).toMatchObject([{ reason: "damaged" }]);
  });

  it("stays covered when the list of gaps is full", () => {
    const all = Array.from({ length: 200 }, (_, i): Gap => {
      return {
        reason: "snapshot",
        afterRevision: 10 * i,
        throughRevision: 10 * i + 1,
        fromWallMs: i,
        toWallMs: i,
      };
    });

    const gaps = all.reduce<readonly Gap[]>(withGap, []);

    expect(gaps).toHaveLength(64);
    expect(gaps[0]).toMatchObject({ afterRevision: 0, throughRevision: 1_361, toWallMs: 136 });
    expect(gaps.slice(1)).toEqual(all.slice(137));
  });
});

/** Tests which claims get a record, and which records rotation removes. */
import { describe, expect, it, vi } from "vitest";
import { Consumers, consumerOf } from "../../../src/server/history/consumers.ts";
import { emptyManifest, type Stream } from "../../../src/server/history/manifest.ts";
import { Recorder } from "../../../src/server/history/recorder.ts";
import { Segments } from "../../../src/server/history/segments.ts";
import { named, readAll, summaryOf, under } from "../../support/memory-journal.ts";
import { epochMs, locks, wordOf } from "./feeder.ts";
import { columnOf, start } from "./in-memory.ts";

describe("rotation", () => {
  it("of a file that a search is reading is not reported as damage", () => {
    const { folder, journal, feeder, write } = start(131_072);
    feeder.cycle("deploy");
    write();
    vi.spyOn(folder, "read").mockImplementationOnce((name, bytes, done) => {
      for (let i = 0; i < 2_000 && folder.segments.has(name); i++) {
        feeder.cycle(wordOf(i), { heldMs: 86_400_000 });
        if (i % 50 === 0) write();
      }
      folder.read(name, bytes, done);
    });

    expect(readAll(journal)).toMatchObject({ records: [], gaps: [{ reason: "rotated" }] });
    expect(folder.errors).toEqual([]);
  });

  it.each([
    ["one busy lock", () => locks("shop/stock"), undefined],
    ["numbered items", (i: number) => locks(`shop/${i}`), undefined],
    ["named items", (i: number) => locks(`shop/users/${wordOf(i)}`), undefined],
    ["multi-lock claims", (i: number) => locks(`shop/pay/${i}`, "shop/pay/ledger"), undefined],
    ["failing commands", (i: number) => locks(`shop/orders/${i}`), 1],
  ])("takes space from %s, not from their quiet neighbors", (_, locksOf, exitCode) => {
    const { journal, feeder, write } = start(262_144);
    for (let i = 0; i < 1_500; i++) {
      feeder.cycle(locksOf(i), { heldMs: 1_000, ...(exitCode && { exitCode }) });
      if (i % 400 > 0) continue;
      feeder.cycle("shop/deploy");
      feeder.cycle("shop/backup", { exitCode: 0 });
      write();
    }

    expect(readAll(journal, under("shop/")).gaps).toMatchObject([{ reason: "rotated-short" }]);
    for (const name of ["shop/deploy", "shop/backup"])
      expect(readAll(journal, named(name))).toMatchObject({ records: { length: 4 }, gaps: [] });
  });

  it("keeps a job run even if the quiet names fill the journal", () => {
    const { journal, feeder, write } = start(131_072);
    const claimId = feeder.cycle("backup", { exitCode: 0 });
    for (let i = 0; i < 600; i++) feeder.cycle(`${wordOf(i)}/lock`);
    write();

    expect(readAll(journal, named("backup"))).toMatchObject({
      records: [{ claimId }],
      gaps: [{ reason: "rotated" }],
    });
  });

  it("gives each stream its reserve, and an equal share of the rest", () => {
    const segments = new Segments([], 1, 32_000);
    const streams: readonly Stream[] = [
      { lane: "main", isJobs: true },
      { lane: "main" },
      { lane: "hours" },
      { lane: "minutes" },
      { lane: "short", names: "=a" },
    ];
    for (const stream of streams)
      for (let i = 1; i <= 20; i++)
        segments.append(stream, ["x".repeat(995)], { position: [i, 0], fromWallMs: 0, toWallMs: 0 });

    segments.rotate(2_000);

    const newest = (count: number) => Array.from({ length: count }, (_, i) => 21 - count + i);
    expect(segments.all.map(({ stored }) => stored.last[0])).toEqual([10, 10, 6, 2, 2].flatMap(newest));
  });
});

describe("a consumer", () => {
  it("gets its own stream once its allowance is spent, until eight have one", () => {
    const consumers = new Consumers("claims", 4_096 * 10_000);
    const owners = [..."abcdefghij"].map((name) => {
      consumers.charge(`=${name}`, 9_999);
      expect(consumers.streamOf(`=${name}`)).toEqual({ lane: "main" });
      consumers.charge(`=${name}`, 1);
      return consumers.streamOf(`=${name}`).names;
    });

    expect(owners.join(" ")).toBe("=a =b =c =d =e =f =g =h ^ ^");
  });

  it("is forgotten when there are too many, unless it is among the largest", () => {
    const consumers = new Consumers("claims", 4_096 * 10_000);
    consumers.charge("=small", 1);
    consumers.charge("=large", 100);
    for (let i = 0; i < 8_192; i++) consumers.charge(`=${wordOf(i)}`, 2);
    for (const name of ["=small", "=large"] as const) consumers.charge(name, 9_999);

    expect([consumers.streamOf("=small").names, consumers.streamOf("=large").names]).toEqual([
      undefined,
      "=large",
    ]);
  });

  it.each([
    [["a/1", "a/2"], "~a/*"],
    [["a/b/c/x", "a/b/d/x"], "+a/b/"],
    [["a/x", "b/x"], "+"],
  ])("of %j is %s", (names, consumer) => expect(consumerOf(locks(...names))).toBe(consumer));
});

describe("sampling", () => {
  /** Seven records use up the allowance. */
  function withBusyLock() {
    const started = start(8_000_000);
    for (let i = 0; i < 700; i++) started.feeder.cycle("busy");
    return started;
  }

  it("counts a busy lock's short claims beyond 600 a minute, and records another lock's", () => {
    const { journal, feeder } = withBusyLock();
    const claimId = feeder.cycle("demo");

    expect(readAll(journal, named("busy"))).toMatchObject({
      records: { length: 607 },
      omitted: 93,
      mayOmitMore: false,
    });
    expect(readAll(journal, named("demo"))).toMatchObject({ records: [{ claimId }], omitted: 0 });
    expect(readAll(journal, { sinceWallMs: feeder.state.wallMs + 1 }).omitted).toBe(0);
  });

  it("spares long claims and timeouts", () => {
    const { journal, feeder } = withBusyLock();
    feeder.cycle("busy", { heldMs: 999 });
    const long = feeder.acquire("busy");
    feeder.acquire("busy", { waitMs: 1 });
    feeder.pass(1_000);
    feeder.release(long);

    expect(readAll(journal)).toMatchObject({ records: { length: 609 }, omitted: 94 });
  });

  it.each([
    ["a sample every minute", 60_000, 193],
    ["an allowance every day", 86_400_000, 186],
  ])("grants %s", (_, ms, omitted) => {
    const { journal, feeder } = withBusyLock();
    feeder.pass(ms);
    for (let i = 0; i < 700; i++) feeder.cycle("busy");

    expect(readAll(journal).omitted).toBe(omitted);
  });

  it("reports omissions on more names than it can count, but only for that group", () => {
    const { journal, feeder } = start();
    for (let i = 0; i < 1_000; i++) feeder.cycle(`shop/${i}`);

    expect(readAll(journal)).toMatchObject({ omitted: 200, mayOmitMore: true });
    expect(readAll(journal, named("shop/demo"))).toMatchObject({ omitted: 0, mayOmitMore: false });
  });
});

describe("a burst", () => {
  const wide = locks(...Array.from({ length: 32 }, (_, i) => `index/${i}`.padEnd(500, "x")));

  it("starts writes without waiting for the timer", () => {
    const { folder, feeder } = start(100_000_000);
    const burst = (count: number): void => {
      for (let i = 0; i < count; i++) feeder.cycle(wide);
      folder.settle();
    };

    burst(50);
    expect(folder.stored.revision).toBe(0);
    burst(80);
    expect(folder.stored.revision).toBe(feeder.state.revision);
  });

  it("that has used up the write buffer drops a minute's totals, and records up to when", () => {
    const segments = new Segments([], 1, 1_000_000);
    const recorder = new Recorder(segments, emptyManifest("test"), 1_000_000);
    recorder.blocks.minute.rowOf("=deploy").lastEndedMs = epochMs;
    segments.unwrittenBytes = 12 * 1_048_576;

    recorder.blocks.endMinute(7, false);

    expect([segments.all, recorder.countedAfter]).toEqual([[], { revision: 7, wallMs: epochMs }]);
  });

  it("on a stuck disk costs only its own records, and none of its totals", () => {
    const { journal, feeder } = start(100_000_000);
    journal.maybeFlush();
    for (let i = 0; i < 520; i++) feeder.cycle(wide);
    const claimId = feeder.cycle("deploy");

    const { records, gaps } = readAll(journal, { fence: 620 });
    const summary = summaryOf(journal, under("index/"));

    expect([records, gaps.at(-1)]).toMatchObject([
      [],
      { reason: "overload", throughRevision: feeder.state.revision - 2 },
    ]);
    expect(readAll(journal, named("deploy"))).toMatchObject({ records: [{ claimId }], gaps: [] });
    expect([new Set(Object.values(columnOf(summary))), summary.gaps]).toEqual([new Set([520]), []]);
  });
});

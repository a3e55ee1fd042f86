import { describe, expect, it } from "vitest";
import * as checks from "./check-ledger.ts";
import { compareHistory, compareJobs, compareStatistics } from "./check-reports.ts";
import { Ledger } from "./ledger.ts";
import { findGrowth } from "./resources.ts";

/** `1 once` starts the instance `1` and sends it task 1. Tasks use one name, except with `other`. A line takes one second. */
function ledgerOf(script: string) {
  const ledger = new Ledger();
  let ms = 0;
  const add = (line: object) => ledger.add(JSON.stringify({ ...line, ms: (ms += 1_000) }));
  for (const line of script.split("; ")) {
    const [id = "", word = "", ending] = line.split(" ");
    if (id === "later") ms += 60_000;
    if (id === "later") add({ kind: "tick" });
    else if (id === "event") add({ kind: "event", id: 0, name: ending ?? "fault", impact: word });
    else if (id === "healed") add({ kind: "event-ended", id: 0 });
    else if (["stopping", "killed", "exited"].includes(word)) add({ kind: word, id });
    else if (["begin", "working", "end", "result"].includes(word)) ledger.add(line);
    else {
      add({ kind: "started", id, replica: id, token: "app" });
      add({
        kind: "task",
        id: Number(id),
        instance: id,
        spec: {
          form: word,
          name: ending === "other" ? "b" : "a",
          key: "k",
          workMs: 1,
          ending,
          isRole: word === "elect",
        },
      });
    }
  }
  return ledger;
}

const held = (form: string, id = 1, fence = id) => `${id} ${form}; ${id} begin ${fence}`;
const ran = (end: string, result: string, id = 1) =>
  `${held("once", id)}; ${id} end ${end}; ${id} result ${result}`;
const lostRole = `${held("elect")}; event losses; 1 end signaled; healed; 2 exclusive other; 2 begin 2`;

describe("the ledger's checks", () => {
  it.each([
    ["findConflicts", 0, `${held("exclusive")}; 1 end finished; ${held("exclusive", 2)}`],
    ["findConflicts", 0, `${held("exclusive")}; 1 exited; ${held("exclusive", 2)}`],
    ["findConflicts", 0, `${held("shared")}; ${held("shared", 2)}`],
    ["findConflicts", 0, `${held("once")}; 1 result lock-lost; ${held("once", 2)}`],
    ["findConflicts", 1, `${held("once")}; 1 result lock-lost; ${held("once", 2)}; 1 end finished`],
    ["findConflicts", 1, `${held("shared")}; ${held("exclusive", 2)}`],
    ["findConflicts", 1, `event losses; ${held("elect")}; ${held("elect", 2)}`],
    ["findConflicts", 1, `${held("once")}; 1 exited; ${held("once", 2)}; 1 end finished`],
    ["findConflicts", 1, `${held("permit")}; ${held("permit", 2)}; ${held("permit", 3)}`],
    ["findConflicts", 0, `${held("exclusive")}; 1 working; ${held("elect", 2)}; 1 result lock-lost`],
    ["findConflicts", 1, `${held("exclusive")}; 1 working; ${held("elect", 2)}; 1 working`],
    ["findStaleFences", 0, `1 shared; ${held("shared", 2)}; 1 begin 1`],
    ["findStaleFences", 1, `1 shared; ${held("shared", 2)}; 1 begin 2`],
    ["findStaleFences", 1, `1 exclusive; ${held("shared", 2)}; 1 begin 1`],
    ["findStaleFences", 1, `${held("permit", 1, 9)}; ${held("permit", 2)}`],
    ["findLosses", 0, `event losses; later; healed; ${ran("signaled", "lock-lost")}`],
    ["findLosses", 1, `event losses; healed; ${ran("signaled", "lock-lost")}`],
    ["findLosses", 1, `event losses; ${ran("signaled", "lock-lost")}; later; healed`],
    ["findLosses", 0, `${held("elect")}; 1 stopping; 1 end signaled`],
    ["findLosses", 1, `event losses; later; healed; later; ${ran("signaled", "lock-lost")}`],
    ["findLosses", 1, `event outages; later; ${ran("finished", "lock-lost")}`],
    ["findLosses", 1, `${held("once")}; 1 stopping; 1 end signaled`],
    ["findSlowRecoveries", 0, `event outages; healed; ${held("once")}`],
    ["findSlowRecoveries", 1, `event outages; healed; later; ${held("once")}`],
    ["findSlowRecoveries", 0, `${lostRole}; 1 begin 3`],
    ["findSlowRecoveries", 0, `${lostRole}; 1 killed`],
    ["findSlowRecoveries", 1, `${lostRole}; later; 1 begin 3`],
    ["findIdleKeys", 0, `${held("key")}; later; 1 end moved; ${held("key", 2)}`],
    ["findIdleKeys", 1, `${held("key")}; 1 end moved; later; ${held("key", 2)}`],
    ["findIdleKeys", 1, `${held("key")}; 1 killed; later; ${held("key", 2)}`],
    ["findIdleKeys", 0, `${held("key")}; event losses; 1 end signaled; later; healed; ${held("key", 2)}`],
    ["findIdleKeys", 1, `${held("key")}; event losses; 1 end signaled; healed; later; ${held("key", 2)}`],
    ["findRepeatedJobs", 0, `${ran("failed", "failed")}; ${held("once", 2)}`],
    ["findRepeatedJobs", 0, `${held("once")}; 1 end finished; 1 killed; ${held("once", 2)}`],
    ["findRepeatedJobs", 1, `event losses; ${ran("finished", "ok")}; ${held("once", 2)}`],
    ["findRepeatedJobs", 1, `${ran("finished", "not-recorded")}; ${held("once", 2)}`],
    ["findFalseSuccesses", 0, `${ran("finished", "ok")}; 2 once; 2 result ok`],
    ["findFalseSuccesses", 1, ran("signaled", "ok")],
    ["findFalseSuccesses", 1, `${ran("failed", "failed")}; 2 once; 2 result ok`],
    ["findErrors", 0, "1 once; 1 stopping; 1 result closed"],
    ["findErrors", 1, `${held("once")}; 1 stopping; 1 result closed`],
    ["findErrors", 1, "event timeouts; 1 once; 1 result unauthenticated"],
    ["findErrors", 1, "event timeouts; 1 once; 1 result unavailable"],
    ["findErrors", 0, "event outages; 1 once; 1 result unavailable"],
    ["findErrors", 1, "event outages; 1 once; 1 result unauthenticated"],
    ["findErrors", 1, held("once")],
    ["findErrors", 0, `${held("key")}; 1 stopping; 1 end moved; 1 result closed`],
    ["findErrors", 1, "event losses; 1 key; 1 result ok"],
    ["findStarvation", 0, `event none healthy; ${held("once")}`],
    ["findStarvation", 1, `${held("once")}; event none healthy; ${held("once", 2)}`],
  ] as const)("%s finds %i in: %s", (check, count, script) => {
    expect({ ...checks }[check](ledgerOf(script))).toHaveLength(count);
  });
});

describe("the comparisons with the ledger", () => {
  const ledger = ledgerOf(`${ran("finished", "ok")}; ${ran("failed", "failed", 2)}`);

  it("find missing, duplicate, invented and wrong history records", () => {
    const record = (fence: number, outcome: string) => ({
      fence,
      outcome,
      jobKey: "k",
      token: "app",
      resources: [{ lock: "a" }],
    });
    const [first, second] = [record(1, "succeeded"), record(2, "failed")];
    const compare = (items: object[], gaps: object[] = []) =>
      compareHistory(ledger, [{ items, gaps, omitted: 0 }] as never).join();

    expect(compare([first, second])).toBe("");
    expect(compare([first])).toContain("has no record");
    expect(compare([first], [{ to: "2030-01-01", reason: "rotated" }])).toContain("gaps hide 1 of 2");
    expect(compare([{ ...first, jobKey: "other" }, second])).toContain("ended as finished");
    expect(compare([first, second, second])).toContain("duplicate");
    expect(compare([first, second, record(3, "succeeded")])).toContain("no application ran");
    expect(compare([first, record(2, "succeeded")])).toContain("ended as failed");
  });

  /** Returns a ledger of `count` finished holds, at a fixed interval from the start of a minute. */
  function busyLedger(count: number, everyMs: number, event?: string): Ledger {
    const busy = new Ledger();
    const add = (ms: number, line: object) => busy.add(JSON.stringify({ ...line, ms: 605_000 + ms }));
    add(0, { kind: "started", id: "1", replica: "1", token: "app" });
    if (event !== undefined) {
      add(0, { kind: "event", id: 0, name: event, impact: "timeouts" });
      add(0, { kind: "event-ended", id: 0 });
    }
    for (let id = 0; id < count; id++) {
      add(id * everyMs, {
        kind: "task",
        id,
        instance: "1",
        spec: { form: "exclusive", name: "a", workMs: 1 },
      });
      for (const line of [`begin ${id}`, "end finished", "result ok"]) busy.add(`${id} ${line}`);
    }
    return busy;
  }

  it.each([
    ["all of a quiet minute", 100, 10, undefined, 100, false],
    ["one of 600 in a minute", 600, 10, undefined, 1, false],
    ["the 50 beyond 600 in a minute", 650, 10, undefined, 50, true],
    ["51 of 650 in a minute", 650, 10, undefined, 51, false],
    ["one of 650 in two minutes", 650, 150, undefined, 1, false],
    ["all of the minute of a flood", 100, 10, "flood", 100, true],
    ["all of the minute of another event", 100, 10, "member-down", 100, false],
    ["one of the minute after a flood", 100, 1_000, "flood", 1, false],
  ])("judge the omission of %s", (_, count, everyMs, event, omitted, isAllowed) => {
    const items = Array.from({ length: count - omitted }, (_item, fence) => ({
      fence,
      token: "app",
      resources: [{ lock: "a" }],
    }));

    const violations = compareHistory(busyLedger(count, everyMs, event), [
      { items, gaps: [], omitted },
    ] as never);

    expect(violations).toHaveLength(isAllowed ? 0 : 1);
  });

  it.each([
    ["snapshot", 90, true],
    ["snapshot", 89, false],
    ["snapshot", 0, false],
    // The newest 16 holds are too recent to have been rotated.
    ["rotated", 15, true],
    ["rotated", 14, false],
  ])("judge statistics in which a %s gap leaves %i of 100 holds", (reason, holds, isAllowed) => {
    const items = holds === 0 ? [] : [{ name: "a", holds }];
    const gaps = [{ to: "2030-01-01", reason }];

    expect(compareStatistics(busyLedger(100, 60_000), { items, gaps } as never)).toHaveLength(
      isAllowed ? 0 : 1,
    );
  });

  it("find a failure that is missing although a gap hides no hold", () => {
    const compare = (failures: number) =>
      compareStatistics(ledger, {
        items: [{ name: "a", holds: 2, failures }],
        gaps: [{ to: "2030-01-01", reason: "snapshot" }],
      } as never);

    expect([compare(1).length, compare(0).length]).toEqual([0, 1]);
  });

  it("find totals that are off by one", () => {
    const compare = (row: object) =>
      compareStatistics(ledger, { items: [{ name: "a", holds: 2, failures: 1, ...row }], gaps: [] } as never);

    expect(compare({})).toEqual([]);
    for (const row of [{ holds: 1 }, { holds: 3 }, { failures: 0 }, { failures: 2 }, { live: 1 }])
      expect(compare(row)).toHaveLength(1);
  });

  it("allow one unseen grant to a call that waited through an outage, and to no other", () => {
    const allowed = (between: string) => {
      const waited = ledgerOf(`1 exclusive; ${between}; 1 begin 1; 1 end finished; 1 result ok`);
      return [1, 2, 3].filter(
        (holds) =>
          compareStatistics(waited, { items: [{ name: "a", holds }], gaps: [] } as never).length === 0,
      );
    };

    expect(allowed("event outages; later; healed")).toEqual([1, 2]);
    expect(allowed("event outages; healed")).toEqual([1]);
    expect(allowed("event timeouts; later; healed")).toEqual([1]);
  });

  it("find a job with other runs or another state", () => {
    const runs = [{ outcome: "failed" }, { outcome: "succeeded" }];
    const compare = (job: object) =>
      compareJobs(ledger, { items: [{ name: "a", state: "failing", failures: 1, runs, ...job }] } as never);

    expect(compare({})).toEqual([]);
    for (const job of [
      { name: "b" },
      { state: "ok" },
      { state: "overdue" },
      { failures: 2 },
      { runs: runs.slice(1) },
    ])
      expect(compare(job)).toHaveLength(1);
  });
});

describe("findGrowth", () => {
  it.each(["memoryMiB", "threads", "descriptors", "diskMiB"])(
    "tells a leak of %s from a warm-up and from bursts",
    (field) => {
      const check = (valueAt: (second: number) => number) => {
        const samples = Array.from({ length: 7_200 }, (_, i) => ({
          memoryMiB: 1,
          threads: 1,
          descriptors: 1,
          diskMiB: 1,
          [field]: valueAt(i),
        }));
        return findGrowth(new Map([["go", samples]]));
      };

      expect(check((second) => Math.min(second, 300))).toEqual([]);
      expect(check((second) => (second % 100 < 90 ? 20 : second))).toEqual([]);
      expect(check((second) => 20 + second / 30)).toHaveLength(1);
    },
  );

  it.each([
    ["java", 130, 0],
    ["java-external", 900, 1],
    ["go", 130, 1],
  ])("judges the threads of %s that rise halfway through %i s", (name, length, count) => {
    const usage = { memoryMiB: 1, descriptors: 1, diskMiB: 1 };
    const samples = Array.from({ length }, (_, i) => ({ ...usage, threads: i < 0.55 * length ? 25 : 37 }));

    expect(findGrowth(new Map([[`${name} (process 1)`, samples]]))).toHaveLength(count);
  });
});

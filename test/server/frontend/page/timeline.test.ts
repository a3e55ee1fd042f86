import { describe, expect, it } from "vitest";
import type { HistoryClaimView, HistoryView } from "../../../../src/api/types.ts";
import { finishedBars, rowsOf } from "../../../../src/server/frontend/page/bars.ts";
import { hashOf, parseLocation } from "../../../../src/server/frontend/page/location.ts";
import { idleTable } from "../../../../src/server/frontend/page/locks.ts";
import { ticksOf } from "../../../../src/server/frontend/page/time-axis.ts";
import { type Timeline, timelineOf } from "../../../../src/server/frontend/page/timeline.ts";
import { htmlOf } from "../../../../src/server/frontend/page/vdom.ts";

const startMs = Date.parse("2027-01-31T02:00:00Z");
const at = (seconds: number): string => new Date(startMs + seconds * 1_000).toISOString();

/** The arguments are in seconds. */
function claim(requested: number, granted: number, ended: number, more: Partial<HistoryClaimView> = {}) {
  return {
    resources: [{ lock: "deploy", mode: "exclusive" }],
    label: "ann",
    requestedAt: at(requested),
    waitedMs: (granted - requested) * 1_000,
    fence: granted,
    heldSince: at(granted),
    heldMs: (ended - granted) * 1_000,
    endedAt: at(ended),
    reason: "released",
    claimId: `c${requested}`,
    sessionRef: "0123456789abcdef",
    revision: ended,
    ...more,
  } satisfies HistoryClaimView;
}

function render(history: Partial<HistoryView>, more: Partial<Timeline> = {}): string {
  return htmlOf(
    timelineOf({
      location: { kind: "lock", name: "deploy", range: { fromMs: startMs, toMs: startMs + 100_000 } },
      history: { node: "n1", revision: 1, at: at(100), items: [], omitted: 0, gaps: [], ...history },
      nowMs: startMs + 100_000,
      zone: "Europe/Berlin",
      selected: undefined,
      ...more,
    }),
  );
}

describe("the timeline", () => {
  it("draws a wait and its hold to scale, and describes them in the viewer's time zone", () => {
    const html = render({ items: [claim(10, 30, 80)] });

    expect(html).toContain('class="wait" x="10.000%" width="20.000%"');
    expect(html).toContain('class="hold" x="30.000%" width="50.000%"');
    expect(html).toContain(
      "Held for 50 s from 2027-01-31 03:00:30 after waiting 20 s, fencing token 30; released.",
    );
  });

  it("marks failed commands and losses", () => {
    const items = [
      claim(3, 3, 4, { reason: "revoked" }),
      claim(2, 2, 3, { exitCode: 1 }),
      claim(1, 1, 2, { exitCode: 0 }),
    ];

    expect(render({ items }).match(/(?<=class="bar )\w+/g)).toEqual(["ok", "failed", "lost"]);
  });

  it("draws a current holder from its recorded times, although an outage shortened its hold", () => {
    const live = [{ ...claim(50, 60, 65), state: "held" }] as const;

    expect(render({ live })).toMatch(
      /class="bar live".*class="wait" x="50.000%".*class="hold" x="60.000%" width="40.000%"/,
    );
  });

  it("links a relative period to a fixed one, and a fixed one to its neighbors", () => {
    const location = { kind: "lock", name: "deploy", range: { lastMs: 100_000 } } as const;

    expect(render({}, { location })).toContain(`range=${startMs}-${startMs + 100_000}">Link to this period`);
    expect(render({})).toContain(`range=${startMs - 100_000}-${startMs}">Earlier`);
  });

  it("says since when a node without a leader knows nothing", () => {
    expect(render({ completeUntil: at(40) })).toContain(
      "n1 may not know what happened after 2027-01-31 03:00:40",
    );
  });

  it("says what it does not show", () => {
    const gap = { reason: "snapshot", from: at(10), to: at(20), afterRevision: 1, throughRevision: 2 };

    const html = render({ items: [claim(30, 30, 40)], omitted: 1_200, cursor: "1.0", gaps: [gap] });

    expect(html).toContain('class="gap" x="10.000%" width="10.000%"');
    expect(html).toMatch(
      /There may be earlier ones.*1,200 short, uneventful claims.*n1 lacks claims that ended between/,
    );
  });

  it("puts overlapping claims on separate tracks", () => {
    const bars = [claim(0, 0, 10), claim(5, 10, 20), claim(12, 20, 30)].flatMap(finishedBars);

    expect(rowsOf(bars, ({ name }) => name, 20)[0]?.bars.map(({ track }) => track)).toEqual([0, 1, 0]);
  });

  it("has ticks at round local times, with the date at midnight", () => {
    const span = { fromMs: Date.parse("2027-01-30T12:00Z"), toMs: Date.parse("2027-01-31T02:00Z") };

    expect(ticksOf(span, "Asia/Kolkata").map(({ label }) => label)).toEqual([
      "18:00",
      "21:00",
      "01-31",
      "03:00",
      "06:00",
    ]);
  });

  it.each([
    { kind: "find", text: "" },
    { kind: "find", text: "a&range=5", cursor: "x&y", range: { lastMs: 1_000 } },
    { kind: "semaphore", name: "pool", range: { fromMs: 1, toMs: 2 } },
  ] as const)("has an address for %j", (location) => {
    expect(parseLocation(hashOf(location))).toEqual(location);
  });
});

describe("the idle names", () => {
  const lock = (name: string) =>
    ({ lock: name, state: "free", holders: [], queueLength: 0, revision: 1 }) as const;
  const namesIn = (content: object): readonly string[] | null => {
    const found = {
      kind: "names",
      items: [lock("m")],
      isAll: true,
      latest: [claim(0, 0, 1)],
      ...content,
    } as const;
    return htmlOf(idleTable(found, { kind: "find", text: "" }, "UTC")).match(/(?<=data-key=")\w+/g);
  };

  it("are those with a history or a note that are known not to be in use", () => {
    const noted = ["a", "m", "z"].map((name) => ({ ...lock(name), note: "done" }));

    expect(namesIn({ noted })).toEqual(["a", "deploy", "z"]);
    expect(namesIn({ noted, cursor: "m" })).toEqual(["a", "deploy"]);
  });
});

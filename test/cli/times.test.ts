import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { parseTime } from "../../src/cli/history/parse-time.ts";
import { boundsOf } from "../../src/cli/history/period.ts";
import { formatTime } from "../../src/cli/times.ts";

/** Noon in Berlin, on the day on which its clocks go forward. */
const nowMs = Date.parse("2027-03-28T10:00:00Z");

beforeEach(() => void vi.stubEnv("TZ", "Europe/Berlin"));
afterEach(() => void vi.unstubAllEnvs());

describe("parseTime", () => {
  it.each<readonly [string, string, number]>([
    ["now", "2027-03-28T10:00Z", 1],
    ["90m", "2027-03-28T08:30Z", 1],
    ["2d ago", "2027-03-26T10:00Z", 1],
    ["9:15", "2027-03-28T07:15Z", 60_000],
    ["23:00", "2027-03-27T22:00Z", 60_000],
    ["12am", "2027-03-27T23:00Z", 60_000],
    ["11:30 PM", "2027-03-27T22:30Z", 60_000],
    ["today", "2027-03-27T23:00Z", 23 * 3_600_000],
    ["Yesterday 23:00:05", "2027-03-27T22:00:05Z", 1_000],
    ["2027-01-31", "2027-01-30T23:00Z", 24 * 3_600_000],
    ["2027-01-31 02:30 UTC", "2027-01-31T02:30Z", 60_000],
    ["2027-01-31T02:30:00.250-05:00", "2027-01-31T07:30:00.250Z", 1],
    ...["2 hours ago", "-2h", "now-2h", "1h 60min ago", "1H60M", "120min"].map(
      (text) => [text, "2027-03-28T08:00Z", 1] as const,
    ),
    ["1w", "2027-03-21T10:00Z", 1],
    ["1y", "2026-03-28T10:00Z", 1],
    ["tomorrow", "2027-03-28T22:00Z", 24 * 3_600_000],
    ["3 Jan", "2027-01-02T23:00Z", 24 * 3_600_000],
    ["Dec  9 02:30:05", "2026-12-09T01:30:05Z", 1_000],
    ["01:00 -04:00", "2027-03-28T05:00Z", 60_000],
    ...[
      "@1801362605.25",
      "1801362605.250",
      "1801362605250",
      "2027-01-31T03:30:05,250000000+01",
      "2027-01-31 02:30:05.25 +0000 UTC",
    ].map((text) => [text, "2027-01-31T02:30:05.250Z", 1] as const),
    ...[
      "Sun Jan 31 03:30:05 CET 2027",
      "Sat Jan 30 09:30:05 PM EST 2027",
      "Sun 31 Jan 2027 02:30:05 AM UTC",
      "Sun 31 Jan 02:30:05 GMT 2027",
      "Sat Jan 30 23:30:05 -03 2027",
      "Sun, 31 Jan 2027 03:30:05 +0100",
      "Sun 2027-01-31 03:30:05 CET",
      "2027/01/31 03:30:05",
      "Jan 31 03:30:05",
    ].map((text) => [text, "2027-01-31T02:30:05Z", 1_000] as const),
  ])("reads %s", (text, from, lengthMs) => {
    expect(parseTime(text, nowMs)).toEqual({
      fromMs: Date.parse(from),
      toMs: Date.parse(from) + lengthMs - 1,
    });
  });

  it.each([
    ...["", "utc", "13pm", "last night", "-1h ago", "2 fortnights", "@99999999999999999999"].map((text) => [
      text,
      "must be a time",
    ]),
    ...["25:00", "2027-02-30", "2027-13-01"].map((text) => [text, "does not exist"]),
    ["12", "needs a unit"],
    ["1M", "months or minutes"],
    ["01/02/2027", "the day or the month"],
    ["01:00-04:00", "for a range"],
    ["02:30 CST", "ambiguous zone"],
    ["02:30 IST", "ambiguous zone"],
    ["02:30 Mars", "unknown zone"],
    ["Mon 2027-01-31", "wrong weekday"],
  ])("rejects %j", (text, cause) => expect(parseTime(text, nowMs)).toEqual(expect.stringContaining(cause)));

  it("reads an ambiguous zone as the local one", () => {
    vi.stubEnv("TZ", "America/Chicago");

    expect(parseTime("Jan 31 02:30 CST", nowMs)).toMatchObject({ fromMs: Date.parse("2027-01-31T08:30Z") });
  });
});

describe("boundsOf", () => {
  it.each([
    ["01:00", "17:00", "2027-03-28T15:00:59.999Z"],
    ["7d", "17:00", "2027-03-27T16:00:59.999Z"],
    ["Mar 1", "Jan 2", "2028-01-02T22:59:59.999Z"],
    ["Mar 1", "Mar 31", "2027-03-31T21:59:59.999Z"],
    ["2026-10-25 02:30", "2026-10-25 02:30", "2026-10-25T01:30:59.999Z"],
  ])("ends --since %s --until %s at %s", (since, until, end) =>
    expect(boundsOf({ since, until }, nowMs).until).toBe(end),
  );

  it.each([
    ["2026-10-25 02:30", "occurs twice"],
    ["02:30", "does not exist on 2027-03-28"],
  ])("rejects --at %s at a daylight saving change", (at, cause) =>
    expect(() => boundsOf({ at }, nowMs)).toThrow(cause),
  );
});

describe("formatTime", () => {
  it.each([
    ["UTC", "2027-01-31 02:30:05 UTC"],
    ["Asia/Kolkata", "2027-01-31 08:00:05 +05:30"],
    ["America/St_Johns", "2027-01-30 23:00:05 -03:30"],
  ])("names the zone in %s, in a form that can be pasted into an option", (zone, text) => {
    vi.stubEnv("TZ", zone);

    expect(formatTime("2027-01-31T02:30:05.900Z")).toBe(text);
    expect(parseTime(text, nowMs)).toMatchObject({ fromMs: Date.parse("2027-01-31T02:30:05Z") });
  });
});

import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { formatTime, parseTime } from "../../src/cli/times.ts";

/** Noon in Berlin, on the day on which its clocks go forward. */
const nowMs = Date.parse("2027-03-28T10:00:00Z");

beforeEach(() => void vi.stubEnv("TZ", "Europe/Berlin"));
afterEach(() => void vi.unstubAllEnvs());

describe("parseTime", () => {
  it.each([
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
  ])("reads %s", (text, from, lengthMs) => {
    expect(parseTime(text, nowMs)).toEqual({
      fromMs: Date.parse(from),
      toMs: Date.parse(from) + lengthMs - 1,
    });
  });

  it.each([
    "",
    "12",
    "1790000000",
    "utc",
    "25:00",
    "13pm",
    "2027-02-30",
    "2027-13-01",
    "31/01/2027",
    "last night",
  ])("rejects %j", (text) => expect(parseTime(text, nowMs)).toBeUndefined());
});

describe("formatTime", () => {
  it.each([
    ["UTC", "2027-01-31 02:30:05 UTC"],
    ["Asia/Kolkata", "2027-01-31 08:00:05 +05:30"],
    ["America/St_Johns", "2027-01-30 23:00:05 -03:30"],
  ])("names the zone in %s, in a form that can be pasted into an option", (zone, text) => {
    vi.stubEnv("TZ", zone);

    expect(formatTime("2027-01-31T02:30:05.900Z")).toBe(text);
    expect(parseTime(text, nowMs)?.fromMs).toBe(Date.parse("2027-01-31T02:30:05Z"));
  });
});

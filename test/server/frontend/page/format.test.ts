import { expect, it } from "vitest";
import { counted, duration, listed } from "../../../../src/diagnosis/format.ts";
import { hashOf, type PageLocation, parseLocation } from "../../../../src/server/frontend/page/location.ts";

const second = 1_000;
const minute = 60 * second;
const hour = 60 * minute;

it.each([
  [-3, "0 ms"],
  [812.4, "812 ms"],
  [3_456, "3.4 s"],
  [25 * second + 999, "25 s"],
  [minute, "1 min"],
  [3 * minute + 7 * second, "3 min 7 s"],
  [12 * minute + 7 * second, "12 min"],
  [hour + 30 * minute + 59 * second, "1 h 30 min"],
  [26 * hour, "1 d 2 h"],
  [400 * 24 * hour, "400 d"],
])("formats %d ms as %s", (ms, text) => {
  expect(duration(ms)).toBe(text);
});

it("the status page formats counts and lists in English", () => {
  expect([counted(1, "lock"), counted(0, "lock"), counted(1_234_567, "entry", "entries")]).toEqual([
    "1 lock",
    "0 locks",
    "1,234,567 entries",
  ]);
  expect([[], ["n1"], ["n1", "n2"], ["n1", "n2", "n3"]].map(listed)).toEqual([
    "",
    "n1",
    "n1 and n2",
    "n1, n2 and n3",
  ]);
});

it.each<PageLocation>([
  { kind: "overview" },
  { kind: "find", text: "orders/" },
  { kind: "lock", name: "a/b:c#d?e=f&g %41 🔒 <b>\n" },
  { kind: "semaphore", name: "db" },
  { kind: "session", ref: "0123456789abcdef" },
])("the status page location %j round-trips through the URL hash", (location) => {
  expect(parseLocation(hashOf(location))).toEqual(location);
});

it.each(["", "#", "#lock=", "#lock=%E0%A4", "#session=../../metrics", "#other=a"])(
  "the empty or invalid URL hash %j shows the overview",
  (hash) => {
    expect(parseLocation(hash)).toEqual({ kind: "overview" });
  },
);

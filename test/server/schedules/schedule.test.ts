/** Tests cron expressions, and the rules for a scheduled job's keys and deadline. */
import { describe, expect, it } from "vitest";
import { scheduleKeyOf } from "../../../src/server/schedules/schedule.ts";
import { ScheduledJob, scheduleOf } from "./scheduled-job.ts";

/** January 1, 2027 is a Friday. */
const at = (time: string) => Date.parse(`2027-01-${time}Z`);

describe("a schedule", () => {
  it.each([
    ["0 3 * * 0", "06T12:00", "2027-01-03T03:00"],
    ["0 3 * * 7", "06T12:00", "2027-01-03T03:00"],
    ["00\t03  * JAN Fri-SUN\r\n", "06T12:00", "2027-01-03T03:00"],
    ["0\u00a03 ? * Monday,tues", "06T12:00", "2027-01-05T03:00"],
    ["5-55/10 */2 * * *", "06T13:00", "2027-01-06T12:55"],
    ["*/90 * * * *", "06T13:40", "2027-01-06T13:00"],
    ["5-59/90 */48 * * 1-7/9", "06T13:40", "2027-01-04T00:05"],
    ["0 0 2 * mon", "03T12:00", "2027-01-02T00:00"],
    ["0 0 29 2 *", "03T12:00", "2024-02-29T00:00"],
    ["0 0 31 2 mon", "03T12:00", "2026-02-23T00:00"],
    ["@Daily", "06T00:00:00.000", "2027-01-06T00:00"],
    ["@daily", "06T23:59:00", "2027-01-07T00:00"],
    ["@daily", "06T23:58:59", "2027-01-06T00:00"],
    ["* * * * *", "06T12:00:53", "2027-01-06T12:00"],
    ["* * * * *", "06T12:00:54", "2027-01-06T12:01"],
  ])("%j, started on %s, runs for %s", (expression, time, key) => {
    expect(scheduleKeyOf(scheduleOf(expression).occurrenceAt(at(time)).wallMs)).toBe(`${key}:00Z`);
  });

  // In Berlin, 02:23 is skipped on March 28, and repeated on October 31.
  it.each([
    ["23 0-23/2 * * *", "03-28T01:00", "03-28T01:00"],
    ["23 0-23/2 * * *", "10-31T01:23", "10-31T00:23"],
    ["23 */2 * * *", "03-28T01:00", "03-27T23:23"],
    ["23 */2 * * *", "10-31T01:23", "10-31T01:23"],
  ])("%j, started at a clock change on %s, runs for %s", (expression, time, key) => {
    const { wallMs } = scheduleOf(expression, "Europe/Berlin").occurrenceAt(Date.parse(`2027-${time}Z`));

    expect(scheduleKeyOf(wallMs)).toBe(`2027-${key}:00Z`);
  });

  it.each([
    ["", "five fields"],
    ["0 0 3 * * *", "but has 6"],
    ["0 3 * * * root /opt/backup", "the user and the command"],
    ["CRON_TZ=UTC 0 3 * * *", "time zone"],
    ["@reboot", "no fixed times"],
    ["0 24 * * *", "hour"],
    ["*/0 * * * *", "invalid"],
    ["0 3 L * *", '"l"'],
    ["0 3 * * mon–fri", "–"],
    ["0 3 */2 * 1", "ambiguous"],
    ["0 0 30,31 2 *", "never fires"],
    [`${"1,".repeat(200)}1 * * * *`, "256"],
  ])("%j is rejected with %j", (expression, message) => {
    expect(() => scheduleOf(expression)).toThrow(message);
  });

  it("has one name for each time zone", () => {
    expect(["Etc/UTC", " europe/berlin\r"].map((zone) => scheduleOf("@daily", zone).timeZone)).toEqual([
      "UTC",
      "Europe/Berlin",
    ]);
    expect(() => scheduleOf("@daily", "+01:00")).toThrow("IANA");
  });
});

describe("a scheduled job", () => {
  const [daily, hourly] = [scheduleOf("@daily"), scheduleOf("@hourly")];

  it("skips a time before its last success, and a rerun of it does not move the deadline", () => {
    const job = new ScheduledJob();
    const wallMs = at("03T00:00");
    job.run(daily, wallMs);

    const keys = [false, true].map((isRerun) => job.run(daily, at("02T00:00"), { wallMs, isRerun }));

    expect([keys, job.stateAt(at("04T00:20"))]).toEqual([[undefined, "2027-01-02T00:00:00Z"], "ok"]);
  });

  it("runs once per key without a record", () => {
    const job = new ScheduledJob();

    const keys = [1, 2].map(() => job.run(daily, at("02T00:00"), { jobsMax: 0 }));

    expect([keys, job.stateAt(0)]).toEqual([["2027-01-02T00:00:00Z", undefined], undefined]);
  });

  it("takes its deadline from a changed schedule, but not from a run that is not due", () => {
    const job = new ScheduledJob();
    job.run(hourly, at("02T10:00"));

    expect([job.run(daily, at("02T10:30")), job.stateAt(at("02T11:21"))]).toEqual([undefined, "overdue"]);
    job.run(daily, at("02T10:30"), { isRerun: true });

    expect([at("03T00:20"), at("03T00:21")].map((ms) => job.stateAt(ms))).toEqual(["ok", "overdue"]);
  });

  it("is neither silenced nor suppressed by a success that a wrong clock has recorded", () => {
    const job = new ScheduledJob();
    job.run(daily, at("30T00:00"));
    const now = at("02T00:00");

    expect([job.stateAt(now), job.run(daily, now), job.stateAt(now)]).toEqual([
      "overdue",
      "2027-01-02T00:00:00Z",
      "ok",
    ]);
  });
});

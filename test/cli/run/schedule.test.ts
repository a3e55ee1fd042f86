/** Tests the default time zone and the warnings of `holdfast run --schedule`. */
import { afterEach, expect, test, vi } from "vitest";
import { processHost } from "../../../src/cli/run/host.ts";
import type { RunOptions } from "../../../src/cli/run/plan.ts";
import { scheduledRunOf } from "../../../src/cli/run/schedule.ts";
import { runToEnd, VirtualRun } from "../../support/virtual/run.ts";
import { createWorld } from "../../support/virtual/world.ts";
import { run } from "../process.ts";

afterEach(() => void vi.unstubAllEnvs());

async function zoneWith(variable: string, options: Partial<RunOptions> = {}): Promise<string | undefined> {
  vi.stubEnv("TZ", variable);
  return (await scheduledRunOf({ schedule: "0 3 * * *", ...options } as RunOptions, processHost))?.schedule
    .timeZone;
}

test.each(["CET-1CEST", "CET-1CEST,M3.5.0,M10.5.0/3", "<+03>-3"])(
  "TZ=%s requires --time-zone",
  async (rule) => {
    await expect(zoneWith(rule)).rejects.toThrow("this host's time zone is unknown, so --time-zone");
    expect(await zoneWith(rule, { timeZone: "Europe/Paris" })).toBe("Europe/Paris");
  },
);

test.each([
  [":Europe/Berlin", "Europe/Berlin"],
  ["Europe/Berlin\r", "Europe/Berlin"],
  [":/usr/share/zoneinfo/Europe/Berlin", "Europe/Berlin"],
  [":posix/Etc/GMT-10", "Etc/GMT-10"],
])("TZ=%s names %s", async (variable, zone) => {
  expect(await zoneWith(variable)).toBe(zone);
});

test("TZ=:/etc/localtime names the system's zone, and still reaches the command", async () => {
  vi.stubEnv("TZ", undefined);
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();

  expect([await zoneWith(":/etc/localtime"), process.env["TZ"]]).toEqual([timeZone, ":/etc/localtime"]);
});

test("values from a CRLF environment file are accepted", async () => {
  const args = ["run", "a", "--max-hold", "2h\r", "--rerun", "--", "true"];

  const { stderr } = await run(args, { environment: { HOLDFAST_OUTPUT: "json\r", HOLDFAST_CA: "\r" } });

  // The command got as far as the one real mistake.
  expect(JSON.parse(stderr)).toMatchObject({ event: "failed", code: "usage" });
});

const warningCodes: readonly unknown[] = [
  "zone-mismatch",
  "ambiguous-zone",
  "late-start",
  "schedule-changed",
];
const berlin = "Europe/Berlin";

// Every run starts at 00:00 UTC, which is 01:00 in Berlin. Node.js reports UTC.
test.each([
  ["a mounted /etc/localtime", "'0 1 * * *'", {}, "+0100", ["zone-mismatch", "late-start"]],
  ["CRON_TZ", "'0 1 * * *'", { CRON_TZ: berlin }, "+0000", ["zone-mismatch", "late-start"]],
  ["a TZ that cron ignores", "@daily", { TZ: berlin }, "+0000", ["zone-mismatch"]],
  ["a wrong explicit zone", "'0 1 * * *' --time-zone UTC", {}, "+0100", ["late-start"]],
  ["an abbreviation", "'0 6 * * *' --time-zone BST", {}, "+0000", ["ambiguous-zone"]],
  ["the system's zone", "@daily", {}, "+0000", []],
  ["a TZ that the scheduler obeys", "'0 1 * * *'", { TZ: berlin }, "+0000", []],
  ["a CRON_TZ with the same offset", "@daily", { CRON_TZ: "Europe/London" }, "+0000", []],
  ["a zone that does not matter", "'*/5 * * * *'", { CRON_TZ: berlin }, "+0100", []],
  ["a correct explicit zone", `'0 1 * * *' --time-zone ${berlin}`, {}, "+0000", []],
  ["--rerun", "'0 1 * * *' --rerun", {}, "+0000", []],
])(
  "a first run with %s executes, with the right warnings",
  async (_, schedule, environment, utcOffset, codes) => {
    vi.stubEnv("TZ", "UTC");

    const first = await runToEnd(await createWorld(), `run a --max-hold 2h --schedule ${schedule}`, {
      environment,
      utcOffset,
    });

    expect(first.eventNames.filter((name) => warningCodes.includes(name))).toEqual(codes);
    expect([first.exitCode, first.commands.length]).toEqual([0, 1]);
  },
);

test("a run that another expression's success skips names both mistakes, and their remedies", async () => {
  const world = await createWorld();
  await runToEnd(world, `run a --schedule '0 1 * * *' --time-zone ${berlin}`);

  const weekly = new VirtualRun(world, `run a --schedule '0 1 * * 0' --time-zone ${berlin}`);

  expect([await world.until(weekly.ended), weekly.commands]).toEqual([0, []]);
  expect(weekly.stderr.replace(`${process.versions["tz"]}`, "VERSION")).toMatchInlineSnapshot(`
    "holdfast: warning: the schedule of a has changed from '0 1 * * *' in Europe/Berlin to '0 1 * * 0' in Europe/Berlin. This run is skipped, because a success under the old schedule counts for it. Use the same on every host. If these are two crontab lines, give each its own name, and let them share a second lock (--also).
    holdfast: warning: a started at 2020-01-01 01:00 in Europe/Berlin, long after its last scheduled time, 2019-12-29 01:00. It is skipped, because 2019-12-29T00:00:00Z is done. If the scheduler started it on time, give Holdfast the scheduler's expression and time zone. If the zone is right but that local time is wrong, update the nodes' time zone rules (the leader has VERSION).
    "
  `);
});

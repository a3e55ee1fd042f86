/** Tests that a run with `--schedule` exits with 0 without running only if it is a duplicate. */
import { existsSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { readZoneRules } from "../../../src/cli/run/system-zone.ts";
import { runToEnd, VirtualRun } from "../../support/virtual/run.ts";
import { createWorld, type World } from "../../support/virtual/world.ts";
import { run } from "../process.ts";

test("values from a CRLF environment file are accepted", async () => {
  const args = ["run", "a", "--max-hold", "2h\r", "--rerun", "--", "true"];

  const { stderr } = await run(args, { environment: { HOLDFAST_OUTPUT: "json\r", HOLDFAST_CA: "\r" } });

  // The command got as far as the one real mistake.
  expect(JSON.parse(stderr)).toMatchObject({ event: "failed", code: "usage" });
});

// The virtual clock starts on a Wednesday at 00:00 UTC, which is 01:00 in Berlin.
const berlin = "--time-zone Europe/Berlin";
const resultOf = ({ exitCode, commands }: VirtualRun) => [
  exitCode,
  commands.length > 0 ? "ran" : "did not run",
];

test.each([
  ["the right zone", `'0 1 * * *' ${berlin}`, []],
  ["a wrong zone", "'0 1 * * *' --time-zone UTC", ["late-start"]],
  ["--rerun", "'0 1 * * *' --time-zone UTC --rerun", []],
])("a first run with %s executes, with the right warnings", async (_, schedule, codes) => {
  const first = await runToEnd(await createWorld(), `run a --max-hold 2h --schedule ${schedule}`);

  expect(first.eventNames.filter((name) => name === "late-start")).toEqual(codes);
  expect(resultOf(first)).toEqual([0, "ran"]);
});

test.each([
  ["a new job without a zone", "--schedule @daily"],
  ["an ambiguous zone", "--schedule @daily --time-zone BST"],
  ["an unexpanded command", "--once $(date)"],
  ["an unexpanded variable", "--once ${DAY}"],
])("%s is a usage error, before the lock is requested", async (_, options) => {
  const rejected = await runToEnd(await createWorld(), `run a ${options}`);

  expect([...resultOf(rejected), rejected.sent("POST claims")]).toEqual([64, "did not run", []]);
});

describe("without --time-zone, a known job", () => {
  test("keeps its stored zone, and skips a punctual duplicate", async () => {
    const world = await createWorld();
    await runToEnd(world, `run a --schedule '0 1 * * *' ${berlin}`, { exitCode: 1 });

    const retry = await runToEnd(world, "run a --schedule '0 1 * * *'");
    const spare = await runToEnd(world, "run a --schedule '0 1 * * *'");

    expect(retry.command.launch.environment["HOLDFAST_SCHEDULED_AT"]).toBe("2020-01-01T00:00:00Z");
    expect(resultOf(spare)).toEqual([0, "did not run"]);
  });

  test("fails instead of skipping a late start, which a run with the zone skips", async () => {
    const world = await createWorld();
    await runToEnd(world, "run a --schedule '0 9 * * *' --time-zone UTC");

    const defaulted = await runToEnd(world, "run a --schedule '0 9 * * *'");
    const catchUp = await runToEnd(world, "run a --schedule '0 9 * * *' --time-zone UTC");

    expect([defaulted, catchUp].map(resultOf)).toEqual([
      [64, "did not run"],
      [0, "did not run"],
    ]);
  });
});

test("a second schedule under one name fails, and leaves the job's schedule alone", async () => {
  const world = await createWorld();
  await runToEnd(world, `run a --schedule '0 1 * * *' ${berlin}`);
  const before = await world.job("a");

  const weekly = new VirtualRun(world, `run a --schedule '0 1 * * 3' ${berlin} --due-within 2d`);
  await world.until(weekly.ended);

  expect([...resultOf(weekly), await world.job("a")]).toEqual([64, "did not run", before]);
  expect(weekly.stderr).toMatchInlineSnapshot(`
    "holdfast: --schedule is '0 1 * * 3' in Europe/Berlin, but a has already succeeded for this time as '0 1 * * *' in Europe/Berlin. Use the same schedule on every host. If these are two crontab lines, give each its own name, and let them share a second lock (--also).
    "
  `);
});

test("a delayed run is not skipped for another schedule's success, although its own is stored again", async () => {
  const world = await createWorld();
  const line = "run a --schedule '* * * * *' --time-zone UTC";
  const delayed = new VirtualRun(world, line);
  delayed.signal("SIGSTOP");
  await runToEnd(world, "run a --schedule @hourly --time-zone UTC");
  await world.advance(60_000);
  await runToEnd(world, line);

  delayed.signal("SIGCONT");
  await world.until(delayed.ended);

  expect([delayed, await runToEnd(world, line)].map(resultOf)).toEqual([
    [64, "did not run"],
    [0, "did not run"],
  ]);
});

test("a skipped run warns of a late start even within --due-within", async () => {
  const world = await createWorld();
  const line = "run a --schedule '0,30 23 * * *' --time-zone UTC --max-hold 2h";

  const runs = [await runToEnd(world, line), await runToEnd(world, line)];

  expect(runs.map(({ eventNames }) => eventNames.includes("late-start"))).toEqual([false, true]);
});

describe("a host whose zone rules differ from the leader's", () => {
  test.each(["2999a", "2001a", undefined])("fails before the grant, with the rules %s", async (version) => {
    const systemZoneRules = { utcOffsetSeconds: 7_200, ...(version && { timeZoneRules: version }) };

    const early = await runToEnd(await createWorld(), `run a --schedule '0 2 * * *' ${berlin}`, {
      systemZoneRules,
    });

    expect([...resultOf(early), early.eventNames]).toEqual([64, "did not run", ["failed"]]);
    const advice = { "2999a": "The leader is outdated", "2001a": "This host is outdated" }[version ?? ""];
    expect(early.event("failed")?.["detail"]).toContain(advice ?? "whichever is outdated");
  });

  test("is recognized by the system's own rules, if it has any for the zone", async () => {
    const summerMs = Date.UTC(2020, 6);
    const offset = existsSync("/usr/share/zoneinfo/America/St_Johns") ? -9_000 : undefined;

    expect((await readZoneRules("America/St_Johns", summerMs))?.utcOffsetSeconds).toBe(offset);
    expect(await readZoneRules("Mars/Olympus", summerMs)).toBeUndefined();
  });
});

describe("behind a stuck run", () => {
  const line = "run a --schedule '* * * * *' --time-zone UTC";

  /** Two hosts start the job every minute. */
  async function startEveryMinute(world: World, minutes: number): Promise<VirtualRun[][]> {
    const runs: VirtualRun[][] = [];
    for (let minute = 0; minute < minutes; minute++) {
      const first = new VirtualRun(world, line, minute === 0 ? {} : { workMs: 10 });
      await world.advance(1_000);
      runs.push([first, new VirtualRun(world, line, { workMs: 10 })]);
      await world.advance(minute < minutes - 1 ? 59_000 : 1_000);
    }
    return runs;
  }

  test("only its spare and the newest runs keep waiting, and the job counts the others", async () => {
    const world = await createWorld();
    const runs = await startEveryMinute(world, 4);
    expect((await world.lock("a")).queueLength).toBe(3);

    runs[0]?.[0]?.command.exit(0);
    await world.until(Promise.all(runs.flat().map(({ ended }) => ended)));

    expect(runs.map((both) => both.map((one) => resultOf(one).join(" ")))).toEqual([
      ["0 ran", "0 did not run"],
      ["75 did not run", "75 did not run"],
      ["75 did not run", "75 did not run"],
      ["0 ran", "0 did not run"],
    ]);
    expect((await world.job("a"))?.schedule).toMatchObject({
      superseded: 2,
      supersededKey: "2020-01-01T00:02:00Z",
    });
  });

  test("a run that requests its lock after a later time has succeeded fails as superseded", async () => {
    const world = await createWorld();
    const slow = new VirtualRun(world, line);
    slow.signal("SIGSTOP");
    await world.advance(60_000);
    await runToEnd(world, line);

    slow.signal("SIGCONT");
    await world.until(slow.ended);

    expect(resultOf(slow)).toEqual([75, "did not run"]);
    expect((await world.job("a"))?.schedule?.superseded).toBe(1);
  });
});

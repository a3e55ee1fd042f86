/** Tests in virtual time how `holdfast run` records, reports and releases after its command has exited. */
import { beforeEach, describe, expect, it } from "vitest";
import { runToEnd, startRun, VirtualRun } from "../../support/virtual/run.ts";
import { createWorld, failing, type World } from "../../support/virtual/world.ts";

let world: World;

beforeEach(async () => {
  world = await createWorld();
});

const unavailable = { status: 503, body: { code: "unavailable" } };

describe("leftover processes", () => {
  it("keep the lock, and are eventually named", async () => {
    const run = new VirtualRun(world, "run a", { workMs: 100, exitCode: 3, leftoverMs: 12_000 });

    expect(await world.until(run.ended)).toBe(3);
    expect(run.sent("DELETE claims")[0]?.atMs).toBeGreaterThanOrEqual(run.command.span.endMs);
    expect(run.stderr).toMatchInlineSnapshot(`
      "holdfast: the command exited 10s ago, but a is still held because it left processes running in the background: process 1073741824 (unknown). To release it, run: kill 1073741824
      "
    `);
  });

  it("are killed and noticed before --max-hold ends the hold", async () => {
    const run = await runToEnd(world, "run a --leftovers terminate --max-hold 3s", { leftoverMs: Infinity });

    expect([run.exitCode, run.eventNames.slice(-2)]).toEqual([0, ["killed", "released"]]);
  });

  it("are killed after a loss, even with --leftovers ignore", async () => {
    const run = await startRun(world, "run a --leftovers ignore", { leftoverMs: Infinity });

    await world.revoke("a");

    expect([await world.until(run.ended), run.command.isGone()]).toEqual([90, true]);
  });
});

describe("a job's record", () => {
  it.each(["--once monday", "--overdue-after 1h"])(
    "is retried with %s for many TTLs while the hold is valid",
    async (flags) => {
      const kind = "report";
      const run = await startRun(world, `run a --as ci --ttl 6s ${flags}`, {
        workMs: 100,
        faults: failing(kind, unavailable),
      });
      await world.advance(30_000);
      const { length } = run.sent(kind);

      run.faults = undefined;

      expect([await world.until(run.ended), run.sent(kind).length]).toEqual([0, length + 1]);
    },
  );

  it("counts as its attempt's success, even if the run dies before the release", async () => {
    const run = await startRun(world, "run a --schedule @daily --time-zone UTC --ttl 6s", {
      workMs: 100,
      faults: failing("DELETE claims", "undelivered"),
    });
    await world.advance(1_000);

    run.signal("SIGKILL");
    await world.advance(12_000);

    expect(await world.job("a")).toMatchObject({ lastOutcome: "succeeded" });
    expect(run.records[0]?.body).toHaveProperty("attemptId", run.sent("start-attempt")[0]?.body["attemptId"]);
  });

  it("is written after an outage that outlasts the lease", async () => {
    const run = await startRun(world, "run a --once monday --timeout 30s", { workMs: 1_000 });

    world.restart(25_000);

    expect(await world.until(run.ended)).toBe(0);
    expect((await runToEnd(world, "run a --once monday -n")).eventNames).toContain("skipped");
  });

  it("fails without a report of lost work if no node responds until the lease expires", async () => {
    const run = await startRun(world, "run a --once monday --timeout 3s", { workMs: 1_000 });

    run.machine.isPartitioned = true;

    expect(await world.until(run.ended)).toBe(69);
    expect(run.eventNames.filter((name) => name !== "releasing")).toEqual([
      "acquired",
      "started",
      "exited",
      "unnoted",
      "unreleased",
    ]);
  });

  it("is not retried if it exceeds the cluster's size limit", async () => {
    const body = { code: "invalid", detail: "/jobKey must be at most 5 bytes" };

    const run = await runToEnd(world, "run a --once monday", {
      faults: failing("report", { status: 422, body }),
    });

    expect([run.exitCode, run.records.length]).toEqual([69, 1]);
    expect(run.event("unnoted")?.["text"]).toContain(body.detail);
  });

  it("is not written for a command that fails, or exits with 0 after a stop signal", async () => {
    const failed = await runToEnd(world, "run a --once monday", { exitCode: 3 });
    const stopped = await startRun(world, "run a --once monday", { stopMs: 100 });

    stopped.signal("SIGTERM");

    expect([failed.exitCode, await world.until(stopped.ended)]).toEqual([3, 143]);
    expect((await runToEnd(world, "run a --once monday")).commands).toHaveLength(1);
  });
});

describe("a release", () => {
  it.each([
    [503, "unavailable"],
    [500, "internal"],
    [401, "unauthenticated"],
    [403, "forbidden"],
  ])("is retried after %d %s", async (status, code) => {
    const run = await runToEnd(world, "run a", {
      exitCode: 3,
      faults: failing("DELETE claims", { status, body: { code } }, 2),
    });

    expect([run.exitCode, run.sent("DELETE claims").length, run.eventNames.at(-1)]).toEqual([
      3,
      3,
      "released",
    ]);
  });

  it("continues briefly after a signal, so that the lock avoids lock-delay", async () => {
    const run = await startRun(world, "run a", {
      workMs: 100,
      exitCode: 3,
      faults: failing("DELETE claims", { requestDelayMs: 500 }),
    });
    await world.waitFor(() => run.sent("DELETE claims").length);

    run.signal("SIGTERM");

    expect([await world.until(run.ended), run.eventNames.at(-1)]).toEqual([3, "released"]);
  });

  it("is given up a second after a signal", async () => {
    const run = await startRun(world, "run a", {
      workMs: 100,
      faults: failing("DELETE claims", "undelivered"),
    });
    await world.advance(500);

    run.signal("SIGTERM");
    await world.advance(1_100);

    expect([run.exitCode, run.eventNames.at(-1)]).toEqual([0, "unreleased"]);
  });

  it("leaves the session open if it may have a nested run's claim", async () => {
    const run = await runToEnd(world, "run a", { faults: failing("GET sessions", unavailable) });

    expect([run.exitCode, run.sent("DELETE sessions")]).toEqual([0, []]);
  });
});

describe("if its stderr is blocked, a run", () => {
  async function runBlocked(): Promise<VirtualRun> {
    await startRun(world, "run a", { workMs: 12_000 });
    const run = new VirtualRun(world, "run a --json", { workMs: 100, exitCode: 3 });
    run.stderrStream.cork();
    run.stderrStream.write("\n".repeat(100_000));
    await world.advance(20_000);
    expect([run.exitCode, run.commands.length, (await world.lock("a")).state]).toEqual([
      undefined,
      1,
      "free",
    ]);
    return run;
  }

  it("releases its lock, drops only reminders, and waits for the reader", async () => {
    const run = await runBlocked();

    run.stderrStream.uncork();

    expect([await world.until(run.ended), run.eventNames]).toEqual([
      3,
      ["acquired", "started", "exited", "released"],
    ]);
  });

  it("stops waiting for the reader after a signal", async () => {
    const run = await runBlocked();

    run.signal("SIGTERM");

    expect([await world.until(run.ended), run.stderr]).toEqual([3, ""]);
  });
});

it.each(["", "--once monday", "--as ci"])(
  "a run with %j exits with 90 if its hold turns out to have ended",
  async (flags) => {
    const run = await startRun(world, `run a ${flags}`);
    await world.revoke("a");

    run.command.exit();

    expect(await world.until(run.ended)).toBe(90);
    expect(run.events.at(-1)).toMatchObject({ event: "failed", code: "claim-lost" });
  },
);

it("a run reports the cause of a loss that only its release reveals", async () => {
  const body = { code: "claim-lost", detail: "It was revoked." };

  const run = await runToEnd(world, "run a", { faults: failing("DELETE claims", { status: 409, body }) });

  expect(run.event("failed")?.["detail"]).toContain(body.detail);
});

/** Tests in virtual time how `holdfast run` supervises its command, and stops it when the hold ends. */
import { beforeEach, describe, expect, it } from "vitest";
import { encodeLockName, guardNameOf } from "../../../src/api/names.ts";
import { runToEnd, startRun, VirtualRun } from "../../support/virtual/run.ts";
import { createWorld, failing, type World } from "../../support/virtual/world.ts";

let world: World;

beforeEach(async () => {
  world = await createWorld();
});

const leaseMs = 13_500;
const stubborn = { stopMs: Infinity };
const acknowledgmentsOf = (run: VirtualRun) => run.requests.filter(({ body }) => "seen" in body);
const deletesOf = (run: VirtualRun) => run.requests.filter(({ kind }) => kind.startsWith("DELETE"));

describe("a run whose hold the cluster has ended", () => {
  it("stops its command before it acknowledges the end and closes the session", async () => {
    const run = await startRun(world, "run a --lock-delay 0", { stopMs: 3_000 });

    await world.revoke("a");

    expect(await world.until(run.ended)).toBe(90);
    expect(run.event("lost")).toMatchObject({ cause: "claim-ended", reason: "revoked" });
    expect(run.requests.slice(-3).map(({ kind }) => kind)).toEqual([
      "keepalive",
      "GET sessions",
      "DELETE sessions",
    ]);
    expect(acknowledgmentsOf(run).map(({ atMs }) => atMs >= run.command.span.endMs)).toEqual([true]);
    expect(run.command.signaledAtMs.SIGKILL).toBeUndefined();
    expect(await world.lock("a")).toMatchObject({ state: "free" });
  });

  it.each(["revoke", "killSession"] as const)(
    "sends KILL within the lease after %s, despite --grace",
    async (end) => {
      const run = await startRun(world, "run a --grace 1h --lock-delay 1m", stubborn);
      const endedMs = world.nowMs;

      await world[end]("a");

      expect(await world.until(run.ended)).toBe(90);
      expect(run.command.signaledAtMs.SIGKILL).toBeLessThanOrEqual(endedMs + leaseMs);
    },
  );

  it.each(["acquire", "start-attempt"])(
    "does not start its command after a late response to %s",
    async (kind) => {
      const run = new VirtualRun(world, "run a --once monday", {
        faults: failing(kind, { responseDelayMs: 4_000 }),
      });
      await world.advance(500);

      await world.revoke("a");

      expect([await world.until(run.ended), run.commands]).toEqual([75, []]);
    },
  );

  it("ignores the end of another claim in its session", async () => {
    const outer = await startRun(world, "run a", { workMs: 10_000, exitCode: 3 });
    const inner = outer.command.nest("run b");
    await world.advance(500);

    await world.revoke("b");

    expect(await world.until(Promise.all([outer.ended, inner.ended]))).toEqual([3, 90]);
  });

  it("campaigns again if it is an election", async () => {
    const run = await startRun(world, "elect a");

    await world.killSession("a");
    await world.waitFor(() => run.commands.length === 2);
    run.signal("SIGTERM");

    expect(await world.until(run.ended)).toBe(143);
    expect(run.eventNames.filter((name) => name === "acquired" || name === "again")).toEqual([
      "acquired",
      "again",
      "acquired",
    ]);
  });
});

describe("a run whose hold is about to end", () => {
  it("sends TERM and KILL before --max-hold, and exits with 91", async () => {
    const run = await startRun(world, "run a --max-hold 20s", stubborn);

    expect(await world.until(run.ended)).toBe(91);
    const {
      signaledAtMs: { SIGTERM = NaN, SIGKILL = NaN },
      span,
    } = run.command;
    expect(SIGKILL - SIGTERM).toBe(5_000);
    expect(SIGKILL - span.startMs).toBeLessThanOrEqual(19_500);
  });

  it("resumes a stopped command, which could not otherwise handle TERM", async () => {
    const run = await runToEnd(world, "run a --max-hold 2s", { workMs: 5_000 });

    expect(Object.keys(run.command.signaledAtMs)).toEqual(["SIGTERM", "SIGCONT"]);
  });

  it.each([
    ["does not postpone", "--max-hold 20s", 15_000, 19_500],
    ["advances", "--max-hold 1m --grace 30s", 30_000, 30_000 + leaseMs],
  ])("%s KILL if it also loses the lock, with %s", async (_, flags, lostMs, killMs) => {
    const run = await startRun(world, `run a ${flags}`, stubborn);
    const startedMs = world.nowMs;
    await world.advance(lostMs);

    await world.killSession("a");

    expect(await world.until(run.ended)).toBe(90);
    expect(run.command.signaledAtMs.SIGKILL).toBeLessThanOrEqual(startedMs + killMs);
  });

  it("uses a revocation's grace period, and exits with 90", async () => {
    const run = await startRun(world, "run a --on-lost INT", stubborn);
    const revokedMs = world.nowMs;

    await world.revoke("a", 20_000);

    expect(await world.until(run.ended)).toBe(90);
    expect(run.command.signaledAtMs.SIGINT).toBeGreaterThan(revokedMs + 10_000);
    expect(run.command.signaledAtMs.SIGKILL).toBeLessThan(revokedMs + 20_000);
  });
});

describe("a run whose lease lapses", () => {
  it.each(["revoke", "killSession"] as const)(
    "ends before the next run starts, after a missed %s",
    async (end) => {
      const run = await startRun(world, "run a", stubborn);
      run.machine.isPartitioned = true;

      await world[end]("a");
      const next = await startRun(world, "run a");

      expect(await world.until(run.ended)).toBe(90);
      expect(next.command.span.startMs).toBeGreaterThan(run.command.span.endMs);
    },
  );

  it.each([
    ["--grace 2s", 2_000],
    ["--grace 1h", 5_000],
    ["--lock-delay 0", 0],
  ])("with %s sends TERM at the deadline, and KILL %d ms later", async (flags, graceMs) => {
    const run = await startRun(world, `run a ${flags}`, stubborn);
    const deadlineMs = Number(run.sent("POST sessions")[0]?.atMs) + leaseMs;

    run.machine.isPartitioned = true;

    expect(await world.until(run.ended)).toBe(90);
    expect(run.command.signaledAtMs).toMatchObject({ SIGTERM: deadlineMs, SIGKILL: deadlineMs + graceMs });
    expect(run.eventNames).toContain("jeopardy");
  });

  it.each([
    ["closes its empty session", undefined, false, 1],
    ["leaves a session with another claim open", undefined, true, 0],
    ["leaves a session open whose claims it cannot read", failing("GET sessions", "undelivered"), false, 0],
  ])("releases its lock after the outage, and %s", async (_, faults, hasOther, closes) => {
    const run = await startRun(world, "run a --timeout 30s", { faults });
    const sessionId = run.command.launch.environment["HOLDFAST_SESSION"];
    if (hasOther) await world.request("POST", "/v1/locks/b:acquire", { sessionId });

    world.restart(17_000);

    expect(await world.until(run.ended)).toBe(90);
    expect(run.eventNames).toContain("releasing");
    expect(await world.lock("a")).toMatchObject({ state: "free" });
    expect(run.sent("DELETE sessions")).toHaveLength(closes);
  });

  it("does not release a named holder's lock, which its other processes may be using", async () => {
    const run = await startRun(world, "run a --as pipeline --ttl 15s");

    world.restart(17_000);

    expect([await world.until(run.ended), deletesOf(run)]).toEqual([90, []]);
  });
});

describe("after a wall clock jump past the lease deadline, a run", () => {
  it("pauses the command until the cluster confirms that the session is alive", async () => {
    const run = await startRun(world, "run a --max-hold 1m", { workMs: 20_000, exitCode: 3 });

    run.machine.wallAheadMs = 120_000;

    expect(await world.until(run.ended)).toBe(3);
    expect(Object.keys(run.command.signaledAtMs)).toEqual(["SIGSTOP", "SIGCONT"]);
    expect(run.eventNames.slice(-3)).toEqual(["clock-jumped", "exited", "released"]);
    expect(run.sent("DELETE sessions")).toHaveLength(1);
  });

  it("terminates the command if the session has ended, and reports the size of the jump", async () => {
    const run = await startRun(world, "run a");
    await world.killSession("a");

    run.machine.wallAheadMs = 120_000;

    expect(await world.until(run.ended)).toBe(90);
    expect(run.event("lost")).toMatchObject({ cause: "lapsed", jumpedMs: 120_000 });
    expect(run.event("lost")?.["text"]).toMatchInlineSnapshot(
      `"a was lost: the system clock jumped by 2m, and its session could not be renewed in time: last renewed 120.3 s ago; no keepalive failed; the client was stalled for 119.8 s; sending TERM to the command, then KILL in 0ms"`,
    );
  });
});

describe("a run under another process's hold", () => {
  it("exits with 91 at that hold's maximum, and neither releases nor acknowledges it", async () => {
    const outer = await startRun(world, "run a --max-hold 5s");
    const inner = outer.command.detach("run a --json");

    outer.machine.pause();

    expect(await world.until(inner.ended)).toBe(91);
    expect(inner.event("lost")).toMatchObject({ cause: "claim-ended", reason: "max-hold" });
    expect([...deletesOf(inner), ...acknowledgmentsOf(inner)]).toEqual([]);
  });

  it("does not release that hold when its own renewals fail", async () => {
    const inner = (await startRun(world, "run a")).command.nest("run a");
    await world.advance(500);

    inner.faults = failing("keepalive", "undelivered");

    expect([await world.until(inner.ended), deletesOf(inner)]).toEqual([90, []]);
  });

  it("kills its command soon after that hold is released", async () => {
    const outer = await startRun(world, "run a", { workMs: 3_000 });
    const inner = outer.command.detach("run a", stubborn);
    // This claim keeps the session open.
    outer.command.detach("run b");

    expect(await world.until(inner.ended)).toBe(90);
    expect(inner.command.span.endMs - outer.command.span.endMs).toBeLessThanOrEqual(1_300);
  });

  it("exits with 90 if that hold is released just before its command ends", async () => {
    const outer = await startRun(world, "run a");
    const inner = outer.command.detach("run a");
    // This claim keeps the session open.
    outer.command.detach("run b");
    await world.waitFor(() => inner.commands.length > 0);
    await world.advance(200);

    outer.command.exit();
    await world.until(outer.ended);
    inner.command.exit();

    expect(await world.until(inner.ended)).toBe(90);
    // Only the check after the command's end can have found the release.
    expect(inner.command.signaledAtMs).toEqual({});
  });

  it("notices within seconds that a named holder with a long TTL has lost its session", async () => {
    const run = await startRun(world, "run a --as pipeline --ttl 1h");

    await world.killSession("a");
    await world.advance(5_500);

    expect(run.exitCode).toBe(90);
  });

  it("does not acknowledge a loss that another step of its named holder has yet to learn of", async () => {
    await runToEnd(world, "run b --as pipeline");
    const run = await startRun(world, "run a --as pipeline");

    await world.revoke("b");
    await world.advance(30_000);

    expect([run.exitCode, acknowledgmentsOf(run)]).toEqual([undefined, []]);
    expect((await runToEnd(world, "run b --as pipeline")).exitCode).toBe(90);
  });

  it("runs a job once, even if a named holder's steps start it together", async () => {
    const steps = [1, 2].map(
      () => new VirtualRun(world, "run a --as pipeline --once monday", { workMs: 2_000 }),
    );

    expect(await world.until(Promise.all(steps.map(({ ended }) => ended)))).toEqual([0, 0]);
    expect(world.spans).toHaveLength(1);
  });

  it("stops a job that has lost its guard lock", async () => {
    const run = await startRun(world, "run a --as pipeline --once monday");

    await world.revoke(encodeLockName(guardNameOf("a")));

    expect(await world.until(run.ended)).toBe(90);
  });
});

describe("the watchdog", () => {
  it("gets the lease's deadline, and then that of the grace period", async () => {
    const run = await startRun(world, "run a --grace 1h", stubborn);
    await world.advance(5_000);
    const deadlineMs = Number(run.sent("keepalive").at(-1)?.atMs) + leaseMs;
    const killAtMs = deadlineMs + 5_000;
    const first = run.command.launch.termination;
    expect(first.killAtMs - first.deadlineMs).toBe(5_000);

    run.machine.isPartitioned = true;
    await world.advance(500);
    expect(run.command.termination).toMatchObject({ signal: "SIGTERM", deadlineMs, killAtMs });
    await world.waitFor(() => run.event("lost"));

    expect(run.command.termination).toMatchObject({ signal: undefined, deadlineMs: killAtMs, killAtMs });
  });

  it("has the end of --max-hold before the command starts", async () => {
    const { command } = await startRun(world, "run a --max-hold 2s");

    const { deadlineMs, killAtMs } = command.launch.termination;

    expect(Math.max(deadlineMs, killAtMs)).toBeLessThan(command.span.startMs + 2_000);
  });

  it("is reported once if it is missing, and the command continues", async () => {
    const run = await startRun(world, "run a", { workMs: 5_000 });

    run.command.isWatched = false;

    expect(await world.until(run.ended)).toBe(0);
    expect(run.eventNames.filter((name) => name === "unwatched")).toHaveLength(1);
  });

  it.each([5_000, 120_000, -120_000])(
    "keeps its deadline if the wall clock jumps by %d ms",
    async (jumpMs) => {
      const run = await startRun(world, "run a");
      await world.advance(100);
      const { termination } = run.command;

      run.machine.isPartitioned = true;
      run.machine.wallAheadMs = jumpMs;
      await world.advance(3_000);

      expect(run.command.termination).toEqual(termination);
    },
  );

  it.each([
    ["--as ci --ttl 15s", 20_000, 90],
    ["--max-hold 5s", 6_000, 91],
    ["", 0, 90],
  ])(
    "makes a run with %j that was frozen for %d ms exit with %d, and record nothing",
    async (flags, frozenMs, exitCode) => {
      const run = await startRun(world, `run a --once monday ${flags}`);
      run.machine.pause();
      run.command.exit();
      run.command.endWatch = async () => true;
      await world.advance(frozenMs);

      run.machine.resume();

      expect([await world.until(run.ended), run.records]).toEqual([exitCode, []]);
    },
  );

  it("that has missed a renewal makes the run signal its command, and release once it has exited", async () => {
    const run = await startRun(world, "run a --once monday", { stopMs: 3_000 });

    run.command.hasWatchdogExpired = () => true;

    expect([await world.until(run.ended), run.records]).toEqual([90, []]);
    expect(Object.keys(run.command.signaledAtMs)).toEqual(["SIGTERM", "SIGCONT"]);
    expect(deletesOf(run).every(({ atMs }) => atMs >= run.command.span.endMs)).toBe(true);
    expect(await world.lock("a")).toMatchObject({ state: "free" });
  });
});

describe("the hand-back", () => {
  it("ends with a run that has stalled past --max-hold", async () => {
    const run = await startRun(world, "run a --max-hold 5s --ttl 2m --lock-delay 0");
    run.machine.pause();
    await world.advance(6_000);

    run.machine.resume();

    expect([await world.until(run.ended), (await world.lock("a")).state]).toEqual([91, "free"]);
  });

  it("of a detached nested run's lock does not end with the enclosing run", async () => {
    const outer = await startRun(world, "run a");
    const inner = outer.command.detach("run b --lock-delay 0", stubborn);
    await world.advance(500);

    await world.revoke("a");
    await world.revoke("b");
    const next = await runToEnd(world, "run b");

    expect(next.command.span.startMs).toBeGreaterThanOrEqual(inner.command.span.endMs);
  });
});

describe("a healthy run", () => {
  it("retries a keepalive after an error that does not end the session", async () => {
    const faults = failing("keepalive", { status: 500, body: { code: "internal" } }, 3);

    expect((await runToEnd(world, "run a", { faults, workMs: 20_000, exitCode: 3 })).exitCode).toBe(3);
  });

  it("suspends and resumes its command with itself", async () => {
    const run = await startRun(world, "run a", { workMs: 5_000 });
    const { nowMs } = world;

    run.signal("SIGTSTP");
    await world.advance(2_000);
    run.signal("SIGCONT");

    expect(await world.until(run.ended)).toBe(0);
    expect(run.command.signaledAtMs).toEqual({ SIGSTOP: nowMs, SIGCONT: nowMs + 2_000 });
  });
});

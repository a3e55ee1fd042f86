/** Tests in virtual time that a lock does not pass on while a run's command may still be working. */
import { beforeEach, describe, expect, it } from "vitest";
import { namedSessionId } from "../../../src/clients/typescript/protocol/named-session.ts";
import { runToEnd, startRun, VirtualRun } from "../../support/virtual/run.ts";
import { createWorld, type World } from "../../support/virtual/world.ts";

let world: World;

beforeEach(async () => {
  world = await createWorld();
});

const step = "run a --as ci --ttl 30m";
const releaseAs = () =>
  world.request<{ holdsInUse?: number }>("DELETE", `/v1/sessions/${namedSessionId("ci")}`);

/** Returns how long after the end of `run`'s work the next holder starts. */
async function gapAfter(run: VirtualRun): Promise<number> {
  const next = await startRun(world, "run a");
  return next.command.span.startMs - run.command.span.endMs;
}

describe("`release --as`", () => {
  it.each([step, `${step} --permits 1 --capacity 1`])(
    "stops `%s`, and the lock passes on when it has",
    async (line) => {
      const run = await startRun(world, line, { stopMs: 3_000 });

      expect(await releaseAs()).toMatchObject({ holdsInUse: 1 });
      const next = await startRun(world, line.replace("ci", "next"));

      expect(await world.until(run.ended)).toBe(90);
      expect(next.command.span.startMs - run.command.span.endMs).toSatisfy(
        (ms: number) => ms >= 0 && ms < 1_000,
      );
    },
  );

  it("frees the lock at once after the steps have ended", async () => {
    await runToEnd(world, step);

    expect(await releaseAs()).not.toHaveProperty("holdsInUse");
    expect(await world.lock("a")).toMatchObject({ state: "free" });
  });

  it("frees the lock at once after a step that ended during an outage", async () => {
    const run = await startRun(world, step, { workMs: 1_000 });
    run.machine.isPartitioned = true;
    await world.advance(5_000);
    run.machine.isPartitioned = false;
    expect(await world.until(run.ended)).toBe(0);

    expect(await releaseAs()).not.toHaveProperty("holdsInUse");
  });

  it("a step that gets TERM during an outage exits soon", async () => {
    const run = await startRun(world, step, { workMs: 1_000 });
    run.machine.isPartitioned = true;
    await world.advance(500);
    const stoppedAtMs = world.nowMs;

    run.signal("SIGTERM");
    await world.until(run.ended);

    expect(world.nowMs - stoppedAtMs).toBeLessThan(10_000);
  });

  it("stops a step even if the name is used again at once", async () => {
    const run = await startRun(world, step, { stopMs: 3_000 });

    await releaseAs();
    const again = await startRun(world, step);

    expect(await world.until(run.ended)).toBe(90);
    expect(again.command.span.startMs).toBeGreaterThanOrEqual(run.command.span.endMs);
  });

  it.each([0, 6_000])("waits for the short lease of a step that is partitioned after %d ms", async (ms) => {
    const run = await startRun(world, `${step} --grace 1h`, { stopMs: Infinity });

    await releaseAs();
    await world.advance(ms);
    run.machine.isPartitioned = true;

    expect(await gapAfter(run)).toSatisfy((gapMs: number) => gapMs >= 0 && gapMs < 15_000);
    expect(world.nowMs - run.command.span.startMs).toBeLessThan(75_000);
  });

  it("waits for a process that the step cannot stop", async () => {
    const run = await startRun(world, step, { isUnsignalable: true, workMs: 300_000 });

    await releaseAs();

    expect(await gapAfter(run)).toSatisfy((ms: number) => ms >= 0 && ms < 2_000);
  });
});

describe("a named holder's step", () => {
  it("survives a partition of half a minute", async () => {
    const run = await startRun(world, step, { workMs: 120_000 });
    await world.advance(15_000);

    run.machine.isPartitioned = true;
    await world.advance(30_000);
    run.machine.isPartitioned = false;

    expect(await world.until(run.ended)).toBe(0);
  });

  it("survives a clock jump beyond its own lease", async () => {
    const run = await startRun(world, step, { workMs: 120_000 });

    run.machine.wallAheadMs += 300_000;

    expect(await world.until(run.ended)).toBe(0);
    expect(run.eventNames).toContain("clock-jumped");
  });
});

describe("a run whose process survives --max-hold", () => {
  const survivor = { isUnsignalable: true, workMs: 300_000 };

  it.each(["", "--as ci --ttl 15s"])(
    "keeps the lock until it exits, and its job is failing meanwhile: %s",
    async (flags) => {
      const run = await startRun(world, `run a --max-hold 10s --overdue-after 1d ${flags}`, survivor);

      await world.advance(20_000);
      expect(await world.job("a")).toMatchObject({ failures: 1, lastOutcome: "terminated" });

      expect(await gapAfter(run)).toBeGreaterThanOrEqual(0);
      expect([await world.until(run.ended), run.event("survivors")]).toEqual([91, expect.anything()]);
    },
  );

  it("keeps the lock if it is nested", async () => {
    const outer = await startRun(world, "run outer");
    const run = outer.command.nest("run a --max-hold 10s", survivor);
    await world.waitFor(() => run.commands.length > 0);

    expect(await gapAfter(run)).toBeGreaterThanOrEqual(0);
  });

  it("lets an operator pass the lock on", async () => {
    const run = await startRun(world, "run a --max-hold 10s", survivor);
    await world.advance(60_000);

    await world.request("POST", "/v1/hand-backs/a:end", { fence: run.command.span.fence, reason: "hung" });

    expect(await world.lock("a")).toMatchObject({ state: "free" });
  });
});

it("a run exits after a revoke even if a process survives, so that its service manager can kill that", async () => {
  const run = await startRun(world, step, { isUnsignalable: true });

  await world.revoke("a");
  await world.advance(15_000);

  expect(run.exitCode).toBe(90);
});

it("the cluster still ends the hold of a killed nested run at its --max-hold", async () => {
  const outer = await startRun(world, "run outer");
  const inner = new VirtualRun(world, "run a --max-hold 10s", {
    environment: outer.command.launch.environment,
  });
  await world.waitFor(() => inner.commands.length > 0);

  inner.signal("SIGKILL");
  await world.advance(40_000);

  expect(await world.lock("a")).toMatchObject({ state: "free" });
});

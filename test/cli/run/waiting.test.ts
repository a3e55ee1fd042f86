/** Tests in virtual time what `holdfast run` and `elect` do before their command starts. */
import { beforeEach, describe, expect, it } from "vitest";
import { runToEnd, startRun, VirtualRun } from "../../support/virtual/run.ts";
import { createWorld, failing, type World } from "../../support/virtual/world.ts";

let world: World;

beforeEach(async () => {
  world = await createWorld();
});

describe("a skipped run", () => {
  async function skip(flags: string): Promise<string> {
    const inCron = new VirtualRun(world, `run a ${flags}`);
    const onTerminal = new VirtualRun(world, `run a ${flags}`, { isOnTerminal: true });
    expect(await world.until(Promise.all([inCron.ended, onTerminal.ended]))).toEqual([0, 0]);
    expect(inCron.stderr).toBe("");
    return onTerminal.stderr;
  }

  it("names the holders in one line, but only on a terminal", async () => {
    await startRun(world, "run a -s --label ann");
    await startRun(world, "run a -s --label bob");

    expect(await skip("--if-held skip")).toMatchInlineSnapshot(`
      "holdfast: skipped: not acquired (held), held by ann (session d35636a9f63153d3) for 0ms, held by bob (session 72a80492cfef7451) for 0ms
      "
    `);
  });

  it("reports the rest of --at-least in one line, but only on a terminal", async () => {
    await runToEnd(world, "run a --at-least 1m --label ann");

    expect(await skip("-n -E 0")).toMatchInlineSnapshot(`
      "holdfast: skipped: not acquired, unavailable for another 59s (--at-least of ann)
      "
    `);
  });
});

describe("a waiting run", () => {
  it("eventually names the holder, except with --once, for which cron would send mail", async () => {
    await startRun(world, "run a --label deploy@ci", { workMs: 12_000 });
    const plain = new VirtualRun(world, "run a", { workMs: 100 });
    const job = new VirtualRun(world, "run a --once monday", { workMs: 100 });

    expect(await world.until(Promise.all([plain.ended, job.ended]))).toEqual([0, 0]);
    expect(job.stderr).toBe("");
    expect(plain.stderr).toMatchInlineSnapshot(`
      "holdfast: waiting for a at position 1, held by deploy@ci (session d35636a9f63153d3) for 10s; waited 10s so far
      "
    `);
  });

  it("replaces a session that lapses in an outage shorter than --timeout", async () => {
    await startRun(world, "run a --ttl 1m", { workMs: 30_000 });
    const run = new VirtualRun(world, "run a --timeout 1m", { workMs: 100 });
    await world.advance(500);

    world.restart(20_000);

    expect(await world.until(run.ended)).toBe(0);
    expect(new Set(run.sent("POST sessions").map(({ body }) => body["sessionId"])).size).toBe(2);
  });

  it.each(["cancelled", "forgotten"])("times out if its claim is %s as the wait ends", async (reason) => {
    await startRun(world, "run a");
    const faults = failing("GET claims", { status: 200, body: { claimId: "c", state: "ended", reason } });

    const run = await runToEnd(world, "run a -w 1ms", { faults });

    expect(run.event("failed")).toMatchObject({ code: reason, exitCode: 75 });
  });

  it.each(["", "-n"])(
    "with %j uses a new ID for a claim that a broken connection has cancelled",
    async (flag) => {
      const retry = failing("acquire", { status: 503, body: { code: "unavailable" } }, 1);
      const ended = failing("acquire", { status: 409, body: { code: "claim-ended" } }, 1);

      const run = await runToEnd(world, `run a ${flag}`, {
        faults: (request) => retry(request) ?? ended(request),
      });

      expect(run.exitCode).toBe(0);
      expect(run.sent("acquire").map(({ body }) => String(body["claimId"]).slice(-2))).toEqual([
        "_1",
        "_1",
        "_2",
      ]);
    },
  );

  it.each(["POST sessions", "acquire", "start-attempt"])(
    "stops at once for a signal during %s",
    async (kind) => {
      const run = new VirtualRun(world, "run a --once monday", { faults: failing(kind, "no-response") });
      await world.advance(500);

      run.signal("SIGTERM");
      await world.advance(100);

      expect([run.exitCode, run.commands, (await world.lock("a")).state]).toEqual([143, [], "free"]);
    },
  );
});

describe("a candidate", () => {
  it("withdraws its claim after an outage that outlasts --timeout, but not its lease", async () => {
    await startRun(world, "run a");
    const run = new VirtualRun(world, "elect a --json --timeout 2s --ttl 2m");
    await world.advance(500);
    const claimId = String(run.sent("acquire")[0]?.body["claimId"]);

    run.faults = () => "undelivered";
    await world.waitFor(() => run.event("again"));
    await world.advance(5_000);
    run.faults = undefined;
    await world.advance(5_000);

    expect(await world.request("GET", `/v1/claims/${claimId}`)).toMatchObject({ state: "ended" });
  });

  it("keeps waiting through an outage longer than its lease, and reports it even without -v", async () => {
    await startRun(world, "run a --ttl 1m", { workMs: 30_000 });
    const run = new VirtualRun(world, "elect a --timeout 1s", { workMs: 100 });
    await world.advance(500);

    world.restart(20_000);

    expect([await world.until(run.ended), run.commands.length]).toEqual([0, 1]);
    expect(run.stderr.split("\n").find((line) => line.startsWith("holdfast: a:"))).toMatchInlineSnapshot(
      `"holdfast: a: campaigning again: no node is responding (connection refused); tried: http://n1"`,
    );
  });
});

describe("if the cluster is down at the start,", () => {
  it.each(["run", "elect"])("%s waits for the endpoints that the user has named", async (verb) => {
    world.restart(6_000);

    expect((await runToEnd(world, `${verb} a`)).exitCode).toBe(0);
  });

  it("a session that took longer than its TTL to open is renewed before the command starts", async () => {
    world.restart(20_000);

    const run = await runToEnd(world, "run a --timeout 1m");

    expect([run.exitCode, run.event("session")]).toEqual([0, undefined]);
  });

  it.each([
    ["'* * * * *'", 45_000, 0],
    ["'* * * * *'", 100_000, 69],
    ["@daily --due-within 1m", 100_000, 69],
  ])(
    "a run with --schedule %s and an outage of %d ms exits with %d",
    async (schedule, outageMs, exitCode) => {
      world.restart(outageMs);

      expect((await runToEnd(world, `run a --time-zone UTC --schedule ${schedule}`)).exitCode).toBe(exitCode);
    },
  );
});

describe("a run does not start its command", () => {
  it("if every lease has expired by the time that it is granted", async () => {
    const body = { sessionRef: "3f9a", leaseMs: 1, renewAfterMs: 50 };

    const run = await runToEnd(world, "run a", { faults: failing("POST sessions", { status: 201, body }) });

    expect([run.exitCode, run.commands]).toEqual([69, []]);
  });

  it("while the leader is too old for its options", async () => {
    const errors = [{ path: "/latestNumber", message: "is not a field of this request", unknown: true }];
    const faults = failing("acquire", { status: 422, body: { code: "invalid", errors } });

    const run = await runToEnd(world, "run a --latest web --newer 7", { faults });

    expect(world.spans).toEqual([]);
    expect(run.events.at(-1)).toMatchObject({ code: "config-conflict", exitCode: 69 });
    expect(run.event("failed")?.["detail"]).toMatchInlineSnapshot(`
      "Nothing was changed: the leader runs an older release of Holdfast, which does not support \`latestNumber\`.
      Upgrade every member to the new release. \`holdfast_build_info\` in /metrics shows a node's release, and \`holdfast cluster status\` shows which members are reachable."
    `);
  });
});

it("a nested run releases its claim if the acquire fails with an internal server error", async () => {
  const faults = failing("acquire", { status: 500, body: { code: "internal" } });
  const inner = (await startRun(world, "run a")).command.nest("run b", { faults });

  expect(await world.until(inner.ended)).toBe(70);
  const claimId = String(inner.sent("acquire")[0]?.body["claimId"]);
  expect(inner.sent("DELETE claims")).toMatchObject([{ path: `/v1/claims/${claimId}` }]);
});

it("sibling runs exclude each other", async () => {
  const { command } = await startRun(world, "run a");
  const siblings = [1, 2, 3].map(() => command.nest("run b", { workMs: 1_000 }).ended);

  expect(await world.until(Promise.all(siblings))).toEqual([0, 0, 0]);
  expect(new Set(world.spans.map(({ fence }) => fence)).size).toBe(4);
});

it("a run sends its options, and describes the grant to its command", async () => {
  const shared = await startRun(world, "run a -s --lock-delay 2s --label me --ttl 30s --max-hold 1m");
  const permits = await startRun(world, "run b --permits 2 --capacity 5 -w 1s");

  expect(shared.sent("POST sessions")).toMatchObject([{ body: { label: "me", ttlMs: 30_000 } }]);
  expect(shared.sent("acquire")).toMatchObject([
    {
      body: { mode: "shared", lockDelayMs: 2_000, maxHoldMs: 60_000, owner: expect.stringMatching(/^run-/) },
    },
  ]);
  expect(permits.sent("acquire")).toMatchObject([
    { path: "/v1/semaphores/b:acquire", body: { permits: 2, capacity: 5, lockDelayMs: 5_000 } },
  ]);
  expect(shared.command.launch.environment).toMatchObject({
    HOLDFAST_MODE: "shared",
    HOLDFAST_FENCE: String((await world.lock("a")).holders[0]?.fence),
    HOLDFAST_SEQUENCER: expect.stringMatching(/^hf1\./),
  });
});

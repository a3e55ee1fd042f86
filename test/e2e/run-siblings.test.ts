/**
 * Tests sibling runs nested in one outer run, as with `make -j`. A command is covered only by the holds of
 * enclosing runs, not by those of siblings.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { commandLine, type RunningProcess, run as runProgram } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { pause } from "../support/wait.ts";
import { createTools, eventNames, eventOf, startShortCluster, waitForRunEvent } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, runInProcess, name, request } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
});
afterEach(() => tools.clean());
afterAll(() => cluster.destroy());

/**
 * Starts a run whose command prints its environment variables and waits for a line of input. Returns the
 * environment that a nested run would inherit.
 */
async function enter(args: readonly string[], environment: Record<string, string> = {}) {
  const running = run([...args, "-c", "env | grep ^HOLDFAST_; echo entered; read line"], { environment });
  const inside = async (): Promise<{ environment: Record<string, string> }> => {
    const lines = (await running.waitForOutput("stdout", /^entered$/m)).split("\n");
    return {
      environment: Object.fromEntries(lines.flatMap((line) => (line.includes("=") ? [line.split("=")] : []))),
    };
  };
  return { running, inside };
}

async function leave(running: RunningProcess): Promise<number | null> {
  running.child.stdin?.end("\n");
  return (await running.ended).code;
}

describe.each([
  ["a session", () => []],
  ["a named holder", () => ["--as", name()]],
])("inside a run with %s", (_, holder) => {
  test("a nested run waits for a lock held by a sibling run, but reuses the locks of enclosing runs", async () => {
    const [release, db] = [name(), name()];
    const outer = await (await enter([release, ...holder()])).inside();
    const first = await enter([db], outer.environment);
    await first.inside();

    const skipped = await runInProcess([db, "--if-held", "skip", "--", "true"], outer);
    const second = await enter([db], outer.environment);
    await waitForRunEvent(second.running, "waiting");
    expect(await leave(first.running)).toBe(0);
    const inSecond = await second.inside();
    const inner = [
      await runInProcess([release, "-n", "--", "true"], inSecond),
      await runInProcess([db, "-n", "--", "true"], inSecond),
    ];

    expect([skipped.code, eventNames(skipped).at(-1)]).toEqual([0, "skipped"]);
    expect(eventOf(second.running, "acquired")?.["fence"]).toBeGreaterThan(
      Number(eventOf(first.running, "acquired")?.["fence"]),
    );
    expect(inner.map((ran) => [ran.code, eventNames(ran).includes("covered")])).toEqual([
      [0, true],
      [0, true],
    ]);
  });
});

test("a separate run of the same named holder cannot reuse a lock held by a nested run", async () => {
  const [as, db] = [name(), name()];
  const outer = await (await enter([name(), "--as", as])).inside();
  await (await enter([db], outer.environment)).inside();

  const step = await runInProcess([db, "--as", as, "-n", "--", "true"]);

  expect([step.code, eventNames(step).includes("started")]).toEqual([75, false]);
});

test("a run blocked by a killed nested run reports the leftover claim, and proceeds once that claim is released", async () => {
  const [as, db] = [name(), name()];
  const outer = await (await enter([name(), "--as", as])).inside();
  const killed = await enter([db], outer.environment);
  const { HOLDFAST_CLAIM: claimId = "" } = (await killed.inside()).environment;
  killed.running.child.kill("SIGKILL");
  const step = run([db, "--as", as, "--", "true"]);
  await waitForRunEvent(step, "waiting");

  const released = await runProgram(["release", claimId], { ...outer, inProcess: true });

  expect(eventOf(step, "waiting")?.["text"]).toContain(claimId);
  expect([released.code, (await step.ended).code]).toEqual([0, 0]);
});

test("sibling runs with --shared get separate holds, and an exclusive sibling queues behind them", async () => {
  const db = name();
  const outer = await (await enter([name()])).inside();
  const reader = await enter([db, "--shared"], outer.environment);
  await reader.inside();

  const other = await runInProcess([db, "--shared", "-n", "--", "true"], outer);
  const writer = await enter([db], outer.environment);
  await waitForRunEvent(writer.running, "waiting");
  await leave(reader.running);

  expect(eventNames(other)).toEqual(["session", "acquired", "started", "exited", "released"]);
  await waitForRunEvent(writer.running, "acquired");
});

test("a nested run cannot reuse the outer run's shared lock for an exclusive request, with or without --also", async () => {
  const [a, b] = [name(), name()];
  const outer = await (await enter([a, "--also-shared", b])).inside();

  const ran = [
    await runInProcess([b, "--", "true"], outer),
    await runInProcess([a, "--also", b, "--", "true"], outer),
  ];

  expect(ran.map((one) => [one.code, eventOf(one, "failed")?.["code"]])).toEqual([
    [75, "deadlock"],
    [75, "already-held"],
  ]);
});

test("a nested run that reuses the outer run's lock is terminated when that lock is released", async () => {
  const db = name();
  const outer = await (await enter([db])).inside();
  const covered = await enter([db], outer.environment);
  await covered.inside();

  await request(
    "DELETE",
    `/v1/claims/${outer.environment["HOLDFAST_CLAIM"]}`,
    undefined,
    outer.environment["HOLDFAST_SESSION"],
  );

  expect((await covered.running.ended).code).toBe(90);
  expect(eventOf(covered.running, "lost")).toMatchObject({ reason: "released" });
});

test("`holdfast note --lock` writes a note on a lock held by an outer run", async () => {
  const [outer, inner] = [name(), name()];

  const ran = await run([
    outer,
    "-c",
    commandLine(["run", inner, "-c", commandLine(["note", "--lock", outer, "x"])]),
  ]).ended;

  expect(ran.code).toBe(0);
  expect([(await tools.lock(outer))["note"], (await tools.lock(inner))["note"]]).toEqual(["x", undefined]);
});

test("a signal that the outer run forwards reaches a nested run's command once", async () => {
  const script = "n=0; trap 'n=$((n + 1))' TERM; trap 'exit $n' USR1; echo $$; while :; do sleep 0.05; done";
  const outer = run([name(), "-c", `exec ${commandLine(["run", "--json", name(), "-c", script])}`]);
  const pid = Number(await outer.waitForOutput("stdout", /\n/));
  // A run always forwards a signal that arrives while its command is starting.
  await outer.waitForOutput("stderr", /"started"[^]*"started"/);
  await pause(100);

  outer.child.kill("SIGTERM");
  await outer.waitForOutput("stderr", /"event":"signal"[^]*"event":"signal"/);
  process.kill(pid, "SIGUSR1");

  expect(await outer.ended).toMatchObject({ code: 1, stderr: expect.stringContaining("not forwarding") });
});

test("a nested run gets a free lock while its sibling waits for a busy one", async () => {
  const busy = name();
  await tools.hold(busy);
  const outer = await (await enter([name()])).inside();
  await waitForRunEvent((await enter([busy], outer.environment)).running, "waiting");

  expect((await runInProcess([name(), "-n", "--", "true"], outer)).code).toBe(0);
});

test("a nested run that starts over under a new owner has only the rest of its -w", async () => {
  const db = name();
  const holder = await tools.hold(db);
  const outer = await (await enter([name()])).inside();
  const first = await enter([db], outer.environment);
  await waitForRunEvent(first.running, "waiting");
  const second = await enter([db, "-w", "10m"], outer.environment);
  await waitForRunEvent(second.running, "waiting");

  await holder.release();
  await first.inside();

  const [{ claimId }] = (await tools.lock(db))["queue"] as [{ readonly claimId: string }];
  const { body } = await request("GET", `/v1/claims/${claimId}?pollMs=0`);
  expect(Number(body["waitedMs"]) + Number(body["waitLeftMs"])).toBeLessThan(600_000);
});

test("a nested run for permits passes on the enclosing lock's note, and one for a lock does not", async () => {
  const outer = name();
  const inner = (...flags: string[]) =>
    commandLine(["run", name(), ...flags, "-c", 'echo "[$HOLDFAST_NOTE]"']);
  await run([outer, "-c", commandLine(["note", "5000"])]).ended;

  const ran = await run([outer, "-c", `${inner("--permits", "1", "--capacity", "3")}; ${inner()}`]).ended;

  expect(ran.stdout).toBe("[5000]\n[]\n");
});

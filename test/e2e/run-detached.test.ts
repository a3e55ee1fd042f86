/** Tests nested runs that outlive the run whose session they inherit. */
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import type { Cluster } from "../support/cluster.ts";
import { until } from "../support/wait.ts";
import { startGate } from "./run-gate.ts";
import { createTools, eventNames, eventOf, startShortCluster, waitForRunEvent } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, name, request, lock } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
});
afterEach(() => tools.clean());
afterAll(() => cluster.destroy());

type Environment = Record<string, string>;

/** Starts a run whose command continues until `leave`. `inside` returns the command's environment. */
function enter(args: readonly string[], environment: Environment = {}) {
  // Without the marker, a process with this environment is detached.
  const script = "env -u HOLDFAST_RUNS | grep ^HOLDFAST_; echo entered; read line";
  const running = run([...args, "-c", script], { environment });
  return {
    running,
    inside: async (): Promise<Environment> => {
      const lines = (await running.waitForOutput("stdout", /^entered$/m)).split("\n");
      return Object.fromEntries(lines.filter((line) => line.includes("=")).map((line) => line.split("=")));
    },
    leave: () => {
      running.child.stdin?.end("\n");
      return running.ended;
    },
  };
}

describe("after the outer run has left its session open", () => {
  it("a daemon's later runs open their own sessions, before and after it expires", async () => {
    const [outer, held] = [enter([name(), "--ttl", "4s"]), name()];
    const environment = await outer.inside();
    const sessionId = environment["HOLDFAST_SESSION"];
    const inner = enter([held], environment);
    const innerEnvironment = await inner.inside();
    await outer.leave();
    const later = () => run([name(), "--", "printenv", "HOLDFAST_SESSION"], { environment }).ended;

    const before = await later();
    const covered = await run([held, "-n", "--", "true"], { environment: innerEnvironment }).ended;
    await inner.leave();
    await until(async () => (await request("GET", `/v1/sessions/${sessionId}`)).status !== 200);
    const after = await later();

    expect([before.code, after.code]).toEqual([0, 0]);
    expect(before.stdout).not.toContain(sessionId);
    expect(eventNames(covered)).toContain("covered");
  });

  it("a waiting run keeps its claim", async () => {
    const [outer, wanted] = [enter([name()]), name()];
    const blocker = await tools.hold(wanted);
    const gate = await startGate(cluster);
    const inner = enter([wanted, "--endpoint", gate.url], await outer.inside());
    await waitForRunEvent(inner.running, "waiting");
    await until(() => /:acquire.*\?pollMs=0\n/s.test(gate.completed()));

    await outer.leave();
    await blocker.release();
    await inner.inside();

    const ran = await inner.leave();
    expect(eventOf(ran, "acquired")?.["claimId"]).toBe(eventOf(ran, "waiting")?.["claimId"]);
  });
});

it.each([0, 100])(
  "a run on another host keeps its lock, in a session with %i other claims",
  async (count) => {
    const [outer, wanted] = [enter([name()]), name()];
    const sessionId = (await outer.inside())["HOLDFAST_SESSION"];
    const acquire = (lockName: string, claimId: string) =>
      request("POST", `/v1/locks/${lockName}:acquire`, { sessionId, claimId });
    await Promise.all(Array.from({ length: count }, () => acquire(name(), `other-${name()}`)));
    // No process on this host shows that the claim is in use.
    expect((await acquire(wanted, `run_${wanted}`)).status).toBe(200);

    await outer.leave();

    expect(await lock(wanted)).toMatchObject({ holders: [{}] });
  },
);

it.each(["before", "after"])(
  "a run that acquires just %s the session closes keeps its lock",
  async (when) => {
    const closing = await startGate(cluster, /^DELETE \/v1\/sessions\//);
    const acquiring = await startGate(cluster, /:acquire/);
    const [outer, wanted] = [enter([name(), "--endpoint", closing.url]), name()];
    const inner = enter([wanted, "--endpoint", acquiring.url], await outer.inside());
    await until(() => acquiring.blocked() > 0);
    const left = outer.leave();
    await until(() => closing.blocked() > 0);
    const acquire = () => Promise.all([acquiring.open(), inner.inside()]);
    const close = () => Promise.all([closing.open(), left]);

    for (const step of when === "before" ? [acquire, close] : [close, acquire]) await step();

    expect(await lock(wanted)).toMatchObject({ holders: [{}] });
  },
);

it("a nested run exits with 75 if the outer run has lost its session", async () => {
  const outer = enter([name(), "--ttl", "2s"]);
  const environment = await outer.inside();
  outer.running.child.kill("SIGKILL");
  const path = `/v1/sessions/${environment["HOLDFAST_SESSION"]}`;
  await until(async () => (await request("GET", path)).status !== 200);

  expect((await run([name(), "--", "true"], { environment }).ended).code).toBe(75);
});

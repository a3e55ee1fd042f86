/**
 * Tests the commands for semaphores, sequencers, settings and other clients' sessions against a real cluster:
 * text output, JSON output and exit codes.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { type CliResult, run } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { createTools, startShortCluster } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true });
});

afterAll(() => cluster.destroy());
afterEach(() => tools.clean());

/** Runs a CLI command against the test cluster. */
function holdfast(...args: readonly string[]): Promise<CliResult> {
  return run([...args], { environment: { HOLDFAST_ENDPOINTS: cluster.urls.join(",") } });
}

/**
 * Runs an `acquire` that is expected to fail. A failed `acquire` has nothing to clean up, so it can run
 * in-process.
 */
function acquireInProcess(...args: readonly string[]): Promise<CliResult> {
  return run(["acquire", "--ttl", "1m", ...args], {
    environment: { HOLDFAST_ENDPOINTS: cluster.urls.join(",") },
    inProcess: true,
  });
}

async function json(...args: readonly string[]): Promise<Record<string, unknown>> {
  const result = await holdfast(...args, "-o", "json");
  expect(result.code, result.stderr).toBe(0);
  return JSON.parse(result.stdout) as Record<string, unknown>;
}

describe("semaphore", () => {
  test("set creates or resizes a semaphore and prints its state", async () => {
    const name = tools.name();

    expect((await holdfast("semaphore", "set", name, "--capacity", "4")).stdout).toBe(
      `${name} has 4 permits, 4 available\n`,
    );
    expect(await json("semaphore", "set", name, "--capacity", "0")).toMatchObject({
      semaphore: name,
      capacity: 0,
      available: 0,
      isSet: true,
    });
  });

  test("show and ls report the holders and waiters", async () => {
    const name = tools.name();
    await holdfast("semaphore", "set", name, "--capacity", "3");
    const sessionId = await tools.session(60_000);
    const path = `/v1/semaphores/${name}:acquire`;
    await tools.request("POST", path, {
      sessionId,
      claimId: `${name}-a`,
      permits: 2,
      metadata: { job: "7" },
    });
    await tools.request("POST", path, {
      sessionId,
      permits: 2,
      waitMs: 60_000,
      pollMs: 0,
      onDisconnect: "keep",
    });

    const shown = await holdfast("semaphore", "show", name);

    expect(shown.stdout).toMatch(/capacity +3\n *available +1\n/);
    expect(shown.stdout).toMatch(
      new RegExp(`${name}-a +[0-9a-f]{16} +the test +2 +[0-9]+ +[0-9.]+m?s +job=7`),
    );
    expect(shown.stdout).toMatch(/\n {2}1 +c_[0-9a-f]+ +[0-9a-f]{16} +the test +2 +/);
    expect((await holdfast("semaphore", "ls", name)).stdout).toBe(`${name}\t3\t1\t0\t1\t1\n`);
    expect(await json("semaphore", "ls", name)).toMatchObject({
      items: [{ semaphore: name, queueLength: 1 }],
    });
  });

  test("delete fails while the semaphore is in use, and succeeds afterwards", async () => {
    const name = tools.name();
    await holdfast("semaphore", "set", name, "--capacity", "1");
    const sessionId = await tools.session(60_000);
    await tools.request("POST", `/v1/semaphores/${name}:acquire`, { sessionId });

    const rejected = await holdfast("semaphore", "delete", name);
    await tools.request("DELETE", `/v1/sessions/${sessionId}`);
    const done = await holdfast("semaphore", "delete", name);

    expect(rejected).toMatchObject({ code: 1, stdout: "" });
    expect(rejected.stderr).toContain("(holders: 1,");
    expect(done).toMatchObject({ code: 0, stdout: `deleted ${name}\n` });
    expect(await holdfast("semaphore", "show", name)).toMatchObject({ code: 1, stdout: "" });
  });

  test("rejects an invalid name and a missing or invalid capacity", async () => {
    expect((await holdfast("semaphore", "set", "x")).code).toBe(64);
    expect((await holdfast("semaphore", "set", "x", "--capacity", "many")).stderr).toContain(
      "Expected an integer",
    );
    expect((await holdfast("semaphore", "show", "_x")).code).toBe(64);
  });
});

describe("acquire", () => {
  test("supports shared locks, semaphore permits and --max-hold", async () => {
    const name = tools.name();
    const shared = await json("acquire", name, "-n", "-s", "--ttl", "1m", "--max-hold", "30s");
    expect(shared).toMatchObject({ state: "held", resources: [{ lock: name, mode: "shared" }] });
    expect(shared["maxHoldLeftMs"]).toBeGreaterThan(0);

    expect((await holdfast("acquire", name, "-n", "-s", "--ttl", "1m")).stdout).toMatch(/mode +shared\n/);
    expect(await acquireInProcess(name, "-n")).toMatchObject({ code: 75, stdout: "" });
    const pool = tools.name();
    expect(
      await json("acquire", pool, "-n", "--ttl", "1m", "--permits", "2", "--capacity", "3"),
    ).toMatchObject({
      resources: [{ semaphore: pool, permits: 2 }],
    });
    const taken = await acquireInProcess(pool, "-n", "--permits", "2");
    expect(taken.code).toBe(75);
    expect(taken.stderr).toContain("capacity");
    expect((await acquireInProcess(pool, "-n", "--permits", "4")).code).toBe(64);
    expect((await acquireInProcess(pool, "-n")).stderr).toContain("semaphore");
  });

  test("rejects incompatible flags", async () => {
    for (const args of [
      ["-x", "-s"],
      ["-s", "--permits", "1"],
      ["--capacity", "1"],
    ]) {
      expect((await acquireInProcess("x", "-n", ...args)).code, args.join(" ")).toBe(64);
    }
  });
});

describe("check", () => {
  test("exits with 0 while the sequencer's claim is held, and with 1 once it is released", async () => {
    const sessionId = await tools.session(60_000);
    const name = tools.name();
    const { body } = await tools.request("POST", `/v1/locks/${name}:acquire`, { sessionId });
    const [{ sequencer }] = body["resources"] as [{ sequencer: string }];
    const good = await holdfast("check", sequencer);
    await tools.request("DELETE", `/v1/claims/${String(body["claimId"])}`, undefined, sessionId);
    const bad = await holdfast("check", sequencer, "hf1.nonsense.00000000");

    expect(good).toMatchObject({ code: 0, stdout: `current  ${name}, fence ${String(body["fence"])}\n` });
    expect(bad).toMatchObject({
      code: 1,
      stdout: `released  ${name}, fence ${String(body["fence"])}\nmalformed\n`,
    });
    const response = JSON.parse((await holdfast("check", sequencer, "-o", "json")).stdout) as object;
    expect(response).toMatchObject({ results: [{ status: "released", name }] });
  });
});

describe("cluster settings", () => {
  test("lists the settings with their descriptions, and changes one cluster-wide", async () => {
    expect((await holdfast("cluster", "settings")).stdout).toMatch(/^lockDelayMs\t1000\t[A-Z]/m);

    expect((await holdfast("cluster", "settings", "set", "disconnectGraceMs", "9s")).stdout).toBe(
      "disconnectGraceMs set to 9000\n",
    );
    expect(await json("cluster", "settings", "set", "disconnectGraceMs", "10000")).toMatchObject({
      settings: { disconnectGraceMs: 10_000 },
    });
    expect(await json("cluster", "settings")).toMatchObject({ settings: { disconnectGraceMs: 10_000 } });
  });

  test("rejects an unknown setting or an invalid value, with a hint", async () => {
    const unknown = await holdfast("cluster", "settings", "set", "lockDelay", "1s");
    const tooMuch = await holdfast("cluster", "settings", "set", "lockDelayMs", "2m");
    const noNumber = await holdfast("cluster", "settings", "set", "sessions", "1h");

    expect(unknown).toMatchObject({ code: 64, stdout: "" });
    expect(unknown.stderr).toContain("did you mean lockDelayMs?");
    expect(tooMuch.code).toBe(64);
    expect(tooMuch.stderr).toContain("between 0 and 60000");
    expect(noNumber.stderr).toContain("whole number");
  });
});

describe("session kill", () => {
  test("ends another client's session by its ref, and the client receives the reason", async () => {
    const name = tools.name();
    const { sessionId } = await tools.hold(name);
    const { body } = await tools.request("GET", `/v1/sessions/${sessionId}`);
    const ref = String(body["sessionRef"]);

    const killed = await holdfast("session", "kill", ref, "--reason", "gone for good");

    expect(killed.code).toBe(0);
    // The lock is still unavailable. Without this hint, an operator would think that the kill failed.
    expect(killed.stdout).toMatch(
      new RegExp(`^session ${ref} killed\nIts locks become available in \\d+s plus their lock-delay; `),
    );
    expect(killed.stdout).toContain("holdfast revoke NAME --fence FENCE --holder-is-gone");
    const found = await tools.request("POST", `/v1/sessions/${sessionId}:keepalive`);
    expect(found).toMatchObject({
      status: 410,
      body: { ended: { reason: "killed", note: "gone for good" } },
    });
    expect((await tools.lock(name))["state"]).toBe("delayed");
    expect((await tools.lock(name))["availableInMs"]).toBeGreaterThan(5_000);
    const gone = await holdfast("session", "kill", ref, "--reason", "burnt down", "--holder-is-gone");
    expect(gone.stdout).toBe(`session ${ref} killed\nIts locks become available after their lock-delay.\n`);
    // The lock must become available within the default lock-delay.
    expect((await tools.lock(name))["availableInMs"] ?? 0).toBeLessThanOrEqual(5_000);
    expect((await holdfast("session", "kill", ref)).code).toBe(64);
    expect((await holdfast("session", "kill", "0123456789abcdef", "--reason", "x")).code).toBe(1);
  });
});

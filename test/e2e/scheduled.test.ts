/** Tests `holdfast run` with `--schedule` and `--keep-stderr`, and the attempts of its steps. */
import { readFileSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import type { JobsView } from "../../src/api/types.ts";
import { commandLine, start } from "../cli/process.ts";
import { type Cluster, holdfast } from "../support/cluster.ts";
import { until } from "../support/wait.ts";
import { createTools, pidsAfter, signal, startShortCluster } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, request, name } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1 });
  await until(async () => (await request("DELETE", "/v1/jobs/none")).status === 200);
});

afterEach(() => tools.clean());
afterAll(() => cluster.destroy());

/** A daily job whose time has just passed, so that no test crosses the next one. */
const now = new Date();
const key = `${now.toISOString().slice(0, 16)}:00Z`;
const expression = `${now.getUTCMinutes()} ${now.getUTCHours()} * * *`;
const daily = ["--schedule", expression, "--time-zone", "UTC"];
const monitored = ["--overdue-after", "1h"];

async function jobOf(lock: string) {
  const { items } = (await request("GET", `/v1/jobs?prefix=${lock}`)).body as unknown as JobsView;
  return items.find((job) => job.name === lock);
}

describe("--schedule", () => {
  it.each([[[]], [["--as", "pipeline"]], [["--also", "0-first"]]])(
    "runs once on three hosts, and again with --rerun %j",
    async (more) => {
      const lock = name();
      const args = [lock, ...daily, ...more, "-c", "echo $HOLDFAST_SCHEDULED_AT"];

      const hosts = await Promise.all([1, 2, 3].map(() => holdfast(["run", ...args], cluster.urls)));
      const rerun = await run([...args, "--rerun"]).ended;

      expect(hosts.map(({ code, stdout, stderr }) => `${code}${stdout}${stderr}`).sort()).toEqual([
        "0",
        "0",
        `0${key}\n`,
      ]);
      expect(rerun.stdout).toBe(`${key}\n`);
      const success = { outcome: "succeeded", jobKey: key, host: expect.stringContaining(hostname()) };
      expect(await jobOf(lock)).toMatchObject({
        state: "ok",
        runs: [success, success],
        overdueAt: new Date(Date.parse(key) + 25 * 3_600_000).toISOString(),
      });
    },
  );

  it("counts no other command under the lock", async () => {
    const lock = name();
    await run([lock, ...daily, "--", "false"]).ended;

    await run([lock, "--", "true"]).ended;
    const other = await run([lock, ...monitored, "--", "true"]).ended;

    expect(other).toMatchObject({ code: 0, stderr: expect.stringContaining("has a schedule") });
    expect(await jobOf(lock)).toMatchObject({ state: "failing", runs: [{ outcome: "failed" }] });
  });

  it("queues a spare host as a standby, with a TTL of two minutes", async () => {
    const lock = name();
    await pidsAfter(run([lock, ...daily, "-c", "echo pids $$; sleep 600"]), "pids");
    run([lock, ...daily, "--label", lock, "--", "true"]);

    await expect
      .poll(async () => (await request("GET", `/v1/locks/${lock}`)).body["queue"], { timeout: 30_000 })
      .toMatchObject([{ standby: true }]);
    expect((await request("GET", "/v1/sessions")).body["items"]).toContainEqual(
      expect.objectContaining({ label: lock, ttlMs: 120_000 }),
    );
  });

  it("rejects a host with a clock far ahead and a second schedule, and ignores the host's zone", async () => {
    const lock = name();
    const ahead = join(cluster.directory, "ahead.cjs");
    writeFileSync(ahead, "const { now } = Date; Date.now = () => now() + 400_000;");
    const host = (args: string[], more = {}) =>
      start(["run", lock, ...args, "--", "echo", "ran"], {
        environment: { HOLDFAST_ENDPOINTS: cluster.urls.join(), ...more },
      }).ended;
    await host(daily);
    const ends = (code: number, pattern: RegExp) => ({
      code,
      stdout: "",
      stderr: expect.stringMatching(pattern),
    });

    expect(await host(["--schedule", expression], { TZ: "Asia/Tokyo" })).toMatchObject(ends(0, /^$/));
    for (const more of [[], ["--if-held", "skip", "--at-least", "1h"]]) {
      expect(await host([...daily, ...more], { NODE_OPTIONS: `--require ${ahead}` })).toMatchObject(
        ends(64, /minutes ahead/),
      );
    }
    // The rejected hosts have not blocked the lock.
    expect((await host([...daily, "--rerun", "--if-held", "skip"])).stdout).toBe("ran\n");
    expect(await host(["--schedule", "0 0 31 2 *"])).toMatchObject(ends(64, /--schedule never fires/));
    const yearly = `0 0 1 ${((now.getUTCMonth() + 6) % 12) + 1} *`;
    expect(await host(["--schedule", yearly, "--time-zone", "UTC"])).toMatchObject(
      ends(64, /has already succeeded/),
    );
    expect(await jobOf(lock)).toMatchObject({ state: "ok" });
  });

  it("lists a superseded run in the history", async () => {
    const lock = name();
    const behind = join(cluster.directory, "behind.cjs");
    writeFileSync(behind, "const { now } = Date; Date.now = () => now() - 86_400_000;");
    await pidsAfter(run([lock, "-c", "echo pids $$; sleep 600"]), "pids");
    const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join(), NODE_OPTIONS: `--require ${behind}` };
    const stale = start(["run", lock, ...daily, "--", "echo", "ran"], { environment });
    await until(async () => (await request("GET", `/v1/locks/${lock}`)).body["queueLength"] === 1);

    run([lock, ...daily, "--", "true"]);

    expect(await stale.ended).toMatchObject({ code: 75, stdout: "" });
    await expect
      .poll(async () => (await request("GET", `/v1/history?name=${lock}`)).body["items"], { timeout: 30_000 })
      .toContainEqual(expect.objectContaining({ reason: "superseded" }));
  });

  it("does not skip because of its own hold, if an outage prevents the start", async () => {
    // The first claim's attempt can never start.
    const preload = join(cluster.directory, "outage.cjs");
    writeFileSync(
      preload,
      `const { prototype } = require("node:http").ClientRequest, { end } = prototype;
      let first;
      prototype.end = function (...args) {
        const isCut = this.path.endsWith(":start-attempt") && this.path === (first ??= this.path);
        return isCut ? this : end.apply(this, args);
      };`,
    );
    const args = [...daily, "--if-held", "skip", "--at-least", "35s", "-v", "--", "echo", "ran"];
    const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join(), NODE_OPTIONS: `--require ${preload}` };

    const result = await start(["run", name(), ...args], { environment }).ended;

    expect(result).toMatchObject({
      code: 0,
      stdout: "ran\n",
      stderr: expect.stringContaining("trying again"),
    });
  });

  it("gives up on an unreachable cluster when the job is due, and not before", async () => {
    const [node] = cluster.nodes;
    await node?.stop();
    const dueInAnHour = holdfast(["run", name(), ...daily, "--", "echo", "ran"], cluster.urls);

    const dueInASecond = await run([name(), ...daily, "--due-within", "1s", "--", "true"]).ended;
    node?.start();

    expect(dueInASecond.code).toBe(69);
    expect(await dueInAnHour).toMatchObject({ code: 0, stdout: "ran\n", stderr: "" });
  });
});

describe("a monitored command", () => {
  it("is a failed attempt if it cannot start, and then blocks no other host", async () => {
    const lock = name();
    const args = [lock, ...monitored, "--if-held", "skip", "--at-least", "1h", "--keep-stderr", "--"];

    expect((await run([...args, "/missing"]).ended).code).toBe(127);

    expect((await jobOf(lock))?.runs).toMatchObject([
      { outcome: "failed", exitCode: 127, error: expect.stringContaining("not found") },
    ]);
    expect((await run([...args, "echo", "ran"]).ended).stdout).toBe("ran\n");
  });

  it("is recorded if it releases its own claim, and other work is not", async () => {
    const lock = name();

    await run([lock, ...monitored, "-c", `${commandLine(["release"])} "$HOLDFAST_CLAIM" && exit 3`]).ended;
    await run([lock, "--", "true"]).ended;

    expect((await jobOf(lock))?.runs.map(({ exitCode }) => exitCode)).toEqual([3]);
  });

  it("is lost if it is killed beside a step that keeps the hold and succeeds", async () => {
    const lock = name();
    const step = (script: string) =>
      run([lock, "--as", lock, "--ttl", "6s", ...monitored, "-c", `echo pids $$; ${script}`]);
    const done = join(cluster.directory, "done");
    const survivor = step(`until [ -e ${done} ]; do sleep 0.1; done`);
    await pidsAfter(survivor, "pids");
    const killed = step("sleep 600");
    await pidsAfter(killed, "pids");

    signal(killed.pid, "SIGKILL");
    await until(async () => (await jobOf(lock))?.lastOutcome === "lost");
    writeFileSync(done, "");

    expect((await survivor.ended).code).toBe(0);
    expect(await jobOf(lock)).toMatchObject({
      state: "failing",
      runs: [{ outcome: "succeeded" }, { outcome: "lost" }],
    });
  });
});

describe("--keep-stderr", () => {
  it("appends every byte to the destination, and stores the end as plain text", async () => {
    const [lock, log] = [name(), join(cluster.directory, "stderr.log")];
    writeFileSync(log, "earlier\n");
    const script = String.raw`head -c 1000000 /dev/zero >&2; printf '\033[31mdisk\033[0m \377full\a\n' > /dev/stderr; exit 3`;

    await run([
      name(),
      "-c",
      `${commandLine(["run", lock, ...daily, "--keep-stderr", "-c", script])} 2>> ${log}`,
    ]).ended;

    expect(
      readFileSync(log, "latin1") === `earlier\n${"\0".repeat(1_000_000)}\x1b[31mdisk\x1b[0m \xfffull\x07\n`,
    ).toBe(true);
    expect((await jobOf(lock))?.runs[0]?.error).toBe("disk \ufffdfull\ufffd");
  });

  it("is opt-in, and passes on a command's last words after the run is killed", async () => {
    const [plain, kept] = [name(), name()];
    await holdfast(["run", plain, ...daily, "-c", "echo secret >&2; false"], cluster.urls);
    const running = run([
      kept,
      ...daily,
      "--keep-stderr",
      "-c",
      "trap 'echo last words >&2; exit' TERM; echo pids $$; while :; do sleep 0.1; done",
    ]);
    await pidsAfter(running, "pids");

    signal(running.pid, "SIGKILL");

    await until(() => running.stderr().includes("last words"));
    expect((await jobOf(plain))?.runs.map(({ outcome, error }) => [outcome, error])).toEqual([
      ["failed", undefined],
    ]);
  });
});

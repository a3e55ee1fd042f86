/**
 * Runs the recipes in docs/guides/ci-and-deploys.md verbatim. The page's files are written to a directory,
 * together with small stubs for the user's programs (`./report`, `./worker`, …). The recipes then run on
 * several simulated hosts against a real node. `pipelines.test.ts` covers the CI recipes.
 */

import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { endAll, type RunningProcess, startFile } from "../cli/process.ts";
import { type Cluster, holdfast } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { scaled } from "../support/scale.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/wait.ts";
import { recipeFiles } from "./recipe-files.ts";
import { createTools, isRunning, startShortCluster } from "./run-harness.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
let cluster: Cluster;
let temporary: ReturnType<typeof temporaryDirectory>;
const tools = createTools(() => cluster);

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1, defaultTtlMs: 8_000 });
  temporary = temporaryDirectory();
});

afterAll(async () => {
  await cluster.destroy();
  temporary.remove();
});
afterEach(() => endAll());

/** Returns the page's files and the store example that it links to. */
function files(): ReadonlyMap<string, string> {
  return new Map([
    ...recipeFiles(),
    ["store.mjs", readFileSync(join(root, "docs/examples/store.mjs"), "utf8")],
  ]);
}

/** Creates a directory with the page's files and these stand-ins, all executable. */
function directory(name: string, standIns: Readonly<Record<string, string>>): string {
  const path = join(temporary.path, name);
  mkdirSync(join(path, "bin"), { recursive: true });
  const bin = `#!/bin/sh\nexec '${process.execPath}' '${join(root, "bin/holdfast.js")}' "$@"\n`;
  const all = [...files(), ...Object.entries(standIns).map(([file, text]) => [file, `#!/bin/sh\n${text}`])];
  for (const [file = "", text = ""] of [...all, ["bin/holdfast", bin]]) {
    writeFileSync(join(path, file), text);
    chmodSync(join(path, file), 0o755);
  }
  return path;
}

function sh(
  path: string,
  file: string,
  environment: Readonly<Record<string, string>> = {},
  ...args: readonly string[]
): RunningProcess {
  const running = startFile("/bin/sh", [file, ...args], {
    cwd: path,
    environment: {
      PATH: [join(path, "bin"), process.env["PATH"]].join(delimiter),
      HOLDFAST_ENDPOINTS: cluster.urls.join(","),
      ...environment,
    },
  });
  running.child.stdin?.end();
  return running;
}

function linesOf(path: string): readonly string[] {
  return existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
}

/**
 * Returns a script that logs `begin`, waits for a gate file, and then logs `end`. The gate keeps tests
 * independent of timing.
 */
const gatedScript = (gate: string): string =>
  `echo "begin $$" >> log; while [ ! -e ${gate} ]; do sleep 0.3; done; echo "end $$" >> log\n`;

/** Returns the maximum number of scripts that were between `begin` and `end` at the same time. */
function maxConcurrency(lines: readonly string[]): number {
  let now = 0;
  let most = 0;
  for (const line of lines) {
    now += line.startsWith("begin") ? 1 : -1;
    most = Math.max(most, now);
  }
  return most;
}

test("the docs contain exactly the expected recipe files", () => {
  expect([...files().keys()].sort()).toEqual([
    "audit.sh",
    "back.sh",
    "backend.tf",
    "compute-and-store",
    "cron.mjs",
    "deploy.sh",
    "freeze.sh",
    "full.sh",
    "import-daily.sh",
    "import-rows",
    "import.sh",
    "incremental.sh",
    "mailer.sh",
    "newest.sh",
    "nightly.sh",
    "phone-test.sh",
    "setup.sh",
    "store.mjs",
    "sync.sh",
    "thaw.sh",
    "tofu-login.sh",
    "tofu-restore.sh",
    "tofu.sh",
    "where.sh",
    "work.sh",
    "write.sh",
  ]);
});

test("the self-locking line in docs/guides/migrating.md takes the lock and preserves the script's arguments", async () => {
  const [line = ""] =
    /^\[ .* exec holdfast run .*$/m.exec(readFileSync(join(root, "docs/guides/migrating.md"), "utf8")) ?? [];
  const script = `set -u\n${line}\necho "$HOLDFAST_LOCK: $1, $2" > said\n`;
  const path = directory("own", { script, start: "exec ./script 'a b' c\n" });

  expect((await sh(path, "start").ended).code).toBe(0);
  expect(linesOf(join(path, "said"))).toEqual(["nightly: a b, c"]);
});

/** Gives each test a job of its own, whose next time is a day away. */
function cronDirectory(name: string, standIns: Readonly<Record<string, string>>): string {
  const now = new Date();
  const script = (files().get("nightly.sh") ?? "")
    .replace("cron/nightly", `cron/${name}`)
    .replace("'0 3 * * 1-5'", `'${now.getUTCMinutes()} ${now.getUTCHours()} * * *' --ttl 8s`);
  return directory(name, { ...standIns, "nightly.sh": script });
}

test("cron recipe: if the first host dies mid-job, one other host does the work and the rest skip it", async () => {
  const path = cronDirectory("nightly", {
    report: 'echo "$NAME $$" >> log; [ "$NAME" = first ] && exec sleep 1000; sleep 0.5; echo done >> log\n',
  });
  const host = (NAME: string): RunningProcess =>
    sh(path, "nightly.sh", { NAME, PATH: `${path}:${path}/bin:${process.env["PATH"]}` });
  const first = host("first");
  await until(() => linesOf(join(path, "log")).length === 1);
  const others = ["second", "third"].map(host);
  for (const each of others) each.child.stdin?.end();
  while ((await tools.lock("cron/nightly"))["queueLength"] !== 2)
    await new Promise((resolve) => setTimeout(resolve, 20));
  // Simulate a host crash by killing both the run and its command.
  first.child.kill("SIGKILL");
  process.kill(Number(linesOf(join(path, "log"))[0]?.split(" ")[1]), "SIGKILL");
  const results = await Promise.all(others.map(({ ended }) => ended));
  const late = await host("late").ended;

  for (const each of [...results, late]) expect(each).toMatchObject({ code: 0, stdout: "" });
  expect(late.stderr).toBe("");
  // Both hosts request the lock at the same time, so either may get it.
  const next = expect.stringMatching(/^(second|third)$/);
  expect(linesOf(join(path, "log")).map((line) => line.split(" ")[0])).toEqual(["first", next, "done"]);
});

test("cron recipe: a failed report is retried by the next host", async () => {
  const path = cronDirectory("failing", {
    report: "echo tried >> log; [ $(wc -l < log) -gt 1 ]\n",
  });
  const host = () => sh(path, "nightly.sh", { PATH: `${path}:${path}/bin:${process.env["PATH"]}` }).ended;

  const codes = [await host(), await host(), await host()].map(({ code }) => code);

  expect(codes).toEqual([1, 0, 0]);
  expect(linesOf(join(path, "log"))).toHaveLength(2);
});

test("cron recipe: work that outlives the report's shell finishes before the run ends", async () => {
  const path = cronDirectory("background", {
    report: "(sleep 2; echo compressed > backup) > /dev/null 2>&1 &\n",
  });

  const { code } = await sh(path, "nightly.sh", { PATH: `${path}:${path}/bin:${process.env["PATH"]}` }).ended;

  expect(code).toBe(0);
  expect(linesOf(join(path, "backup"))).toEqual(["compressed"]);
});

test("cron recipe: two lines that share a lock both run, one after the other", async () => {
  const path = directory("two-lines", { backup: gatedScript("gate") });
  const lines = ["incremental.sh", "full.sh"].map((file) => sh(path, file).ended);
  await until(async () => (await tools.lock("cron/backup"))["queueLength"] === 1);

  writeFileSync(join(path, "gate"), "");

  expect(await Promise.all(lines)).toMatchObject([{ code: 0 }, { code: 0 }]);
  const log = linesOf(join(path, "log"));
  expect([log.length, maxConcurrency(log)]).toEqual([4, 1]);
});

test("cron recipe: a frequent job's waiting run is superseded by the next one", async () => {
  const path = directory("frequent", {
    sync: gatedScript("gate"),
    "behind.cjs": "const { now } = Date; Date.now = () => now() - 60_000 * process.env.MINUTES;",
  });
  const startedAgo = (MINUTES: string) =>
    sh(path, "sync.sh", { MINUTES, NODE_OPTIONS: `--require ${join(path, "behind.cjs")}` });
  const stuck = startedAgo("2");
  await until(() => linesOf(join(path, "log")).length === 1);
  const stale = startedAgo("1");
  await until(async () => (await holdfast(["show", "cron/sync"], cluster.urls)).stdout.includes("1 waiting"));

  const newest = startedAgo("0");
  expect((await stale.ended).code).toBe(75);
  writeFileSync(join(path, "gate"), "");

  expect([(await stuck.ended).code, (await newest.ended).code]).toEqual([0, 0]);
});

test("import recipe: an interrupted import resumes from its checkpoint", async () => {
  const path = directory("import", {
    "copy-rows":
      'echo "$1" >> log; if [ "$1" = 2000 ] && [ ! -e dead ]; then touch dead; kill -9 $$; fi; [ "$1" -lt 4000 ] && echo 1000 || echo 0\n',
  });

  expect((await sh(path, "import.sh").ended).code).not.toBe(0);
  expect((await sh(path, "import.sh").ended).code).toBe(0);
  expect(linesOf(join(path, "log"))).toEqual(["0", "1000", "2000", "2000", "3000", "4000"]);
});

test("daily import recipe: each day's run resumes after the previous day's rows", async () => {
  const path = directory("daily", {
    date: 'cat "$(dirname "$0")/today"\n',
    "copy-rows": 'echo "$1" >> log; [ "$1" -lt "$(cat rows)" ] && echo 1000 || echo 0\n',
    forget: "exec holdfast run import -- holdfast note ''\n",
  });
  await sh(path, "forget").ended;
  const day = async (today: string, rows: string): Promise<number | null> => {
    writeFileSync(join(path, "today"), today);
    writeFileSync(join(path, "rows"), rows);
    const PATH = `${path}:${path}/bin:${process.env["PATH"]}`;
    return (await sh(path, "import-daily.sh", { PATH }).ended).code;
  };

  expect([await day("1st", "2000"), await day("1st", "3000"), await day("2nd", "3000")]).toEqual([0, 0, 0]);
  expect(linesOf(join(path, "log"))).toEqual(["0", "1000", "2000", "2000", "3000"]);
});

test("leader discovery recipe: clients read the leader's address", async () => {
  const path = directory("leader", { mailer: "echo led >> log; exec sleep 1000\n" });
  const where = async () => (await sh(path, "where.sh").ended).stdout.trim();

  expect(await where()).toBe("");
  const leader = sh(path, "mailer.sh", { ADDRESS: "10.0.3.7:8080" });
  await until(() => linesOf(join(path, "log")).length === 1);
  expect(await where()).toBe("10.0.3.7:8080");
  leader.child.kill("SIGTERM");
  await leader.ended;
});

test("rolling deploy recipe: hosts deploy one at a time, in request order", async () => {
  const path = directory("deploy", { restart: "exit 0", "wait-until-healthy": gatedScript("go") });
  const hosts: RunningProcess[] = [];
  for (let i = 0; i < scaled(4, 3); i++) {
    const host = sh(path, "deploy.sh");
    hosts.push(host);
    await (i === 0
      ? until(() => linesOf(join(path, "log")).length === 1)
      : host.waitForOutput("stderr", /waiting for deploy\/web at position/));
  }
  writeFileSync(join(path, "go"), "");
  const results = await Promise.all(hosts.map(({ ended }) => ended));

  expect(results.map(({ code }) => code)).toEqual(hosts.map(() => 0));
  expect(linesOf(join(path, "log"))).toHaveLength(2 * hosts.length);
  expect(maxConcurrency(linesOf(join(path, "log")))).toBe(1);
  const fences = results.map(({ stderr }) => Number(/fence (\d+)/.exec(stderr)?.[1]));
  expect(fences).toEqual([...fences].sort((a, b) => a - b));
});

test("newest-version recipe: older versions are skipped, and other services keep their queue position", async () => {
  const path = directory("newest", { deploy: `echo "$1 $VERSION" >> deployed; ${gatedScript("go")}` });
  const start = (service: string, VERSION: string): RunningProcess =>
    sh(path, "newest.sh", { VERSION }, service, VERSION);
  const waiting = async (count: number): Promise<void> => {
    while ((await tools.lock("deploy/prod"))["queueLength"] !== count)
      await new Promise((resolve) => setTimeout(resolve, 20));
  };
  const running = start("web", "1");
  await until(() => linesOf(join(path, "log")).length === 1);
  const two = start("web", "2");
  await waiting(1);
  const api = start("api", "1");
  await waiting(2);
  const four = start("web", "4");
  const replaced = await two.ended;
  // Version 3 arrives after version 4, as if its tests had taken longer.
  const late = await start("web", "3").ended;
  writeFileSync(join(path, "go"), "");
  const results = await Promise.all([running, api, four].map(({ ended }) => ended));
  const older = await start("web", "3").ended;

  const back = await sh(path, "back.sh", { VERSION: "2" }, "web", "2").ended;
  const forth = await start("web", "3").ended;

  for (const { code } of [replaced, late, older, back, forth, ...results]) expect(code).toBe(0);
  expect(linesOf(join(path, "deployed"))).toEqual(["web 1", "web 4", "api 1", "web 2", "web 3"]);
});

test("OpenTofu recipe: runs are serialized and receive all their arguments", async () => {
  const path = directory("tofu", { tofu: `echo "$*" >> words; ${gatedScript("go")}` });
  const PATH = `${path}:${path}/bin:${process.env["PATH"]}`;
  const runs = [1, 2].map(() => sh(path, "tofu.sh", { PATH }, "apply", "-auto-approve"));
  while ((await tools.lock("tofu/prod"))["queueLength"] !== 1)
    await new Promise((resolve) => setTimeout(resolve, 20));
  writeFileSync(join(path, "go"), "");

  expect((await Promise.all(runs.map(({ ended }) => ended))).map(({ code }) => code)).toEqual([0, 0]);
  expect(linesOf(join(path, "words"))).toEqual(["apply -auto-approve", "apply -auto-approve"]);
  expect(maxConcurrency(linesOf(join(path, "log")))).toBe(1);
});

test("freeze recipe: deploys are blocked until the freeze is lifted", async () => {
  const path = directory("freeze", { deploy: "exec holdfast run deploy/prod -n -- echo deployed" });
  const by = (file: string) => sh(path, file, { USER: "me" }).ended;

  const results = [
    await by("freeze.sh"),
    await by("freeze.sh"),
    await by("deploy"),
    await by("thaw.sh"),
    await by("deploy"),
  ];

  expect(results.map(({ code }) => code)).toEqual([0, 0, 75, 0, 0]);
  expect(results[2]?.stderr).toContain("freeze by me");
});

describe("connection limiter recipe", () => {
  test("runs at most three workers at a time, and eventually runs all of them", async () => {
    const path = directory("limiter", { worker: gatedScript("go") });
    expect(await sh(path, "setup.sh").ended).toMatchObject({ code: 0 });
    const workers = Array.from({ length: scaled(8, 4) }, () => sh(path, "work.sh"));
    const settled = async () => {
      const { body } = await tools.request("GET", "/v1/semaphores/db%2Fconnections");
      return body["available"] === 0 && body["queueLength"] === workers.length - 3;
    };
    while (!(await settled())) await new Promise((resolve) => setTimeout(resolve, 20));
    // A worker needs a moment to start after it gets its permit.
    await until(() => linesOf(join(path, "log")).length === 3);
    writeFileSync(join(path, "go"), "");
    const results = await Promise.all(workers.map(({ ended }) => ended));

    expect(results.map(({ code }) => code)).toEqual(workers.map(() => 0));
    expect(linesOf(join(path, "log"))).toHaveLength(2 * workers.length);
    expect(maxConcurrency(linesOf(join(path, "log")))).toBe(3);
  });

  test("leaks no permit when a worker is killed", async () => {
    const path = directory("leak", { worker: gatedScript("go") });
    await sh(path, "setup.sh", { CONNECTIONS: "1" }).ended;
    const killed = sh(path, "work.sh", { TTL: "2s" });
    await until(() => linesOf(join(path, "log")).length === 1);
    const [, worker] = (linesOf(join(path, "log"))[0] ?? "").split(" ").map(Number);
    const next = sh(path, "work.sh");
    // Kill both the run and the worker, as in a host crash.
    killed.child.kill("SIGKILL");
    process.kill(worker as number, "SIGKILL");
    await killed.ended;
    await until(() => linesOf(join(path, "log")).length === 2);
    writeFileSync(join(path, "go"), "");

    expect(await next.ended).toMatchObject({ code: 0 });
  });
});

test("audit log recipe: resumes after the last line without gaps or duplicates, even after rotation", async () => {
  const path = directory("audit", {});
  const file = join(path, "audit.ndjson");
  const lockAndAwaitAudit = async (lock: string): Promise<void> => {
    expect((await holdfast(["run", lock, "--", "true"], cluster.urls)).code).toBe(0);
    await until(() => linesOf(file).some((line) => line.includes(`"${lock}"`) && line.includes("released")));
  };
  const first = sh(path, "audit.sh");
  await lockAndAwaitAudit("audited/1");
  first.child.kill("SIGTERM");
  await first.ended;
  await holdfast(["run", "audited/2", "--", "true"], cluster.urls);
  renameSync(file, `${file}.1`);
  sh(path, "audit.sh");
  await lockAndAwaitAudit("audited/3");

  const lines = [`${file}.1`, file].flatMap(linesOf).map((line) => JSON.parse(line));
  const changes = lines.map(({ revision, claimId, state }) => `${revision} ${claimId} ${state}`);
  expect(new Set(changes).size).toBe(changes.length);
  const audited = lines.filter(({ resources }) => resources[0].lock?.startsWith("audited/"));
  expect(audited.map(({ state }) => state)).toEqual(["held", "ended", "held", "ended", "held", "ended"]);
});

test("device pool recipe: each job gets its own phone, and the next job gets a phone that was released", async () => {
  const path = directory("phones", { "test-on": `echo "$1" >> tested; ${gatedScript("go")}` });
  const first = Array.from({ length: 5 }, () => sh(path, "phone-test.sh"));
  await until(() => linesOf(join(path, "log")).length === 5);
  const next = sh(path, "phone-test.sh");
  writeFileSync(join(path, "go"), "");
  const results = await Promise.all([...first, next].map(({ ended }) => ended));
  const phones = linesOf(join(path, "tested"));

  expect(results.map(({ code }) => code)).toEqual([0, 0, 0, 0, 0, 0]);
  expect(phones.slice(0, 5).toSorted()).toEqual(["galaxy-1", "galaxy-2", "nokia", "pixel-1", "pixel-2"]);
  expect(phones).toHaveLength(6);
});

describe("fenced writer recipe", () => {
  test("rejects a write from a writer paused past its lease, and keeps the newer report", async () => {
    const path = directory("writer", {
      compute:
        'if mkdir slow 2>/dev/null; then echo "$PPID" > slow/pid; while [ ! -e slow/go ]; do sleep 0.3; done; echo old; else echo new; fi\n',
    });
    const [port] = await freePorts(1);
    const environment = { PORT: String(port) };
    const store = startFile(process.execPath, ["store.mjs"], { cwd: path, environment });
    const read = async () => (await fetch(`http://127.0.0.1:${port}`)).json() as Promise<{ text: string }>;
    const slow = sh(path, "write.sh", { ...environment, TTL: "2s" });
    await until(() => existsSync(join(path, "slow/pid")) && linesOf(join(path, "slow/pid"))[0] !== "");
    const leader = Number(linesOf(join(path, "slow/pid"))[0]);
    // Simulate a machine suspend by pausing the run and everything it started.
    slow.child.kill("SIGSTOP");
    const watchdog = execFileSync("pgrep", ["-P", String(slow.pid), "-f", "holdfast-watchdog"]);
    for (const group of [Number(watchdog), leader]) process.kill(-group, "SIGSTOP");

    const next = await sh(path, "write.sh", environment).ended;
    // After resuming, the command continues before `holdfast run` can terminate it.
    writeFileSync(join(path, "slow/go"), "");
    process.kill(-leader, "SIGCONT");
    await until(() => !isRunning(leader));
    slow.child.kill("SIGCONT");
    const late = await slow.ended;

    expect(next, next.stderr).toMatchObject({ code: 0, stdout: "kept" });
    expect(late.stdout).toMatch(/^fence \d+ is older than \d+$/);
    expect(late.code).not.toBe(0);
    expect(await read()).toMatchObject({ text: "new\n" });
    store.child.kill();
    await store.ended;
  });
});

/**
 * Tests the features for running work only once: `holdfast run --once`, `--newer`, and `holdfast note`. The
 * related recipes are tested in `recipes.test.ts`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { type CliResult, commandLine } from "../cli/process.ts";
import { type Cluster, holdfast } from "../support/cluster.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { createTools, eventNames, eventOf, startShortCluster, waitForRunEvent } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { runInProcess, lock, name, request } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1, defaultTtlMs: 8_000 });
});
afterEach(() => tools.clean());
afterAll(() => cluster.destroy());

const codesOf = (all: readonly CliResult[]) => all.map(({ code }) => code);
const keysOf = async (lockName: string) =>
  ((await request("GET", `/v1/notes?lock=${lockName}`)).body["items"] as { keys: number }[])[0]?.keys ?? 0;
const wasStarted = (ran: CliResult): boolean => eventNames(ran).includes("started");

test("--once runs the command until the first success for a key, and skips the command afterwards", async () => {
  const day = name();
  const once = (key: string, command: string) => runInProcess([day, "--once", key, "--", command]);
  const ran = [
    await once("monday", "false"),
    await once("monday", "true"),
    await once("monday", "true"),
    await once("tuesday", "true"),
  ];

  expect(codesOf(ran)).toEqual([1, 0, 0, 0]);
  expect(ran.map(wasStarted)).toEqual([true, true, false, true]);
  expect(ran.map((each) => eventNames(each).includes("skipped"))).toEqual([false, false, true, false]);
  expect(await lock(day)).toMatchObject({ state: "free" });
});

test("--once leaves the lock's note to the command", async () => {
  const checkpointed = name();

  await tools.run([checkpointed, "--once", "monday", "-c", commandLine(["note", "5000"])]).ended;

  expect([(await lock(checkpointed))["note"], await keysOf(checkpointed)]).toEqual(["5000", 1]);
});

test("--newer skips versions that are not newer, and reports an older one as superseded", async () => {
  const version = name();
  const newer = (build: number, ...more: readonly string[]) =>
    runInProcess([version, "--newer", String(build), ...more, "--", "true"]);
  const ran = [await newer(9), await newer(10), await newer(9), await newer(10), await newer(2, "-E", "0")];

  expect(codesOf(ran)).toEqual([0, 0, 75, 0, 0]);
  expect(ran.map(wasStarted)).toEqual([true, true, false, false, false]);
  expect(eventOf(ran[2] as CliResult, "failed")).toMatchObject({ code: "superseded" });
});

test("a skipped run prints the reason even without a terminal, unless its --once key is the most recently recorded one", async () => {
  const [day, build] = [name(), name()];
  const stderrOf = async (...args: readonly string[]) =>
    (await holdfast(["run", ...args, "--", "true"], cluster.urls)).stderr;
  for (const key of ["monday", "tuesday"]) await runInProcess([day, "--once", key, "--", "true"]);
  await runInProcess([build, "--newer", "1091", "--", "true"]);

  const stderrs = await Promise.all([
    stderrOf(day, "--once", "tuesday"),
    stderrOf(day, "--once", "monday"),
    stderrOf(build, "--newer", "1091"),
    stderrOf(build, "--newer", "1", "-E", "0"),
  ]);

  expect(stderrs).toEqual([
    "",
    "holdfast: skipped: monday is already done (another key has succeeded since)\n",
    "holdfast: skipped: 1091 is already done\n",
    expect.stringMatching(
      /skipped: run 1 is older than run 1091, which has already succeeded.*holdfast notes remove --lock/,
    ),
  ]);
});

test.each([
  ["--once", "v7", "v7", 0],
  ["--newer", "42", "41", 75],
])(
  "parallel runs of one named holder with %s are serialized, so only the first runs the job",
  async (flag, one, two, code) => {
    const [migrate, as] = [name(), name()];
    const first = tools.run([migrate, "--as", as, flag, one, "-c", "read line"]);
    await waitForRunEvent(first, "started");
    const second = tools.run([migrate, "--as", as, flag, two, "--", "true"]);
    await waitForRunEvent(second, "waiting");

    first.child.stdin?.end("\n");

    const ran = await second.ended;
    expect([ran.code, wasStarted(ran)]).toEqual([code, false]);
    expect((await lock(migrate))["note"] ?? (await keysOf(migrate))).toBe(flag === "--once" ? 1 : one);
  },
);

test("a named holder's job gets the note that the job before it has written", async () => {
  const step = [name(), "--as", name(), "--once"];
  const first = tools.run([...step, "monday", "-c", `read line; ${commandLine(["note", "5000"])}`]);
  await waitForRunEvent(first, "started");
  const second = tools.run([...step, "tuesday", "-c", "echo $HOLDFAST_NOTE"]);
  await waitForRunEvent(second, "waiting");

  first.child.stdin?.end("\n");

  expect((await second.ended).stdout).toBe("5000\n");
});

test("a named holder's run exits with 90 if its --once guard lock is revoked, and the next run retries the job", async () => {
  const [migrate, as] = [name(), name()];
  const first = tools.run([migrate, "--as", as, "--once", "v7", "--lock-delay", "0s", "--", "sleep", "1000"]);
  await waitForRunEvent(first, "started");
  const [guard] = (await lock(`${migrate}%23once`))["holders"] as { claimId: string }[];

  await request("POST", `/v1/claims/${guard?.claimId}:revoke`, { reason: "a test" });

  expect((await first.ended).code).toBe(90);
  const next = await runInProcess([migrate, "--as", as, "--once", "v7", "--", "true"]);
  expect(eventNames(next)).toEqual(expect.arrayContaining(["covered", "started"]));
});

test("a nested --newer run on the same lock does not deadlock, and the higher version stays recorded", async () => {
  const [version, as] = [name(), name()];
  const inner = commandLine(["run", version, "--newer", "42", "--", "true"]);

  const ran = await tools.run([version, "--as", as, "--newer", "41", "-c", inner]).ended;

  expect(ran.code).toBe(0);
  expect(await lock(version)).toMatchObject({ note: "42" });
});

test("a key or note that is not valid UTF-8 is rejected", async () => {
  const ran = [
    await runInProcess([name(), "--once", "caf\ufffd", "--", "true"]),
    await holdfast(["note", "caf\ufffd"], cluster.urls),
  ];

  for (const one of ran)
    expect(one).toMatchObject({ code: 64, stderr: expect.stringContaining("not valid UTF-8") });
});

test("at the claim limit, --once does not start the command until an operator removes notes", async () => {
  const small = await startShortCluster({ inProcess: true, size: 1 });
  const cli = (...args: readonly string[]) => holdfast(args, small.urls);
  const { runInProcess: runOnSmall } = createTools(() => small);
  const send = (invoice: number) => runOnSmall([`invoice/${invoice}`, "--once", "sent", "--", "true"]);
  try {
    for (const setting of ["claimsPerSession", "claims"])
      expect(await cli("cluster", "settings", "set", setting, "3")).toMatchObject({ code: 0 });
    const ran = [await send(1), await send(2), await send(3), await send(1)];
    const [status, listed, unfiltered] = await Promise.all([
      cli("cluster", "status"),
      cli("notes", "ls", "invoice/"),
      cli("notes", "remove", ""),
    ]);
    const removed = await cli("notes", "remove", "invoice/");

    expect(ran.map((one) => [one.code, wasStarted(one)])).toEqual([
      [0, true],
      [0, true],
      [69, false],
      [0, false],
    ]);
    expect(status.stdout).toMatch(/^notes +2, \d+ of \d+ bytes$/m);
    expect(listed.stdout).toMatch(/^invoice\/1\t.*\ninvoice\/2\t.*\n$/);
    expect([unfiltered.code, removed.stdout]).toEqual([64, "removed 2 notes\n"]);
    expect(wasStarted(await send(3))).toBe(true);
  } finally {
    await small.destroy();
  }
});

test("--newer rejects a lock whose note is not a number, and explains how to clear it", async () => {
  const mixed = name();
  await tools.run([mixed, "-c", commandLine(["note", "2027-01-31"])]).ended;
  const ran = await runInProcess([mixed, "--newer", "7", "--", "true"]);

  expect([ran.code, wasStarted(ran)]).toEqual([64, false]);
  expect(eventOf(ran, "failed")?.["detail"]).toContain(`holdfast notes remove --lock '${mixed}'`);
});

test("--once does not record the key if the lock was lost", async () => {
  const lost = name();
  const running = tools.run([lost, "--once", "x", "-c", 'echo "$HOLDFAST_SESSION"; sleep 1000']);
  const session = (await running.waitForOutput("stdout", /\n/)).trim();
  const { sessionRef } = (await request("GET", `/v1/sessions/${session}`)).body;
  await request("POST", `/v1/sessions/${sessionRef}:kill`, { reason: "a test" });

  expect((await running.ended).code).toBe(90);
  expect(await keysOf(lost)).toBe(0);
});

test("--once does not record the key after a signal, even if the command exits with 0", async () => {
  const stopped = name();
  const running = tools.run([
    stopped,
    "--once",
    "x",
    "-c",
    "trap 'exit 0' TERM; (echo ready; exec sleep 1000) & wait",
  ]);
  await running.waitForOutput("stdout", /ready/);
  process.kill(running.pid, "SIGTERM");
  const ran = await running.ended;

  expect(ran.code).toBe(143);
  expect(eventOf(ran, "unnoted")).toMatchObject({ lock: stopped, signal: "SIGTERM" });
  expect(await keysOf(stopped)).toBe(0);
});

test("--once works inside another run that holds the same lock, and with a named holder", async () => {
  const [outer, kept, as] = [name(), name(), name()];
  const inner = await tools.run([
    outer,
    "-c",
    ["true", "false"].map((command) => commandLine(["run", outer, "--once", "x", "--", command])).join("; "),
  ]).ended;
  const skipped = await runInProcess([outer, "--as", `${as}/other`, "--once", "x", "--", "true"]);
  const named = [1, 2].map(() => runInProcess([kept, "--as", as, "--once", "x", "--", "true"]));

  expect(inner.code).toBe(0);
  expect(await keysOf(outer)).toBe(1);
  expect(eventNames(skipped)).toEqual(["acquired", "skipped", "kept"]);
  expect(codesOf(await Promise.all(named))).toEqual([0, 0]);
  expect([(await lock(kept))["state"], await keysOf(kept)]).toEqual(["held", 1]);
});

test("`holdfast note` writes a note for the next holder, and exits with 90 if the lock was lost", async () => {
  const directory = temporaryDirectory();
  const file = join(directory.path, "claim");
  const noted = name();
  const cli = (...args: readonly string[]) => holdfast(args, cluster.urls);
  await cli("acquire", noted, "--ttl", "1m", "--claim-file", file);
  const written = await cli("note", "half\nway", "--claim-file", file);
  const shown = await cli("show", noted);
  const { sessionId } = JSON.parse(readFileSync(file, "utf8"));
  await request("DELETE", `/v1/sessions/${sessionId}`);
  const late = await cli("note", "late", "--claim-file", file);
  const next = await tools.run([noted, "-c", 'printf %s "$HOLDFAST_NOTE"']).ended;
  const taken = await cli("acquire", noted, "--ttl", "1m", "--claim-file", join(directory.path, "next"));
  const nowhere = await cli("note", "x");
  directory.remove();

  expect(written).toMatchObject({ code: 0, stdout: "" });
  expect(shown.stdout).toMatch(/^note +half\\nway$[^]*wrote the note 'half\\nway'$/m);
  expect(late).toMatchObject({ code: 90 });
  expect(next.stdout).toBe("half\nway");
  expect(taken.stdout).toMatch(/^note +half\\nway$/m);
  expect(nowhere).toMatchObject({ code: 64, stderr: expect.stringContaining("holdfast run") });
});

test.each([
  ["--shared", ["--shared"]],
  ["--permits", ["--permits", "1", "--capacity", "2"]],
])("`holdfast note` explains that it cannot write a note inside a run with %s", async (flag, flags) => {
  const lockName = name();
  const ran = await tools.run([lockName, ...flags, "-c", commandLine(["note", "x"])]).ended;

  expect(ran.code).toBe(64);
  expect(ran.stderr).toContain(`${lockName} is not held exclusively: acquire it without`);
  expect(ran.stderr).toContain(flag);
});

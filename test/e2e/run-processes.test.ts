/** Tests `holdfast run` with leftovers, reloads, processes of other users, and as PID 1. */
import { spawnSync } from "node:child_process";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { commandLine, start, startFile } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { program } from "../support/root.ts";
import { until } from "../support/wait.ts";
import {
  createTools,
  eventNames,
  eventOf,
  isRunning,
  pidsAfter,
  signal,
  startShortCluster,
  waitForRunEvent,
} from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, request, lock, name } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1, inProcess: true });
});

afterEach(() => tools.clean());
afterAll(() => cluster.destroy());

const forever = "while :; do sleep 0.1; done";
const options = () => ({ environment: { HOLDFAST_ENDPOINTS: cluster.urls.join() } });
/** Starts `holdfast run` through a program that changes its privileges or namespaces. */
const runThrough = ([file = "", ...wrapper]: readonly string[], args: readonly string[]) =>
  startFile(file, [...wrapper, process.execPath, program, "run", "--json", ...args], options());
const works = (file: string, ...args: string[]): boolean => spawnSync(file, args).status === 0;

describe("--leftovers", () => {
  const helper = (setUp: string) => [
    "-c",
    `(${setUp}; exec sleep 600) > /dev/null 2>&1 & echo pids $!; sleep 0.3`,
  ];

  it.each([
    ["terminate", "true", false],
    ["terminate", "trap '' TERM", false],
    ["ignore", "true", true],
  ])("%s records a job whose helper ran `%s`", async (leftovers, setUp, survives) => {
    const job = [name(), "--once", "today", "--grace", "500ms", "--leftovers", leftovers];
    const running = run([...job, ...helper(setUp)]);
    const [pid = 0] = await pidsAfter(running, "pids");

    const { code } = await running.ended;
    const again = await run([...job, "--", "false"]).ended;

    expect([code, again.code, isRunning(pid)]).toEqual([0, 0, survives]);
  });

  it("ignore still ends every process of a command that is terminated", async () => {
    const script = `(trap '' TERM; exec sleep 600) & echo pids $!; ${forever}`;
    const running = run([name(), "--leftovers", "ignore", "--max-hold", "4s", "-c", script]);
    const [pid = 0] = await pidsAfter(running, "pids");

    expect([(await running.ended).code, isRunning(pid)]).toEqual([91, false]);
  });

  it("ignore does not release the lock while a step outlives its interrupted shell", async () => {
    const script = `sh -c 'trap "" TERM; echo pids $$; exec sleep 600 > /dev/null 2>&1'; true`;
    const running = run([name(), "--leftovers", "ignore", "--grace", "200ms", "-c", script]);
    const [pid = 0] = await pidsAfter(running, "pids");

    signal(running.pid, "SIGTERM");

    expect([(await running.ended).code, isRunning(pid)]).toEqual([143, false]);
  });
});

it.each([
  ["ignored", ["--leftovers", "ignore"], ""],
  ["detached", [], "setsid -f"],
])("a nested run that is %s keeps its lock when the outer run ends", async (_, policy, detach) => {
  const [outer, inner] = [name(), name()];
  const nested = commandLine(["run", inner, "-c", "echo pids $$ $PPID; exec sleep 600"]);
  const running = run([outer, ...policy, "-c", `echo outer $$; ${detach} ${nested} & exec sleep 600`]);
  const [command = 0] = await pidsAfter(running, "outer");
  await pidsAfter(running, "pids");

  signal(command, "SIGTERM");
  await waitForRunEvent(running, "released");

  expect([await lock(outer), await lock(inner)]).toMatchObject([{ holders: [] }, { holders: [{}] }]);
});

it("`holdfast elect` campaigns again after a reload, which its standby survives too", async () => {
  const lockName = name();
  const script = `trap 'echo reloaded' HUP; echo pids $$; ${forever}`;
  const args = ["elect", lockName, "--json", "--ttl", "9s", "--lock-delay", "0", "-c", script];
  const leader = start(args, options());
  await pidsAfter(leader, "pids");
  const standby = start(args, options());
  await waitForRunEvent(standby, "waiting");

  for (const { pid } of [leader, standby]) signal(pid, "SIGHUP");
  await leader.waitForOutput("stdout", /reloaded/);
  const [holder] = (await lock(lockName))["holders"] as { sessionRef: string }[];
  await request("POST", `/v1/sessions/${holder?.sessionRef}:kill`, { reason: "a test" });

  await pidsAfter(standby, "pids");
  await until(async () => (await lock(lockName))["queueLength"] === 1 || !isRunning(leader.pid));
  expect((await lock(lockName))["queue"]).toMatchObject([{ standby: true }]);
});

it.each([
  ["all", "interrupted"],
  ["command", "finished"],
])("with --forward-to %s, a server's worker is %s by TERM", async (forwardTo, end) => {
  const worker = "trap 'echo interrupted; exit' TERM; echo pids $$; read line; echo finished";
  const server = `trap 'echo draining' TERM; exec 3<&0; sh -c "$0" <&3 & wait; wait`;
  const running = run([name(), "--forward-to", forwardTo, "--", "sh", "-c", server, worker]);
  await pidsAfter(running, "pids");

  signal(running.pid, "SIGTERM");
  await running.waitForOutput("stdout", /draining/);
  running.child.stdin?.end();

  expect((await running.ended).stdout.match(/interrupted|finished/g)).toEqual([end]);
});

const asNobody = "setpriv --reuid 65534 --regid 65534 --clear-groups";

describe.skipIf(!works("sh", "-c", `${asNobody} true`))("with the privilege to change the user", () => {
  it.each(["su nobody -s /bin/sh -c", "runuser -u nobody -- sh -c"])(
    "a command under `%s` gets one TERM, and time to clean up",
    async (wrapper) => {
      // `su` kills its child two seconds after it has received TERM itself.
      const script = `n=0; trap 'n=$((n + 1))' TERM; echo pids $$; until [ $n != 0 ]; do sleep 0.1; done; sleep 3; echo got $n`;
      const running = run([name(), "--", ...wrapper.split(" "), script], { cwd: "/" });
      await pidsAfter(running, "pids");

      signal(running.pid, "SIGTERM");

      expect((await running.ended).stdout).toMatch(/got 1\n$/);
    },
  );

  it("a run names a process that it may not signal, and keeps the lock beyond --max-hold until that exits", async () => {
    const lockName = name();
    const script = `${asNobody} sleep 600 > /dev/null 2>&1 & echo pids $!; wait`;
    const withoutKill = ["setpriv", "--bounding-set", "-kill", "--inh-caps", "-kill"];
    const running = runThrough(withoutKill, [
      lockName,
      "--max-hold",
      "2s",
      "--ttl",
      "6s",
      "--lock-delay",
      "0",
      "-c",
      script,
    ]);
    const [pid = 0] = await pidsAfter(running, "pids");

    await waitForRunEvent(running, "lost");
    // Without a step lease, this wait would outlast the hand-back.
    const rival = await run([lockName, "-w", "7s", "--", "true"]).ended;
    signal(pid, "SIGKILL");
    const result = await running.ended;

    for (const event of ["unsignalable", "survivors"])
      expect(eventOf(result, event), event).toMatchObject({ processes: [{ pid, program: "sleep" }] });
    expect([rival.code, result.code]).toEqual([75, 91]);
    expect((await run([lockName, "-w", "30s", "--", "true"]).ended).code).toBe(0);
  });
});

it.skipIf(!works("unshare", "-pf", "--mount-proc", "true"))(
  "with the privilege to create namespaces, a run that is PID 1 names --init once it has zombies",
  async () => {
    const asInit = ["unshare", "-pf", "--mount-proc", "--kill-child"];
    const clean = runThrough(asInit, [name(), "--", "sleep", "1"]);
    const orphaning = runThrough(asInit, [name(), "-c", `( true & ); ${forever}`]);

    await waitForRunEvent(orphaning, "zombies");

    expect(eventOf(orphaning, "zombies")?.["text"]).toContain("--init");
    expect(eventNames(await clean.ended)).not.toContain("zombies");
    signal(orphaning.pid, "SIGKILL");
  },
);

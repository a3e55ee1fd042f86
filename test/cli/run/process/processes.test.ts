/** Which processes belong to a run, and how they are read. test/e2e/run-trees.test.ts has the property. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { describe, expect, it, onTestFinished } from "vitest";
import { BroadcastDetector, sharesCgroup } from "../../../../src/cli/run/process/broadcasts.ts";
import { type Evidence, hasOnlyZombies, membersOf } from "../../../../src/cli/run/process/membership.ts";
import { parseStat, procFs } from "../../../../src/cli/run/process/proc-fs.ts";
import type { ProcessRow, ProcessTable } from "../../../../src/cli/run/process/process-row.ts";
import { ProcessTree } from "../../../../src/cli/run/process/process-tree.ts";
import { kill, processTable } from "../../../../src/cli/run/process/processes.ts";
import { parsePs, psTable } from "../../../../src/cli/run/process/ps.ts";
import { until } from "../../../support/wait.ts";

function row(pid: number, ppid: number, session: number, more: Partial<ProcessRow> = {}): ProcessRow {
  return { pid, ppid, pgid: pid, session, startedAt: pid, isZombie: false, ...more };
}

describe("a run's processes", () => {
  /** A shell (5) started `holdfast run` (10) and the next pipeline stage (11). The run started its command (20). */
  const outside = [row(5, 1, 5), row(10, 5, 5), row(11, 5, 5)];
  const command = row(20, 10, 5);
  const shared = {
    marker: "m1",
    outerSession: 5,
    command,
    hasOwnSession: false,
    known: [],
    signaledSessions: [],
  };
  const pidsOf = (rows: ProcessRow[], more: Partial<Evidence> = {}, marked: number[] = []) =>
    membersOf([...outside, ...rows], { ...shared, ...more }, (pid) =>
      marked.includes(pid) ? "RUNS=m0 m1" : "RUNS=m0",
    ).map(({ pid }) => pid);

  it("include descendants in any process group or session, and the orphans in such a session", () => {
    expect(pidsOf([command, row(21, 20, 5), row(22, 21, 22), row(23, 1, 22)])).toEqual([20, 21, 22, 23]);
  });

  it("include an orphan in a shared session only if it has the marker", () => {
    expect(pidsOf([row(30, 1, 5), row(31, 30, 5), row(40, 1, 5), row(41, 11, 5)], {}, [30])).toEqual([
      30, 31,
    ]);
  });

  it("include an orphan without the marker that was seen earlier, but not a later process with its PID", () => {
    const known = [row(30, 20, 5), row(31, 20, 5)];

    expect(pidsOf([row(30, 1, 5), row(31, 1, 5, { startedAt: 99 })], { known })).toEqual([30]);
  });

  it("include everything in the command's own session, unless its ID has been reused", () => {
    expect(pidsOf([row(30, 1, 20)], { hasOwnSession: true })).toEqual([30]);
    expect(pidsOf([row(20, 1, 20, { startedAt: 99 }), row(30, 1, 20)], { hasOwnSession: true })).toEqual([]);
  });

  it("exclude an orphan in a new session, unless that session was signaled while it had a parent", () => {
    const daemon = row(30, 1, 30);

    expect(pidsOf([daemon], { known: [daemon] }, [30])).toEqual([]);
    expect(pidsOf([daemon], { known: [daemon], signaledSessions: [30] })).toEqual([30]);
  });

  it("exclude a zombie and a daemon in its session, but include its children", () => {
    const rows = [command, row(21, 20, 21, { isZombie: true }), row(22, 1, 21), row(23, 21, 5)];

    expect(pidsOf(rows)).toEqual([20, 23]);
  });

  it("are found by the marker alone if the run was killed while it started the command", () => {
    expect(pidsOf([row(20, 1, 20), row(30, 1, 30)], { command: undefined }, [20])).toEqual([20]);
  });

  it("include a process that was forked during the scan by a member that then exited", () => {
    const marks = [20, 21, 22];
    const table: ProcessTable = {
      ...processTable,
      mark: () => ({ lastPid: marks.shift() ?? 22, forks: 1 }),
      list: (from) => (from?.lastPid === 21 ? [row(22, 1, 20)] : []),
    };
    const tree = new ProcessTree(
      { ...shared, hasOwnSession: true, ownGroup: undefined, since: table.mark() },
      table,
    );

    expect(tree.isGone()).toBe(false);
  });

  it.each([
    ["one member is running", [row(5, 1, 5, { isZombie: true }), row(6, 1, 5)], false],
    ["all members are zombies", [row(5, 1, 5, { isZombie: true })], true],
    ["/proc hides all members", [], false],
    ["/proc hides the parent of a zombie", [row(6, 5, 5, { isZombie: true })], false],
  ])("in a process group that exists are classified when %s", (_, group, isGone) => {
    expect(hasOnlyZombies(group, () => false)).toBe(isGone);
  });
});

describe("the process table", () => {
  const stat = (name: string, state: string, threads: number, exitSignal = 17) =>
    `12 (${name}) ${state} 3 4 5 0 -1 4227148 64 0 0 0 0 0 0 0 20 0 ${threads} 0 8671 ${"0 ".repeat(15)}${exitSignal} 0\n`;

  it("is parsed from /proc even if a process name contains spaces and parentheses", () => {
    expect(parseStat(stat("a) b (c) Z", "S", 1))).toEqual(row(12, 3, 5, { pgid: 4, startedAt: 8671 }));
    expect(parseStat("")).toBeUndefined();
  });

  it("lists a process as running if only its main thread has exited, and lists no thread", () => {
    expect([1, 2].map((threads) => parseStat(stat("x", "Z", threads))?.isZombie)).toEqual([true, false]);
    expect(parseStat(stat("x", "S", 2, -1))).toBeUndefined();
    expect(parsePs("12 1 12 Zl\n13 1 12 Z+\n")).toMatchObject([{ isZombie: false }, { isZombie: true }]);
  });

  it("is parsed from ps output", () => {
    expect(parsePs("  12     1    11 Ss   Thu Jan  1 00:00:02 1970\n\n")).toEqual([
      row(12, 1, 11, { pgid: 11, startedAt: 2_000 }),
    ]);
  });

  it.runIf(procFs.mark() !== undefined)(
    "lists the processes between two marks, even if the PIDs wrapped around",
    () => {
      const { pid } = process;
      const has = (from: number, to: number, forks = 1) =>
        procFs.list({ lastPid: from, forks: 0 }, { lastPid: to, forks }).some((one) => one.pid === pid);

      expect([
        has(pid - 1, pid),
        has(pid - 1_000, pid),
        has(pid + 1, pid),
        has(pid, pid + 1, 2 ** 30),
      ]).toEqual([true, true, true, true]);
      expect([has(pid, pid + 1), has(pid, pid + 1_000), has(pid, pid - 1)]).toEqual([false, false, false]);
    },
  );
});

it.each([
  ["the host's table", processTable],
  ["ps", psTable],
])(
  "with %s, a marked orphan in the run's own process group is killed, and another is not",
  async (_, table) => {
    const marker = `marker-${process.pid}-${performance.now()}`;
    const tree = ProcessTree.create(marker, false, table);
    const orphanOf = async (env: NodeJS.ProcessEnv): Promise<number> => {
      const shell = spawn("sh", ["-c", "sleep 1000 > /dev/null & echo $!"], {
        env,
        stdio: ["ignore", "pipe", "ignore"],
      });
      if (tree.state.command === undefined) tree.setCommand(shell.pid ?? 0);
      const [[line]] = await Promise.all([once(createInterface(shell.stdout), "line"), once(shell, "close")]);
      return Number(line);
    };
    const own = await orphanOf({ ...process.env, HOLDFAST_RUNS: marker });
    const other = await orphanOf(process.env);
    onTestFinished(() => void kill(other, "SIGKILL"));
    await until(() => table.programOf(own)?.endsWith("sleep") === true);

    expect([tree.isGone(), tree.members().map(({ pid }) => pid)]).toEqual([false, [own]]);
    tree.signal("SIGKILL");
    await until(() => tree.isGone());
    expect(table.read(other)).toMatchObject({ isZombie: false });
  },
);

it.runIf(process.platform === "linux")(
  "a stopped detector reports a signal that is still pending",
  async () => {
    const { state } = ProcessTree.create("marker", false);
    const detector = new BroadcastDetector(false);
    onTestFinished(() => detector.end());
    const isShell = ({ ppid, pid }: ProcessRow) =>
      ppid === process.pid && processTable.programOf(pid) === "sh";
    await until(() => processTable.list(state.since, processTable.mark()).some(isShell));
    const [{ pid }] = processTable.list(state.since, processTable.mark()).filter(isShell) as [ProcessRow];
    process.kill(pid, "SIGSTOP");
    await until(() => readFileSync(`/proc/${pid}/stat`, "latin1").includes(") T "));
    expect(await detector.wasBroadcast([process.pid])).toBe(false);

    process.kill(pid, "SIGTERM");

    expect(await detector.wasBroadcast([process.pid])).toBe(true);
  },
);

// This can fail only with cgroup v1, where an exiting process reports the root cgroup.
it.runIf(process.platform === "linux")(
  "a broadcast signal has reached a process that it terminated",
  async () => {
    // `cat` never reaps the child that it inherits.
    const parent = spawn("sh", ["-c", "sleep 100 & echo $!; exec cat"]);
    onTestFinished(() => void parent.kill());
    const pid = Number(await once(createInterface(parent.stdout), "line"));
    await until(() => processTable.programOf(parent.pid as number) === "cat");
    expect(sharesCgroup(pid)).toBe(true);

    process.kill(pid, "SIGTERM");
    await until(() => processTable.read(pid)?.isZombie === true);

    expect(sharesCgroup(pid)).toBe(true);
  },
);

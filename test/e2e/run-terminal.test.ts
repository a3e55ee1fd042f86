/**
 * Tests `holdfast run` on a pseudo-terminal provided by `script`. The command stays in the foreground process
 * group, and signals still reach all its descendants.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { commandLine, type RunningProcess, startFile } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { createTools, isRunning, pidsAfter, startShortCluster, waitForExit } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { request, lock, name } = tools;

// Requires util-linux's `script`; the BSD version has different flags.
const hasScript =
  spawnSync("script", ["--version"], { encoding: "utf8" }).stdout?.includes("util-linux") ?? false;

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
});

afterEach(() => tools.clean());

afterAll(() => cluster.destroy());

/** Runs under `script`, whose stdin is the keyboard and whose stdout is the screen. */
function onTerminal(...args: readonly string[]): RunningProcess {
  // A lost lock is detected within a third of the TTL.
  const flags = ["-v", "--ttl", "9s", "--endpoint", cluster.urls.join(",")];
  const line = `exec ${commandLine(["run", ...flags, ...args])}`;
  return startFile("script", ["-qefc", line, "/dev/null"]);
}

/** Like `pidsAfter`, for terminal output, whose lines end with CRLF. */
async function numbersAfter(running: RunningProcess, word: string): Promise<readonly number[]> {
  const text = await running.waitForOutput("stdout", new RegExp(`^${word} .*\r\n`, "m"));
  return (new RegExp(`^${word} (.*)\r$`, "m").exec(text)?.[1] ?? "").split(" ").map(Number);
}

function groupOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[2]);
}

const forever = "while :; do sleep 0.05; done";

describe.skipIf(!hasScript)("`holdfast run` on a terminal", () => {
  test("gives the command the terminal and keeps it in the foreground process group", async () => {
    const running = onTerminal(
      name(),
      "-c",
      'test -t 0 && test -t 1 && echo "pids $$ $PPID"; read line; echo "read $line"',
    );
    const [pid = 0, parent = 0] = await numbersAfter(running, "pids");
    expect(groupOf(pid)).toBe(groupOf(parent));

    running.child.stdin?.write("typed\n");

    await running.waitForOutput("stdout", /read typed/);
    expect((await running.ended).code).toBe(0);
  });

  test("delivers Ctrl-C to the command exactly once", async () => {
    const lockName = name();
    const script = `n=0; trap 'n=$((n+1)); echo "interrupted $n"' INT; trap 'echo "ended after $n"; exit 7' TERM; echo "pids $PPID"; ${forever}`;
    const running = onTerminal(lockName, "-c", script);
    const [parent = 0] = await numbersAfter(running, "pids");

    running.child.stdin?.write("\x03");
    await running.waitForOutput("stdout", /interrupted 1/);
    process.kill(parent, "SIGTERM");

    const result = await running.ended;
    expect(result.code).toBe(7);
    expect(result.stdout).toContain("ended after 1");
    expect(await lock(lockName)).toMatchObject({ state: "free" });
  });

  test("delivers Ctrl-C to a step in another process group", async () => {
    const step = `trap "echo interrupted; exit" INT; echo "pids $$"; ${forever}`;
    const running = onTerminal(name(), "-c", `timeout 1000 sh -c '${step}'; :`);
    await numbersAfter(running, "pids");

    running.child.stdin?.write("\x03");

    expect((await running.ended).stdout).toContain("interrupted");
  });

  test("terminates the command's descendants, including orphans, when the lock is lost", async () => {
    const script = `echo "session $HOLDFAST_SESSION"; (sleep 1000 & echo "orphan $!"); sleep 1000 & echo "pids $$ $!"; wait`;
    const running = onTerminal(name(), "-c", script);
    const pids = [...(await numbersAfter(running, "pids")), ...(await numbersAfter(running, "orphan"))];
    const sessionId = /^session (\w+)/m.exec(running.stdout())?.[1];
    expect(pids.map(isRunning)).toEqual([true, true, true]);

    await request("DELETE", `/v1/sessions/${sessionId}`);

    expect((await running.ended).code).toBe(90);
    await Promise.all(pids.map(waitForExit));
  });

  test("keeps the lock while a background process is running", async () => {
    const lockName = name();
    const running = onTerminal(lockName, "-c", 'sleep 1000 & echo "pids $!"; exit 3');
    const [background = 0] = await numbersAfter(running, "pids");
    await running.waitForOutput("stdout", /one of its processes is still running/);
    expect(await lock(lockName)).toMatchObject({ state: "held" });

    // The shell starts background processes with SIGINT ignored, so Ctrl-C has no effect.
    running.child.stdin?.write("\x03");
    await running.waitForOutput("stdout", new RegExp(`To release it, run: kill ${background}\\b`));
    process.kill(background, "SIGKILL");

    expect((await running.ended).code).toBe(3);
    expect(await lock(lockName)).toMatchObject({ state: "free" });
  });
});

test("without a terminal, `holdfast run` puts the command in its own process group", async () => {
  const running = tools.run([name(), "-c", 'echo "pids $$ $PPID"; read line']);
  const [pid = 0] = await pidsAfter(running, "pids");

  expect(groupOf(pid)).toBe(pid);
  running.child.stdin?.end("\n");
  expect((await running.ended).code).toBe(0);
});

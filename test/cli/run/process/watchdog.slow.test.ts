/** Tests the watchdog's script in each shell that can be /bin/sh. This process plays the run. */
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { ProcessTree } from "../../../../src/cli/run/process/process-tree.ts";
import { processTable } from "../../../../src/cli/run/process/processes.ts";
import { monotonicMs, Watchdog } from "../../../../src/cli/run/process/watchdog.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { pause, until } from "../../../support/wait.ts";

const isStopped = (pid: number) => readFileSync(`/proc/${pid}/stat`, "latin1").includes(") T ");

for (const shell of ["dash", "bash", "busybox"]) {
  const file = spawnSync("sh", ["-c", `command -v ${shell}`], { encoding: "utf8" }).stdout.trim();

  /** Starts a command with a child in another session. `node` replaces the Node.js that the shell starts. */
  async function watch({ isNested = false, node = process.execPath } = {}) {
    const directory = temporaryDirectory();
    symlinkSync(file, join(directory.path, "sh"));
    const marker = randomUUID();
    const tree = ProcessTree.create(marker, !isNested);
    const command = spawn("sh", ["-c", "setsid sh -c 'echo $$; exec sleep 300'; :"], { detached: !isNested });
    tree.setCommand(Number(command.pid));
    const pids = [Number(command.pid), Number(await once(createInterface(command.stdout), "line"))];
    tree.observe();
    const watchdog = new Watchdog(isNested, join(directory.path, "sh"));
    const update = (leftMs: number, graceMs = 0) => {
      const deadlineMs = monotonicMs() + leftMs;
      watchdog.update({
        tree: tree.state,
        signal: "SIGTERM",
        graceMs,
        deadlineMs,
        killAtMs: deadlineMs + graceMs,
      });
    };
    const { execPath } = process;
    process.execPath = node;
    vi.stubEnv("TEST_WATCHDOG", directory.path);
    update(300_000);
    vi.unstubAllEnvs();
    process.execPath = execPath;
    const own = () =>
      processTable
        .list(tree.state.since, processTable.mark())
        .filter(({ pid }) => processTable.environmentOf(pid).includes(directory.path));
    onTestFinished(async () => {
      tree.signal("SIGKILL");
      await watchdog.end();
      directory.remove();
    });
    // The shell, its subshell, the reader and the timer.
    await until(() => own().length === 4);
    return { tree, pids, watchdog, update, own };
  }

  describe.skipIf(file === "" || process.platform !== "linux")(`in ${shell}, the watchdog`, () => {
    it("kills all processes when its orders expire, even after a broadcast signal", async () => {
      const { pids, watchdog, update, own } = await watch();
      for (const { pid } of own()) for (const signal of ["SIGTERM", "SIGINT"]) process.kill(pid, signal);

      update(100);

      await until(() => pids.every((pid) => processTable.read(pid)?.isZombie !== false));
      expect([await watchdog.end(), own()]).toEqual([true, []]);
    });

    it("only stops the processes until the grace period ends", async () => {
      const { pids, update, watchdog } = await watch();

      update(100, 300_000);

      await until(() => pids.every(isStopped));
      expect(watchdog.hasExpired).toBe(true);
    });

    it("stops the known processes without the help of Node.js", async () => {
      const { pids, update } = await watch({ isNested: true, node: "true" });

      update(100);

      await expect.poll(() => pids.map(isStopped)).toEqual([true, true]);
    });

    it("kills the command's group if Node.js fails", async () => {
      const { pids, update } = await watch({ node: "false" });
      const [command, child] = pids as [number, number];
      onTestFinished(() => void process.kill(child, "SIGKILL"));

      update(100);

      await expect.poll(() => processTable.read(command)).toBeUndefined();
    });

    it("follows only its latest orders, and leaves no process behind", async () => {
      const { pids, watchdog, update, own } = await watch({ isNested: true });

      for (let i = 0; i < 20; i++) update(1_000 + i);
      update(300_000);
      await pause(1_500);

      expect([await watchdog.end(), pids.map(isStopped), own()]).toEqual([false, [false, false], []]);
    });

    it("ignores an exported TMOUT, which would end a read", async () => {
      vi.stubEnv("TMOUT", "1");
      const { own } = await watch();
      const before = own();

      await pause(1_500);

      expect(own()).toEqual(before);
    });

    it("takes its timer with it if it is killed", async () => {
      const { pids, own } = await watch({ isNested: true });

      process.kill(Number(own().find(({ ppid }) => ppid === process.pid)?.pid), "SIGKILL");

      await until(() => own().length === 0);
      expect(pids.map(isStopped)).toEqual([false, false]);
    });
  });
}

/** Tests the watchdog's script in each shell that can be /bin/sh. This process plays the run. */
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { ProcessRow } from "../../../../src/cli/run/process/process-row.ts";
import { ProcessTree } from "../../../../src/cli/run/process/process-tree.ts";
import { kill, processTable } from "../../../../src/cli/run/process/processes.ts";
import { Watchdog } from "../../../../src/cli/run/process/watchdog.ts";
import { monotonicMs } from "../../../../src/cli/run/process/watchdog-orders.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { pause, until } from "../../../support/wait.ts";

const isStopped = (pid: number) => readFileSync(`/proc/${pid}/stat`, "latin1").includes(") T ");
const hasExited = (pid: number) => processTable.read(pid)?.isZombie !== false;
const commandLineOf = (pid: number) => readProc(pid, "cmdline");
/** TERM is bit 14 of the mask. */
const ignoresTerm = (pid: number) => /^SigIgn:.*[4-7c-f]...$/m.test(readProc(pid, "status"));

/** Returns "" if the process has exited. */
function readProc(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "latin1");
  } catch {
    return "";
  }
}

/** Writes a program, and returns its directory. */
function stub(name: string, script: string): string {
  const directory = temporaryDirectory();
  onTestFinished(directory.remove);
  writeFileSync(join(directory.path, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return directory.path;
}

for (const shell of ["dash", "bash", "busybox"]) {
  const file = spawnSync("sh", ["-c", `command -v ${shell}`], { encoding: "utf8" }).stdout.trim();

  /** Starts a command with a child in another session. `node` replaces the Node.js that the shell starts. */
  async function watch({ isNested = false, node = process.execPath } = {}) {
    const directory = temporaryDirectory();
    symlinkSync(file, join(directory.path, "sh"));
    const marker = randomUUID();
    const tree = ProcessTree.create(marker, !isNested);
    const command = spawn("sh", ["-c", "setsid sh -c 'echo $$; exec /bin/sleep 300'; :"], {
      detached: !isNested,
    });
    tree.setCommand(Number(command.pid));
    const pids = [Number(command.pid), Number(await once(createInterface(command.stdout), "line"))];
    tree.observe();
    const watchdog = new Watchdog(isNested, join(directory.path, "sh"));
    const update = (leftMs: number, graceMs = 0) => {
      const deadlineMs = monotonicMs() + leftMs;
      return watchdog.update({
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
      for (const { pid } of own()) kill(pid, "SIGKILL");
      directory.remove();
    });
    // The watchdog and its launcher. With dash, also a subshell, the reader and the timer.
    await until(() => own().length === (shell === "dash" ? 5 : 2));
    // Only then do the shells ignore signals.
    await until(() => own().every(({ pid }) => ignoresTerm(pid)));
    const shellOf = (role: string) =>
      Number(own().find(({ pid, ppid }) => ppid === process.pid && commandLineOf(pid).includes(role))?.pid);
    return { tree, pids, watchdog, update, own, shellOf };
  }

  describe.skipIf(file === "" || process.platform !== "linux")(`in ${shell}, the watchdog`, () => {
    it("kills all processes when its orders expire, even after a broadcast signal", async () => {
      const { pids, watchdog, update, own } = await watch();
      for (const { pid } of own()) for (const signal of ["SIGTERM", "SIGINT"]) process.kill(pid, signal);

      update(100);

      await until(() => pids.every(hasExited));
      expect([await watchdog.end(), own()]).toEqual([true, []]);
    });

    it("only stops the processes until the grace period ends", async () => {
      const { pids, update, watchdog } = await watch();

      update(100, 300_000);

      await until(() => pids.every(isStopped));
      expect(watchdog.hasExpired).toBe(true);
    });

    it("stops the processes while Node.js hangs", async () => {
      const node = join(stub("node", "exec sleep 300"), "node");
      const { pids, update, own } = await watch({ isNested: true, node });

      update(100);

      await until(() => pids.every(isStopped));
      // This takes ten seconds, so one shell has to do.
      if (shell === "bash") await until(() => pids.every(hasExited) && own().length === 0);
    });

    it("leaves no hanging Node.js behind when a nested run ends", async () => {
      const node = join(stub("node", "exec tail -f /dev/null"), "node");
      const { watchdog, update, own } = await watch({ isNested: true, node });
      update(100, 300_000);
      await until(() => own().some(({ pid }) => processTable.programOf(pid) === "tail"));

      await watchdog.end();

      await expect.poll(own).toEqual([]);
    });

    it.each([false, true])("kills all processes if Node.js fails (nested: %s)", async (isNested) => {
      const { pids, update } = await watch({ isNested, node: "false" });

      update(100);

      await expect.poll(() => pids.map(hasExited)).toEqual([true, true]);
    });

    it("keeps the grace period if a signal kills Node.js as it starts", async () => {
      const directory = stub(
        "node",
        'mkdir "$0.first" && exec perl -e \'$SIG{TERM} = "DEFAULT"; kill TERM => $$\'; :',
      );
      const { pids, update, own } = await watch({ node: join(directory, "node") });

      update(100, 300_000);

      await until(() => own().length === 0);
      expect(pids.map(isStopped)).toEqual([true, true]);
    });

    it("is replaced if its launcher is killed", async () => {
      const { pids, update, own, shellOf } = await watch();
      const launcher = shellOf("holdfast-launcher");
      process.kill(launcher, "SIGKILL");
      await until(() => processTable.read(launcher) === undefined);

      expect(update(100, 300_000)).toBe(true);

      await until(() => own().length === 0 && pids.every(isStopped));
    });

    it("does not act early if PATH has a stub for sleep", async () => {
      vi.stubEnv("PATH", `${stub("sleep", "")}:${process.env["PATH"]}`);
      const { pids, watchdog } = await watch();

      await pause(500);

      expect([await watchdog.end(), pids.map(isStopped)]).toEqual([false, [false, false]]);
    });

    it("reads the orders that arrived while it was stopped", async () => {
      const { pids, watchdog, update, shellOf } = await watch();
      const group = -shellOf("holdfast-watchdog");
      update(2_000);
      await pause(200);

      process.kill(group, "SIGSTOP");
      update(300_000);
      await pause(2_500);
      process.kill(group, "SIGCONT");
      await pause(500);

      expect([await watchdog.end(), pids.map(isStopped)]).toEqual([false, [false, false]]);
    });

    it("follows only its latest orders, and leaves no process behind", async () => {
      const { pids, watchdog, update, own } = await watch({ isNested: true });

      for (let i = 0; i < 20; i++) update(1_000 + i);
      update(300_000);
      await pause(1_500);

      expect([await watchdog.end(), pids.map(isStopped), own()]).toEqual([false, [false, false], []]);
    });

    it("ignores an exported TMOUT, shell options and functions", async () => {
      vi.stubEnv("TMOUT", "1");
      vi.stubEnv("SHELLOPTS", "noexec");
      vi.stubEnv("BASH_FUNC_read%%", "() { false; }");
      const { own } = await watch();
      const before = own();

      await pause(1_500);

      expect(own()).toEqual(before);
    });

    it("takes its launcher and timer with it if it is killed", async () => {
      const { pids, own, shellOf } = await watch({ isNested: true });

      process.kill(shellOf("holdfast-watchdog"), "SIGKILL");

      await until(() => own().length === 0);
      expect(pids.map(isStopped)).toEqual([false, false]);
    });

    if (shell !== "dash") return;

    it("follows the orders that its killed reader has missed", async () => {
      const { pids, watchdog, update, own } = await watch();
      update(2_000);
      const readerOf = (rows: readonly ProcessRow[]) => {
        const timer = rows.find(({ pid }) => /^sleep\0[12]\./.test(commandLineOf(pid)));
        return rows.find(({ pid, ppid }) => ppid === timer?.ppid && pid !== timer.pid);
      };
      await until(() => readerOf(own()) !== undefined);

      process.kill(Number(readerOf(own())?.pid), "SIGKILL");
      update(300_000);
      await pause(2_500);

      expect([await watchdog.end(), pids.map(isStopped)]).toEqual([false, [false, false]]);
    });

    it("reports a killed timer, and restores it", async () => {
      const { pids, update, own } = await watch();
      const timer = () => own().find(({ pid }) => processTable.programOf(pid) === "sleep");
      // The timer is a copy of the shell until its exec.
      await until(() => timer() !== undefined);

      process.kill(Number(timer()?.pid), "SIGKILL");

      await until(() => own().length === 2);
      await until(() => !update(300_000));
      expect(pids.map(isStopped)).toEqual([false, false]);
      update(100);
      await until(() => pids.every(hasExited));
    });
  });
}

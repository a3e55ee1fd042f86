/**
 * Tests how the snapshot child process exits, using the built code. The node must survive the child's death,
 * and the child must never outlive the node.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, expect, it } from "vitest";
import { processTable } from "../../src/cli/run/process/processes.ts";
import { isAlive } from "../cli/process.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/wait.ts";

/**
 * A fake node that requests a snapshot at index 5 but never supplies any entries. Prints each request for
 * entries, and the outcome.
 */
const node = `
  const { createProcessMaker } = await import(process.argv[2]);
  const last = { index: 5, term: 1, time: 0, chain: 0 };
  const configuration = { index: 0, configuration: { voters: ["n1"], outgoing: [], wished: [] } };
  const maker = createProcessMaker(process.argv[3], Number(process.argv[4] ?? Infinity));
  const print = (value) => process.stdout.write(JSON.stringify(value) + "\\n");
  maker.make({ base: 0, header: { clusterId: "c", last, configuration } }, (from) => print({ from }), print);
  process.once("SIGUSR2", () => maker.close().then(() => print("closed")));
`;
const built = new URL("../../dist/server/snapshots/snapshot-process.js", import.meta.url).href;

const directory = temporaryDirectory();
let host: ChildProcess;
let output: string;

beforeEach(() => {
  output = "";
  const script = join(directory.path, "node.mjs");
  writeFileSync(script, node);
  host = spawn(process.execPath, [script, built, directory.path], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  host.stdout?.setEncoding("utf8").on("data", (text: string) => {
    output += text;
  });
});
afterEach(() => {
  host.kill("SIGKILL");
});
afterAll(() => directory.remove());

/** Returns the PID of the node's snapshot process, which is started through an intermediate shell. */
function snapshotPidOf(node: number | undefined): number | undefined {
  const all = processTable.list();
  const shell = all.find(({ ppid }) => ppid === node);
  return all.find(({ ppid }) => ppid === shell?.pid)?.pid;
}

/** Waits until the snapshot process has requested entries, and returns its PID. */
async function waitForSnapshotPid(): Promise<number> {
  await until(() => output.includes('{"from":1}'));
  const pid = snapshotPidOf(host.pid);
  if (pid === undefined) throw new Error("the snapshot process was not found");
  return pid;
}

it("the snapshot process exits when its node is killed with SIGKILL", async () => {
  const pid = await waitForSnapshotPid();
  host.kill("SIGKILL");

  await until(() => !isAlive(pid));
});

it("the snapshot process gives up if it and its node exceed their memory budget", async () => {
  host.kill("SIGKILL");
  host = spawn(process.execPath, [join(directory.path, "node.mjs"), built, directory.path, String(8 << 20)]);
  host.stdout?.on("data", (text) => {
    output += text;
  });

  await until(() => output.includes('"interrupted"'));

  expect(output).toContain("memory budget of 8 MiB");
});

it("the snapshot process does not create its directory if its node is killed during startup", async () => {
  const missing = join(directory.path, "gone");
  host.kill("SIGKILL");
  const script = join(directory.path, "node.mjs");
  for (let delayMs = 0; delayMs < 400; delayMs += 40) {
    const one = spawn(process.execPath, [script, built, missing], { stdio: ["ignore", "ignore", "inherit"] });
    let child: number | undefined;
    await until(() => {
      child = snapshotPidOf(one.pid);
      return child !== undefined;
    });
    await new Promise((resolve) => setTimeout(resolve, delayMs));
    one.kill("SIGKILL");
    await until(() => !isAlive(child as number));
    expect(existsSync(missing), `killed after ${delayMs} ms`).toBe(false);
  }
});

it("the node receives an `interrupted` result when the snapshot process is killed", async () => {
  process.kill(await waitForSnapshotPid(), "SIGKILL");

  await until(() =>
    output.includes('{"kind":"interrupted","why":"the snapshot process exited unexpectedly (SIGKILL)"}'),
  );
});

it("the snapshot process ignores SIGINT and SIGTERM, and exits when the node shuts it down", async () => {
  const pid = await waitForSnapshotPid();
  process.kill(pid, "SIGINT");
  process.kill(pid, "SIGTERM");
  host.kill("SIGUSR2");

  await until(() => output.includes('"closed"'));
  // An exiting process closes its files shortly before it disappears from the process table.
  await until(() => processTable.read(pid)?.isZombie ?? true);
  expect(output).not.toContain("interrupted");
});

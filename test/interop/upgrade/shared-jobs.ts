/**
 * The CLI from an old release and the CLI from this build take turns running the same `--once` or `--newer`
 * job. Neither may rerun a job that the other has recorded.
 */
import { expect } from "vitest";
import { startFile } from "../../cli/process.ts";
import type { Cluster } from "../../support/cluster.ts";
import { program as currentProgram } from "../../support/root.ts";

const ran = { code: 0, stdout: "ran\n" };
const skipped = { code: 0, stdout: "" };
const superseded = { code: 75, stdout: "" };

type Turn = readonly [build: "old" | "new", key: string, expected: typeof ran];

const keyTurns: readonly Turn[] = [
  ["old", "monday", ran],
  ["new", "monday", skipped],
  ["new", "tuesday", ran],
  ["old", "tuesday", skipped],
];

const numberTurns: readonly Turn[] = [
  ["old", "41", ran],
  ["new", "40", superseded],
  ["new", "42", ran],
  ["old", "41", superseded],
];

/** The jobs' locks start with `prefix`, which must be unused. */
export async function expectSharedJobs(cluster: Cluster, oldProgram: string, prefix: string): Promise<void> {
  const programs = { old: oldProgram, new: currentProgram };
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
  const play = async (lock: string, flags: readonly string[], turns: readonly Turn[]): Promise<void> => {
    for (const [build, key, expected] of turns) {
      const args = ["run", `${prefix}/${lock}`, ...flags, key, "--", "echo", "ran"];
      const result = await startFile(process.execPath, [programs[build], ...args], { environment }).ended;
      expect(result, `${build}: ${args.join(" ")}\n${result.stderr}`).toMatchObject(expected);
    }
  };
  await Promise.all([
    play("once", ["--once"], [...keyTurns, ["new", "monday", skipped]]),
    play("named", ["--as", prefix, "--once"], keyTurns),
    play("newer", ["--newer"], numberTurns),
  ]);
}

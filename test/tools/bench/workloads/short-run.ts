/** What `holdfast run` adds to a command. */
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { mean } from "../stats.ts";
import { cliOf } from "../systems/holdfast.ts";
import type { CommandLine } from "../testbed/programs.ts";
import { hosts, type Testbed } from "../testbed/testbed.ts";
import type { Workload } from "./workload.ts";

export const shortRun: Workload = {
  kind: "load",
  defaults: "tls,seconds=1,rounds=10",
  help: "`holdfast run NAME -- true` alternates with an empty Node.js program.",
  supports: ({ system }) => system === "Holdfast",
  async measure(bed, { build, clientBuild, seconds }) {
    const runMs: number[] = [];
    const emptyMs: number[] = [];
    for (const endMs = performance.now() + 1_000 * seconds; performance.now() < endMs; ) {
      emptyMs.push(await time(bed, [process.execPath, "-e", "0"]));
      runMs.push(await time(bed, [...cliOf(clientBuild || build), "run", "short", "--", "true"]));
    }
    return { "run (ms)": mean(runMs), "empty Node.js (ms)": mean(emptyMs) };
  },
};

async function time(bed: Testbed, command: CommandLine): Promise<number> {
  const begunMs = performance.now();
  const child = bed.spawn(command, hosts.own);
  const stderr = text(child.stderr);
  await once(child, "exit");
  if (child.exitCode !== 0) throw new Error(`${command.join(" ")} failed: ${await stderr}`);
  return performance.now() - begunMs;
}

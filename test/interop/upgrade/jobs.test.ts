/** Monitored jobs survive an upgrade unchanged, and each release's CLI works on the other's cluster. */
import { join } from "node:path";
import { expect, it } from "vitest";
import type { JobsView } from "../../../src/api/types.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { startFile } from "../../cli/process.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { lastRelease as release } from "../../compat/released/breaks.ts";
import { eventually } from "../../support/cluster.ts";
import { program } from "../../support/root.ts";
import { reachVersion } from "./nodes.ts";
import { startCluster } from "./releases.ts";

it(`jobs keep their records and their clients through an upgrade from ${release}`, async ({ skip }) => {
  skip(!hasCommit(release), "the release is not in the git history");
  const old = join(buildRelease(release), "bin/holdfast.js");
  const cluster = await startCluster(old);
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
  const cli = (build: string, ...args: string[]) =>
    startFile(process.execPath, [build, ...args], { environment }).ended;
  const jobs = async () =>
    (JSON.parse((await cli(old, "jobs", "old/", "-o", "json")).stdout) as JobsView).items;
  const backup = (build: string, command: string) =>
    cli(build, "run", "old/backup", "--overdue-after", "26h", "--once", "monday", "-c", command);
  const scheduled = (name: string, ...command: string[]) =>
    cli(program, "run", name, "--schedule", "@daily", "--time-zone", "UTC", "--", ...command, "echo", "ran");
  const step = ["run", "old/deploy", "--as", "pipeline", "--ttl", "1h"];
  await eventually(
    async () => (await backup(old, "exit 3")).stderr === "",
    () => "the job is not monitored",
  );
  await backup(program, "exit 4");
  await cli(program, ...step, "--overdue-after", "26h", "-c", "kill -KILL $PPID");
  await cli(program, ...step, "--", "true");
  const before = await jobs();
  expect(before).toMatchObject([
    { runs: [{ exitCode: 4 }, { exitCode: 3 }] },
    { state: "running", runs: [] },
  ]);

  for (const node of cluster.nodes) {
    expect(await scheduled(`new/${node.id}`)).toMatchObject({ code: 0, stdout: "ran\n" });
    await node.stop();
    node.start({ program: [program] });
    await cluster.ready(node);
  }
  await reachVersion(cluster, newestVersion);

  expect(await jobs()).toEqual(before);
  expect(await backup(old, "true")).toMatchObject({ code: 0, stderr: "" });
  await cli(program, ...step, "--", "true");
  await cli(old, "release", "--as", "pipeline");
  expect(await jobs()).toMatchObject([{ name: "old/deploy", lastOutcome: "lost" }, { state: "ok" }]);
  // The guide's way to move from `--once` host by host.
  const nested = [process.execPath, program, "run", "old/backup", "--once", "monday", "--"];
  expect(await scheduled("old/backup", ...nested)).toMatchObject({ code: 0, stdout: "" });
  expect(await backup(old, "echo ran")).toMatchObject({ code: 0, stdout: "" });
});

/** A job with `--overdue-after` runs at every stage of an upgrade, and is monitored once the upgrade is complete. */
import { join } from "node:path";
import { expect, it } from "vitest";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { eventually, holdfast } from "../../support/cluster.ts";
import { program } from "../../support/root.ts";
import { startCluster } from "./releases.ts";

/** The last release without monitored jobs. */
const release = "9fe79396";

it(`a monitored job runs during an upgrade from ${release}`, async ({ skip }) => {
  skip(!hasCommit(release), "the release is not in the git history");
  const cluster = await startCluster(join(buildRelease(release), "bin/holdfast.js"));
  let night = 0;
  const runVia = (url: string) =>
    holdfast(
      ["run", "backup", "--once", `${++night}`, "--overdue-after", "26h", "--", "sh", "-c", "exit 7"],
      [url],
    );
  const unmonitored = { code: 7, stderr: expect.stringContaining("runs without monitoring") };
  const leader = await cluster.leader();
  const [first, second] = cluster.nodes.filter((node) => node !== leader);

  // The stages have an old leader and no or one new follower, and then a new leader with an old follower.
  for (const node of [first, leader, second]) {
    for (const url of cluster.urls) {
      expect(await runVia(url)).toMatchObject(unmonitored);
      expect((await holdfast(["elect", "leader", "--", "true"], [url])).code).toBe(0);
    }
    await node?.stop();
    node?.start({ program: [program] });
    await cluster.ready(node as typeof leader);
    if (node === leader) await holdfast(["cluster", "transfer-leadership", "--to", leader.id], cluster.urls);
  }

  await eventually(
    async () => (await runVia(leader.url)).stderr === "",
    () => "the job is still not monitored",
  );
  expect((await holdfast(["jobs"], cluster.urls)).stdout).toMatch(
    /^backup\tfailing\tnever\tfailed \(exit code 7\)\t1\t/,
  );
});

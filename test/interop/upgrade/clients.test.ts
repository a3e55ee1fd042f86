/** The clients and the CLI work with the nodes of the last release, and the other way around. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { it, onTestFinished } from "vitest";
import { pythonSkipReason } from "../../clients/python/python-program.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { lastRelease as release } from "../../compat/released/breaks.ts";
import type { DriverCommand } from "../../conformance/driver.ts";
import { expectToSurvive } from "../../conformance/scenarios/cluster.ts";
import { Scene } from "../../conformance/scene.ts";
import { root } from "../../support/root.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { pause } from "../../support/wait.ts";
import { goEnvironment, goSkipReason } from "../go/go.ts";
import { javaSkipReason, javaSourcesIn, quickStart } from "../java/java.ts";
import { startCluster } from "./releases.ts";

const ttlMs = 12_000;

it(`clients and nodes of this build and of release ${release} keep holds and waits through a failover`, async ({
  skip,
}) => {
  const skipReason = hasCommit(release)
    ? (pythonSkipReason ?? goSkipReason ?? javaSkipReason())
    : "the release is not in the git history";
  skip(skipReason !== undefined, skipReason);
  const old = buildRelease(release);
  const temporary = temporaryDirectory();
  onTestFinished(() => temporary.remove());

  await failOver(buildDrivers(root, join(temporary.path, "new-drivers")), old);
  await failOver(buildDrivers(old, join(temporary.path, "old-drivers")), root);
});

/** Builds the conformance drivers of a source tree into `output`, each with that tree's client. */
function buildDrivers(tree: string, output: string): readonly DriverCommand[] {
  const drivers = join(tree, "test/conformance/drivers");
  const java = [
    ...javaSourcesIn(join(tree, "src/clients/java/src/main")).filter(
      (path) => !path.endsWith("module-info.java"),
    ),
    join(tree, "test/interop/java/com/example/holdfast/JsonLines.java"),
    join(drivers, "JavaDriver.java"),
  ];
  execFileSync("javac", ["-encoding", "UTF-8", "-d", output, ...java]);
  const go = { cwd: join(drivers, "go"), env: { ...process.env, ...goEnvironment } };
  execFileSync("go", ["build", "-buildvcs=false", "-o", join(output, "go-driver"), "."], go);
  return [
    { command: `"${process.execPath}" "${drivers}/typescript.mjs"` },
    { command: `"${process.execPath}" "${drivers}/run.mjs"` },
    {
      command: `python3 -B "${drivers}/python.py"`,
      environment: { PYTHONPATH: join(tree, "src/clients/python") },
    },
    { command: `"${output}/go-driver"` },
    { command: `java ${quickStart.join(" ")} -cp "${output}" JavaDriver` },
  ];
}

/** Gives each client only a follower's address, and kills the leader once all of them hold and wait. */
async function failOver(drivers: readonly DriverCommand[], nodesTree: string): Promise<void> {
  const cluster = await startCluster(join(nodesTree, "bin/holdfast.js"));
  const leader = await cluster.leader();
  const nodeUrls = cluster.urls.filter((url) => url !== leader.url).slice(0, 1);
  let ready = 0;
  const run = async (scene: Scene): Promise<void> => {
    const { client } = await scene.client({ ttlMs, nodeUrls });
    await expectToSurvive(scene, client, async () => {
      if (++ready === drivers.length) await leader.kill();
      await scene.until("the other clients", () => !leader.isRunning);
      await pause(ttlMs + 1_000);
    });
  };
  const play = (driver: DriverCommand): Promise<void> =>
    new Scene(cluster, driver).play({ title: driver.command, run }).catch((cause: unknown) => {
      throw new Error(`${driver.command} failed`, { cause });
    });
  await Promise.all(drivers.map(play));
  await cluster.destroy();
}

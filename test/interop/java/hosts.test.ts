/** Runs the Java client inside Spring and Tomcat, from Debian's packages. Skipped if they or the JDK are missing. */
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { delimiter, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type RunningProcess, startFile } from "../../cli/process.ts";
import { Cluster } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";
import {
  buildJar,
  compileJava,
  debianJar,
  debianSpring,
  javaSkipReason,
  javaSourcesIn,
  quickStart,
} from "./java.ts";

const libraries = [...debianSpring, ...["tomcat10-embed-core", "tomcat10-annotations-api"].map(debianJar)];

const missing = libraries.find((jar) => !existsSync(jar));
const skipReason = javaSkipReason() ?? (missing === undefined ? undefined : `${missing} is missing`);
if (skipReason !== undefined) console.warn(`Skipping the Spring and Tomcat tests: ${skipReason}`);

let cluster: Cluster;
let classPath: readonly string[];

function java(paths: readonly string[], ...args: readonly string[]): RunningProcess {
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
  return startFile("java", [...quickStart, "-cp", paths.join(delimiter), ...args], { environment });
}

describe.skipIf(skipReason !== undefined)("the Java client in a host", () => {
  beforeAll(async () => {
    const sources = javaSourcesIn(join(root, "test/interop/java/hosts"));
    classPath = compileJava(sources, libraries).split(delimiter);
    cluster = await Cluster.create({ size: 1 });
    for (const node of cluster.nodes) node.start();
    await cluster.leader();
  }, 120_000);

  afterAll(() => cluster.destroy());

  it("finishes and records a scheduled job during Spring's shutdown", async () => {
    const app = java(classPath, "SpringApp");
    await app.waitForOutput("stdout", /running as \[billing/);

    app.child.kill("SIGTERM");

    expect((await app.ended).stdout).toContain("stopping as [billing");
    const lock = await fetch(`${cluster.urls[0]}/v1/locks/nightly-report`);
    expect(await lock.json()).toMatchObject({ state: "free" });
    const history = await fetch(`${cluster.urls[0]}/v1/history?name=nightly-report`);
    const recorded = { outcome: "succeeded", jobKey: expect.stringMatching(/^\d{4}-/) };
    expect(await history.json()).toMatchObject({ items: [recorded] });
  }, 60_000);

  it("lets Tomcat collect the class loader of an undeployed application", async () => {
    const [classes = ""] = classPath;
    const app = join(cluster.directory, "webapp");
    for (const folder of ["lib", "classes"]) mkdirSync(join(app, "WEB-INF", folder), { recursive: true });
    copyFileSync(buildJar(), join(app, "WEB-INF/lib/holdfast.jar"));
    copyFileSync(join(classes, "LockingFilter.class"), join(app, "WEB-INF/classes/LockingFilter.class"));

    const { stdout, stderr } = await java([classes, ...libraries], "TomcatHost", app).ended;

    expect(stdout, stderr).toBe("locked by ParallelWebappClassLoader\ncollected: true\n");
  }, 60_000);
});

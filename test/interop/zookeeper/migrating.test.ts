/** Runs the migration guide's equivalents of the ZooKeeper recipes while the real recipe holds the path /a. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { createHoldfast } from "../../../src/index.ts";
import { startBridge } from "../../bridges/zookeeper/bridges.ts";
import { endAll, startFile } from "../../cli/process.ts";
import { Cluster } from "../../support/cluster.ts";
import { evaluate, migrationRows } from "../../support/manual.ts";
import { root } from "../../support/root.ts";
import { find } from "../programs.ts";
import { classPath, hasZooKeeper } from "./server.ts";

const python = find("python3") ?? "";
const rows = migrationRows("Equivalents");

/** A reader is excluded by a writer. */
const kazooRecipes: Readonly<Record<string, string>> = {
  Lock: 'with zk.Lock("/a"): hold()',
  ReadLock: 'with zk.WriteLock("/a"): hold()',
  Election: 'zk.Election("/a").run(hold)',
};

describe.skipIf(!python || !hasZooKeeper || !find("curator-recipes.jar"))("the guide's equivalents", () => {
  let cluster: Cluster;
  let address: string;

  beforeAll(async () => {
    cluster = await Cluster.start({ size: 1 });
    ({ address } = await startBridge(cluster.urls));
  });

  afterAll(async () => {
    await endAll();
    await cluster.destroy();
  });

  function startOld(recipe: string) {
    if (!(recipe in kazooRecipes))
      return startFile("java", [
        "-cp",
        classPath,
        join(root, "test/interop/zookeeper/Holder.java"),
        address,
        recipe,
        "a",
      ]);
    const connect = `from kazoo.client import KazooClient\nzk = KazooClient("${address}"); zk.start(60)`;
    return startFile(python, [
      "-c",
      `${connect}\nhold = lambda: input("held")\n${kazooRecipes[recipe]}\nzk.stop()`,
    ]);
  }

  function runPython(code: string) {
    const environment = {
      HOLDFAST_ENDPOINTS: cluster.urls.join(),
      PYTHONPATH: join(root, "src/clients/python"),
    };
    const prelude = "from holdfast import Holdfast\nholdfast = Holdfast(); lead = lambda term: None";
    return startFile(python, ["-Bc", `${prelude}\n${code}`], { environment }).ended;
  }

  const pairs = rows.flatMap(([recipes = [], [inTypeScript = ""] = [], [inPython = ""] = []]) =>
    recipes
      .filter((one) => /Mutex|Lock|Leader|Election/.test(one))
      .map((one) => [one, inTypeScript, inPython] as const),
  );

  it.each(pairs)("wait for %s: %s and %s", async (recipe, inTypeScript, inPython) => {
    const holdfast = createHoldfast({ endpoints: cluster.urls });
    onTestFinished(() => holdfast.close());
    const old = startOld(recipe);
    await old.waitForOutput("stdout", /held/);

    const ours = evaluate(inTypeScript, { holdfast, work: () => {} });
    const theirs = runPython(`lock = ${inPython}\nif lock: lock.acquire().release()`);
    await expect.poll(async () => (await holdfast.locks.query()).pending).toHaveLength(2);
    old.child.stdin?.end("\n");
    await ours;
    await holdfast.close();

    expect(await theirs).toMatchObject({ code: 0 });
  });

  it("are valid Python", async () => {
    const calls = rows.flatMap((cells) => cells[2] ?? []).join("; ");

    expect(await runPython(`with holdfast.lock("other") as lock: ${calls}`)).toMatchObject({
      code: 0,
      stderr: "",
    });
  });
});

/**
 * Sends the same random histories to two bridges and to real ZooKeeper, and compares the traces. Histories
 * run concurrently, so the bridges also compete for commits. `ZOOKEEPER_SEED=N` runs one seed, and `UPDATE=1`
 * records the traces that test/bridges replays without Java.
 */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { recordingPath, startBridge } from "../../bridges/zookeeper/bridges.ts";
import { checkSameTrace, traceOf } from "../../bridges/zookeeper/history.ts";
import { endAll } from "../../cli/process.ts";
import { Cluster } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";
import { testSeeds } from "../../support/seed.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { hasZooKeeper, startZooKeeper } from "./server.ts";

const chosenSeed = process.env["ZOOKEEPER_SEED"];
const seeds = chosenSeed === undefined ? testSeeds(200) : [Number(chosenSeed)];
const recordedSeeds = [1, 2, 3, 4];

/** Each replaces one string in a built module of the bridge. */
const seededBugs = [
  { name: "accepts writes on a replaced connection", file: "writes.js", from: "current + 1", to: "current" },
  { name: "invents an event after a reconnection", file: "reads.js", from: "node.mzxid > zxid", to: "true" },
  { name: "does not advance pzxid", file: "draft.js", from: ", pzxid: this.#zxid", to: "" },
];

describe.skipIf(!hasZooKeeper)("compared with ZooKeeper", () => {
  const directory = temporaryDirectory();
  const expectedTraces = new Map<number, readonly string[]>();
  let cluster: Cluster;
  let zooKeeper: string;

  beforeAll(async () => {
    [cluster, zooKeeper] = await Promise.all([Cluster.start({ size: 1 }), startZooKeeper(directory.path)]);
  });

  afterAll(async () => {
    await endAll();
    await cluster.destroy();
    directory.remove();
  });

  async function expectedTraceOf(seed: number): Promise<readonly string[]> {
    const trace =
      expectedTraces.get(seed) ?? (await traceOf(seed, { addresses: [zooKeeper], isBridge: false }));
    expectedTraces.set(seed, trace);
    return trace;
  }

  /** Returns the messages of the first differences. No seed starts after one has been found. */
  async function differencesOf(concurrency: number, command?: readonly string[]): Promise<readonly string[]> {
    const bridges = await Promise.all([1, 2].map(() => startBridge(cluster.urls, command && { command })));
    const target = { addresses: bridges.map(({ address }) => address), isBridge: true };
    const differences: string[] = [];
    const left = [...seeds];
    const compare = async (): Promise<void> => {
      for (let seed = left.shift(); seed !== undefined && differences.length === 0; seed = left.shift()) {
        try {
          checkSameTrace(seed, ...(await Promise.all([traceOf(seed, target), expectedTraceOf(seed)])));
        } catch (error) {
          differences.push(`ZOOKEEPER_SEED=${seed}: ${(error as Error).message}`);
        }
      }
    };
    await Promise.all(Array.from({ length: concurrency }, compare));
    for (const { child } of bridges) child.kill("SIGKILL");
    return differences;
  }

  it(`the bridge gives the same responses, stats and events for ${seeds.length} seeds`, async () => {
    expect((await differencesOf(20)).join("\n\n")).toBe("");
  });

  it("the recorded traces are current", async () => {
    const traces = await Promise.all(recordedSeeds.map(expectedTraceOf));
    const text = `${traces.map((trace) => trace.join("\n")).join("\n\n")}\n`;
    if (process.env["UPDATE"] !== undefined) writeFileSync(recordingPath, text);

    expect(readFileSync(recordingPath, "utf8")).toBe(text);
  });

  it.runIf(chosenSeed === undefined).each(seededBugs)(
    "a bridge that $name differs",
    async ({ file, from, to }) => {
      // Inside the repository, so that the copy finds `node_modules` and `package.json`.
      const copy = join(root, "test/.artifacts/zookeeper-bug");
      rmSync(copy, { recursive: true, force: true });
      for (const part of ["dist", "package.json"])
        cpSync(join(root, part), join(copy, part), { recursive: true });
      const path = join(copy, "dist/bridges/zookeeper", file);
      const text = readFileSync(path, "utf8");
      expect(text).toContain(from);
      writeFileSync(path, text.replaceAll(from, to));
      const launcher = join(copy, "launch.mjs");
      writeFileSync(launcher, 'await (await import("./dist/cli/main.js")).main(process.argv.slice(2));');

      expect((await differencesOf(4, [launcher, "bridge", "zookeeper"])).join()).toMatch(/differs at line/);
    },
  );
});

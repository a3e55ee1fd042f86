/**
 * Runs node-cron in several instances of a service, with the coordinator and the jobs from
 * docs/guides/ci-and-deploys.md.
 */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { endAll, type RunningProcess, startFile } from "../cli/process.ts";
import { recipeFiles } from "../e2e/recipe-files.ts";
import { startShortCluster } from "../e2e/run-harness.ts";
import type { Cluster } from "../support/cluster.ts";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/wait.ts";

/** Each job prints the scheduled time that it is running for. */
const jobs = `
export const cleanUp = ({ date }) => console.log("cleaned", date.toISOString());
export async function report(date) {
  console.log("begins", date.toISOString());
  if (process.env.REPORT === "hangs") await new Promise(() => {});
  if (process.env.REPORT === "fails") throw new Error("the disk is full");
  console.log("wrote", date.toISOString());
}
`;

/** Sets the process's clock back by one second. */
const slowClock = `
const Clock = Date;
globalThis.Date = class extends Clock {
  constructor(...given) {
    super(...(given.length === 0 ? [Clock.now() - 1000] : given));
  }
  static now() {
    return Clock.now() - 1000;
  }
};
`;

let cluster: Cluster;
let directory: ReturnType<typeof temporaryDirectory>;

beforeAll(async () => {
  cluster = await startShortCluster();
  directory = temporaryDirectory();
  // Mimics the result of `npm install`.
  mkdirSync(join(directory.path, "node_modules"));
  symlinkSync(root, join(directory.path, "node_modules/holdfast"));
  symlinkSync(join(root, "node_modules/node-cron"), join(directory.path, "node_modules/node-cron"));
  const recipe = recipeFiles().get("cron.mjs") ?? "";
  writeFileSync(join(directory.path, "cleaning.mjs"), recipe.replace('"* * * * *"', '"* * * * * *"'));
  writeFileSync(join(directory.path, "reporting.mjs"), recipe.replace('"0 3 * * *"', '"* * * * * *"'));
  writeFileSync(join(directory.path, "jobs.mjs"), jobs);
  writeFileSync(join(directory.path, "late.mjs"), slowClock);
});

afterEach(() => endAll());

afterAll(async () => {
  await cluster.destroy();
  directory.remove();
});

function start(args: readonly string[], environment: Readonly<Record<string, string>> = {}): RunningProcess {
  const HOLDFAST_ENDPOINTS = cluster.urls.join();
  return startFile(process.execPath, args, {
    cwd: directory.path,
    environment: { HOLDFAST_ENDPOINTS, ...environment },
  });
}

/** Returns the scheduled times for which any of the instances printed `word`. */
const firesOf = (word: string, instances: readonly RunningProcess[]): readonly string[] =>
  instances.flatMap(({ stdout }) =>
    [...stdout().matchAll(new RegExp(`${word} (\\S+)`, "g"))].map(([, fire = ""]) => fire),
  );

it("node-cron runs each scheduled job once, even if instances are killed or a clock is behind", async () => {
  const instances = [
    start(["cleaning.mjs"]),
    start(["cleaning.mjs"]),
    start(["--import", "./late.mjs", "cleaning.mjs"]),
  ];
  const next = (): Promise<void> => {
    const count = firesOf("cleaned", instances).length + 3;
    return until(() => firesOf("cleaned", instances).length >= count);
  };

  await next();
  for (const { child } of instances.slice(0, 2)) {
    child.kill("SIGKILL");
    await next();
  }

  const fires = firesOf("cleaned", instances);
  expect(new Set(fires).size, fires.join("\n")).toBe(fires.length);
});

it("a node-cron report is written exactly once, even if the first instance crashes or its job fails", async () => {
  const dying = start(["reporting.mjs"], { REPORT: "hangs" });
  await dying.waitForOutput("stdout", /begins/);
  const others = [
    start(["reporting.mjs"], { REPORT: "fails" }),
    start(["reporting.mjs"]),
    start(["reporting.mjs"]),
  ];
  dying.child.kill("SIGKILL");
  await until(() => firesOf("wrote", others).length >= 5 && firesOf("begins", others.slice(0, 1)).length > 0);

  const fires = firesOf("wrote", others);
  expect(new Set(fires).size, fires.join("\n")).toBe(fires.length);
});

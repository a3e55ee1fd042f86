/** The CLIs of 0.8.0 and of this build share jobs at every stage of an upgrade. Each job runs exactly once. */
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createHoldfast } from "../../../src/index.ts";
import { startFile } from "../../cli/process.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { eventually } from "../../support/cluster.ts";
import { program } from "../../support/root.ts";
import { startCluster } from "./releases.ts";

/** The last release whose clients decide whether a job is due. */
const release = "f7805f28";

it(`no job runs twice or is skipped during an upgrade from ${release}`, async ({ skip }) => {
  skip(!hasCommit(release), "the release is not in the git history");
  const old = join(buildRelease(release), "bin/holdfast.js");
  const cluster = await startCluster(old);
  const library = createHoldfast({ endpoints: cluster.urls });
  onTestFinished(() => library.close());
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
  const cli = (build: string, ...args: string[]) =>
    startFile(process.execPath, [build, ...args], { environment }).ended;
  const now = new Date();
  const daily = ["--schedule", `${now.getUTCMinutes()} ${now.getUTCHours()} * * *`, "--time-zone", "UTC"];
  const jobsOf = (n: number) => [
    ["keyed", "--once", `day ${n}`],
    ["step", "--as", "pipeline", "--ttl", "10m", "--once", `day ${n}`],
    ["numbered", "--newer", `${n}`, "-E", "0"],
    [`scheduled/${n}`, ...daily],
  ];
  /** Returns the exit code and the output of each job. */
  const start = (build: string, n: number) =>
    Promise.all(
      jobsOf(n).map(async (job) => {
        const { code, stdout } = await cli(build, "run", ...job, "--", "echo", "ran");
        return `${code} ${stdout}`.trim();
      }),
    );
  let count = 0;
  const takeTurns = async () => {
    for (const [first, second] of [
      [old, program],
      [program, old],
    ] as const) {
      count++;
      expect(await start(first, count), `the first start of ${count}`).toEqual(Array(4).fill("0 ran"));
      expect(await start(second, count), `the second start of ${count}`).toEqual(Array(4).fill("0"));
    }
  };
  await eventually(
    async () => (await cli(old, "run", "ready", ...daily, "--", "true")).code === 0,
    () => "the old cluster has not raised its version",
  );
  await cli(old, "run", "plain", "--", process.execPath, old, "note", "monday");
  const leader = await cluster.leader();
  const others = cluster.nodes.filter((node) => node !== leader);

  // The stages have an old leader, then a new leader with an old follower, and then only new nodes.
  for (const nodes of [[leader, ...others.slice(1)], others.slice(0, 1)]) {
    await takeTurns();
    const early = library.once("library", "monday", () => expect.unreachable());
    await expect(early).rejects.toThrow("requires nodes of 0.9.0");
    for (const node of nodes) {
      await node.stop();
      node.start({ program: [program] });
      await cluster.ready(node);
    }
    await cli(program, "cluster", "transfer-leadership", "--to", leader.id);
  }

  expect(await library.once("library", "monday", () => 1)).toEqual({ ran: true, result: 1 });
  await takeTurns();
  for (const n of [1, 4]) expect(await start(program, n)).toEqual(Array(4).fill("0"));
  expect(await library.once("plain", "monday", () => 1)).toEqual({ ran: false, note: "monday" });
}, 300_000);

/**
 * Compares W1a on two clusters that differ in one respect. Their windows alternate, and so does their order
 * within a round, so that drift in the machine's speed affects both alike. A third cluster is the control:
 * it is identical to the subject, so its ratio shows what a difference of nothing looks like.
 */

import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { fillForRestart, timeRestart } from "./million-runs.ts";
import { measureWindow, type WindowPlan } from "./pairs-runs.ts";
import { CleanUps, processTreeOf } from "./processes.ts";
import { median } from "./stats.ts";

type Variant = Pick<ClusterOptions, "keepsHistory" | "isProxied" | "program">;

/** `what` is `history`, `proxied`, or the path of another built checkout. */
function variantsOf(what: string): readonly [subject: Variant, baseline: Variant] {
  if (what === "history") return [{}, { keepsHistory: false }];
  if (what === "proxied") return [{ isProxied: true }, {}];
  return [{}, { program: join(resolve(what), "bin/holdfast.js") }];
}

export async function comparePaired(args: string[]): Promise<void> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      clients: { type: "string", default: "64" },
      via: { type: "string", default: "net" },
      restart: { type: "string" },
      "sync-delay": { type: "string" },
    },
  });
  const [what = "history", rounds = "7", seconds = "6"] = positionals;
  const via = values.via as WindowPlan["via"];
  const options = { data: tmpdir(), cleanUps: new CleanUps() };
  process.once("SIGINT", () => void options.cleanUps.runAll().then(() => process.exit(130)));
  try {
    const [subject, baseline] = variantsOf(what);
    const sides: Side[] = [];
    for (const [name, variant] of Object.entries({ subject, baseline, control: subject })) {
      const cluster = await BenchCluster.start({
        ...options,
        ...variant,
        nodes: values.restart === undefined ? 3 : 1,
      });
      options.cleanUps.add(async () => signalSnapshots(cluster, "SIGCONT"));
      const library = variant.program && pathToFileURL(join(variant.program, "../../lib/index.js")).href;
      sides.push({ name, cluster, library });
    }
    if (values.restart !== undefined) {
      await Promise.all(sides.map(({ cluster }) => fillForRestart(cluster, Number(values.restart))));
      return await compare(sides, Number(rounds), async ({ cluster }) => ({
        "restart, ms": await timeRestart(cluster, await cluster.leader()),
      }));
    }
    for (const clients of values.clients.split(",").map(Number)) {
      console.log(`${clients} clients`);
      await compare(sides, Number(rounds), async ({ cluster, library }, round) => {
        const plan = { clients, via, library, round, warmupMs: 1_000, windowMs: Number(seconds) * 1_000 };
        const {
          pairsPerSecond,
          pairMs,
          peakRssBytes = Number.NaN,
        } = await measureWindow(cluster, options, plan);
        return { "cycles/s": pairsPerSecond, "p99, ms": pairMs.p99, "peak MiB": peakRssBytes / 2 ** 20 };
      });
    }
  } finally {
    await options.cleanUps.runAll();
  }
}

interface Side {
  readonly name: string;
  readonly cluster: BenchCluster;
  readonly library: string | undefined;
}

type Figures = Readonly<Record<string, number>>;

/** Prints the ratios of the first side to each of the others. Round 0 only warms up. */
async function compare(
  sides: readonly Side[],
  rounds: number,
  measure: (side: Side, round: number) => Promise<Figures>,
): Promise<void> {
  const results = sides.map((side) => ({ side, rows: [] as Figures[] }));
  for (let round = 0; round <= rounds; round++) {
    const first = round % results.length;
    const order = [...results.slice(first), ...results.slice(0, first)];
    // Otherwise each side would always follow the same one, and pay for the work that it leaves behind.
    for (const { side, rows } of round % 2 === 0 ? order : order.reverse()) {
      signalSnapshots(side.cluster, "SIGCONT");
      const figures = await measure(side, round);
      signalSnapshots(side.cluster, "SIGSTOP");
      if (round > 0) rows.push(figures);
      const cells = Object.entries(figures).map(([name, value]) => `${name} ${value.toFixed(1)}`);
      console.log(`round ${round}, ${side.name}: ${cells.join("; ")}`);
    }
  }
  const [subject, ...others] = results;
  for (const name of Object.keys(subject?.rows[0] ?? {}))
    for (const { side, rows } of others) {
      const ratios = rows.map((row, i) => Number(subject?.rows[i]?.[name]) / Number(row[name]));
      const all = ratios.toSorted((a, b) => a - b).map((ratio) => ratio.toFixed(2));
      console.log(`${name}, subject/${side.name}: median ${median(ratios).toFixed(2)} of ${all.join(" ")}`);
    }
}

/** A snapshot process that kept running would slow the other cluster's window instead of its own. */
function signalSnapshots({ pids }: BenchCluster, signal: NodeJS.Signals): void {
  for (const pid of pids.flatMap((node) => processTreeOf(node).slice(1))) {
    try {
      process.kill(pid, signal);
    } catch {
      // It has just exited.
    }
  }
}

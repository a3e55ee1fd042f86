/**
 * Compares W1a on two clusters that differ in one respect. Their windows alternate, and so does their order
 * within a round, so that drift in the machine's speed affects both alike.
 */
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { formatWindow, measureWindow, type WindowPlan } from "./pairs-runs.ts";
import { CleanUps, processTreeOf } from "./processes.ts";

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
    options: { clients: { type: "string", default: "64" }, via: { type: "string", default: "net" } },
  });
  const [what = "history", rounds = "7", seconds = "6"] = positionals;
  const load = { clients: Number(values.clients), via: values.via as WindowPlan["via"] };
  const options = { data: tmpdir(), cleanUps: new CleanUps() };
  process.once("SIGINT", () => void options.cleanUps.runAll().then(() => process.exit(130)));
  try {
    const variants = variantsOf(what);
    const subject = await BenchCluster.start({ ...options, ...variants[0] });
    const baseline = await BenchCluster.start({ ...options, ...variants[1] });
    for (const cluster of [subject, baseline])
      options.cleanUps.add(async () => signalSnapshots(cluster, "SIGCONT"));
    const ratios: number[] = [];
    // Round 0 only warms up.
    for (let round = 0; round <= Number(rounds); round++) {
      let ratio = 1;
      for (const cluster of round % 2 === 0 ? [subject, baseline] : [baseline, subject]) {
        const plan = { ...load, round, warmupMs: 1_000, windowMs: Number(seconds) * 1_000 };
        signalSnapshots(cluster, "SIGCONT");
        const row = await measureWindow(cluster, options, plan);
        signalSnapshots(cluster, "SIGSTOP");
        ratio *= cluster === subject ? row.pairsPerSecond : 1 / row.pairsPerSecond;
        console.log(`round ${round}, ${cluster === subject ? "subject " : "baseline"}: ${formatWindow(row)}`);
      }
      if (round > 0) ratios.push(ratio);
    }
    const sorted = ratios.toSorted((a, b) => a - b).map((ratio) => ratio.toFixed(3));
    console.log(`subject/baseline: median ${sorted[sorted.length >> 1]} of ${sorted.join(" ")}`);
  } finally {
    await options.cleanUps.runAll();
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

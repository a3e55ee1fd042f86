/**
 * Compares W1a with 64 clients on two clusters, one with history and one without. Their windows alternate, and
 * so does their order within a round, so that drift in the machine's speed affects both alike.
 */
import { tmpdir } from "node:os";
import { BenchCluster } from "./cluster.ts";
import { formatWindow, measureWindow } from "./pairs-runs.ts";
import { CleanUps } from "./processes.ts";

export async function measureHistoryCost(rounds = 7, seconds = 6): Promise<void> {
  const options = { data: tmpdir(), cleanUps: new CleanUps() };
  process.once("SIGINT", () => void options.cleanUps.runAll().then(() => process.exit(130)));
  try {
    const on = await BenchCluster.start(options);
    const off = await BenchCluster.start({ ...options, keepsHistory: false });
    const ratios: number[] = [];
    // Round 0 only warms up.
    for (let round = 0; round <= rounds; round++) {
      let ratio = 1;
      for (const cluster of round % 2 === 0 ? [on, off] : [off, on]) {
        const plan = { clients: 64, via: "net", round, warmupMs: 1_000, windowMs: seconds * 1_000 } as const;
        const row = await measureWindow(cluster, options, plan);
        ratio *= cluster === on ? row.pairsPerSecond : 1 / row.pairsPerSecond;
        console.log(`round ${round}, history ${cluster === on ? "on " : "off"}: ${formatWindow(row)}`);
      }
      if (round > 0) ratios.push(ratio);
    }
    const sorted = ratios.toSorted((a, b) => a - b).map((ratio) => ratio.toFixed(3));
    console.log(`on/off: median ${sorted[sorted.length >> 1]} of ${sorted.join(" ")}`);
  } finally {
    await options.cleanUps.runAll();
  }
}

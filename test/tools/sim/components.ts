/**
 * Component runs test one part of the product under faults that a whole simulated cluster seldom or never has. They
 * have their own schedulers and random streams, so they do not affect the cluster's history.
 */
import { createPrng } from "../../../src/base/prng.ts";
import { runElection } from "./elections.ts";
import type { Plan } from "./plan.ts";
import { runProxyLink } from "./proxy-link.ts";
import type { Violation } from "./recorder.ts";
import { asViolation, type RunOptions, type RunResult, run } from "./world.ts";

type Component = NonNullable<Plan["component"]>;

const components = { "proxy-link": runProxyLink, elections: runElection };
const runsPerSeed = 4;

export type SeedResult = Omit<RunResult, "history">;

const noTraffic = { operations: 0, ms: 0 };
const noCluster: Omit<SeedResult, "seed"> = {
  violation: undefined,
  isBrokenOff: false,
  traceHash: 0,
  events: 0,
  simulatedMs: 0,
  operations: 0,
  unknown: 0,
  calm: noTraffic,
  quorumSafe: noTraffic,
  faults: 0,
  planned: 0,
  counts: {},
  lines: [],
};

/** Runs the cluster and then every component. With plan overrides, runs only the cluster or the named component. */
export async function runSeed(seed: number, options: RunOptions): Promise<SeedResult> {
  const { plan = {}, keepLines } = options;
  if (plan.component !== undefined) {
    const lines: string[] = [];
    const violation = runComponent(plan.component, seed, keepLines ? (line) => lines.push(line) : undefined);
    return { ...noCluster, seed, violation, lines };
  }
  const result = await run(seed, options);
  if (Object.keys(plan).length > 0) return result;
  return {
    ...result,
    violation: result.violation ?? runComponent("proxy-link", seed) ?? runComponent("elections", seed),
  };
}

export function runComponent(
  name: Component,
  seed: number,
  log?: (text: string) => void,
): Violation | undefined {
  try {
    for (let i = 1; i <= runsPerSeed; i++) {
      log?.(`${name}, run ${i}`);
      components[name](createPrng(seed, `${name} ${i}`), log);
    }
    return undefined;
  } catch (error) {
    const violation = asViolation(error);
    violation.message += ` (trace it with --plan '{"component":"${name}"}')`;
    return violation;
  }
}

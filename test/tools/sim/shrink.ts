/**
 * Minimizes a failing run. The shrinker first truncates the run at the time of the failure. It then removes
 * faults (by bisection, then one by one), clients, threads and network misbehavior. Each fault has its own
 * random stream, so removing one fault leaves the rest unchanged. A smaller run is accepted if it violates
 * the same rule.
 */
import { type Plan, planOf } from "./plan.ts";
import type { Violation } from "./recorder.ts";
import { type RunResult, run } from "./world.ts";

export interface Shrunk {
  readonly plan: Partial<Plan>;
  readonly violation: Violation;
  /** The number of faults that remain. */
  readonly faults: number;
}

/** The maximum number of runs used to shrink one failure. */
const runsMax = 400;

/** Returns the minimized run, or undefined if the seed causes no violation. */
export async function shrink(
  seed: number,
  forced: Partial<Plan>,
  log: (text: string) => void,
): Promise<Shrunk | undefined> {
  const first = await run(seed, { plan: forced });
  const { violation } = first;
  if (violation === undefined) return undefined;
  let runs = 1;
  let best: Partial<Plan> = forced;
  let last: RunResult = first;

  /** Keeps these changes if the run still violates the same rule. */
  async function attempt(changes: Partial<Plan>, what: string): Promise<boolean> {
    if (runs >= runsMax) return false;
    runs++;
    const plan = { ...best, ...changes };
    const result = await run(seed, { plan });
    if (result.violation?.rule !== violation?.rule) return false;
    best = plan;
    last = result;
    log(`${runs} runs: ${what}`);
    return true;
  }

  const fullPlan = { ...planOf(seed), ...forced };
  // This much time is enough, because the run stopped at the failure. The exception is a failure that
  // occurred after the faults were healed.
  const neededMs = Math.ceil(last.simulatedMs - fullPlan.calmMs) + 1;
  if (neededMs < fullPlan.faultyMs) await attempt({ faultyMs: neededMs }, `${neededMs} ms of faults`);
  const left = (): readonly number[] => {
    const { without = [] } = best;
    return Array.from({ length: last.planned }, (_, i) => i + 1).filter(
      (number) => !without.includes(number),
    );
  };
  for (let size = Math.max(1, left().length >> 1); size >= 1; size = size > 1 ? size >> 1 : 0) {
    for (let at = 0; at < left().length; ) {
      const dropped = left().slice(at, at + size);
      const without = [...(best.without ?? []), ...dropped];
      if (!(await attempt({ without }, `without faults ${dropped.join(", ")}`))) at += size;
    }
  }
  for (let clients = 1; clients < fullPlan.clients; clients++)
    if (await attempt({ clients }, `${clients} clients`)) break;
  for (let threads = 1; threads < fullPlan.threads; threads++)
    if (await attempt({ threads }, `${threads} threads`)) break;
  for (let locks = 1; locks < fullPlan.locks; locks++) if (await attempt({ locks }, `${locks} locks`)) break;
  await attempt({ pools: 0 }, "no semaphores");
  await attempt({ redis: 0 }, "no Redis clients");
  await attempt({ pipelines: 0 }, "no pipelines");
  await attempt({ traits: [] }, "equal members");
  await attempt({ jobRunners: 0 }, "no job runners");
  await attempt({ loss: 0, duplication: 0, reorder: false }, "a reliable network");
  await attempt({ delayMax: 0.5, diskMaxMs: 0.5 }, "constant latencies");
  await attempt({ drift: 0, strays: 0 }, "no clock drift or duplicate requests");
  return { plan: best, violation: last.violation ?? violation, faults: left().length };
}

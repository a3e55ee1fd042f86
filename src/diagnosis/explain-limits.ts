/**
 * Explains the limits that are nearly full, from the counts that the node enforces. It offers to kill an access
 * token's sessions only if they account for most of the limited quantity. Pure.
 */
import { resourceNameOf } from "../api/names.ts";
import type { ClusterView, QuotaView } from "../api/types.ts";
import { type Explanation, type NextStep, operandOf, those } from "./explanation.ts";
import type { NamedView } from "./facts.ts";
import { counted, listed, number } from "./format.ts";

/** The same threshold as that of `HoldfastMemoryFills`. */
const nearlyFull = 0.75;

export interface LimitUse {
  /** Unique among a cluster's limits. */
  readonly name: string;
  readonly title: string;
  readonly used: number;
  readonly max: number;
}

/** `longestQueue` is the resource with the most waiters. */
export function explainLimits(
  cluster: ClusterView,
  longestQueue: NamedView | undefined,
): readonly Explanation[] {
  const ofQuotas = quotasOf(cluster)
    .filter((quota) => isNearlyFull(quota) || (quota.limit === "memory" && isMemoryAlerting(cluster)))
    .map((quota) => ({
      ...explainUse(useOf(quota), quota.token === undefined && quota.sessionRef === undefined),
      details: those(describeConsumers(quota), describeParts(quota, cluster)),
      steps: stepsFor(quota, cluster),
    }));
  return those(...ofQuotas, longestQueue && explainQueue(longestQueue, cluster));
}

export function limitUseOf(cluster: ClusterView): readonly LimitUse[] {
  return quotasOf(cluster).map(useOf);
}

/** A limit of 0 turns a feature off. */
function isNearlyFull({ used, max }: Pick<LimitUse, "used" | "max">): boolean {
  return max > 0 && used > nearlyFull * max;
}

function quotasOf({ memory, quotas = [] }: ClusterView): readonly QuotaView[] {
  if (memory === undefined) return quotas;
  const consumers = memory.consumers.map(({ name, bytes }) => ({ name, used: bytes }));
  return [{ limit: "memory", used: memory.usedBytes, max: memory.usedBytesMax, consumers }, ...quotas];
}

/** `HoldfastMemoryFills` counts the retained records in full, whereas the budget caps their part. */
function isMemoryAlerting({ memory }: ClusterView): boolean {
  const { reclaimable: _, ...kinds } = memory?.kinds ?? {};
  const used = Object.values(kinds).reduce((sum, bytes) => sum + bytes, 0);
  return isNearlyFull({ used, max: memory?.usedBytesMax ?? 0 });
}

const budgets: Readonly<Record<string, string>> = {
  memory: "The memory budget",
  metadata: "The budget for labels and metadata",
  noteBytes: "The budget for notes",
};

const units: Readonly<Record<string, string>> = {
  sessionsMax: "sessions",
  claimsMax: "claims",
  claimsPerSession: "claims",
  tokens: "access tokens",
  jobs: "monitored jobs",
};

function useOf({ limit, used, max, token, sessionRef }: QuotaView): LimitUse {
  const title = budgets[limit] ?? `The limit of ${number(max)} ${units[limit] ?? limit}`;
  const owner = those(sessionRef && `session ${sessionRef}`, token && `access token ${token}`).join(" of ");
  return {
    name: those(limit === "noteBytes" ? "notes" : limit, sessionRef ?? token).join("/"),
    title: owner === "" ? title : `${title} of ${owner}`,
    used,
    max,
  };
}

/** Only a limit that all clients share is an error when it is full. */
function explainUse(
  { name, title, used, max }: LimitUse,
  isShared: boolean,
): Omit<Explanation, "details" | "steps"> {
  const effect = name.startsWith("jobs") ? "new jobs run unmonitored" : "new work is rejected";
  return {
    kind: "limit",
    name,
    state: used < max ? "filling" : "full",
    level: used < max || !isShared ? "warning" : "error",
    summary: `${title} is ${Math.floor((100 * used) / max)}% used. When it is full, ${effect}.`,
  };
}

function explainQueue(item: NamedView, cluster: ClusterView): Explanation | undefined {
  const [name, max] = [resourceNameOf(item), cluster.settings?.["waitersPerName"] ?? 0];
  const use = {
    name: "waitersPerName",
    title: `The limit of ${number(max)} waiters for ${name}`,
    used: item.queueLength,
    max,
  };
  if (!isNearlyFull(use)) return undefined;
  const why = { text: "See what blocks the queue.", command: `holdfast why ${operandOf(name)}` };
  return { ...explainUse(use, false), details: [], steps: [why, settingStep(use.name, 2 * max)] };
}

function describeConsumers({ limit, consumers = [] }: QuotaView): string | undefined {
  const amountOf = (used: number): string =>
    limit in budgets ? `${number(Math.ceil(used / 1_024))} KiB` : number(used);
  const largest = consumers.map(({ name, used }) => `${name} (${amountOf(used)})`);
  return largest.length > 0 ? `The largest consumers, by access token: ${listed(largest)}.` : undefined;
}

function describeParts(
  quota: QuotaView,
  { counts: { delays = 0, notes = 0 } }: ClusterView,
): string | undefined {
  if (quota.limit === "memory" && !isNearlyFull(quota))
    return "With all ended claims, ended sessions and notes, of which the budget counts only a part, it is over 75%.";
  if (quota.limit !== "claims" || delays + notes === 0) return undefined;
  return `The count includes ${counted(notes, "note")}, and ${counted(delays, "ended hold")} in a lock-delay, a hand-back or a minimum hold time (--at-least). Killing sessions frees neither.`;
}

const moreMemory: NextStep = { text: "If the use is legitimate, give every node more memory." };

function stepsFor(quota: QuotaView, cluster: ClusterView): readonly NextStep[] {
  const { limit, max, token = "", sessionRef } = quota;
  switch (limit) {
    case "memory":
    case "metadata":
      return [leakStep(quota, cluster), moreMemory];
    case "sessions":
    case "claims":
      return [leakStep(quota, cluster), settingStep(limit, 2 * max)];
    case "sessionsMax":
    case "claimsMax": {
      const option = limit === "sessionsMax" ? "--sessions-max" : "--claims-max";
      return [leakStep(quota, cluster), raiseStep(`token set ${operandOf(token)} ${option} ${2 * max}`)];
    }
    case "claimsPerSession": {
      const raised = Math.min(2 * max, cluster.settings?.["claims"] ?? max);
      const kill = {
        text: "If its client leaks claims, stop it. It may be alive, so killing its session interrupts all of its work.",
        command: `holdfast session kill ${sessionRef} --reason leak`,
      };
      return those<NextStep>(kill, raised > max && settingStep(limit, raised));
    }
    case "noteBytes":
      return [
        { text: "Remove the notes that are no longer needed.", command: "holdfast notes ls" },
        moreMemory,
      ];
    case "semaphores":
      return [
        { text: "Delete the semaphores that are no longer needed.", command: "holdfast semaphore ls" },
        settingStep(limit, 2 * max),
      ];
    case "jobs":
      return [
        { text: "Stop monitoring retired jobs, or raise node.jobs on every node.", command: "holdfast jobs" },
      ];
    case "tokens":
      return [{ text: "Delete the access tokens that are no longer needed.", command: "holdfast token ls" }];
    default:
      // A later release may report more quotas.
      return [];
  }
}

function settingStep(name: string, value: number): NextStep {
  return raiseStep(`cluster settings set ${name} ${value}`);
}

function raiseStep(command: string): NextStep {
  return { text: "If the use is legitimate, raise the limit.", command: `holdfast ${command}` };
}

function leakStep(quota: QuotaView, cluster: ClusterView): NextStep {
  const { token, used, consumers = [] } = quota;
  const [largest] = token === undefined ? consumers : [{ name: token, used }];
  // The delays and notes are not counted by token, so assume that all of them are this token's.
  const freed = (largest?.used ?? 0) - outlivingSessions(quota, cluster);
  // The consumers that are not access tokens have names in parentheses.
  if (largest === undefined || largest.name.startsWith("(") || 2 * freed <= used)
    return {
      text: "If this is a leak, find the client and stop it.",
      command: largest?.name === "(redis)" ? "holdfast ls" : "holdfast session ls",
    };
  return {
    text: `If ${largest.name} leaks, stop its clients. They may be alive, so killing their sessions interrupts all of their work. What they hold is freed when their leases and minimum hold times have expired.`,
    command: `holdfast session kill --of-token ${operandOf(largest.name)} --reason leak`,
  };
}

/** Returns how much of the limited quantity no session holds. */
function outlivingSessions({ limit }: QuotaView, { counts, memory }: ClusterView): number {
  if (limit === "memory") return memory?.kinds["lock-delays"] ?? 0;
  return limit === "claims" || limit === "claimsMax" ? (counts.delays ?? 0) + (counts.notes ?? 0) : 0;
}

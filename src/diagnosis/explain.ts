/** Explains one name, and lists what needs attention. `holdfast why` and the status page share both. Pure. */
import { resourceNameOf } from "../api/names.ts";
import type { ClusterView } from "../api/types.ts";
import { explainJob, queueProblemOf } from "./explain-job.ts";
import { explainLoad } from "./explain-load.ts";
import { explainLock } from "./explain-lock.ts";
import { type Explanation, type ExplanationClock, type NextStep, operandOf, those } from "./explanation.ts";
import { type AttentionFacts, type ClusterFacts, kindOf, type NameFacts } from "./facts.ts";
import { listed, number } from "./format.ts";
import { hasLeaderContact, healthOf } from "./health.ts";

export interface Attention {
  /** Errors come first. */
  readonly items: readonly Explanation[];
  readonly omitted: readonly string[];
}

export function explainName(facts: NameFacts, clock: ExplanationClock): Explanation {
  const { item, job } = facts;
  if (facts.isStale === true) return explainStale(facts);
  if (job === undefined) {
    const alone = explainLock(item, clock);
    // A mistyped name looks like a free lock.
    return alone.kind === "lock" && alone.state === "free"
      ? { ...alone, details: ["No monitored job has this exact name."] }
      : alone;
  }
  const queueProblem = queueProblemOf(job, item);
  const lock = explainLock(item, clock, job.state === "overdue" || queueProblem !== undefined);
  const own = explainJob(job, clock, lock.state !== "free", queueProblem);
  if (lock.state === "free") return own;
  return {
    ...own,
    level: own.level === "ok" ? lock.level : own.level,
    details: [...own.details, lock.summary, ...lock.details],
    steps: [...own.steps, ...lock.steps],
  };
}

/** The holder may have stopped, and the job may have run, so old facts support no advice. */
function explainStale({ item, job }: NameFacts): Explanation {
  const name = resourceNameOf(item);
  return {
    kind: job === undefined ? kindOf(item) : "job",
    name,
    state: "unknown",
    level: "warning",
    summary: `The current state of ${name} is unknown.`,
    details: [],
    steps: [{ text: "Query the other members.", command: `holdfast why ${operandOf(name)}` }],
  };
}

export function attentionOf(facts: AttentionFacts, clock: ExplanationClock): Attention {
  const { cluster, names, omitted } = facts;
  const all = [
    explainCluster(facts),
    ...(hasLeaderContact(cluster) ? those(explainLoad(cluster), ...explainLimits(cluster)) : []),
    ...names.map((name) => explainName(name, clock)),
  ];
  return {
    items: ["error", "warning"].flatMap((wanted) => all.filter(({ level }) => level === wanted)),
    omitted,
  };
}

/** The verdict if no item needs attention. */
export function allClearOf({ omitted }: Attention): string {
  return omitted.length === 0
    ? "Nothing needs attention."
    : "No problem was found, but the check was incomplete.";
}

const levels = {
  good: ["ok", "healthy"],
  weak: ["warning", "degraded"],
  bad: ["error", "unavailable"],
} as const;

function explainCluster({ cluster, responders }: ClusterFacts): Explanation {
  const health = healthOf(cluster, responders);
  const [level, state] = levels[health.level];
  return {
    kind: "cluster",
    name: cluster.name ?? "",
    state,
    level,
    summary: health.title,
    details: health.advice,
    steps: [],
  };
}

/** The same threshold as that of `HoldfastMemoryFills`. */
const nearlyFull = 0.75;

interface LimitUse {
  readonly name: string;
  readonly title: string;
  /** Undefined if the node does not report it to this caller. */
  readonly used: number | undefined;
  readonly max: number | undefined;
  readonly steps: readonly NextStep[];
}

export function limitUseOf({ counts, settings = {}, memory }: ClusterView): readonly LimitUse[] {
  const stateBytes = Object.entries(memory?.kinds ?? {}).reduce(
    (sum, [kind, bytes]) => sum + (kind === "reclaimable" ? 0 : bytes),
    0,
  );
  const leak = leakStep(memory?.consumers[0]?.name);
  const more = { text: "If the use is legitimate, give every node more memory." };
  const notes = { text: "Remove the notes that are no longer needed.", command: "holdfast notes ls" };
  const ofSetting = (name: string, used: number): LimitUse => {
    const raise = {
      text: "If the use is legitimate, raise the limit.",
      command: `holdfast cluster settings set ${name} ${2 * (settings[name] ?? 0)}`,
    };
    return {
      name,
      title: `The limit of ${number(settings[name] ?? 0)} ${name}`,
      used,
      max: settings[name],
      steps: [leak, raise],
    };
  };
  return [
    {
      name: "memory",
      title: "The memory budget",
      used: stateBytes,
      max: memory?.usedBytesMax,
      steps: [leak, more],
    },
    {
      name: "metadata",
      title: "The budget for labels and metadata",
      used: memory?.textLength,
      max: memory?.textLengthMax,
      steps: [leak, more],
    },
    {
      name: "notes",
      title: "The budget for notes",
      used: counts.noteBytes,
      max: counts.noteBytesMax,
      steps: [notes, more],
    },
    ofSetting("sessions", counts.sessions),
    ofSetting("claims", counts.claimsHeld + counts.claimsWaiting + (counts.notes ?? 0)),
    ofSetting("semaphores", counts.semaphores),
  ];
}

function explainLimits(cluster: ClusterView): readonly Explanation[] {
  const largest = (cluster.memory?.consumers ?? []).map(
    ({ name, bytes }) => `${name} (${number(Math.ceil(bytes / 1_024))} KiB)`,
  );
  const details = those(largest.length > 0 && `The largest consumers, by access token: ${listed(largest)}.`);
  return limitUseOf(cluster).flatMap(({ name, title, used = 0, max = 0, steps }): readonly Explanation[] => {
    if (max === 0 || used <= nearlyFull * max) return [];
    const summary = `${title} is ${Math.floor((100 * used) / max)}% used. When it is full, new work is rejected.`;
    return [
      {
        kind: "limit",
        name,
        state: used < max ? "filling" : "full",
        level: used < max ? "warning" : "error",
        summary,
        details,
        steps,
      },
    ];
  });
}

/** The consumers that are not access tokens have names in parentheses. */
function leakStep(largest = "(no-token)"): NextStep {
  return largest.startsWith("(")
    ? {
        text: "If this is a leak, find the client and stop it.",
        command: largest === "(redis)" ? "holdfast ls" : "holdfast session ls",
      }
    : {
        text: `If ${largest} leaks, stop its clients. They may be alive, so killing their sessions interrupts all of their work. The memory is freed when their leases have expired.`,
        command: `holdfast session kill --of-token ${operandOf(largest)} --reason leak`,
      };
}

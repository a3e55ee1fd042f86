/** The checks that need only the ledger. Each is pure, and returns its violations. */
import {
  type Hold,
  isCampaign,
  isOfCrowd,
  isOfTemporaryReplica,
  isOutage,
  type Ledger,
  resumeMs,
  semaphoreCapacity,
  type Task,
  ttlMs,
} from "./ledger.ts";

export function findConflicts(ledger: Ledger): readonly string[] {
  const holders = new Map<string, readonly Hold[]>();
  return ledger.holds.flatMap((hold) => {
    const { task, begin } = hold;
    // A killed command writes no end. If it is still running, it writes one later, which takes precedence.
    const others = (holders.get(task.name) ?? []).filter(
      (other) =>
        ((other.end ?? other.working ?? other.task.result ?? other.task.instance.exited)?.line ?? Infinity) >
        begin.line,
    );
    holders.set(task.name, [...others, hold]);
    const isAllowed =
      task.form === "permit"
        ? others.length < semaphoreCapacity
        : others.every((other) => task.form === "shared" && other.task.form === "shared");
    const names = others.map((other) => `task ${other.task.id} of ${other.task.instance.id}`);
    return isAllowed ? [] : `${ledger.describe(task, begin)} began beside ${names.join(" and ")}`;
  });
}

/**
 * A fencing token is unique, and higher than those of all earlier conflicting holds. Because the cluster has one
 * counter, it is also higher than any that was seen before its task was sent.
 */
export function findStaleFences(ledger: Ledger): readonly string[] {
  const marks = new Map<string, { exclusive: number; any: number }>();
  const highest: Hold[] = [];
  const seen = new Set<number>();
  return ledger.holds.flatMap((hold) => {
    const { task, fence, begin } = hold;
    const mark = marks.get(task.name) ?? { exclusive: 0, any: 0 };
    const isExclusive = task.form !== "shared" && task.form !== "permit";
    const before = highest.findLast((other) => other.begin.line < task.sent.line)?.fence ?? 0;
    const floor = seen.has(fence) ? fence : Math.max(before, isExclusive ? mark.any : mark.exclusive);
    marks.set(task.name, { exclusive: isExclusive ? fence : mark.exclusive, any: Math.max(mark.any, fence) });
    if (fence > (highest.at(-1)?.fence ?? 0)) highest.push(hold);
    seen.add(fence);
    return fence > floor ? [] : `${ledger.describe(task, begin)} got ${fence} after ${floor}`;
  });
}

export function findLosses(ledger: Ledger): readonly string[] {
  return [...ledger.tasks.values()].flatMap((task) => {
    const { ending, holds, result, instance } = task;
    // A deploy asks a leader to stop.
    const expectedFrom = instance.killed ?? (isCampaign(task) ? instance.stopping : undefined);
    const signals = holds.flatMap(({ end }) => (end?.state === "signaled" ? end : []));
    const loss = [...signals, ...(result?.code === "lock-lost" ? [result] : [])].find(
      ({ line, ms }) => line < (expectedFrom?.line ?? Infinity) && !ledger.explainsLoss(ms),
    );
    const isPlanned = ending === "hang" || ending === "freeze" || ending === "fill-stderr";
    return loss === undefined || isPlanned
      ? []
      : `${ledger.describe(task, loss)}: ${loss.detail || result?.detail}`;
  });
}

/**
 * After an outage, some application gets a lock within seconds. So does every client that lost a role for
 * which no other replica campaigns.
 */
export function findSlowRecoveries(ledger: Ledger): readonly string[] {
  const outages = [...ledger.events.values()].filter(({ impact }) => isOutage(impact));
  return outages.flatMap((outage) => {
    const { name, fromMs, toMs } = outage;
    const deadlineMs = toMs + resumeMs;
    // The recovery is judged after the last of several overlapping outages.
    if (outages.some((other) => other.toMs > toMs && other.fromMs < deadlineMs)) return [];
    const resumed = ledger.holds.filter(({ begin }) => fromMs <= begin.ms && begin.ms <= deadlineMs);
    if (!resumed.some(({ begin }) => begin.ms >= toMs)) return `no grant within ${resumeMs} ms of ${name}`;
    return ledger.holds.flatMap(({ task, end }) => {
      const { stopping, killed } = task.instance;
      if (!task.isRole || end === undefined || end.ms < fromMs || end.ms > toMs) return [];
      if (((stopping ?? killed)?.ms ?? Infinity) < deadlineMs) return [];
      return resumed.some((next) => next.task.name === task.name && next.begin.line > end.line)
        ? []
        : `${ledger.describe(task, end)} did not resume within ${resumeMs} ms of ${name}`;
    });
  });
}

/** After a crash, a TTL and a lock-delay, which a new leader would start again. */
const idleKeyMsMax = 3 * ttlMs;

/** Each key of `divide` soon has a worker again. The time counts from the end of the last outage. */
export function findIdleKeys(ledger: Ledger): readonly string[] {
  const outages = [...ledger.events.values()].filter(({ impact }) => isOutage(impact));
  const previous = new Map<string, Hold>();
  return ledger.holds.flatMap((hold) => {
    const { task, begin } = hold;
    if (task.form !== "key") return [];
    const last = previous.get(task.name);
    previous.set(task.name, hold);
    const endMs = (last?.end ?? last?.task.instance.killed ?? begin).ms;
    const outageEnds = outages.filter(({ fromMs }) => fromMs <= begin.ms).map(({ toMs }) => toMs);
    const idleMs = begin.ms - Math.max(endMs, ...outageEnds);
    return idleMs > idleKeyMsMax ? `${ledger.describe(task, begin)} had no worker for ${idleMs} ms` : [];
  });
}

/** A finished job must be recorded, unless its process was killed first or the cluster had an outage. */
export function findRepeatedJobs(ledger: Ledger): readonly string[] {
  const recorded = new Map<string, Task>();
  return ledger.holds.flatMap(({ task, begin, end }) => {
    if (task.form !== "once") return [];
    const earlier = recorded.get(jobOf(task));
    const { result, instance } = task;
    const mayRepeat = result ? result.code !== "ok" && ledger.allows("losses", result.ms) : instance.killed;
    if (end?.state === "finished" && !mayRepeat) recorded.set(jobOf(task), task);
    return earlier
      ? `${ledger.describe(task, begin)} repeated task ${earlier.id} of ${earlier.instance.id}`
      : [];
  });
}

/** A job call succeeds only if it has finished the job, or skips one that another call had finished. */
export function findFalseSuccesses(ledger: Ledger): readonly string[] {
  const finishedAt = new Map<string, number>();
  for (const { task, end } of ledger.holds.toReversed())
    if (task.form === "once" && end?.state === "finished") finishedAt.set(jobOf(task), end.line);
  return [...ledger.tasks.values()].flatMap((task) => {
    const { form, result, holds } = task;
    if (form !== "once" || result?.code !== "ok") return [];
    const isDone = holds[0]
      ? holds[0].end?.state === "finished"
      : (finishedAt.get(jobOf(task)) ?? Infinity) < result.line;
    return isDone
      ? []
      : `${ledger.describe(task, result)} ${holds[0] ? "succeeded with" : "skipped"} an unfinished job`;
  });
}

function jobOf({ name, key }: Task): string {
  return `${name} ${key}`;
}

/** The share of calls that one node's faults may make fail. */
const timeoutShareMax = 0.02;

/** Finds the errors that no event explains. `findLosses` judges `lock-lost`. */
export function findErrors(ledger: Ledger): readonly string[] {
  let timeouts = 0;
  const errors = [...ledger.tasks.values()].flatMap((task) => {
    const { result, instance, holds, form, ending } = task;
    if (result === undefined)
      return holds[0] && !instance.killed ? `${ledger.describe(task, holds[0].begin)} never returned` : [];
    const { code, detail, ms, line } = result;
    const isStopping = line > (instance.stopping?.line ?? Infinity);
    if (form === "key" && !isStopping)
      return `${ledger.describe(task, result)} ended early: ${code} ${detail}`;
    if (
      ["ok", "wait-timeout", "locked", "lock-lost"].includes(code) ||
      (code === "failed" && ending === "fail")
    )
      return [];
    if (code === "closed" && isStopping && (holds.length === 0 || isCampaign(task))) return [];
    if (ledger.allows("losses", ms)) return [];
    if (!["unavailable", "indeterminate"].includes(code) || !ledger.allows("timeouts", ms))
      return `${ledger.describe(task, result)}: ${code} ${detail}`;
    if (!ledger.allows("outages", ms)) timeouts++;
    return [];
  });
  const size = permanentTasksOf(ledger).length;
  return timeouts > timeoutShareMax * size ? [...errors, `${timeouts} of ${size} calls timed out`] : errors;
}

function permanentTasksOf({ tasks }: Ledger): readonly Task[] {
  return [...tasks.values()].filter((task) => !isOfTemporaryReplica(task));
}

/** In each healthy period, every replica gets a lock and every lock is used, so none has leaked. */
export function findStarvation(ledger: Ledger): readonly string[] {
  // The crowd only keeps its locks.
  const subjectsOf = (task: Task): readonly string[] =>
    isOfCrowd(task) ? [task.name] : [task.name, task.instance.replica];
  const subjects = [...new Set(permanentTasksOf(ledger).flatMap(subjectsOf))];
  const periods = [...ledger.events.values()].filter(({ name }) => name === "healthy");
  return periods.flatMap(({ fromMs, toMs }, i) => {
    const holds = ledger.holds.filter(
      ({ task, begin, end }) => begin.ms <= toMs && (end ?? task.instance.killed ?? begin).ms >= fromMs,
    );
    const served = new Set(
      holds.flatMap(({ task, begin }) => (begin.ms < fromMs ? task.name : subjectsOf(task))),
    );
    // A skipped job has had its lock too.
    for (const { form, name, sent, result } of ledger.tasks.values())
      if (form === "once" && result?.code === "ok" && fromMs <= sent.ms && sent.ms <= toMs) served.add(name);
    return subjects
      .filter((one) => !served.has(one))
      .map((one) => `no grant for ${one} in healthy period ${i + 1}`);
  });
}

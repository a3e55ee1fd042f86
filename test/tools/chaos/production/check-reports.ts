/** Compares what the cluster reports with the ledger. Each function is pure, and returns its violations. */
import type { HistoryStatsView, HistoryView, JobsView } from "../../../../src/api/types.ts";
import { overdueMsMax } from "../../../../src/clients/typescript/routing/try.ts";
import { type Hold, isInHistory, type Ledger, type Task } from "./ledger.ts";
import { countWronglyOmitted, mayBeShort } from "./omissions.ts";

/** The share of holds that reported gaps may hide. */
const gapShareMax = 0.1;
/** Records older than this may have been rotated. */
const retainedMs = 15 * 60_000;

export function compareHistory(ledger: Ledger, pages: readonly HistoryView[]): readonly string[] {
  const records = pages.flatMap(({ items }) => items).filter(({ fence }) => fence !== undefined);
  const byFence = new Map(records.map((record) => [record.fence, record]));
  const violations =
    byFence.size < records.length ? [`${records.length - byFence.size} duplicate records`] : [];
  const missing: Hold[] = [];
  const holds = ledger.holds.filter(({ task }) => isInHistory(task));
  for (const hold of holds) {
    const { task, fence, begin, end } = hold;
    const record = byFence.get(fence);
    byFence.delete(fence);
    if (record === undefined) missing.push(hold);
    else if (
      !record.resources.some((resource) => Object.values(resource).includes(task.name)) ||
      record.token !== task.instance.token ||
      record.outcome !== (outcomeOf(hold, ledger) ?? record.outcome) ||
      (record.outcome === "succeeded" && record.jobKey !== task.key) ||
      (task.form !== "elect" && end?.state !== "finished" && record.outcome === "succeeded")
    )
      violations.push(
        `${ledger.describe(task, begin)} ended as ${end?.state}, but has ${JSON.stringify(record)}`,
      );
  }
  for (const record of byFence.values())
    if (record.outcome === "succeeded" && record.jobKey !== undefined)
      violations.push(`no application ran ${JSON.stringify(record)}`);

  const gaps = pages.flatMap((page) => page.gaps);
  const unexplained = missing.filter(({ task }) => !isInGap(task, gaps));
  const rotated = missing.filter(({ task, begin }) => mayBeRotated(task, begin.ms, ledger, gaps));
  const hidden = missing.length - unexplained.length - rotated.length;
  violations.push(...checkGapShare(hidden, holds.length - rotated.length));
  const isCounted = unexplained.length <= pages.reduce((sum, page) => sum + page.omitted, 0);
  const omitted = unexplained.filter(({ task }) => isCounted && mayBeShort(task));
  const claimsOf = (task: Task): number =>
    Math.max(1, grantsOf(task)) + Number(mayHaveUnseenGrant(task, ledger));
  const excess = countWronglyOmitted(ledger, omitted, claimsOf);
  if (excess > 0) violations.push(`${excess} of ${omitted.length} omitted holds were within the rate limit`);
  const lacking = unexplained.filter(({ task }) => !isCounted || !mayBeShort(task));
  return [
    ...violations,
    ...lacking.map(({ task, begin }) => `${ledger.describe(task, begin)} has no record`),
  ];
}

/** The totals are exact, but a call that an event disturbed may have had a grant that it never saw. */
export function compareStatistics(ledger: Ledger, { items, gaps }: HistoryStatsView): readonly string[] {
  const all = [...ledger.tasks.values()].filter(isInHistory);
  const violations: string[] = [];
  let [hidden, retained] = [0, 0];
  for (const name of new Set(all.map((task) => task.name))) {
    const tasks = all.filter((task) => task.name === name);
    const { holds, failures } = expectedTotals(tasks, ledger, gaps);
    const row = items.find((item) => item.name === name);
    const counted = row?.holds ?? 0;
    // A gap can hide a failure only together with its hold.
    failures.min = Math.max(failures.min, failures.seen - Math.max(0, holds.max - counted));
    for (const [field, { min, max }] of [
      ["holds", holds],
      ["failures", failures],
      ["live", { min: 0, max: 0 }],
    ] as const) {
      const count = row?.[field] ?? 0;
      if (count < min || count > max)
        violations.push(`${name} has ${count} ${field}, but the ledger ${min} to ${max}`);
    }
    hidden += Math.max(0, holds.retained - Math.max(counted, holds.min));
    retained += holds.retained;
  }
  return [...violations, ...checkGapShare(hidden, retained)];
}

/** `min` leaves out all calls in gaps, and `retained` only those that may have been rotated. */
function expectedTotals(tasks: readonly Task[], ledger: Ledger, gaps: HistoryView["gaps"]) {
  const holds = { min: 0, max: 0, retained: 0 };
  const failures = { min: 0, max: 0, seen: 0 };
  for (const task of tasks) {
    const grants = grantsOf(task);
    const failed = task.holds.filter((hold) => outcomeOf(hold, ledger) === "failed").length;
    holds.max += grants + Number(mayHaveUnseenGrant(task, ledger));
    failures.max += Number(task.result?.code !== "ok");
    failures.seen += failed;
    if (!mayBeRotated(task, task.sent.ms, ledger, gaps)) holds.retained += grants;
    if (isInGap(task, gaps)) continue;
    holds.min += grants;
    failures.min += failed;
  }
  return { holds, failures };
}

/** A job that is skipped has had a grant too. */
function grantsOf({ form, result, holds }: Task): number {
  return Math.max(holds.length, Number(form === "once" && result?.code === "ok"));
}

function checkGapShare(hidden: number, retained: number): readonly string[] {
  return hidden > gapShareMax * retained ? [`gaps hide ${hidden} of ${retained} holds`] : [];
}

function mayBeRotated(task: Task, atMs: number, { holds }: Ledger, gaps: HistoryView["gaps"]): boolean {
  const rotations = gaps.filter(({ reason }) => reason.startsWith("rotated"));
  return atMs < (holds.at(-1)?.begin.ms ?? 0) - retainedMs && isInGap(task, rotations);
}

/** Compares each job's most recent runs, back to the last call with an uncertain outcome. */
export function compareJobs(ledger: Ledger, { items: jobs, at }: JobsView): readonly string[] {
  const all = [...ledger.tasks.values()].filter(({ form }) => form === "once");
  return [...new Set(all.map(({ name }) => name))].flatMap((name) => {
    const uncertain = all.filter((task) => task.name === name && mayHaveUnseenGrant(task, ledger));
    const from = Math.max(
      0,
      ...uncertain.map(({ result, instance }) => (result ?? instance.exited)?.line ?? 0),
    );
    const runs = ledger.holds.filter(({ task, begin }) => task.name === name && begin.line > from);
    const outcomes = runs.map((hold) => outcomeOf(hold, ledger));
    const expected = outcomes
      .slice(outcomes.lastIndexOf(undefined) + 1)
      .slice(-14)
      .reverse();
    const job = jobs.find((one) => one.name === name);
    // A scheduled job may not have been due in the last healthy period.
    if (expected.length === 0 && job?.schedule === undefined) return `${name} has no run to compare`;
    const failures = expected.indexOf("succeeded");
    // The applications' shutdown can outlast a job's deadline.
    const isOverdue = Date.parse(job?.overdueAt ?? "") <= Date.parse(at);
    const state = isOverdue ? "overdue" : failures > 0 ? "failing" : "ok";
    const isEqual =
      expected.every((outcome, i) => job?.runs[i]?.outcome === outcome) &&
      (failures < 0 || (job?.failures === failures && job.state === state));
    return isEqual
      ? []
      : `${name} ran as ${expected.join(", ")}, newest first, but has ${JSON.stringify(job)}`;
  });
}

/** Returns a job's outcome, or undefined if the application may have been unable to report it. */
function outcomeOf({ task, end }: Hold, ledger: Ledger): string | undefined {
  const { form, result, ending } = task;
  if (form !== "once" || !result || ledger.allows("losses", result.ms)) return undefined;
  if (result.code === "ok") return "succeeded";
  if (result.code === "failed") return "failed";
  return ending === "hang" && end?.state === "signaled" ? "terminated" : undefined;
}

function mayHaveUnseenGrant({ form, sent, result, holds }: Task, ledger: Ledger): boolean {
  if (result === undefined || form === "elect" || ledger.allows("losses", result.ms)) return true;
  // After a hang, a node grants a request that its client has abandoned, and the call acquires again.
  const servedMs = (holds[0]?.begin ?? result).ms;
  if (servedMs - sent.ms >= overdueMsMax && ledger.allows("outages", servedMs)) return true;
  return holds.length === 0 && result.code !== "ok";
}

function isInGap({ sent, result }: Task, gaps: HistoryView["gaps"]): boolean {
  const slackMs = 2_000;
  // The claim of a failed call can outlive it.
  const endMs = result?.code === "ok" ? result.ms : Infinity;
  return gaps.some(
    ({ from, to }) => sent.ms <= Date.parse(to) + slackMs && (!from || Date.parse(from) <= endMs + slackMs),
  );
}

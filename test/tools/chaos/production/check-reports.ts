/** Compares what the cluster reports with the ledger. Each function is pure, and returns its violations. */
import type { HistoryStatsView, HistoryView, JobsView } from "../../../../src/api/types.ts";
import { overdueMsMax } from "../../../../src/clients/typescript/routing/try.ts";
import { type Hold, isOfCrowd, type Ledger, type Task } from "./ledger.ts";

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
  const holds = ledger.holds.filter(({ task }) => !isOfCrowd(task));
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
  const rotations = gaps.filter(({ reason }) => reason.startsWith("rotated"));
  const retainedFromMs = (holds.at(-1)?.begin.ms ?? 0) - retainedMs;
  const rotated = missing.filter(({ task, begin }) => begin.ms < retainedFromMs && isInGap(task, rotations));
  const [hidden, retained] = [
    missing.length - unexplained.length - rotated.length,
    holds.length - rotated.length,
  ];
  if (hidden > gapShareMax * retained) violations.push(`gaps hide ${hidden} of ${retained} holds`);
  const omitted = pages.reduce((sum, page) => sum + page.omitted, 0);
  // Only short claims may be omitted.
  const lacking = unexplained.filter(({ task }) => unexplained.length > omitted || task.workMs > 2_000);
  return [
    ...violations,
    ...lacking.map(({ task, begin }) => `${ledger.describe(task, begin)} has no record`),
  ];
}

/** The totals are exact, but a call that an event disturbed may have had a grant that it never saw. */
export function compareStatistics(ledger: Ledger, { items, gaps }: HistoryStatsView): readonly string[] {
  const all = [...ledger.tasks.values()].filter((task) => !isOfCrowd(task));
  return [...new Set(all.map(({ name }) => name))].flatMap((name) => {
    const holds = { min: 0, max: 0 };
    const failures = { min: 0, max: 0 };
    for (const task of all.filter((one) => one.name === name)) {
      const isSkip = task.form === "once" && task.result?.code === "ok";
      const grants = Math.max(task.holds.length, Number(isSkip));
      const unseen = Number(mayHaveUnseenGrant(task, ledger));
      const outcomes = task.holds.map((hold) => outcomeOf(hold, ledger));
      holds.max += grants + unseen;
      failures.max += Number(task.result?.code !== "ok");
      if (isInGap(task, gaps)) continue;
      holds.min += grants;
      failures.min += outcomes.filter((outcome) => outcome === "failed").length;
    }
    const row = items.find((item) => item.name === name);
    return (
      [
        ["holds", holds],
        ["failures", failures],
        ["live", { min: 0, max: 0 }],
      ] as const
    ).flatMap(([field, { min, max }]) => {
      const count = row?.[field] ?? 0;
      return min <= count && count <= max
        ? []
        : `${name} has ${count} ${field}, but the ledger ${min} to ${max}`;
    });
  });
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

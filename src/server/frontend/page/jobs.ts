/** Renders the table of monitored jobs, each with a strip of its recent runs. Pure. */
import type { JobRunView, JobsView, JobView } from "../../../api/types.ts";
import { nameLink, type PageRow, table, under } from "./components.ts";
import { counted, duration, number } from "./format.ts";
import { hashOf } from "./location.ts";
import { type Child, part, type Tree } from "./vdom.ts";

/** `more` is the link under a truncated table. `nowMs` defaults to the time of the response. */
export function jobsTable(jobs: JobsView, more: "all" | "next", nowMs = Date.parse(jobs.at)): Tree {
  const { items, counts, cursor } = jobs;
  const total = counts.overdue + counts.failing + counts.running + counts.ok;
  const problems = (["overdue", "failing"] as const).filter((state) => counts[state] > 0);
  const summary = problems.map((state) => `${number(counts[state])} ${state}`).join(", ");
  const rows = items.map((job) => rowOf(job, nowMs));
  const none = "No job is monitored. Add --overdue-after to holdfast run.";
  const [location, text] =
    more === "all" ? [undefined, `All ${counted(total, "job")}`] : [cursor, "More jobs"];
  return part(
    "div",
    { class: "jobs" },
    table(summary === "" ? "Jobs" : `Jobs: ${summary}`, ["Job", "Last success", "Recent runs"], rows, none),
    cursor && part("p", {}, part("a", { href: hashOf({ kind: "jobs", cursor: location }) }, text)),
  );
}

function rowOf(job: JobView, nowMs: number): PageRow {
  const { name, failures, lastSuccessAt, runningSince, overdueAt } = job;
  const since = (time: string): string => duration(Math.max(0, nowMs - Date.parse(time)));
  // No write marks the moment at which a job becomes overdue, so the page may not have reloaded since.
  const isOverdue = job.state === "overdue" || nowMs > Date.parse(overdueAt);
  const states = [
    isOverdue && `overdue by ${since(overdueAt)}`,
    failures > 0 && (failures === 1 ? "failing" : `failing: ${number(failures)} runs in a row`),
    runningSince !== undefined && `running for ${since(runningSince)}`,
  ].filter((text) => text !== false);
  return {
    key: name,
    isBad: isOverdue || failures > 0,
    cells: [
      [nameLink("lock", name), under(states.join(", ") || "ok")],
      lastSuccessAt === undefined ? "never" : `${since(lastSuccessAt)} ago`,
      stripOf(job, nowMs),
    ],
  };
}

/** The strip shows the oldest run first, and links to the timeline of that period. */
function stripOf({ name, runs }: JobView, nowMs: number): Child {
  const oldest = runs.at(-1);
  if (oldest === undefined) return undefined;
  // Whole hours, so that the link does not change with every refresh.
  const hours = Math.max(1, Math.ceil((nowMs - Date.parse(oldest.startedAt)) / hourMs));
  const href = hashOf({ kind: "lock", name, range: { lastMs: hours * hourMs } });
  const succeeded = runs.filter(({ outcome }) => outcome === "succeeded").length;
  const label = `${succeeded} of the last ${counted(runs.length, "run")} succeeded. Open the timeline.`;
  const marks = [...runs]
    .reverse()
    .map((run) => part("i", { class: run.outcome, title: describeRun(run, nowMs) }));
  return part("a", { href, class: "strip", "aria-label": label }, marks);
}

const hourMs = 3_600_000;

function describeRun({ outcome, cause, exitCode, startedAt, durationMs }: JobRunView, nowMs: number): string {
  const why = cause ?? (exitCode ? `exit code ${exitCode}` : undefined);
  const started = duration(Math.max(0, nowMs - Date.parse(startedAt)));
  return `${outcome}${why === undefined ? "" : ` (${why})`} after ${duration(durationMs)}, started ${started} ago`;
}

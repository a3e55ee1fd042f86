/** `holdfast jobs` and `holdfast jobs rm`. */
import { encodeLockName, toNfc } from "../../api/names.ts";
import type { JobsView, JobView, RemovedJobView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { exitCodes } from "../exit-codes.ts";
import { connect, type HttpClient, pathWith } from "../http-client.ts";
import { age } from "../messages.ts";
import { lockNameOf } from "../operands.ts";
import { type TableRow, table } from "../output.ts";
import { formatTime } from "../times.ts";

export async function list({
  operands: [prefix = ""],
  options,
  output,
}: Online<{ readonly check?: boolean }>): Promise<number> {
  const { check = false } = options;
  const { items: all } = await fetchJobs(connect(options), { prefix: toNfc(prefix) });
  const items = check ? all.filter(({ state }) => state === "overdue" || state === "failing") : all;
  if (output.format === "json") output.line({ items }, "");
  else if (output.format === "ndjson") for (const item of items) output.line(item, "");
  else if (items.length > 0) output.line({}, table(rowsOf(items)));
  // A check that finds nothing to check has a wrong prefix or token, and must not pass.
  if (all.length === 0 && (check || output.format === "text"))
    output.note(
      "none",
      "no matching jobs are monitored; add --schedule or --overdue-after to `holdfast run`",
    );
  return check && (items.length > 0 || all.length === 0) ? exitCodes.failed : exitCodes.ok;
}

async function fetchJobs(
  client: HttpClient,
  filter: { readonly prefix: string } | { readonly name: string },
): Promise<Pick<JobsView, "items" | "at">> {
  // A job that changes its state between two pages can be listed twice.
  const jobs = new Map<string, JobView>();
  let cursor: string | undefined;
  for (;;) {
    const path = pathWith("/v1/jobs", { ...filter, limit: "1000", cursor });
    const { body: page } = mustSucceed<JobsView>(await client.request({ method: "GET", path }));
    for (const job of page.items) jobs.set(job.name, job);
    cursor = page.cursor;
    if (cursor === undefined) return { items: [...jobs.values()], at: page.at };
  }
}

/** Returns no job if the lock is not monitored. */
export async function fetchJob(
  client: HttpClient,
  name: string,
): Promise<{ readonly job: JobView | undefined; readonly at: string }> {
  const { items, at } = await fetchJobs(client, { name });
  return { job: items.find((job) => job.name === name), at };
}

/** For scripts, a row has the last column only if its state hides a running attempt. */
function rowsOf(jobs: readonly JobView[]): readonly TableRow[] {
  const hasColumn = process.stdout.isTTY && jobs.some(({ runningSince }) => runningSince !== undefined);
  return jobs.map((job) => {
    const { state, runningSince, running, failures } = job;
    if (!hasColumn && (runningSince === undefined || state === "running")) return rowOf(job);
    const host = running?.[0]?.host;
    const attempt =
      runningSince &&
      `${failures > 0 ? "retry " : ""}running${host ? ` on ${host}` : ""} since ${formatTime(runningSince)}`;
    return { ...rowOf(job), attempt };
  });
}

function rowOf({ name, state, lastSuccessAt, failures, runs: [last] }: JobView): TableRow {
  const why =
    last?.cause ?? (last?.outcome === "failed" && last.exitCode ? `exit code ${last.exitCode}` : undefined);
  return {
    name,
    state,
    "last success": lastSuccessAt === undefined ? "never" : formatTime(lastSuccessAt),
    "last outcome": why === undefined ? last?.outcome : `${last?.outcome} (${why})`,
    failures,
    duration: age(last?.durationMs),
  };
}

export async function remove({ operands, options, output }: Online): Promise<void> {
  const name = lockNameOf(operands[0]);
  const response = await connect(options).request({
    method: "DELETE",
    path: `/v1/jobs/${encodeLockName(name)}`,
  });
  const { body } = mustSucceed<RemovedJobView>(response);
  const shown = printable(name);
  output.line(
    body,
    body.removed
      ? `removed ${shown}`
      : `${shown} is not monitored; \`holdfast jobs\` lists the jobs that are`,
  );
}

/** Lists and removes monitored jobs. */

import { createRoleFilter } from "../../../../api/access.ts";
import type { JobsView, RemovedJobView } from "../../../../api/types.ts";
import { compareStrings } from "../../../../base/order.ts";
import type { Scan } from "../../../../base/scan.ts";
import { trimName } from "../../../../base/trim-name.ts";
import {
  type JobState,
  type JobStatus,
  jobStateOf,
  jobStatusesOf,
} from "../../../../core/locks/jobs/job-state.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { scheduleScan } from "../load-shedding/scans.ts";
import { jobView } from "../render/jobs.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { wallTime } from "../render/views.ts";
import { nameParam } from "../request/fields.ts";
import { createTextFilter, parseLimit } from "../request/list-params.ts";

/** A job with all its runs typically takes 3 KB. */
const pageMax = 250;

export function removeJob(exchange: Exchange<"remove-job">): void {
  const given = nameParam(exchange);
  exchange.readConfirmed(({ state: { jobs } }) => {
    const name = jobs.has(given) ? given : trimName(given);
    exchange.write({ kind: "remove-job", name }, ({ outcome, revision, view }) => {
      if (outcome.kind !== "job-removed") return exchange.problem(problemForOutcome(outcome, view));
      exchange.respond(200, { name, removed: outcome.wasKnown, revision } satisfies RemovedJobView);
    });
  });
}

/** A job's position in the list is its group, then its name. A job that changes groups between pages can be missed. */
const groups: Readonly<Record<JobState, string>> = { overdue: "0", failing: "1", running: "2", ok: "2" };

export function listJobs(exchange: Exchange<"list-jobs">): void {
  const { caller, query } = exchange.request;
  const { prefix = "", cursor = "", limit: given } = query;
  const limit = Math.min(parseLimit(given), pageMax);
  const after = Buffer.from(cursor, "base64url").toString();
  const mayRead = createRoleFilter(caller, "read");
  const matches = createTextFilter(query.contains);
  const isWanted = (name: string): boolean =>
    name === (query.name ?? name) && name.startsWith(prefix) && matches(name) && mayRead(name);
  function* list({ state }: View): Scan<JobsView> {
    const nowMs = Date.now();
    const counts = { overdue: 0, failing: 0, running: 0, ok: 0 };
    const found: { readonly position: string; readonly job: JobStatus }[] = [];
    for (const job of jobStatusesOf(state)) {
      if (!isWanted(job.name)) continue;
      const jobState = jobStateOf(job, nowMs);
      const position = groups[jobState] + job.name;
      counts[jobState]++;
      if (query.state !== undefined && query.state !== jobState) continue;
      if (compareStrings(position, after) > 0) found.push({ position, job });
    }
    // Records are immutable, so the ones found stay consistent while other requests run.
    if (found.length > limit) yield;
    const page = found.sort((a, b) => compareStrings(a.position, b.position)).slice(0, limit);
    const last = found.length > limit ? page.at(-1) : undefined;
    const items = page.map(({ job }) => jobView(job, nowMs));
    const next = last && { cursor: Buffer.from(last.position).toString("base64url") };
    return { items, counts, at: wallTime(nowMs), ...next };
  }
  exchange.read(
    (view) => scheduleScan(exchange, view, list, (jobs) => exchange.respond(200, jobs)),
    () => true,
  );
}

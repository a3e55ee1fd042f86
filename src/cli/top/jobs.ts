/** Collects the overdue and failing jobs for `top`, with one stale read. */
import type { JobsView, JobView } from "../../api/types.ts";
import { mustSucceed } from "../api-failure.ts";
import { CliError } from "../exit-codes.ts";
import { type HttpClient, pathWith } from "../http-client.ts";

export interface JobsSample {
  /** The first overdue and failing jobs. */
  readonly items: readonly Pick<JobView, "name" | "state" | "failures" | "lastSuccessAt">[];
  readonly counts: JobsView["counts"] | undefined;
  /** Why the jobs could not be listed. */
  readonly why: string | undefined;
}

const itemsMax = 10;
const listMs = 3_000;

export async function collectJobs(
  client: HttpClient,
  prefix: string | undefined,
  signal: AbortSignal | undefined,
): Promise<JobsSample> {
  // Nodes list overdue and failing jobs first.
  const path = pathWith("/v1/jobs", { consistency: "stale", limit: String(itemsMax), prefix });
  try {
    const response = await client.request({ method: "GET", path, timeoutMs: listMs, signal });
    const { body } = mustSucceed<JobsView>(response);
    const items = body.items
      .filter(({ state }) => state === "overdue" || state === "failing")
      .map(({ name, state, failures, lastSuccessAt }) => ({
        name,
        state,
        failures,
        ...(lastSuccessAt && { lastSuccessAt }),
      }));
    return { items, counts: body.counts, why: undefined };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return { items: [], counts: undefined, why: error.failure.detail.split("\n")[0] };
  }
}

/**
 * Fetches the pages of `GET /v1/history`. A node fills its own gaps, except from members that it cannot reach.
 * If a gap remains, the other nodes are therefore tried too.
 */
import type { HistoryClaimView, HistoryView } from "../../api/types.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { type ApiRequest, type ApiResponse, type HttpClient, pathWith } from "../http-client.ts";
import type { Caveats } from "./caveats.ts";

export type NameOrPrefix = { readonly name: string } | { readonly prefix: string };

export interface HistoryRun {
  readonly client: HttpClient;
  readonly filter: NameOrPrefix;
  readonly parameters: Parameters;
  readonly caveats: Caveats;
}

export const pageItems = 1_000;
/** History must stay readable while there is no leader, so this is much shorter than `--timeout`. */
const leaderTimeoutMs = 5_000;

export type Parameters = Readonly<Record<string, string | undefined>>;

/** A follower may lack a claim that has just ended. The heartbeat of a confirmed read tells it what is committed. */
export async function catchUpWithLeader(client: HttpClient): Promise<void> {
  await client.plain
    .request({ method: "GET", path: "/v1/semaphores?limit=1", timeoutMs: leaderTimeoutMs })
    .catch(() => undefined);
}

/** Returns the first page with the live claims. */
export async function fetchLivePage(
  { client, parameters }: Pick<HistoryRun, "client" | "parameters">,
  limit: number,
): Promise<HistoryView> {
  const path = pathWith("/v1/history", {
    ...parameters,
    live: "true",
    limit: String(Math.min(limit, pageItems)),
  });
  return pageOf(await requestHistory(client, { method: "GET", path }));
}

/** Tries the other nodes if the first one has its history disabled. */
export async function requestHistory(client: HttpClient, request: ApiRequest): Promise<ApiResponse> {
  const first = await client.request(request);
  if (first.status !== 404 || !first.text.includes("node.historyBytes")) return first;
  await client.learnMembers();
  const isEnough = ({ status }: ApiResponse): boolean => status === 200;
  return client.plain
    .request({ ...request, pollMs: 0, isEnough, timeoutMs: otherNodesMs })
    .catch(() => first);
}

/** Passes up to `limit` finished claims to `take`, newest first. Returns true if there may be more. */
export async function readClaims(
  { client, parameters, caveats }: HistoryRun,
  limit: number,
  take: (claim: HistoryClaimView) => void,
  first?: HistoryView,
): Promise<boolean> {
  let left = limit;
  const fetchAt = (cursor?: string): Promise<HistoryView> =>
    fetchPage(client, { ...parameters, limit: String(Math.min(left, pageItems)), cursor });
  let page = first === undefined || missingRevisions(first) > 0 ? await fetchAt() : first;
  for (;;) {
    caveats.add(page);
    for (const claim of page.items) take(claim);
    left -= page.items.length;
    if (page.cursor === undefined || left <= 0) return page.cursor !== undefined;
    page = await fetchAt(page.cursor);
  }
}

/** Returns the page from the node whose gaps are smallest. */
async function fetchPage(client: HttpClient, parameters: Parameters): Promise<HistoryView> {
  const missingIn = (response: ApiResponse): number => missingRevisions(viewOf<HistoryView>(response));
  const request = { method: "GET", path: pathWith("/v1/history", parameters) } as const;
  let best = await client.request(request);
  if (missingIn(best) > 0) {
    await client.learnMembers();
    const isEnough = (response: ApiResponse): boolean => {
      if (missingIn(response) < missingIn(best)) best = response;
      return missingIn(best) === 0;
    };
    // The first response stands if the others fail.
    await client.plain.request({ ...request, isEnough, timeoutMs: otherNodesMs }).catch(() => undefined);
  }
  return pageOf(best);
}

function pageOf(response: ApiResponse): HistoryView {
  if (response.status !== 404) return mustSucceed<HistoryView>(response).body;
  const detail = "no reachable node keeps a history: set node.historyBytes above 0";
  throw new CliError({ exitCode: exitCodes.failed, code: "not-found", detail });
}

const otherNodesMs = 8_000;

function missingRevisions(view: Pick<HistoryView, "gaps"> | undefined): number {
  if (view === undefined) return Infinity;
  // Nodes rotate their journals at about the same point, and a restore affects them all.
  const fillable = view.gaps.filter(({ reason }) => !reason.startsWith("rotated") && reason !== "restored");
  return fillable.reduce((sum, gap) => sum + gap.throughRevision - gap.afterRevision, 0);
}

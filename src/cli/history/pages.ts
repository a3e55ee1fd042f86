/** Fetches the pages of `GET /v1/history`. For a page with a gap, asks the other nodes too. */
import type { HistoryGapView, HistoryView } from "../../api/types.ts";
import { viewOf } from "../../clients/typescript/cli-values.ts";
import { mustSucceed } from "../api-failure.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import type { ApiResponse, HttpClient } from "../http-client.ts";

export type Parameters = Readonly<Record<string, string | undefined>>;

export function pathWith(path: string, parameters: Parameters): string {
  const given = Object.entries(parameters).filter((pair): pair is [string, string] => pair[1] !== undefined);
  return `${path}?${new URLSearchParams(given).toString()}`;
}

/** Returns the page from the node whose gaps are smallest. */
export async function fetchPage(client: HttpClient, parameters: Parameters): Promise<HistoryView> {
  const request = { method: "GET", path: pathWith("/v1/history", parameters) } as const;
  let best = await client.request(request);
  if (missingRevisions(best) > 0) {
    await client.learnMembers();
    const isEnough = (response: ApiResponse): boolean => {
      if (missingRevisions(response) < missingRevisions(best)) best = response;
      return missingRevisions(best) === 0;
    };
    // The first response stands if the others fail.
    await client.plain.request({ ...request, isEnough, timeoutMs: otherNodesMs }).catch(() => undefined);
  }
  if (best.status !== 404) return mustSucceed<HistoryView>(best).body;
  const detail = "no reachable node keeps a history: it needs release 0.4.0 and node.historyBytes above 0";
  throw new CliError({ exitCode: exitCodes.failed, code: "not-found", detail });
}

const otherNodesMs = 8_000;

/** Nodes rotate their journals at about the same point, so another node cannot fill such a gap. */
export function isRotation({ reason }: HistoryGapView): boolean {
  return reason.startsWith("rotated");
}

function missingRevisions(response: ApiResponse): number {
  const gaps = viewOf<HistoryView>(response)?.gaps;
  if (gaps === undefined) return Infinity;
  const fillable = gaps.filter((gap) => !isRotation(gap));
  return fillable.reduce((sum, gap) => sum + gap.throughRevision - gap.afterRevision, 0);
}

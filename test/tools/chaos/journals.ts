/** Reads each member's whole history over HTTP, and compares it with what the clients recorded. */
import type { HistoryView } from "../../../src/api/types.ts";
import type { History } from "../check/history.ts";
import { checkJournal, type NodeJournal } from "../check/journal.ts";

/** Resolves with the error's message if a member does not respond, so that the other checks still run. */
export function readJournals(urls: readonly string[]): Promise<readonly NodeJournal[] | string> {
  return Promise.all(urls.map(readJournal)).catch((error: Error) => error.message);
}

async function readJournal(url: string): Promise<NodeJournal> {
  const pages: HistoryView[] = [];
  let cursor: string | undefined;
  do {
    const response = await fetch(
      `${url}/v1/history?local=true&limit=200${cursor === undefined ? "" : `&cursor=${cursor}`}`,
    );
    if (!response.ok) throw new Error(`${url}/v1/history responded with ${await response.text()}`);
    const page = (await response.json()) as HistoryView;
    pages.push(page);
    cursor = page.cursor;
  } while (cursor !== undefined);
  const claims = pages.flatMap(({ items }) => items);
  return {
    node: pages[0]?.node ?? url,
    revision: pages[0]?.revision ?? 0,
    claims: claims.map(({ claimId, resources, fence, reason, revision }) => {
      return {
        claimId,
        names: resources.map((one) => ("lock" in one ? one.lock : one.semaphore)),
        fence,
        reason,
        revision,
      };
    }),
    gaps: pages.flatMap(({ gaps }) => gaps),
    omitted: pages.reduce((sum, page) => sum + (page.mayOmitMore === true ? Infinity : page.omitted), 0),
  };
}

export function judgeJournals(
  history: History,
  journals: readonly NodeJournal[] | string,
): { readonly isKept: boolean; readonly detail: string } {
  if (typeof journals === "string") return { isKept: false, detail: journals };
  const [finding] = journals.flatMap((journal) => checkJournal(history, journal));
  const summaries = journals.map(({ node, claims, omitted, gaps }) => {
    const ranges = new Set(gaps.map((gap) => `${gap.afterRevision}-${gap.throughRevision}`));
    return `${node}: ${claims.length} claims, ${omitted} omitted, ${ranges.size} gaps`;
  });
  return {
    isKept: finding === undefined && journals.some(({ claims }) => claims.length > 0),
    detail: finding?.detail ?? summaries.join("; "),
  };
}

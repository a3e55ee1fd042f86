/**
 * Compares one node's history (`GET /v1/history`) with what the clients recorded. Unlike the checkers in
 * `all.ts`, it needs more than the clients' records, so the simulator and chaos call it separately.
 */
import type { Finding, History } from "./history.ts";

/** A claim is listed twice. */
const doubledRule = "journal-doubled";
/** A claim that a client saw end is not listed, lies in no gap, and was not reported as omitted. */
export const missingRule = "journal-missing";
/** A listed claim contradicts a response that its client received. */
export const wrongRule = "journal-wrong";

export interface ListedClaim {
  readonly claimId: string;
  readonly names: readonly string[];
  readonly fence: number | undefined;
  readonly reason: string;
  readonly revision: number;
}

/** All pages of one node's history, as of `revision`. */
export interface NodeJournal {
  readonly node: string;
  readonly revision: number;
  readonly claims: readonly ListedClaim[];
  readonly gaps: readonly { readonly afterRevision: number; readonly throughRevision: number }[];
  /** Infinity if the node could not count all omissions. */
  readonly omitted: number;
}

export function checkJournal(history: History, journal: NodeJournal): readonly Finding[] {
  return [...checkDoubles(journal), ...checkGrants(history, journal), ...checkEnds(history, journal)];
}

export function isInGap({ gaps }: Pick<NodeJournal, "gaps">, revision: number): boolean {
  return gaps.some((gap) => revision > gap.afterRevision && revision <= gap.throughRevision);
}

function* checkDoubles({ node, claims }: NodeJournal): Generator<Finding> {
  const seen = new Set<string>();
  for (const { claimId, fence, revision } of claims) {
    const key = fence === undefined ? `${claimId} at revision ${revision}` : `the hold with fence ${fence}`;
    if (seen.has(key)) yield { rule: doubledRule, detail: `${node} lists ${key} twice`, operations: [] };
    seen.add(key);
  }
}

function* checkGrants({ operations }: History, { node, claims }: NodeJournal): Generator<Finding> {
  const byFence = new Map(claims.map((claim) => [claim.fence, claim]));
  for (const operation of operations) {
    if (operation.kind !== "acquire" || operation.response?.kind !== "held") continue;
    const { claimId, requested, response, id } = operation;
    const listed = byFence.get(response.fence);
    if (listed === undefined) continue;
    if (listed.names.includes(requested.name) && listed.revision >= response.claimRevision) continue;
    const detail = `${claimId} held ${requested.name} with fence ${response.fence}, but ${node} lists ${JSON.stringify(listed)}`;
    yield { rule: wrongRule, detail, operations: [id] };
  }
}

function* checkEnds({ operations }: History, journal: NodeJournal): Generator<Finding> {
  const { node, claims, omitted } = journal;
  const byRevision = new Map<number, ListedClaim[]>();
  for (const claim of claims)
    byRevision.set(claim.revision, [...(byRevision.get(claim.revision) ?? []), claim]);
  const unlisted = new Set<string>();
  for (const operation of operations) {
    if (operation.kind !== "release") continue;
    const { claimId, response, id } = operation;
    if (response?.kind !== "lost" && !(response?.kind === "ended" && response.reason === "released"))
      continue;
    const { claimRevision: revision, reason } = response;
    if (revision > journal.revision || isInGap(journal, revision)) continue;
    // In a secured cluster, the server appends a tag to the ID that the client chose.
    const listed = byRevision.get(revision)?.filter((claim) => claim.claimId.startsWith(claimId)) ?? [];
    const what = `${claimId} ended at revision ${revision} (${reason})`;
    if (listed.some((claim) => claim.reason === reason)) continue;
    if (listed.length > 0)
      yield { rule: wrongRule, detail: `${what}, but ${node} lists ${listed[0]?.reason}`, operations: [id] };
    else if (reason === "released") unlisted.add(what);
    else yield { rule: missingRule, detail: `${what}, but ${node} does not list it`, operations: [id] };
  }
  if (unlisted.size <= omitted) return;
  const detail = `${node} reports ${omitted} omissions but lacks ${unlisted.size} claims: ${[...unlisted][0]}`;
  yield { rule: missingRule, detail, operations: [] };
}

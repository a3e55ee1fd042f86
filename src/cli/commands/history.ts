/** `holdfast history`: who held a lock, who waited, and how each claim ended. */
import { toNfc } from "../../api/names.ts";
import type { HistoryClaimView, HistoryView } from "../../api/types.ts";
import { namesIn } from "../../clients/typescript/values/index.ts";
import type { Online } from "../declare.ts";
import { Caveats } from "../history/caveats.ts";
import {
  catchUpWithLeader,
  fetchLivePage,
  type HistoryRun,
  type NameOrPrefix,
  readClaims,
} from "../history/pages.ts";
import { boundsOf, formatBounds, type PeriodOptions } from "../history/period.ts";
import { rankedStats, statsByName, statsRow } from "../history/stats.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { age } from "../messages.ts";
import { lockNameOf } from "../operands.ts";
import { type TableRow, table } from "../output.ts";
import { formatTime } from "../times.ts";

export interface HistoryCommandOptions extends PeriodOptions {
  readonly prefix?: boolean;
  readonly token?: string;
  readonly fence?: number;
  readonly limit?: number;
  readonly stats?: boolean;
  readonly ranked?: boolean;
  readonly failed?: boolean;
}

type Run = HistoryRun & Online<HistoryCommandOptions>;

type EndedClaim = HistoryClaimView & { readonly state: "ended" };
type ListedClaim = NonNullable<HistoryView["live"]>[number] | EndedClaim;

const defaultLimit = 50;

export async function history(invocation: Online<HistoryCommandOptions>): Promise<void> {
  const { operands, options, output } = invocation;
  const { token, fence, limit, stats = false, ranked = false } = options;
  const given = nameFilterOf(operands[0], options.prefix === true);
  const bounds = boundsOf(options, Date.now());
  const client = connect(options);
  await catchUpWithLeader(client);
  const { filter, query } = await resolveGroup(client, given);
  const parameters = {
    ...query,
    ...bounds,
    token,
    fence: fence?.toString(),
    failed: options.failed ? "true" : undefined,
  };
  const run = { ...invocation, client, filter, parameters, caveats: new Caveats(bounds) };
  const isText = output.format === "text";
  if (isText && (bounds.since ?? bounds.until) !== undefined) output.note("period", formatBounds(bounds));
  if (stats || ranked) print(run, await (ranked || isText ? rankedStats : statsByName)(run, limit), statsRow);
  else await printClaims(run);
  run.caveats.report(output);
}

function nameFilterOf(operand: string | undefined, isPrefix: boolean): NameOrPrefix {
  if (operand === undefined || isPrefix || operand.endsWith("/")) return { prefix: toNfc(operand ?? "") };
  return { name: lockNameOf(operand) };
}

function print<Item extends object>(
  { output, filter, parameters: { since, until } }: Run,
  items: readonly Item[],
  rowOf: (item: Item) => TableRow,
): void {
  const hint = "name" in filter ? "; for all names that start with this one, add --prefix" : "";
  if (output.format === "json") output.line({ items, since, until }, "");
  else if (output.format === "ndjson") for (const item of items) output.line(item, "");
  else if (items.length > 0) output.line({}, table(items.map(rowOf)));
  else output.note("none", `no matching claims${hint}`);
}

/** Prints the claims, oldest first. */
async function printClaims(run: Run): Promise<void> {
  const { parameters, options, output, caveats } = run;
  const { limit = parameters["since"] === undefined ? defaultLimit : Infinity } = options;
  const first = await fetchLivePage(run, limit);
  caveats.mayOmitLive = first.mayOmitLive === true;
  const live = first.live?.toReversed() ?? [];
  const ended: EndedClaim[] = [];
  const hasMore = await readClaims(run, limit, (claim) => ended.push({ state: "ended", ...claim }), first);
  // If the finished claims came from another response, a claim that ended in between is in both.
  const endedSince = new Set(ended.filter(({ revision }) => revision > first.revision).map(keyOf));
  const claims = [...ended.reverse(), ...live.filter((claim) => !endedSince.has(keyOf(claim)))];
  print(
    run,
    claims.sort((a, b) => Date.parse(startOf(a)) - Date.parse(startOf(b))),
    claimRow,
  );
  if (hasMore)
    output.note("more", `showing the latest ${limit}; for earlier claims, pass --since or raise --limit`);
}

/** A client may reuse a claim ID once the cluster has forgotten it. */
function keyOf({ sessionRef, claimId }: ListedClaim): string {
  return `${sessionRef} ${claimId}`;
}

/** Returns when the claim was granted or, if it never was, when it was requested. */
function startOf({ heldSince, requestedAt }: ListedClaim): string {
  return heldSince ?? requestedAt;
}

function claimRow(claim: ListedClaim): TableRow {
  return {
    when: formatTime(startOf(claim)),
    name: namesIn(claim).join(" + "),
    token: claim.token,
    label: claim.label || claim.sessionRef,
    waited: age(claim.waitedMs),
    held: age(claim.heldMs),
    fence: claim.fence,
    ended: claim.state === "ended" ? claim.reason : `still ${claim.state}`,
    exit: claim.state === "ended" ? claim.exitCode : undefined,
    outcome: claim.state === "ended" ? formatOutcome(claim) : undefined,
    key: claim.state === "ended" ? claim.jobKey : undefined,
  };
}

function formatOutcome({ outcome, cause, revokeReason }: HistoryClaimView): string | undefined {
  const why = revokeReason === undefined ? cause : `revoked: ${revokeReason}`;
  return outcome === undefined || why === undefined ? (outcome ?? why) : `${outcome} (${why})`;
}

interface Selection {
  /** Accepts at least the selected names. */
  readonly filter: NameOrPrefix;
  /** The query parameters that select them. */
  readonly query: Readonly<Record<string, string>>;
}

/**
 * Resolves the names that `--stats` prints for groups (`orders/*`) and directories (`users/**`).
 *
 * A lock's own name may contain `*`, and then takes precedence.
 */
async function resolveGroup(client: HttpClient, filter: NameOrPrefix): Promise<Selection> {
  const literal = { filter, query: filter };
  if (!("name" in filter) || !filter.name.includes("*")) return literal;
  const { name } = filter;
  const own = await fetchLivePage({ client, parameters: { name } }, 1);
  if (own.items.length + (own.live?.length ?? 0) > 0) return literal;
  const stem = { prefix: name.slice(0, name.indexOf("*")) };
  if (name === `${stem.prefix}**`) return { filter: stem, query: stem };
  return { filter: stem, query: { name, group: "true" } };
}

/** `holdfast history`: who held a lock, who waited, and how each claim ended. */
import { toNfc } from "../../api/names.ts";
import type { HistoryClaimView } from "../../api/types.ts";
import { trimName } from "../../base/trim-name.ts";
import type { Online } from "../declare.ts";
import { usageError } from "../exit-codes.ts";
import { Caveats } from "../history/caveats.ts";
import { fetchLiveClaims, type LiveClaim, type NameFilter } from "../history/live.ts";
import { fetchPage, type Parameters } from "../history/pages.ts";
import { HistoryStats, type NameStats, namesOf } from "../history/stats.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { age } from "../messages.ts";
import { lockNameOf } from "../operands.ts";
import { type TableRow, table } from "../output.ts";
import { formatTime, type Period, parseTime } from "../times.ts";

export interface HistoryOptions {
  readonly prefix?: boolean;
  readonly since?: string;
  readonly until?: string;
  readonly at?: string;
  readonly token?: string;
  readonly fence?: number;
  readonly limit?: number;
  readonly stats?: boolean;
  readonly failed?: boolean;
}

interface HistoryRun extends Online<HistoryOptions> {
  readonly client: HttpClient;
  readonly filter: NameFilter;
  readonly parameters: Parameters;
  readonly caveats: Caveats;
}

type ListedClaim = LiveClaim | (HistoryClaimView & { readonly state: "ended" });

const defaultLimit = 50;
const pageItems = 1_000;

export async function history(invocation: Online<HistoryOptions>): Promise<void> {
  const { operands, options, output } = invocation;
  const { token, fence, stats = false } = options;
  const filter = nameFilterOf(operands[0], options.prefix === true);
  const parameters = {
    ...filter,
    ...rangeOf(options),
    token,
    fence: fence?.toString(),
    failed: options.failed ? "true" : undefined,
  };
  const run = { ...invocation, client: connect(options), filter, parameters, caveats: new Caveats() };
  const count = stats ? await printStats(run) : await printClaims(run);
  if (count === 0 && output.format === "text") {
    const hint = "name" in filter ? "; for all names that start with this one, add --prefix" : "";
    output.note("none", `no matching claims${hint}`);
  }
  run.caveats.report(output);
}

function nameFilterOf(operand: string | undefined, isPrefix: boolean): NameFilter {
  if (operand === undefined || isPrefix || operand.endsWith("/")) return { prefix: toNfc(operand ?? "") };
  return { name: lockNameOf(operand) };
}

function rangeOf({ since, until, at }: HistoryOptions): Parameters {
  if (at !== undefined && (since ?? until) !== undefined)
    throw usageError("--at cannot be combined with --since or --until");
  const nowMs = Date.now();
  const moment = periodOf("--at", at, nowMs);
  const fromMs = (moment ?? periodOf("--since", since, nowMs))?.fromMs;
  const toMs = (moment ?? periodOf("--until", until, nowMs))?.toMs;
  const [from, to] = [fromMs, toMs].map((ms) => (ms === undefined ? undefined : new Date(ms).toISOString()));
  if (from !== undefined && to !== undefined && to < from)
    throw usageError(`--until (${formatTime(to)}) is before --since (${formatTime(from)})`);
  return { since: from, until: to };
}

function periodOf(flag: string, text: string | undefined, nowMs: number): Period | undefined {
  const period = text === undefined ? undefined : parseTime(text, nowMs);
  if (text === undefined || period !== undefined) return period;
  throw usageError(
    `${flag} must be a time such as 12h, 02:30, "yesterday 23:00", 2027-01-31 or 2027-01-31T02:30Z`,
  );
}

/** Passes up to `limit` finished claims to `take`, newest first. Returns true if there may be more. */
async function readClaims(
  { client, parameters, caveats }: HistoryRun,
  limit: number,
  take: (claim: HistoryClaimView) => void,
): Promise<boolean> {
  let cursor: string | undefined;
  let left = limit;
  do {
    const page = await fetchPage(client, { ...parameters, limit: String(Math.min(left, pageItems)), cursor });
    caveats.add(page);
    for (const claim of page.items) take(claim);
    left -= page.items.length;
    cursor = page.cursor;
  } while (cursor !== undefined && left > 0);
  return cursor !== undefined;
}

/** Prints the claims, oldest first, and returns their number. */
async function printClaims(run: HistoryRun): Promise<number> {
  const { client, filter, parameters, options, output } = run;
  const { limit = parameters["since"] === undefined ? defaultLimit : Infinity } = options;
  // Read the live claims first, so that one that ends in between appears in at least one response. This also
  // leads the client to the leader, whose journal is the most current.
  const live = await fetchLiveClaims(client, filter);
  const ended: ListedClaim[] = [];
  const hasMore = await readClaims(run, limit, (claim) => ended.push({ state: "ended", ...claim }));
  const endedIds = new Set(ended.map(({ claimId }) => claimId));
  const current = live.claims.filter(
    (claim) => !endedIds.has(claim.claimId) && isRequested(claim, parameters),
  );
  const claims = [...ended.reverse(), ...current].sort(
    (a, b) => Date.parse(startOf(a)) - Date.parse(startOf(b)),
  );
  if (output.format === "json") output.line({ items: claims }, "");
  else if (output.format === "ndjson") for (const claim of claims) output.line(claim, "");
  else if (claims.length > 0) output.line({}, table(claims.map(claimRow)));
  if (hasMore)
    output.note("more", `showing the latest ${limit}; for earlier claims, pass --since or raise --limit`);
  if (!live.isComplete)
    output.note(
      "live",
      "current holders may be missing: there is no leader, or over 1,000 of the names are in use",
    );
  return claims.length;
}

function isRequested(claim: LiveClaim, { since, until, token, fence, failed }: Parameters): boolean {
  return (
    failed === undefined &&
    (since === undefined || Date.parse(since) <= Date.now()) &&
    (until === undefined || Date.parse(startOf(claim)) <= Date.parse(until)) &&
    (token === undefined || claim.token === token) &&
    (fence === undefined || claim.fence === Number(fence))
  );
}

/** Returns when the claim was granted or, if it never was, when it was requested. */
function startOf({ heldSince, requestedAt }: ListedClaim): string {
  return heldSince ?? requestedAt ?? "";
}

function claimRow(claim: ListedClaim): TableRow {
  return {
    when: formatTime(startOf(claim)),
    name: namesOf(claim).join(" + "),
    token: claim.token,
    label: claim.label || claim.sessionRef,
    waited: age(claim.waitedMs),
    held: age(claim.heldMs),
    fence: claim.fence,
    ended: claim.state === "ended" ? claim.reason : `still ${claim.state}`,
    exit: claim.exitCode,
    outcome: claim.state === "ended" ? formatOutcome(claim) : undefined,
    key: claim.state === "ended" ? claim.jobKey : undefined,
  };
}

function formatOutcome({ outcome, cause, revokeReason }: HistoryClaimView): string | undefined {
  const why = revokeReason === undefined ? cause : `revoked: ${revokeReason}`;
  return outcome === undefined || why === undefined ? (outcome ?? why) : `${outcome} (${why})`;
}

/** Prints one summary per name, and returns their number. */
async function printStats(run: HistoryRun): Promise<number> {
  const { filter, options, output } = run;
  // A multi-lock claim also lists names that were not requested.
  const stats = new HistoryStats((name) =>
    "name" in filter ? name === trimName(filter.name) : name.startsWith(filter.prefix),
  );
  await readClaims(run, options.limit ?? Infinity, (claim) => stats.add(claim));
  const items = stats.summarize();
  if (output.format === "json") output.line({ items }, "");
  else if (output.format === "ndjson") for (const item of items) output.line(item, "");
  else if (items.length > 0) output.line({}, table(items.map(statsRow)));
  return items.length;
}

function statsRow({ name, holds, heldMs, medianWaitMs, longestWaitMs, ...ends }: NameStats): TableRow {
  const waits = { "median wait": age(medianWaitMs), "longest wait": age(longestWaitMs) };
  return { name, holds, held: age(heldMs), ...waits, ...ends };
}

/**
 * `holdfast try`, `ls`, `show`, `check` and `semaphore set|show|ls|delete`: inspect locks and semaphores, and
 * validate sequencers.
 */

import { encodeLockName } from "../../api/names.ts";
import type { ChangesView, CheckView, ListView, LockView, SemaphoreView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import { orderedChanges } from "../../clients/typescript/protocol/index.ts";
import { problemOf, viewOf } from "../../clients/typescript/values/index.ts";
import { explainJob } from "../../diagnosis/explain-job.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { exitCodes } from "../exit-codes.ts";
import { type ApiResponse, callApi, connect, getView, type HttpClient, pathWith } from "../http-client.ts";
import {
  age,
  formatAtLeast,
  formatChangeLine,
  formatClient,
  formatEndedHolder,
  formatLockState,
  formatMetadataCell,
  formatNoteLine,
} from "../messages.ts";
import { lockNameOf } from "../operands.ts";
import { columns, properties, type TableRow, table } from "../output.ts";
import { formatTime } from "../times.ts";
import { fetchJob } from "./jobs.ts";

function lockPath(operand: string | undefined): string {
  return `/v1/locks/${encodeLockName(lockNameOf(operand))}`;
}

function semaphorePath(operand: string | undefined): string {
  return `/v1/semaphores/${encodeLockName(lockNameOf(operand))}`;
}

/** Reads a name that may be a lock or a semaphore. */
export async function fetchResource(
  client: HttpClient,
  name: string,
  { isUrgent = false, fence }: { readonly isUrgent?: boolean; readonly fence?: number | undefined } = {},
): Promise<LockView | SemaphoreView> {
  const get = (path: string): Promise<ApiResponse> =>
    client.request({ method: "GET", path: fence === undefined ? path : `${path}?fence=${fence}`, isUrgent });
  const asLock = await get(lockPath(name));
  if (problemOf(asLock).code !== "kind-mismatch") return mustSucceed<LockView>(asLock).body;
  const asSemaphore = await get(semaphorePath(name));
  return mustSucceed<SemaphoreView>(asSemaphore).body;
}

/** Returns 0 if an acquire would succeed right now, and 75 otherwise. */
export async function tryLock({ operands, options, output }: Online): Promise<number> {
  const response = await callApi<LockView>(options, { method: "GET", path: lockPath(operands[0]) });
  const { lock, state, queueLength } = response.body;
  output.data(response, `${printable(lock)} is ${formatLockState(response.body)}`);
  return state === "free" && queueLength === 0 ? exitCodes.ok : exitCodes.notAcquired;
}

export async function showLock({ operands, options, output }: Online): Promise<void> {
  const client = connect(options);
  const response = await getView<LockView>(client, lockPath(operands[0]));
  const { lock, state, mode, availableInMs, delayedBy, queueLength, note, noteAt, revision } = response.body;
  const isMinHold = formatAtLeast(response.body) !== undefined;
  const after = delayedBy === undefined || isMinHold ? undefined : formatEndedHolder(delayedBy);
  const opening = { "available in": age(availableInMs), "delayed by": after };
  const left = { note: note && formatNoteLine(note), "written at": noteAt };
  const fields = { lock, state, mode, ...opening, waiting: queueLength, ...left, revision };
  const summary = `${printable(lock)} is ${formatLockState(response.body, ",\n  ")}`;
  const last = (
    await Promise.all([lastChanges(client, lock, output), jobSection(client, lock, output)])
  ).flat();
  output.data(response, [summary, "", properties(fields), ...claimants(response.body), ...last].join("\n"));
}

export async function showSemaphore({ operands, options, output }: Online): Promise<void> {
  const client = connect(options);
  const response = await getView<SemaphoreView>(client, semaphorePath(operands[0]));
  const { semaphore, capacity, available, cooling, isSet, queueLength, revision } = response.body;
  const fields = {
    semaphore,
    capacity,
    available,
    cooling: cooling === 0 ? undefined : cooling,
    lifetime: isSet ? "until deleted" : "while in use",
    waiting: queueLength,
    revision,
  };
  const last = await lastChanges(client, semaphore, output);
  output.data(response, [properties(fields), ...claimants(response.body), ...last].join("\n"));
}

/** Comes last, so that the lines which scripts read stay where they are. */
async function jobSection(
  client: HttpClient,
  name: string,
  { format }: Online["output"],
): Promise<readonly string[]> {
  // An overloaded node may reject the list, which must not hide the lock.
  const found = format === "text" ? await fetchJob(client, name).catch(() => undefined) : undefined;
  if (found?.job === undefined) return [];
  const { summary, details } = explainJob(found.job, { nowMs: Date.parse(found.at ?? ""), formatTime });
  return ["", "job", ...[summary, ...details].map((line) => `  ${printable(line)}`)];
}

const changesShown = 5;

/** Returns human-readable lines for the most recent changes, or none if the node has no history. */
async function lastChanges(
  client: HttpClient,
  name: string,
  { format }: Online["output"],
): Promise<readonly string[]> {
  if (format !== "text") return [];
  const path = `/v1/changes?name=${encodeURIComponent(name)}&last=${changesShown}`;
  const changes = viewOf<ChangesView>(await client.request({ method: "GET", path }));
  const events = changes === undefined ? [] : orderedChanges(changes);
  return events.length === 0
    ? []
    : ["", "recent changes", ...events.map((one) => `  ${formatChangeLine(one)}`)];
}

/** Formats the tables of holders, hand-backs and waiters. */
function claimants({
  holders,
  handBacks = [],
  queue = [],
  queueLength,
}: LockView | SemaphoreView): readonly string[] {
  const isNumbered = holders.some((one) => "slots" in one);
  const hasTokens = [...holders, ...queue].some(({ token }) => token !== undefined);
  const held = holders.map((one) => ({
    claim: one.claimId,
    session: one.sessionRef,
    label: one.label,
    ...(hasTokens && { token: one.token }),
    ...("permits" in one ? { permits: one.permits } : {}),
    ...(isNumbered && "permits" in one ? { slots: one.slots?.join(",") } : {}),
    fence: one.fence,
    for: age(one.heldMs),
    metadata: one.metadataOmitted === true ? "(too long to show)" : formatMetadataCell(one.metadata),
  }));
  const waiting = queue.map((one, index) => ({
    position: index + 1,
    claim: one.claimId,
    session: one.sessionRef,
    label: one.label,
    ...(hasTokens && { token: one.token }),
    ...("permits" in one ? { permits: one.permits } : { mode: one.mode }),
    for: age(one.waitedMs),
  }));
  const ended = handBacks.map((one) => ({
    fence: one.fence,
    left: age(one.leftMs),
    session: one.sessionRef,
    label: one.label,
    token: one.token,
  }));
  const rest = queueLength - queue.length;
  const revocations = holders.flatMap(({ revoke, ...holder }) => {
    const who = formatClient(holder);
    return revoke === undefined ? [] : [`  revoking from ${who} in ${age(revoke.leftMs)}: ${revoke.reason}`];
  });
  return [
    ...section("held by", held),
    ...revocations.map(printable),
    ...section("hand-backs", ended),
    ...section("waiting", waiting),
    ...(queue.length > 0 && rest > 0 ? [`  and ${rest} more`] : []),
  ];
}

function section(title: string, rows: readonly TableRow[]): readonly string[] {
  return rows.length === 0 ? [] : ["", title, ...columns(rows).map((line) => `  ${line}`)];
}

export interface ListOptions {
  readonly limit?: number;
  readonly cursor?: string;
  /** Applies only to locks. */
  readonly state?: string;
}

export function listLocks(invocation: Online<ListOptions>): Promise<void> {
  const row = (one: LockView): TableRow => {
    const { lock, state, availableInMs, queueLength } = one;
    const [holder] = one.holders;
    const opening = availableInMs === undefined ? state : `${state}, available in ${age(availableInMs)}`;
    return {
      lock,
      state: formatAtLeast(one) ?? opening,
      holder: holder?.label,
      session: holder?.sessionRef,
      for: age(holder?.heldMs),
      fence: holder?.fence,
      waiting: queueLength,
      ...(invocation.options.state === "free" && { note: one.note }),
      token: holder?.token,
    };
  };
  return listAll(invocation, "/v1/locks", row);
}

export function listSemaphores(invocation: Online<ListOptions>): Promise<void> {
  const row = ({
    semaphore,
    capacity,
    available,
    cooling,
    holders,
    queueLength,
  }: SemaphoreView): TableRow => {
    return { semaphore, capacity, available, cooling, holders: holders.length, waiting: queueLength };
  };
  return listAll(invocation, "/v1/semaphores", row);
}

const pageItems = 1000;

/**
 * Prints a listing. With JSON output, prints one page unchanged, including the cursor for the next page.
 * Otherwise prints all items, unless `--limit` was given.
 */
export async function listAll<Item extends object>(
  { operands: [prefix], options, output }: Online<ListOptions>,
  path: string,
  row: (item: Item) => TableRow,
  filters: Readonly<Record<string, string | undefined>> = {},
): Promise<void> {
  const client = connect(options);
  const { limit = pageItems, state } = options;
  const isOnePage = options.limit !== undefined || output.format === "json";
  const rows: TableRow[] = [];
  let { cursor } = options;
  do {
    const query = { prefix, state, ...filters, limit: String(limit), cursor };
    const response = await getView<ListView<Item>>(client, pathWith(path, query));
    if (output.format === "json") output.data(response, "");
    else if (output.format === "text") rows.push(...response.body.items.map(row));
    else for (const item of response.body.items) output.line(item, "");
    cursor = response.body.cursor;
  } while (cursor !== undefined && !isOnePage);
  if (rows.length > 0) output.line({}, table(rows));
  if (cursor !== undefined && output.format !== "json")
    output.note("more", `more results: continue with --cursor ${cursor}`, { cursor });
}

export async function setSemaphore({
  operands,
  options,
  output,
}: Online<{ readonly capacity: number }>): Promise<void> {
  const body = { capacity: options.capacity };
  const request = { method: "PUT", path: semaphorePath(operands[0]), body } as const;
  const response = await callApi<SemaphoreView>(options, request);
  const { semaphore, capacity, available, queueLength } = response.body;
  const waiting = queueLength > 0 ? `, ${queueLength} waiting` : "";
  output.data(response, `${printable(semaphore)} has ${capacity} permits, ${available} available${waiting}`);
}

export async function deleteSemaphore({ operands, options, output }: Online): Promise<void> {
  const response = await callApi(options, { method: "DELETE", path: semaphorePath(operands[0]) });
  output.data(response, `deleted ${printable(operands[0] ?? "")}`);
}

/** Validates sequencers for scripts. Returns 0 only if all of them are current. */
export async function check({ operands, options, output }: Online): Promise<number> {
  const request = { method: "POST", path: "/v1/sequencers:check", body: { sequencers: operands } } as const;
  const response = await callApi<{ readonly results: readonly CheckView[] }>(options, request);
  const { results } = response.body;
  if (output.format === "json") output.data(response, "");
  else for (const result of results) output.line(result, formatCheck(result));
  if (results.some(({ status }) => status === "malformed")) {
    const text =
      "pass each sequencer exactly as it appears in the output of `acquire` or in $HOLDFAST_SEQUENCER";
    output.note("malformed", text);
  }
  return results.every(({ status }) => status === "current") ? exitCodes.ok : exitCodes.failed;
}

function formatCheck({ status, name, fence, currentFence }: CheckView): string {
  if (name === undefined) return status;
  const newer = currentFence === undefined || currentFence === fence ? "" : `, latest is ${currentFence}`;
  return `${status}  ${printable(name)}, fence ${fence}${newer}`;
}

/**
 * GET /v1/changes: watches for changes to locks and semaphores. Any node can serve this route from its
 * applied state, but a follower that falls behind redirects to the leader. A watcher can resume on another node, because
 * changes have the same order and revisions on all nodes.
 */
import type { HoldfastNode, NotLeading } from "../../../node/contract.ts";
import { realmOfCaller } from "../../listener/fair-share.ts";
import type { Exchange } from "../exchange.ts";
import type { Dispatch, HandlerRequest } from "../handler-request.ts";
import { invalid } from "../render/problems.ts";
import { demandRole, reauthorize } from "../request/authorize.ts";
import { parsePollMs } from "../request/fields.ts";
import {
  ChangeFilter,
  type ChangeScanResult,
  changesAfter,
  LatestChangesScan,
} from "../watch/change-search.ts";
import { isLagging, type Watcher, type WatcherProgress, watchersMax } from "../watch/watchers.ts";

const lastMax = 1_000;
/**
 * Estimated CPU costs, in units of the time it takes to write one response character. `responseWork` covers
 * one response and the client's next request, and `nameWork` covers checking one name.
 */
const responseWork = 16_000;
const nameWork = 8;

export function getChanges(exchange: Exchange<"get-changes">, _: Dispatch, incoming: HandlerRequest): void {
  const { query } = exchange.request;
  if (!isAhead(exchange.node, query.since) || exchange.node.notLeading() !== undefined)
    return follow(exchange, incoming, false);
  exchange.readConfirmed(({ revision }) => {
    // If `since` is ahead of even the leader's revision, it must date from before a restore or a wipe.
    follow(exchange, incoming, Number(query.since) > revision);
  });
}

/** Returns true if `since` is newer than any revision known to this node. */
function isAhead(node: HoldfastNode, since: string | undefined): boolean {
  return since !== undefined && Number(since) > latestRevision(node);
}

/** A watch that `isRestarted` reports a gap, and continues from revision 0. */
function follow(exchange: Exchange<"get-changes">, incoming: HandlerRequest, isRestarted: boolean): void {
  const { context, node, request } = exchange;
  const query = isRestarted ? { ...request.query, since: "0" } : request.query;
  const { name, since, last } = query;
  const pollMs = parsePollMs(exchange);
  let { caller } = request;
  if (name !== undefined) demandRole(caller, "read", name);
  const count = last === undefined ? undefined : parseLast(last, since !== undefined || pollMs > 0);
  const outdated = whyOutdated(node);
  // A node without a leader still serves the changes that it has, but starts no new watch: the watcher would
  // mistake old changes for new ones.
  if (outdated !== undefined && (since === undefined || outdated.leader !== undefined))
    return exchange.sendToLeader(outdated);
  // This request only fetches the starting revision, so it need not queue behind other watchers.
  if (since === undefined && last === undefined && pollMs === 0)
    return exchange.respond(200, { revision: latestRevision(node), changes: [] });
  const watchers = context.watchersOf(node);
  const realm = realmOfCaller(caller);
  const slots = pollMs > 0 ? watchers.waiting : watchers.immediate;
  if (!slots.take(realm)) {
    const detail = `Too many concurrent watch requests: you have used your share of this node's ${watchersMax} slots. Try another node.`;
    return exchange.reject("overloaded", detail, { reason: "watchers", max: watchersMax });
  }
  exchange.onEnd(() => slots.release(realm));
  let filter = new ChangeFilter(caller, query);
  const newest = count === undefined ? undefined : new LatestChangesScan(count, node.staleView().revision);
  let isLast = pollMs === 0;
  const scan = (): WatcherProgress => {
    const present = reauthorize(exchange, incoming);
    if (present === undefined) return { work: responseWork, next: "over" };
    // The token's permissions may have changed.
    if (present !== caller) filter = new ChangeFilter(present, query);
    caller = present;
    const now = node.staleView().revision;
    const found =
      newest === undefined
        ? changesAfter(node.changes, { since: watcher.since, now }, filter, watchers.jsonCache)
        : newest.resume(node.changes, filter, watchers.jsonCache);
    watcher.since = found.revision;
    const isForgotten = found.isForgotten || isRestarted;
    if (found.serialized.count > 0 || isForgotten || (isLast && !found.hasMore))
      respondWithChanges(exchange, { ...found, isForgotten }, since);
    const work = found.names * nameWork;
    if (exchange.isOver) return { work: work + responseWork + found.characters, next: "over" };
    return { work, next: found.hasMore ? "more" : "wait" };
  };
  const watcher: Watcher = {
    realm,
    prefix: name ?? query.prefix ?? "",
    since: since === undefined ? latestRevision(node) : Number(since),
    isEager: query.eager === "true",
    scan: () => {
      let result: WatcherProgress = { work: 0, next: "over" };
      exchange.guard(() => {
        result = scan();
      });
      return result;
    },
    end: () => {
      isLast = true;
      watchers.add(watcher);
    },
  };
  exchange.onEnd(() => watchers.remove(watcher));
  if (pollMs > 0) exchange.onEnd(context.host.after(pollMs, watcher.end));
  watchers.add(watcher);
}

function parseLast(last: string, isWaiting: boolean): number {
  const count = Number(last);
  if (isWaiting) throw invalid("last", "cannot be combined with `since` or `pollMs`");
  if (count < 1 || count > lastMax) throw invalid("last", `must be between 1 and ${lastMax}`);
  return count;
}

/**
 * Returns the not-leader reply if this node cannot tell that nothing has changed, because it knows of no
 * leader or is not keeping up with the leader.
 */
function whyOutdated(node: HoldfastNode): NotLeading | undefined {
  const notLeading = node.notLeading();
  return notLeading?.leader === undefined || isLagging(node.status()) ? notLeading : undefined;
}

/** Returns the latest revision known to this node, which may not be applied yet. */
function latestRevision(node: HoldfastNode): number {
  const { appliedIndex, missing } = node.status();
  return appliedIndex + missing;
}

function respondWithChanges(exchange: Exchange, found: ChangeScanResult, since: string | undefined): void {
  const { serialized, revision, hasMore, isForgotten } = found;
  const { node } = exchange;
  const hasChanges = serialized.count > 0 || isForgotten;
  const outdated = hasChanges ? undefined : whyOutdated(node);
  if (outdated !== undefined) return exchange.sendToLeader(outdated);
  const notLeading = hasChanges ? undefined : node.notLeading();
  if (notLeading !== undefined && isAhead(node, since)) return exchange.sendToLeader(notLeading);
  const isSame =
    !hasChanges &&
    node.staleView().revision === Number(since) &&
    node.status().members.every(({ state, problems }) => state === "up" && problems.length === 0);
  const flags = `${hasMore ? ',"more":true' : ""}${isForgotten ? ',"forgotten":true' : ""}${isSame ? ',"unchanged":true' : ""}`;
  const listOf = (key: string, all: readonly string[]): string =>
    all.length === 0 ? "" : `,"${key}":[${all.join(",")}]`;
  const others = listOf("revoked", serialized.revoked) + listOf("notes", serialized.notes);
  exchange.respondUngated(
    200,
    `{"revision":${revision}${flags},"changes":[${serialized.changes.join(",")}]${others}}`,
  );
}

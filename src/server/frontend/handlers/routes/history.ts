/**
 * GET /v1/history and GET /v1/history/stats. Any node serves them, even without a leader, and fills its gaps from
 * the other members. A cursor is valid on every node, because a claim has the same position on all of them.
 */
import { createRoleFilter } from "../../../../api/access.ts";
import type { HistoryQuery, HistoryReader, HistorySearch } from "../../../history/contract.ts";
import { completePage, completeSummary, type Merging } from "../../../history/merge.ts";
import { realmOfCaller } from "../../listener/fair-share.ts";
import type { Exchange } from "../exchange.ts";
import { currentUntilMs, parseQuery, presentOf } from "../history/query.ts";
import { pageView, summaryView } from "../history/views.ts";
import { wallTime } from "../render/views.ts";
import { demandRole } from "../request/authorize.ts";

/** No further member is queried after this long, so that the response arrives before a client retries. */
const mergeMsMax = 2_500;

export function getHistory(exchange: Exchange<"get-history">): void {
  serve(exchange, "search", completePage, (page) =>
    pageView(page, createRoleFilter(exchange.request.caller, "read")),
  );
}

export function getHistoryStats(exchange: Exchange<"get-history-stats">): void {
  serve(exchange, "summarize", completeSummary, (summary, { limit }) => summaryView(summary, limit));
}

function serve<Result>(
  exchange: Exchange<"get-history" | "get-history-stats">,
  method: keyof HistoryReader,
  complete: (own: Result, members: readonly string[], query: HistoryQuery) => Merging<Result>,
  render: (result: Result, query: HistoryQuery) => object,
): void {
  const { context, node, request } = exchange;
  const { options, historySearches: searches } = context;
  const parameters = request.query;
  if (parameters.name !== undefined) demandRole(request.caller, "read", parameters.name);
  const query = parseQuery(parameters, request.caller, () => presentOf(node));
  const search = options.history?.()?.[method](query) as HistorySearch<Result> | undefined;
  if (search === undefined)
    return exchange.reject(
      "not-found",
      "This node keeps no history: node.historyBytes is 0, or its log reports a history-error.",
    );
  const realm = realmOfCaller(request.caller);
  if (!searches.slots.take(realm))
    return exchange.reject(
      "overloaded",
      "Too many concurrent history requests. Retry, or try another node.",
      { reason: "searches" },
    );
  exchange.reportStaleness();
  const asOf = asOfNow(exchange);
  const remote = { method, parameters, grants: request.caller.grants, owner: realm };
  let deadlineMs: number | undefined;
  const advance = (merging: Merging<Result> | undefined, received?: Result): void => {
    let next: ReturnType<Merging<Result>["next"]> | undefined;
    exchange.guard(() => {
      next = exchange.isOver ? undefined : merging?.next(received);
      if (next?.done === true)
        exchange.respondUngated(200, JSON.stringify({ ...asOf, ...render(next.value, query) }));
    });
    if (next === undefined || next.done === true) return searches.slots.release(realm);
    deadlineMs ??= performance.now() + mergeMsMax;
    if (performance.now() > deadlineMs) return advance(merging);
    const { member, ranges } = next.value;
    searches.request<Result>(member, { ...remote, ranges }, (result) => advance(merging, result));
  };
  searches.run(
    realm,
    search,
    () => exchange.isOver,
    (own) => {
      const members = parameters.local === "true" ? [] : (options.otherMembers?.historyPeers?.() ?? []);
      advance(own === undefined ? undefined : complete(own, members, query));
    },
  );
}

function asOfNow({ context, node }: Exchange): object {
  const nowMs = Date.now();
  const completeUntil = wallTime(currentUntilMs(node, nowMs));
  return {
    node: context.options.name,
    revision: node.staleView().revision,
    at: wallTime(nowMs),
    completeUntil,
  };
}

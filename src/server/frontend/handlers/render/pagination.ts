/**
 * Paginates a collection in key order. The cursor is the last key of the previous page, so concurrent inserts
 * and deletes never cause other items to be skipped or repeated.
 */
import { compareStrings } from "../../../../base/order.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { type ResponseBudget, renderWithinBudget } from "../load-shedding/response-budget.ts";
import { scheduleScan } from "../load-shedding/scan-scheduler.ts";
import { invalid } from "./problems.ts";

export interface Page {
  /** Exclusive lower bound for keys. Undefined for the first page. */
  readonly after: string | undefined;
  readonly limit: number;
}

const limitDefault = 100;
const limitMax = 1_000;

function parsePage(exchange: Exchange): Page {
  const { cursor, limit } = exchange.request.query as { readonly cursor?: string; readonly limit?: string };
  const count = limit === undefined ? limitDefault : Number(limit);
  if (count < 1 || count > limitMax) throw invalid("limit", `must be between 1 and ${limitMax}`);
  return { after: cursor === undefined ? undefined : keyOfCursor(cursor), limit: count };
}

/** Calls `visit` for each item, in any order. May skip an item if `mayShow` returns false for its key. */
type Walk<T> = (visit: (item: T) => void, mayShow: (key: string) => boolean) => void;

/** Responds with the requested page of the items that `walk` finds in a view. */
export function respondWithPage<T>(
  exchange: Exchange,
  list: {
    readonly walk: (view: View) => Walk<T>;
    readonly keyOf: (item: T) => string;
    readonly show: (item: T, view: View, budget: ResponseBudget) => object;
  },
): void {
  const page = parsePage(exchange);
  exchange.read(
    (found) =>
      scheduleScan(exchange, found, (view) => {
        const { items, cursor } = pageOf(list.walk(view), list.keyOf, page);
        const shown = renderWithinBudget(
          items,
          (item, budget) => list.show(item, view, budget),
          exchange.budget(),
        );
        const last = items[shown.length - 1];
        const isTruncated = shown.length < items.length && last !== undefined;
        const next = isTruncated ? cursorOf(list.keyOf(last)) : cursor;
        exchange.respond(200, { items: shown, ...(next === undefined ? undefined : { cursor: next }) });
      }),
    () => true,
  );
}

/**
 * Returns the first `limit` items after the cursor, and the cursor for the next page. Takes time linear in
 * the total number of items. There can be a million items, so `walk` uses a callback, which is faster than a
 * generator.
 */
export function pageOf<T>(
  walk: Walk<T>,
  keyOf: (item: T) => string,
  { after, limit }: Page,
): { readonly items: readonly T[]; readonly cursor: string | undefined } {
  const order = (a: T, b: T): number => compareStrings(keyOf(a), keyOf(b));
  let first: T[] = [];
  // Keep one extra item to detect whether there is a next page. Periodic sorting keeps the candidate list
  // small.
  const keep = limit + 1;
  let bound: string | undefined;
  const mayShow = (key: string): boolean =>
    (after === undefined || compareStrings(key, after) > 0) &&
    (bound === undefined || compareStrings(key, bound) <= 0);
  walk((item) => {
    if (!mayShow(keyOf(item))) return;
    first.push(item);
    if (first.length < 2 * keep) return;
    first = first.sort(order).slice(0, keep);
    bound = keyOf(first[keep - 1] as T);
  }, mayShow);
  first.sort(order);
  const shown = first.slice(0, limit);
  const last = shown[shown.length - 1];
  return {
    items: shown,
    cursor: first.length > limit && last !== undefined ? cursorOf(keyOf(last)) : undefined,
  };
}

function cursorOf(key: string): string {
  return Buffer.from(key, "utf8").toString("base64url");
}

function keyOfCursor(cursor: string): string {
  const key = Buffer.from(cursor, "base64url").toString("utf8");
  if (key === "" || cursorOf(key) !== cursor)
    throw invalid("cursor", "must be a cursor from a previous response");
  return key;
}

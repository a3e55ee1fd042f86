/**
 * Paginates a collection in key order. The cursor is the last key of the previous page, so concurrent inserts
 * and deletes never cause other items to be skipped or repeated.
 */
import type { RouteWithQuery } from "../../../../api/routes.ts";
import { compareStrings } from "../../../../base/order.ts";
import type { Scan } from "../../../../base/scan.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { type ResponseBudget, renderWithinBudget } from "../load-shedding/response-budget.ts";
import { scheduleScan } from "../load-shedding/scans.ts";
import { parseLimit } from "../request/list-params.ts";
import { invalid } from "./problems.ts";

export interface Page {
  /** Exclusive lower bound for keys. Undefined for the first page. */
  readonly after: string | undefined;
  readonly limit: number;
}

function parsePage(exchange: Exchange<RouteWithQuery<"cursor">>): Page {
  const { cursor, limit } = exchange.request.query;
  const count = parseLimit(limit);
  return { after: cursor === undefined ? undefined : keyOfCursor(cursor), limit: count };
}

export interface PagedList<T> {
  /**
   * Visits the key of every item that is in the list when the scan ends. May visit a key twice, and may visit
   * keys that are no longer in the list.
   */
  readonly scan: (view: View, visit: (key: string) => void) => Scan;
  /** Returns the item with a visited key, or undefined if it is no longer in the list. */
  readonly find: (key: string, view: View) => T | undefined;
  readonly show: (item: T, view: View, budget: ResponseBudget) => object;
}

/** Responds with the requested page of the list, as of the end of the scan. */
export function respondWithPage<T>(exchange: Exchange<RouteWithQuery<"cursor">>, list: PagedList<T>): void {
  const page = parsePage(exchange);
  function* scanKeys(view: View): Scan<PageKeys> {
    const found = new PageKeys(page);
    yield* list.scan(view, (key) => found.add(key));
    return found;
  }
  const respond = (found: PageKeys, view: View): void => {
    const { keys, hasMore } = found.page();
    const entries = keys.flatMap((key) => {
      const item = list.find(key, view);
      return item === undefined ? [] : [{ key, item }];
    });
    const show = ({ item }: { readonly item: T }, budget: ResponseBudget): object =>
      list.show(item, view, budget);
    const items = renderWithinBudget(entries, show, exchange.budget());
    const lastShown = items.length < entries.length ? entries[items.length - 1]?.key : undefined;
    const next = lastShown ?? (hasMore ? keys.at(-1) : undefined);
    exchange.respond(200, { items, ...(next === undefined ? undefined : { cursor: cursorOf(next) }) });
  };
  exchange.read(
    (view) => scheduleScan(exchange, view, scanKeys, respond),
    () => true,
  );
}

/** Selects the first `limit` distinct keys after the cursor, from any number of keys in any order. */
export class PageKeys {
  readonly #page: Page;
  #keys: string[] = [];
  /** Keys from this one on cannot be on the page, and are not needed to tell that a next page exists. */
  #bound: string | undefined;

  constructor(page: Page) {
    this.#page = page;
  }

  add(key: string): void {
    const { after, limit } = this.#page;
    if (after !== undefined && compareStrings(key, after) <= 0) return;
    if (this.#bound !== undefined && compareStrings(key, this.#bound) >= 0) return;
    // Periodic sorting keeps the candidate list small.
    if (this.#keys.push(key) >= 2 * (limit + 1)) this.#prune();
  }

  page(): { readonly keys: readonly string[]; readonly hasMore: boolean } {
    this.#prune();
    return { keys: this.#keys.slice(0, this.#page.limit), hasMore: this.#bound !== undefined };
  }

  #prune(): void {
    const { limit } = this.#page;
    const sorted = this.#keys.sort(compareStrings);
    this.#keys = sorted.filter((key, i) => key !== sorted[i - 1]).slice(0, limit + 1);
    this.#bound = this.#keys[limit];
  }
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

/** Resolves the names that `--stats` prints for groups (`orders/*`) and directories (`users/**`). */
import type { HistoryView } from "../../api/types.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import type { HttpClient } from "../http-client.ts";
import { type NameFilter, pathWith, requestHistory } from "./pages.ts";

export interface Selection {
  /** Accepts at least the selected names. */
  readonly filter: NameFilter;
  /** The query parameters that select them. */
  readonly query: Readonly<Record<string, string>>;
}

/** A lock's own name may contain `*`, and then takes precedence. */
export async function resolveGroup(client: HttpClient, filter: NameFilter): Promise<Selection> {
  const literal = { filter, query: filter };
  if (!("name" in filter) || !filter.name.includes("*")) return literal;
  const { name } = filter;
  const own = await probe(client, { name });
  if (own === undefined || own.items.length + (own.live?.length ?? 0) > 0) return literal;
  const stem = { prefix: name.slice(0, name.indexOf("*")) };
  if (name === `${stem.prefix}**`) return { filter: stem, query: stem };
  const query = { name, group: "true" };
  // Nodes before 0.6.0 reject the parameter.
  return (await probe(client, query)) === undefined ? literal : { filter: stem, query };
}

async function probe(client: HttpClient, query: Selection["query"]): Promise<HistoryView | undefined> {
  const path = pathWith("/v1/history", { ...query, live: "true", limit: "1" });
  return viewOf<HistoryView>(await requestHistory(client, { method: "GET", path }));
}

/**
 * Loads the page's data from a node, with the user's permissions. The server uses this module for the initial
 * HTML, and the browser uses it for each refresh. Both call the API with stale reads, so the page also works
 * without a leader.
 */
import type {
  ChangesView,
  ClusterView,
  FeedEventView,
  HistoryStatsView,
  HistoryView,
  JobsView,
  ListView,
  LockView,
  OldestView,
  SemaphoreView,
  SessionView,
  WhoamiView,
} from "../../../api/types.ts";
import { contentionRange } from "./contention.ts";
import type { PageLocation, TimeRange } from "./location.ts";
import {
  itemName,
  type NamedView,
  type NamesContent,
  type PageContent,
  type PageData,
  PageLoadError,
  rowsMax,
} from "./model.ts";

/** Sends a GET request for the path. Rejects if there is no response. */
export type HttpGet = (path: string) => Promise<{ readonly status: number; readonly body: unknown }>;

/** Maximum number of search results, and of sessions in the overview. */
const itemsMax = 100;
/** Maximum number of recent changes shown for a lock or semaphore. */
const changesMax = 10;
/** Maximum number of finished claims in a timeline. */
const claimsMax = 200;
const contendedMax = 5;
const overviewJobsMax = 8;

/**
 * Loads the data for one page location. Rejects with PageLoadError if the node does not return the cluster
 * status, and propagates errors from `get`.
 */
export async function loadPageData(get: HttpGet, location: PageLocation): Promise<PageData> {
  const [identity, cluster] = await Promise.all([
    mustGet<WhoamiView>(get, "v1/whoami"),
    mustGet<ClusterView>(get, "v1/cluster"),
  ]);
  const readable = identity.grants.filter(({ role }) => !["none", "monitor", "backup"].includes(role));
  const isReader = readable.length > 0;
  const mayReadAll = readable.some(({ names }) => names === "*");
  const seen: Omit<PageData, "found"> = { location, cluster, isReader };
  if (!isReader) return { ...seen, found: { kind: "nothing", why: "Viewing locks requires the read role." } };
  const [found, history, stats] = await Promise.all([
    find(get, location, mayReadAll).catch((error: unknown): PageContent => {
      if (!(error instanceof PageLoadError)) throw error;
      return { kind: "nothing", why: explainError(error, location, cluster) };
    }),
    timelineHistory(get, location),
    contention(get, location),
  ]);
  if (found.kind !== "name") return { ...seen, found, history, stats };
  const name = itemName(found.item);
  const isOperator = identity.grants.some((grant) => isForOperators(grant) && covers(grant.names, name));
  return { ...seen, found: { ...found, isOperator }, history };
}

function isForOperators({ role }: WhoamiView["grants"][number]): boolean {
  return role === "operate" || role === "admin";
}

/**
 * Mirrors how the server matches names against grants. The server still enforces access; this function only
 * hides controls for actions that would be rejected.
 */
function covers(names: string, name: string): boolean {
  return names === "*" || names === name || (names.endsWith("/") && name.startsWith(names));
}

function explainError(
  { status, message }: PageLoadError,
  { kind }: PageLocation,
  { leader, members }: ClusterView,
): string {
  if (kind === "overview" || kind === "find" || kind === "jobs")
    return leader === undefined && status === 503 ? noLeaderContact : message;
  const url = members.find(({ role }) => role === "leader")?.http;
  const reason =
    status === 307 && url !== undefined ? `Only the leader has this information. See ${url}.` : message;
  return `Not available on this node. ${reason}`;
}

/** After a restart, a node does not know its commit index until a leader contacts it. */
const noLeaderContact =
  "This node has had no contact with a leader since it started, so it cannot list locks yet. " +
  "They are stored on disk, and will reappear once a leader is elected.";

async function find(get: HttpGet, location: PageLocation, mayReadAll: boolean): Promise<PageContent> {
  switch (location.kind) {
    case "overview": {
      const [jobs, oldest, semaphores, sessions] = await Promise.all([
        // Behind a load balancer, a node of an older release may respond.
        getIfAny<JobsView>(get, stale("v1/jobs", { limit: overviewJobsMax })),
        mustGet<OldestView>(get, stale("v1/oldest", { limit: rowsMax })),
        mustGet<ListView<SemaphoreView>>(get, stale("v1/semaphores", { limit: rowsMax })),
        mayReadAll
          ? mustGet<ListView<SessionView>>(get, stale("v1/sessions", { limit: itemsMax }))
          : undefined,
      ]);
      const { held, waited, closed } = oldest;
      return { kind: "overview", jobs, held, waited, closed, semaphores, sessions: sessions?.items };
    }
    case "jobs": {
      const { cursor } = location;
      const query = { limit: itemsMax, ...(cursor !== undefined && { cursor }) };
      return { kind: "jobs", jobs: await mustGet<JobsView>(get, stale("v1/jobs", query)) };
    }
    case "find":
      return findNames(get, location.text, location.cursor);
    case "session": {
      // For callers that cannot read all names, the API reports every session as unknown, whether or not it
      // exists.
      if (!mayReadAll)
        return { kind: "nothing", why: "Viewing sessions requires the read role for all names." };
      const session = await getIfAny<SessionView>(get, stale(`v1/sessions/${location.ref}`, {}));
      if (session !== undefined) return { kind: "session", session };
      return { kind: "nothing", why: "This session has ended." };
    }
    default: {
      const { kind, name } = location;
      const [item, last] = await Promise.all([
        getIfAny<NamedView>(get, stale(`v1/${kind}s/${encodeURIComponent(name)}`, {})),
        get(`v1/changes?name=${encodeURIComponent(name)}&last=${changesMax}`),
      ]);
      if (item === undefined) return { kind: "nothing", why: `No ${kind} with this name exists.` };
      return {
        kind: "name",
        item,
        changes: last.status === 200 ? mergeChanges(last.body as ChangesView) : undefined,
      };
    }
  }
}

/** A later page, which `cursor` selects, lists only locks in use. */
async function findNames(get: HttpGet, prefix: string, cursor: string | undefined): Promise<NamesContent> {
  const query = { prefix, limit: itemsMax };
  if (cursor !== undefined) {
    const page = await mustGet<ListView<LockView>>(get, stale("v1/locks", { ...query, cursor }));
    return { kind: "names", items: page.items, isAll: true, cursor: page.cursor };
  }
  const [locks, semaphores, free, latest] = await Promise.all([
    mustGet<ListView<LockView>>(get, stale("v1/locks", query)),
    mustGet<ListView<SemaphoreView>>(get, stale("v1/semaphores", query)),
    mustGet<ListView<LockView>>(get, stale("v1/locks", { ...query, state: "free" })),
    getHistory(get, { ...query, latest: "true" }),
  ]);
  return {
    kind: "names",
    items: [...locks.items, ...semaphores.items].sort((a, b) => (itemName(a) < itemName(b) ? -1 : 1)),
    isAll: [locks, semaphores, free, latest].every((list) => list?.cursor === undefined),
    cursor: locks.cursor,
    noted: free.items,
    latest: latest?.items ?? [],
  };
}

async function timelineHistory(get: HttpGet, location: PageLocation): Promise<HistoryView | undefined> {
  if (location.kind === "overview" || location.kind === "session" || location.kind === "jobs")
    return undefined;
  if (location.kind === "find" && location.cursor !== undefined) return undefined;
  const names = location.kind === "find" ? { prefix: location.text } : { name: location.name };
  return getHistory(get, { ...names, ...periodOf(location.range), live: "true", limit: claimsMax });
}

async function contention(get: HttpGet, location: PageLocation): Promise<HistoryStatsView | undefined> {
  if (location.kind !== "overview" && (location.kind !== "find" || location.cursor !== undefined))
    return undefined;
  const { text: prefix = "", range = contentionRange } = location.kind === "find" ? location : {};
  // The overview lists the current waits anyway, and refreshes too often to scan all locks.
  const live = String(location.kind === "find");
  const { status, body } = await get(
    pathWith("v1/history/stats", { prefix, ...periodOf(range), live, limit: contendedMax }),
  );
  return status === 200 ? (body as HistoryStatsView) : undefined;
}

function periodOf(range: TimeRange | undefined): Query {
  const timestampOf = (wallMs: number): string => new Date(wallMs).toISOString();
  if (range === undefined) return {};
  if ("fromMs" in range) return { since: timestampOf(range.fromMs), until: timestampOf(range.toMs) };
  // Round down to a minute, so that refreshes repeat the same request and can be cached.
  return { since: timestampOf(Math.floor((Date.now() - range.lastMs) / 60_000) * 60_000) };
}

/** Returns undefined if the node cannot provide history. The rest of the page does not depend on it. */
async function getHistory(get: HttpGet, query: Query): Promise<HistoryView | undefined> {
  const { status, body } = await get(pathWith("v1/history", query));
  return status === 200 ? (body as HistoryView) : undefined;
}

/**
 * Merges all kinds of changes, newest first. Within one revision, items that are listed later count as newer.
 */
function mergeChanges({ changes, revoked = [], notes = [] }: ChangesView): readonly FeedEventView[] {
  return [...changes, ...revoked, ...notes].sort((a, b) => a.revision - b.revision).reverse();
}

type Query = Readonly<Record<string, string | number>>;

function stale(path: string, query: Query): string {
  return pathWith(path, { consistency: "stale", ...query });
}

function pathWith(path: string, query: Query): string {
  const pairs = Object.entries(query);
  return `${path}?${pairs.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&")}`;
}

type GetResponse = Awaited<ReturnType<HttpGet>>;

async function mustGet<T>(get: HttpGet, path: string): Promise<T> {
  return bodyOf<T>(await get(path));
}

/**
 * Returns undefined if the API reports that the object does not exist. Such a response is always based on a
 * quorum-confirmed read.
 */
async function getIfAny<T>(get: HttpGet, path: string): Promise<T | undefined> {
  const response = await get(path);
  const { code } = (response.body ?? {}) as { readonly code?: unknown };
  return response.status !== 200 && notFoundCodes.has(code) ? undefined : bodyOf<T>(response);
}

const notFoundCodes: ReadonlySet<unknown> = new Set(["not-found", "kind-mismatch", "session-expired"]);

function bodyOf<T>({ status, body }: GetResponse): T {
  if (status === 200) return body as T;
  if (status === 307)
    throw new PageLoadError(status, "Only the leader has this information. Open the leader's status page.");
  const { detail } = (body ?? {}) as { readonly detail?: unknown };
  throw new PageLoadError(
    status,
    typeof detail === "string" ? detail : `The node responded with status ${status}.`,
  );
}

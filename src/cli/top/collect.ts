/**
 * Collects one cluster sample for `top`, from `GET /v1/cluster`, the list endpoints and each node's
 * `/metrics`. If a source is unavailable, the sample omits it and records the reason. Throws only if no node
 * responds. Sampling works without a leader, because none of these requests needs a quorum. The leader serves
 * only one request per sample.
 */
import { setMaxListeners } from "node:events";
import { clusterHeader } from "../../api/frames.ts";
import type { ClusterView, ListView, LockView, MemberView, SemaphoreView } from "../../api/types.ts";
import { deriveController, exchange } from "../../clients/typescript/transport/index.ts";
import { mustSucceed } from "../api-failure.ts";
import { fetchLeaderView, hasCounts } from "../commands/cluster.ts";
import { CliError } from "../exit-codes.ts";
import { type HttpClient, pathWith } from "../http-client.ts";
import { collectJobs, type JobsSample } from "./jobs.ts";

export interface TopSample {
  readonly cluster: ClusterView;
  /** False if the counts in `cluster` are not valid yet. */
  readonly isCounted: boolean;
  readonly nodes: readonly NodeSample[];
  /** The rates since the previous sample. Undefined in the first sample. */
  readonly rates: ReturnType<typeof ratesOf> | undefined;
  readonly contended: Contention;
  readonly jobs: JobsSample;
}

export type NodeSample = ReturnType<typeof nodeSampleOf>;
export type Contended = ReturnType<typeof contended>;

interface Contention {
  /** Sorted by queue length, longest first. */
  readonly items: readonly Contended[];
  /** How many of the `known` names were scanned. */
  readonly looked: number;
  readonly known: number;
  /** Why the scan is incomplete. */
  readonly why: string | undefined;
}

/**
 * Limit the number of pages, because the node scans all names to produce each page. With more than `namesMax`
 * names, skip the scan entirely.
 */
const pagesMax = 5;
const pageItems = 1_000;
const namesMax = 100_000;
const itemsMax = 100;
const nodeMs = 1_000;
const listMs = 3_000;

/** Collects one sample. */
export type Collector = (signal: AbortSignal | undefined) => Promise<TopSample>;

/**
 * Creates a collector that computes rates by comparing each sample with the previous one. The collector
 * rejects with CliError if no node responds. On abort, it rejects with the signal's reason.
 */
export function createCollector(client: HttpClient, prefix: string | undefined): Collector {
  let before: { readonly atMs: number; readonly scrapes: Scrapes } | undefined;
  return async (signal) => {
    const { body: cluster } = await fetchLeaderView(client, signal);
    const [scrapes, contended, jobs, isCounted] = await Promise.all([
      scrapeAll(cluster, client, signal),
      contention({ client, prefix, signal }, cluster),
      collectJobs(client, prefix, signal),
      hasCounts(client, cluster),
    ]);
    signal?.throwIfAborted();
    const atMs = performance.now();
    const nodes = cluster.members.map((member) => nodeSampleOf(member, scrapes, before?.scrapes));
    const rates = before === undefined ? undefined : ratesOf(scrapes, before.scrapes, atMs - before.atMs);
    before = { atMs, scrapes };
    return { cluster, isCounted, nodes, rates, contended, jobs };
  };
}

type Scrapes = ReadonlyMap<string, ScrapedMetrics>;

async function scrapeAll(
  { members, clusterId }: ClusterView,
  client: HttpClient,
  signal: AbortSignal | undefined,
): Promise<Scrapes> {
  const scrapes = new Map<string, ScrapedMetrics>();
  const { controller, release } = deriveController(signal);
  // The request to each member adds a listener to this signal, so lift the listener limit.
  setMaxListeners(0, controller.signal);
  const timer = setTimeout(() => controller.abort(), nodeMs);
  const headers = clusterId === undefined ? {} : { [clusterHeader]: clusterId };
  const scrape = async ({ id, http }: MemberView): Promise<void> => {
    if (http === undefined) return;
    try {
      const { status, text } = await exchange(`${http}/metrics`, {
        signal: controller.signal,
        isAnonymous: !client.plain.mayUse(http),
        headers,
      });
      if (status === 200) scrapes.set(id, new ScrapedMetrics(text));
    } catch {
      // The sample reports this node as not responding.
    }
  };
  await Promise.all(members.map(scrape));
  clearTimeout(timer);
  release();
  return scrapes;
}

function nodeSampleOf(
  { id, http, role, state, lagEntries, lastContactMs }: MemberView,
  scrapes: Scrapes,
  before: Scrapes | undefined,
) {
  const own = scrapes.get(id);
  const leads = own?.sum("holdfast_raft_is_leader");
  const seconds =
    own === undefined ? undefined : quantile(own, before?.get(id), "holdfast_storage_write_seconds", 0.99);
  return {
    id,
    http,
    /** The node's self-reported role or, if the node did not respond, its role in the cluster view. */
    role: leads === 1 ? "leader" : leads === 0 && role === "leader" ? "follower" : role,
    /** Whether the node that served the cluster view is connected to this member. */
    state,
    /**
     * True if the node's `/metrics` could be read. The values below come from those metrics, except for the
     * ones that the leader reports.
     */
    answers: own !== undefined,
    term: own?.sum("holdfast_raft_term"),
    appliedIndex: own?.sum("holdfast_raft_applied_index"),
    logBytes: own?.sum("holdfast_raft_log_bytes"),
    /**
     * An upper bound on the p99 latency of durable writes. Covers the time since the previous sample, or
     * since the node started. Undefined if there were no writes.
     */
    fsyncP99Ms: seconds === undefined ? undefined : seconds * 1_000,
    lagEntries,
    lastContactMs,
  };
}

/**
 * Computes per-second rates. Every node counts every grant, so the grant rate is the maximum across nodes;
 * the other rates are summed across nodes. A node without an earlier sample is skipped.
 */
function ratesOf(scrapes: Scrapes, before: Scrapes, overMs: number) {
  const added = (name: string): readonly number[] =>
    [...scrapes].flatMap(([id, now]) => {
      const earlier = before.get(id);
      return earlier === undefined ? [] : [increase(now, earlier, name) ?? 0];
    });
  const total = (name: string): number => added(name).reduce((sum, value) => sum + value, 0);
  const perSecond = (count: number): number => (count * 1_000) / overMs;
  return {
    overMs,
    grants: perSecond(Math.max(0, ...added("holdfast_claims_granted_total"))),
    // Client commands and linearizable reads. Requests sent by `top` itself are not included.
    proposals: perSecond(total("holdfast_raft_proposals_total")),
    reads: perSecond(total("holdfast_raft_reads_total")),
    refusals: perSecond(total("holdfast_http_problems_total")),
  };
}

interface Lists {
  readonly client: HttpClient;
  readonly prefix: string | undefined;
  readonly signal: AbortSignal | undefined;
}

async function contention(lists: Lists, { counts }: ClusterView): Promise<Contention> {
  const known = counts.locks + counts.semaphores;
  if (known > namesMax) return { items: [], looked: 0, known, why: "too many to scan" };
  try {
    const [locks, semaphores] = await Promise.all([
      listPages<LockView>(lists, "/v1/locks"),
      listPages<SemaphoreView>(lists, "/v1/semaphores"),
    ]);
    const items = [
      ...locks.items.map((one) => contended("lock", one.lock, one)),
      ...semaphores.items.map((one) => contended("semaphore", one.semaphore, one)),
    ];
    const busiest = items
      .filter(({ waiting, holders }) => waiting > 0 || holders > 0)
      .sort((a, b) => b.waiting - a.waiting || (b.heldMs ?? 0) - (a.heldMs ?? 0))
      .slice(0, itemsMax);
    const why =
      locks.isAll && semaphores.isAll
        ? undefined
        : "truncated in name order; pass a prefix to narrow the scan";
    return { items: busiest, looked: items.length, known, why };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return { items: [], looked: 0, known, why: error.failure.detail.split("\n")[0] };
  }
}

async function listPages<Item>(
  { client, prefix, signal }: Lists,
  path: string,
): Promise<{ readonly items: readonly Item[]; readonly isAll: boolean }> {
  const items: Item[] = [];
  let cursor: string | undefined;
  for (let page = 0; page < pagesMax; page++) {
    const query = { consistency: "stale", limit: String(pageItems), prefix, cursor };
    const request = { method: "GET", path: pathWith(path, query), timeoutMs: listMs, signal } as const;
    const { body } = mustSucceed<ListView<Item>>(await client.request(request));
    items.push(...body.items);
    if (body.cursor === undefined) return { items, isAll: true };
    cursor = body.cursor;
  }
  return { items, isAll: false };
}

function contended(kind: "lock" | "semaphore", name: string, one: LockView | SemaphoreView) {
  const { holders, queueLength: waiting } = one;
  const { label: holder, token, sessionRef, heldMs } = holders[0] ?? {};
  const availableInMs = "lock" in one ? one.availableInMs : undefined;
  return { name, kind, waiting, holders: holders.length, holder, token, sessionRef, heldMs, availableInMs };
}

/** The values of one `GET /metrics` response. Unparsable lines are skipped; never throws. */
export class ScrapedMetrics {
  /** Keyed by metric name, then by the raw label string. */
  readonly #values = new Map<string, Map<string, number>>();

  constructor(text: string) {
    for (const line of text.split("\n")) {
      const [, name, labels = "", value] = /^(holdfast_\w+)(\{.*\})? (\S+)$/.exec(line) ?? [];
      if (name === undefined || value === undefined) continue;
      const known = this.#values.get(name) ?? new Map<string, number>();
      this.#values.set(name, known.set(labels, value === "+Inf" ? Infinity : Number(value)));
    }
  }

  /** Returns the sum over all labels, or undefined if the metric is absent. */
  sum(name: string): number | undefined {
    const known = this.#values.get(name);
    return known === undefined ? undefined : [...known.values()].reduce((sum, value) => sum + value, 0);
  }

  /** Returns a histogram's cumulative bucket counts, sorted by upper bound. */
  buckets(name: string): readonly (readonly [bound: number, count: number])[] {
    const known = [...(this.#values.get(`${name}_bucket`) ?? [])];
    return known
      .map(([labels, count]) => [boundOf(labels), count] as const)
      .filter(([bound]) => !Number.isNaN(bound))
      .sort(([a], [b]) => a - b);
  }
}

function boundOf(labels: string): number {
  const le = /\ble="([^"]+)"/.exec(labels)?.[1];
  return le === "+Inf" ? Infinity : Number(le ?? Number.NaN);
}

/**
 * Returns a counter's increase since `before`. Without an earlier sample, or after a process restart, returns
 * the full value.
 */
export function increase(
  now: ScrapedMetrics,
  before: ScrapedMetrics | undefined,
  name: string,
): number | undefined {
  const value = now.sum(name);
  const earlier = before?.sum(name);
  if (value === undefined || earlier === undefined || earlier > value) return value;
  return value - earlier;
}

/**
 * Returns an upper bound on the `share` quantile of the values observed since `before`. The result is a
 * bucket bound, so it is only as precise as the buckets. Returns undefined if there were no observations.
 */
export function quantile(
  now: ScrapedMetrics,
  before: ScrapedMetrics | undefined,
  name: string,
  share: number,
): number | undefined {
  const buckets = now.buckets(name);
  const earlier = new Map(before?.buckets(name) ?? []);
  const isReset = buckets.some(([bound, count]) => (earlier.get(bound) ?? 0) > count);
  const counts = buckets.map(
    ([bound, count]) => [bound, isReset ? count : count - (earlier.get(bound) ?? 0)] as const,
  );
  const total = counts.at(-1)?.[1] ?? 0;
  if (total === 0) return undefined;
  return counts.find(([, count]) => count >= share * total)?.[0];
}

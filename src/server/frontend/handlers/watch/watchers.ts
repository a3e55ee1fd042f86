/**
 * Tracks a node's pending watch requests. Responses are rate-limited, because there can be many watchers and
 * each response triggers another request. With few watchers, changes are delivered immediately. With many,
 * delivery is delayed. Lock operations take priority.
 */

import { RoundRobinQueue } from "../../../../base/round-robin-queue.ts";
import type { Changes } from "../../../node/change-feed.ts";
import type { HoldfastNode, NodeStatus } from "../../../node/contract.ts";
import { FairShare } from "../../listener/fair-share.ts";
import { ByPrefix } from "./by-prefix.ts";
import { ChangeJsonCache } from "./change-json.ts";

export interface Watcher {
  /** Identifies the caller, for fair scheduling. */
  readonly realm: string;
  /** The name prefix being watched. */
  readonly prefix: string;
  /** The watcher needs only changes after this revision. */
  since: number;
  /**
   * True if changes are delivered without the `gatherMs` batching delay. The rate limit on scanning still
   * applies.
   */
  readonly isEager?: boolean;
  /** Scans the changes after `since`, and responds if any match. */
  scan(): WatcherProgress;
  /** Makes the watcher respond even if nothing has changed. */
  end(): void;
}

export interface WatcherProgress {
  /**
   * Cost of the scan, measured in response characters. Elapsed time would be more accurate, but simulation
   * runs must be deterministic.
   */
  readonly work: number;
  /** `more`: unscanned changes remain. `wait`: scan again when new changes arrive. */
  readonly next: "over" | "more" | "wait";
}

/**
 * Maximum number of long-polling watch requests per node. Non-blocking watch requests have a separate limit
 * of the same size.
 */
export const watchersMax = 1_000;

/** Changes within this window are delivered together, because many locks are held only briefly. */
const gatherMs = 20;
/** Scanning yields to other requests after this much work, measured in response characters. */
const workMax = 400_000;
/**
 * Maximum work per millisecond across all watchers, enforced by pausing. This is under 10% of one CPU core.
 */
const workPerMs = 8_000;
/** The fixed cost of a scan, even if it finds nothing. */
const scanWork = 1_000;
/** How often a node with watchers checks for a change of leader or member status. */
const clusterCheckEveryMs = 1_000;

type After = (ms: number, run: () => void) => unknown;

export class Watchers {
  /** The cache is shared, because most watchers receive the same changes. */
  readonly jsonCache = new ChangeJsonCache();
  /** Slots for long-polling requests. */
  readonly waiting = new FairShare(watchersMax);
  /** Slots for requests that do not wait for changes. */
  readonly immediate = new FairShare(watchersMax);
  readonly #changes: Changes;
  readonly #after: After;
  /** Watchers that have changes to scan. */
  readonly #due = new RoundRobinQueue<Watcher>();
  /** Watchers waiting for a change after revision `#seen`. */
  readonly #idle = new ByPrefix<Watcher>();
  /** The idle watchers that skip the batching delay and scan as soon as the next change arrives. */
  readonly #eager = new ByPrefix<Watcher>();
  /** The eager watchers have been woken for all changes up to this revision. */
  #seenEagerly = 0;
  #isListeningEagerly = false;
  #seen = 0;
  #isListening = false;
  #isPausing = false;
  /**
   * Returns a summary of the leader and the members' states. When it changes, idle watchers get a response,
   * so that their clients can switch to another node.
   */
  readonly #summarizeCluster: () => string;
  #clusterSummary: string | undefined;

  constructor(changes: Changes, after: After, summarize: () => string) {
    this.#changes = changes;
    this.#after = after;
    this.#summarizeCluster = summarize;
  }

  get size(): number {
    return this.#due.size + this.#idle.size;
  }

  /**
   * Schedules a scan for the watcher. The scan runs immediately, or after any scans that are already queued.
   */
  add(watcher: Watcher): void {
    if (!this.#isListening) this.#listen();
    if (this.#idle.remove(watcher.prefix, watcher)) watcher.since = Math.max(watcher.since, this.#seen);
    this.#due.add(watcher.realm, watcher);
    if (this.#clusterSummary === undefined) this.#checkCluster();
    if (!this.#isPausing) this.#runDue();
  }

  #checkCluster(): void {
    const before = this.#clusterSummary;
    this.#clusterSummary = this.size === 0 ? undefined : this.#summarizeCluster();
    if (this.#clusterSummary === undefined) return;
    if (before !== undefined && before !== this.#clusterSummary)
      for (const watcher of this.#idle.takeAll()) watcher.end();
    this.#after(clusterCheckEveryMs, () => this.#checkCluster());
  }

  remove(watcher: Watcher): void {
    this.#due.remove(watcher.realm, watcher);
    this.#idle.remove(watcher.prefix, watcher);
    this.#eager.remove(watcher.prefix, watcher);
  }

  #runDue(): void {
    let work = 0;
    while (work < workMax) {
      const watcher = this.#due.next();
      if (watcher === undefined) break;
      const progress = watcher.scan();
      work += scanWork + progress.work;
      if (progress.next === "more") this.#due.add(watcher.realm, watcher);
      else if (progress.next === "wait") this.#park(watcher);
    }
    if (work === 0) return;
    this.#isPausing = true;
    this.#after(work / workPerMs, () => {
      this.#isPausing = false;
      this.#runDue();
    });
  }

  #park(watcher: Watcher): void {
    this.#idle.add(watcher.prefix, watcher);
    if (watcher.isEager !== true) return;
    this.#eager.add(watcher.prefix, watcher);
    if (!this.#isListeningEagerly) this.#listenEagerly();
  }

  #listenEagerly(): void {
    this.#isListeningEagerly = true;
    this.#seenEagerly = this.#newest;
    this.#changes.onNext(() => void this.#after(0, () => this.#wakeEager()));
  }

  #wakeEager(): void {
    for (const watcher of this.#takeAffected(this.#eager, this.#seenEagerly)) {
      if (!this.#idle.remove(watcher.prefix, watcher)) continue;
      watcher.since = Math.max(watcher.since, this.#seen);
      this.#due.add(watcher.realm, watcher);
    }
    this.#isListeningEagerly = false;
    if (this.#eager.size > 0) this.#listenEagerly();
    if (!this.#isPausing) this.#runDue();
  }

  /** Removes and returns the watchers whose prefix matches a change after revision `since`. */
  #takeAffected(watchers: ByPrefix<Watcher>, since: number): readonly Watcher[] {
    const { list, completeAfter } = this.#changes;
    if (since < completeAfter) return watchers.takeAll();
    const changes = list.slice(this.#changes.indexAfter(since));
    return watchers.take(changes.flatMap(({ requested }) => requested.map(({ name }) => name)));
  }

  /**
   * Subscribes to the next change. Call only if there are no idle watchers or all changes so far have been
   * processed.
   */
  #listen(): void {
    this.#isListening = true;
    this.#seen = this.#newest;
    this.#changes.onNext(() => void this.#after(gatherMs, () => this.#wake()));
  }

  get #newest(): number {
    return Math.max(this.#changes.completeAfter, this.#changes.list.at(-1)?.revision ?? 0);
  }

  #wake(): void {
    for (const watcher of this.#takeAffected(this.#idle, this.#seen)) {
      watcher.since = Math.max(watcher.since, this.#seen);
      this.#due.add(watcher.realm, watcher);
    }
    this.#isListening = false;
    if (this.size === 0) return;
    this.#listen();
    if (!this.#isPausing) this.#runDue();
  }
}

/** Summarizes the leader and the state of each member, for change detection. */
function summarizeCluster(node: HoldfastNode): string {
  const { leader, members } = node.status();
  const states = members.map(({ member, role, state, problems }) => `${member} ${role} ${state} ${problems}`);
  return [leader, ...states].join();
}

/** Returns true if the node is behind, or soon will be because it cannot write. */
export function isLagging({ problems }: NodeStatus): boolean {
  return problems.includes("behind") || problems.includes("disk-stalled");
}

export function createWatchers(node: HoldfastNode, after: After): Watchers {
  return new Watchers(node.changes, after, () => summarizeCluster(node));
}

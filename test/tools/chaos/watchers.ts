/**
 * Two watchers that follow all changes. They usually read from different members, because each fails over
 * when its member dies. At the end, both watchers must have received the same changes, exactly once and in
 * order. Changes that every member had already discarded are exempt.
 */
import type { ChangeView, MissedChanges } from "../../../src/index.ts";
import { createHoldfast } from "../../../src/index.ts";

export interface WatcherLog {
  readonly changes: readonly Pick<ChangeView, "revision" | "claimId" | "state">[];
  /**
   * Revision ranges that the cluster reported as no longer retained. `after` is exclusive and `upTo` is
   * inclusive.
   */
  readonly gaps: readonly { readonly after: number; readonly upTo: number }[];
}

export class ChaosWatchers {
  readonly #stop = new AbortController();
  readonly #logs: Promise<WatcherLog>[];

  constructor(urls: readonly string[]) {
    const rotated = [...urls.slice(1), ...urls.slice(0, 1)];
    this.#logs = [urls, rotated].map((endpoints) => listen(endpoints, this.#stop.signal));
    for (const one of this.#logs) one.catch(() => undefined);
  }

  /** Rejects if a watcher failed permanently. */
  async end(): Promise<readonly WatcherLog[]> {
    this.#stop.abort();
    return Promise.all(this.#logs);
  }
}

async function listen(endpoints: readonly string[], signal: AbortSignal): Promise<WatcherLog> {
  const holdfast = createHoldfast({ endpoints });
  const changes: ChangeView[] = [];
  const gaps: WatcherLog["gaps"][number][] = [];
  try {
    for await (const change of holdfast.changes("", { since: 0, signal })) {
      if (isMissed(change)) gaps.push({ after: changes.at(-1)?.revision ?? 0, upTo: change.revision });
      else changes.push(change);
    }
  } finally {
    await holdfast.close();
  }
  return { changes, gaps };
}

function isMissed(change: ChangeView | MissedChanges): change is MissedChanges {
  return change.state === "missed";
}

/**
 * Describes the first discrepancy between two watchers' logs, or returns undefined if they are consistent.
 */
export function findDiscrepancy([one, other]: readonly [WatcherLog, WatcherLog]): string | undefined {
  const upTo = Math.min(...[one, other].map(({ changes }) => changes.at(-1)?.revision ?? 0));
  const gaps = [...one.gaps, ...other.gaps];
  const [a, b] = [one, other].map(({ changes }) =>
    changes
      // A watcher may have received only part of its last revision.
      .filter(({ revision }) => revision < upTo)
      .filter(({ revision }) => !gaps.some((gap) => revision > gap.after && revision <= gap.upTo))
      .map(({ revision, claimId, state }) => ({ revision, text: `${revision} ${claimId} ${state}` })),
  ) as [{ revision: number; text: string }[], { revision: number; text: string }[]];
  const late = a.findIndex(({ revision }, i) => revision < (a[i - 1]?.revision ?? 0));
  if (late >= 0) return `${a[late]?.text} came after ${a[late - 1]?.text}`;
  if (new Set(a.map(({ text }) => text)).size < a.length) return "a change was delivered twice";
  const at = a.findIndex(({ text }, i) => text !== b[i]?.text);
  if (at >= 0)
    return `the first watcher received ${a[at]?.text}, the second ${b[at]?.text ?? "nothing more"}`;
  return b.length > a.length ? `only the second watcher received ${b[a.length]?.text}` : undefined;
}

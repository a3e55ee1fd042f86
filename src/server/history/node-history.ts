/** Runs a node's journal: opens it, logs its errors, and decides when it is written. */
import { join } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import type { Logger } from "../../base/logger.ts";
import type { ReadableState } from "../../core/locks/records.ts";
import { RateLimit } from "../node/rate-limit.ts";
import type { SnapshotMaker } from "../node/snapshot-maker.ts";
import { dropUncommitted, journalFilesIn, readStoredJournal } from "./files.ts";
import { Journal } from "./journal.ts";
import { decodeManifest, emptyManifest, segmentName, segmentsIn, streamKey } from "./manifest.ts";

export interface HistoryOptions {
  readonly dataPath: string;
  readonly clusterId: string;
  /** 0 disables history. */
  readonly bytesMax: number;
  readonly log: Logger;
}

const flushEveryMs = 1_000;
/** How long a snapshot or a shutdown waits for the journal's disk. Giving up risks only a gap. */
const flushTimeoutMs = 2_000;

/** Returns undefined if history is disabled or its folder is unusable. Never rejects. */
export async function openHistory(options: HistoryOptions): Promise<NodeHistory | undefined> {
  const { dataPath, clusterId, bytesMax, log } = options;
  if (bytesMax === 0) return undefined;
  const folder = join(dataPath, "history");
  const logLimit = new RateLimit(1, 60_000);
  const onError = (text: string): void => {
    const suppression = logLimit.take(performance.now());
    if (suppression !== undefined) log("warn", "history-error", { text, ...suppression });
  };
  try {
    const { manifest: text, names } = await readStoredJournal(folder);
    const decoded = text === undefined ? undefined : decodeManifest(text);
    if (decoded?.kind === "newer") throw new Error(`a newer release wrote it, in format ${decoded.format}`);
    const stored = decoded?.kind === "manifest" ? decoded.manifest : undefined;
    const manifest = stored?.clusterId === clusterId ? stored : emptyManifest(clusterId);
    if (decoded !== undefined && manifest !== stored)
      onError(
        `the manifest in ${folder} is damaged or belongs to another cluster, so the history starts over`,
      );
    const tails = new Map(segmentsIn(manifest).map((segment) => [streamKey(segment), segment]));
    for (const tail of tails.values()) await dropUncommitted(folder, segmentName(tail), tail.bytes);
    return new NodeHistory(
      new Journal({ files: journalFilesIn(folder), manifest, names, bytesMax, onError }),
    );
  } catch (error) {
    onError(`history is disabled, because ${folder} is unusable: ${errorMessageOf(error)}`);
    return undefined;
  }
}

interface Peer {
  readonly member: string | undefined;
  readonly connected: boolean;
  readonly lastContactMs: number | undefined;
}

/** Returns the members to query. A paused one costs a timeout, so the most recently heard come first. */
export function historyPeersOf(peers: readonly Peer[]): readonly string[] {
  return peers
    .filter(({ connected }) => connected)
    .sort((a, b) => (a.lastContactMs ?? Infinity) - (b.lastContactMs ?? Infinity))
    .flatMap(({ member }) => member ?? []);
}

export class NodeHistory {
  readonly journal: Journal;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(journal: Journal) {
    this.journal = journal;
  }

  /** `state` is the state that the node starts from. Nothing is written before this call. */
  start(state: ReadableState): void {
    this.journal.recordSnapshot(state);
    this.#timer = setInterval(() => this.journal.maybeFlush(), flushEveryMs).unref();
  }

  /**
   * Returns a maker that writes the journal before each snapshot. A restart replays only the entries after the
   * snapshot, so the journal must cover the earlier ones by then.
   */
  flushingBefore(maker: SnapshotMaker): SnapshotMaker {
    return {
      make: (...job) =>
        void this.#flush().then(() => {
          if (!this.#isClosed) maker.make(...job);
        }),
      close: () => maker.close(),
    };
  }

  close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    return this.#flush();
  }

  #flush(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, flushTimeoutMs);
      this.journal.flush(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }
}

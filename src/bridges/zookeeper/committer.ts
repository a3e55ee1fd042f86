/**
 * Applies queued writes (write-queue.ts) to a draft of the replica, and stores them as one commit. If another
 * bridge has committed first, it runs them again once the replica has caught up. A write's result, including a
 * rejection, is reported only after the cluster has confirmed the state that it was computed from.
 */
import { randomUUID } from "node:crypto";
import { InvariantError, unreachable } from "../../base/assert.ts";
import { errorMessageOf } from "../../base/error-message.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { Draft, NeedsNextCommit } from "./draft.ts";
import { headPath, sessionOfPath } from "./paths.ts";
import { Rejection } from "./protocol.ts";
import { encodeHead } from "./records.ts";
import type { Commit, Store } from "./store.ts";
import type { Tree } from "./tree.ts";
import { WriteQueue } from "./write-queue.ts";

export interface SubmitOptions {
  /** The writes of one lane run in order. Default: the lane of the bridge's own writes. */
  readonly lane?: object;
  /** While this returns true, the write may be delayed briefly to save a commit. */
  readonly canLinger?: () => boolean;
}

interface QueuedWrite extends Required<SubmitOptions> {
  /** Changes the draft, and returns the function that reports the result. */
  readonly run: (draft: Draft) => () => void;
  readonly reject: (error: unknown) => void;
  readonly submittedAtMs: number;
}

interface DraftedWrite {
  readonly write: QueuedWrite;
  readonly report: () => void;
}

/**
 * Long enough for a failover. After that, clients are disconnected and retry as they would with ZooKeeper.
 */
const commitMsMax = 10_000;
const retryMs = 50;
/** Another bridge's turn can end without a change, if all its writes are rejected. */
const turnPollMs = 5;
const writesMax = 1_000;
/** How long a write that is not urgent waits to share a commit with one that is. */
const lingerMsMax = 20;

export class Committer {
  readonly #tree: Tree;
  readonly #store: Store;
  /** Bounded by the connections, each of which limits its requests in flight. */
  readonly #queue = new WriteQueue<QueuedWrite>();
  #isRunning = false;
  #endLinger: (() => void) | undefined;

  constructor(tree: Tree, store: Store) {
    this.#tree = tree;
    this.#store = store;
  }

  get queueLength(): number {
    return this.#queue.size;
  }

  /**
   * Rejects with a Rejection if the write had no effect, and with another error if its outcome is unknown.
   */
  submit<Result>(write: (draft: Draft) => Result, options: SubmitOptions = {}): Promise<Result> {
    const { lane = this, canLinger = (): boolean => false } = options;
    return new Promise((resolve, reject) => {
      const run = (draft: Draft): (() => void) => {
        const result = write(draft);
        return () => resolve(result);
      };
      this.#queue.push({ run, reject, lane, canLinger, submittedAtMs: performance.now() });
      if (!canLinger()) this.#endLinger?.();
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // Lets the other requests of the same network read join the first commit.
    await Promise.resolve();
    for (let batchMax = writesMax; this.#queue.size > 0; ) {
      if (this.#lingerLeftMs > 0) await this.#linger();
      try {
        batchMax = await this.#commitBatch(batchMax);
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        // Later writes fail too, or they could overtake an earlier one from the same client.
        for (const { reject } of this.#queue.clear()) reject(error);
      }
    }
    this.#isRunning = false;
  }

  /** Counts from the oldest write, so that a commit does not linger again when it is retried. */
  get #lingerLeftMs(): number {
    let oldestMs = Infinity;
    for (const { submittedAtMs, canLinger } of this.#queue) {
      if (!canLinger()) return 0;
      oldestMs = Math.min(oldestMs, submittedAtMs);
    }
    return oldestMs + lingerMsMax - performance.now();
  }

  /** Resolves when a queued write is urgent, or has waited for `lingerMsMax`. */
  #linger(): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        stop();
        this.#endLinger = undefined;
        resolve();
      };
      const timer = setTimeout(end, this.#lingerLeftMs);
      const stop = this.#tree.listen(() => {
        if (this.#lingerLeftMs <= 0) end();
      });
      this.#endLinger = end;
    });
  }

  /**
   * Returns the size limit for the next batch. It shrinks until a write that the cluster rejects is alone.
   */
  async #commitBatch(batchMax: number): Promise<number> {
    const draft = new Draft(this.#tree);
    const batch = runWrites(draft, this.#queue, batchMax);
    const outcome = await this.#storeCommit(this.#commitOf(draft));
    if (outcome === "superseded") return batchMax;
    if (outcome !== "stored" && batch.length > 1) return Math.ceil(batch.length / 2);
    for (const { write, report } of batch) {
      this.#queue.shift(write.lane);
      if (outcome === "stored") report();
      else write.reject(outcome);
    }
    return Math.min(writesMax, 2 * batchMax);
  }

  #commitOf(draft: Draft): Commit {
    const values = new Map(draft.values());
    const isNew = (path: string): boolean => !this.#tree.nodes.has(path) && sessionOfPath(path) === undefined;
    const created = new Set([...values.keys()].filter(isNew));
    if (values.size > 0) values.set(headPath, encodeHead(draft.zxid, randomUUID()));
    return { base: this.#tree.head, values, created };
  }

  /**
   * Resends the same commit until the head has moved, because an attempt without a reply may still arrive.
   * The head that follows the base then shows whether the commit was stored. Throws if that remains unknown.
   */
  async #storeCommit(commit: Commit): Promise<"stored" | "superseded" | Rejection> {
    const tree = this.#tree;
    const giveUpAtMs = performance.now() + commitMsMax;
    let successor: { readonly head: string; readonly isReload: boolean } | undefined;
    let failure: unknown;
    const stop = tree.listen(({ isReload }) => {
      if (tree.head !== commit.base) successor ??= { head: tree.head, isReload };
    });
    try {
      while (performance.now() < giveUpAtMs) {
        const result = await this.#store.commit(commit);
        switch (result.kind) {
          case "stored":
            tree.apply(commit.values);
            return "stored";
          case "rejected":
            if (failure === undefined) return result.rejection;
            await sleep(retryMs);
            break;
          case "failed":
            failure = result.error;
            await sleep(retryMs);
            break;
          case "conflict":
            if (successor === undefined) await tree.nextChange(turnPollMs);
            break;
          default:
            unreachable(result);
        }
        if (successor === undefined) continue;
        if (successor.head === commit.values.get(headPath)) return "stored";
        if (successor.isReload && failure !== undefined) break;
        return "superseded";
      }
    } finally {
      stop();
    }
    const why = failure === undefined ? "it kept conflicting with another bridge" : errorMessageOf(failure);
    throw new Error(`the cluster did not confirm a write (${why})`, { cause: failure });
  }
}

/** Runs as many writes as fit in the draft. */
function runWrites(draft: Draft, queue: WriteQueue<QueuedWrite>, countMax: number): readonly DraftedWrite[] {
  const batch: DraftedWrite[] = [];
  const blocked = new Set<object>();
  for (const write of queue.inTurns(blocked)) {
    if (draft.isFull || batch.length === countMax) break;
    try {
      batch.push({ write, report: write.run(draft) });
    } catch (error) {
      if (error instanceof NeedsNextCommit) blocked.add(write.lane);
      else if (error instanceof Rejection) batch.push({ write, report: () => write.reject(error) });
      else throw error;
    }
  }
  return batch;
}

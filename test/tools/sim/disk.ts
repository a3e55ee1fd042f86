/**
 * The simulated disk of one member. It distinguishes durable bytes from bytes that a crash may lose. The real
 * durable-step protocol (`src/server/storage/durable-steps.ts`), anchor and recovery code run on top of this
 * disk. A crash loses, keeps, tears or zeroes unsynced data. An fsync can fail, hang or run out of space, and
 * a stopped member's data can suffer bit rot. The checkers can inspect the durable state.
 */
import type { Identity } from "../../../src/base/identity.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { decodeEntry } from "../../../src/core/codec/entry.ts";
import { chainStart, emptyBoundary, retainedAt } from "../../../src/core/raft/chain.ts";
import type { Entry, HardState, LogBoundary } from "../../../src/core/raft/types.ts";
import { encodeAnchor, openAnchor, type SlotDevice } from "../../../src/server/storage/anchor-slots.ts";
import type { RaftStorage, SnapshotFiles, StoredState } from "../../../src/server/storage/contract.ts";
import { checkConsistency, renewAnchor } from "../../../src/server/storage/directory-check.ts";
import {
  createStepStorage,
  type Done,
  type StepBatch,
  type StepStore,
  type StepTimers,
} from "../../../src/server/storage/durable-steps.ts";
import { DamageError } from "../../../src/server/storage/failure.ts";
import { scanLevelLog } from "../../../src/server/storage/level-log.ts";
import {
  bootstrapKey,
  decodeHead,
  decodeKey,
  decodeStart,
  encodeBootstrapRecord,
  encodeHead,
  entryKey,
  headKey,
  startKey,
} from "../../../src/server/storage/records.ts";
import {
  createStoreReader,
  type ReadOptions,
  type StoreContent,
} from "../../../src/server/storage/store-reader.ts";
import { type Change, LevelFile } from "./level-file.ts";
import { MemoryFolder } from "./memory-snapshots.ts";
import type { Scheduler } from "./scheduler.ts";

/** The result of opening the disk. A rejection is permanent, because it is recorded in the data directory. */
export type Opened =
  | { readonly kind: "opened"; readonly storage: RaftStorage; readonly snapshotFiles: SnapshotFiles }
  | { readonly kind: "refused"; readonly why: string };

export interface DiskOptions {
  readonly scheduler: Scheduler;
  readonly random: Prng;
  /** The PRNG for faults in snapshot files. */
  readonly snapshotRandom: Prng;
  /** The maximum latency of one fsync. */
  readonly latencyMaxMs: number;
  /** The identity of a bootstrapped node. */
  readonly identity: Identity;
  readonly memberId: string;
}

/** The log state that a restarting member needs. Invariant: `entries[i].index === boundary.index + 1 + i`. */
interface DurableLog {
  boundary: LogBoundary;
  /** The newest snapshot that the log refers to. */
  snapshot: LogBoundary | undefined;
  entries: Entry[];
  hardState: HardState;
}

/** What a crash did to the unsynced bytes. */
export type CrashEffect = "nothing to lose" | "lost" | "kept" | "torn" | "zeroed";

/**
 * Delivers an I/O completion to the process. Delivery is deferred if the process is paused, and dropped if it
 * has died.
 */
type Run = (completion: () => void) => void;

export class SimDisk {
  readonly #o: DiskOptions;
  readonly #log = new LevelFile();
  readonly #snapshots = new MemoryFolder();
  #synced = 0;
  /** The end offset of each batch. The first batch is step 1. */
  #ends: number[] = [];
  #anchor: Uint8Array;
  #anchorWriting: { readonly bytes: Uint8Array; readonly position: number } | undefined;
  readonly #live = new Map<string, Uint8Array>();
  #durable: DurableLog = emptyLog();
  /** The contents at the time the disk was wiped or found to be damaged. */
  #lost: DurableLog = emptyLog();
  #boot = 0;
  #stalledUntil = 0;
  /** The added latency of every operation, and the operations that are waiting for it. */
  #slow: { readonly ms: number; readonly waiting: Set<() => void> } | undefined;
  #isFull = false;
  #failsNext = false;
  #rejection: string | undefined;
  #wasRejected = false;
  #isDamaged = false;
  /** The most recently submitted batch, synced or not. */
  #inFlight: readonly Change[] = [];
  /** True if the in-memory mirror matches the bytes. */
  #isKnown = false;
  /**
   * The state that the next startup must find. This is the durable state before the last crash, plus any
   * in-flight step that survived intact.
   */
  #expected: DurableLog | undefined;

  constructor(options: DiskOptions) {
    this.#o = options;
    const { identity, memberId } = options;
    const { clusterId = "", founders: initialMembers = {} } = identity;
    const { hardState } = this.#durable;
    const head = { hardState, lastIndex: 0, lastTerm: 0, lastChain: chainStart, step: 1 };
    this.#log.append([
      { key: bootstrapKey, value: encodeBootstrapRecord({ clusterId, memberId, founders: initialMembers }) },
      { key: headKey, value: encodeHead(head) },
    ]);
    this.#noteSynced();
    this.#anchor = encodeAnchor({ clusterId, memberId, term: 0, vote: undefined, step: 1 });
  }

  /** The index of the last durable entry. */
  get lastIndex(): number {
    return this.#durable.boundary.index + this.#durable.entries.length;
  }

  /** Makes every later attempt to open the disk fail with this reason. */
  reject(why: string): void {
    this.#markUnusable(why);
    this.#wasRejected = true;
  }

  get hardState(): HardState {
    return this.#durable.hardState;
  }

  /** Returns false if the state found at startup differs from the durable state before the crash. */
  isExpected({ boundary, snapshot, entries, headers, hardState }: StoredState): boolean {
    if (this.#expected === undefined) return true;
    const before = this.#expected;
    return (
      boundary.index === before.boundary.index &&
      boundary.chain === before.boundary.chain &&
      snapshot?.index === before.snapshot?.index &&
      snapshot?.chain === before.snapshot?.chain &&
      (headers ?? entries).length === before.entries.length &&
      (headers?.last ?? entries.at(-1))?.chain === before.entries.at(-1)?.chain &&
      hardState.currentTerm === before.hardState.currentTerm &&
      hardState.votedFor === before.hardState.votedFor
    );
  }

  /**
   * Returns true if the entry is durable in the log or in a snapshot. For a lost disk, uses the state at the
   * time of the loss. `chainAt` returns the chain hashes of committed entries.
   */
  holds(index: number, chainAt: (index: number) => number | undefined): boolean {
    const isLost = this.#rejection !== undefined;
    const { boundary, snapshot, entries } = isLost ? this.#lost : this.#durable;
    // A revision that no member has applied is not on any disk. Handle that case first, so that two undefined
    // hashes do not compare as equal.
    const chain = chainAt(index);
    if (chain === undefined) return false;
    if (index > boundary.index) return retainedAt({ boundary, entries }, index)?.chain === chain;
    const { indexes } = this.#snapshots;
    // A snapshot file that no step refers to yet is deleted at startup.
    const isReferenced = (at: number): boolean => at >= boundary.index && at <= (snapshot?.index ?? 0);
    const hasFile = indexes.some((at) => isReferenced(at) && this.#snapshots.isDurable(at));
    return boundary.chain === chainAt(boundary.index) && (isLost || hasFile);
  }

  /** Returns the chain hash of the durable entry at `index`, or undefined if there is none. */
  chainAt(index: number): number | undefined {
    return retainedAt(this.#durable, index)?.chain;
  }

  /** True if an attempt to open the disk has been rejected. All later attempts are then rejected too. */
  get isRejected(): boolean {
    return this.#wasRejected;
  }

  #noteSynced(): void {
    this.#synced = this.#log.length;
    this.#ends.push(this.#log.length);
  }

  // ---- faults ---------------------------------------------------------------------------------------------

  /** Simulates a crash. Any part of the unsynced data may survive. */
  crash(): CrashEffect {
    this.#boot++;
    this.#snapshots.crash(this.#o.snapshotRandom);
    const { random } = this.#o;
    this.#tearAnchor();
    this.#expected = copyOf(this.#durable);
    if (this.#log.length === this.#synced) return "nothing to lose";
    const left = random.pick(["lost", "kept", "torn", "torn", "zeroed"] as const);
    const at = this.#synced + random.between(0, this.#log.length - this.#synced);
    this.#isKnown = false;
    if (left === "lost") this.#log.cut(this.#synced);
    else if (left === "torn") this.#log.cut(random.chance(0.5) ? at : Math.max(this.#synced, at & ~511));
    else if (left === "zeroed") this.#log.zeroFrom(at);
    const batches = this.#ends.length;
    // If the whole step survived, the next startup must find exactly the state after that step.
    if (this.#recover() && this.#ends.length > batches) {
      for (const change of this.#inFlight) applyTo(this.#expected, change);
    }
    return left;
  }

  #tearAnchor(): void {
    if (this.#anchorWriting === undefined) return;
    const { bytes, position } = this.#anchorWriting;
    this.#anchorWriting = undefined;
    this.#anchor.set(bytes.subarray(0, this.#o.random.pick([0, bytes.length, 17, 256, 509])), position);
  }

  /** Delays every pending or new fsync until at least this true time. */
  stallUntil(time: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, time);
  }

  /** Adds `ms` to every operation, until the returned function is called. With `Infinity`, the disk hangs. */
  slowDown(ms: number): () => void {
    const waiting = new Set<() => void>();
    this.#slow = { ms, waiting };
    return () => {
      this.#slow = undefined;
      for (const resume of waiting) this.#o.scheduler.after(0, resume);
    };
  }

  /** While the disk is full, every write fails with ENOSPC. */
  setFull(isFull: boolean): void {
    this.#isFull = isFull;
  }

  /** Makes the next fsync fail, possibly losing the data that it covers. */
  failNextSync(): void {
    this.#failsNext = true;
  }

  /**
   * Flips one bit on a stopped member's disk, within the data that the anchor covers. Newer data is excluded,
   * because the loss of writes from the last 20 ms can go undetected (see
   * docs/operations/troubleshooting.md). Returns false if there is nothing to flip.
   */
  rot(): boolean {
    const { random } = this.#o;
    // Flip only once, because a second flip could undo the first.
    if (this.#isDamaged) return false;
    const { snapshotRandom } = this.#o;
    if (snapshotRandom.chance(0.5) && this.#snapshots.rot(snapshotRandom)) {
      this.#isDamaged = true;
      return true;
    }
    if (random.chance(0.2)) {
      this.#damage();
      const bit = random.between(0, 8 * this.#anchor.length - 1);
      this.#anchor[bit >> 3] = (this.#anchor[bit >> 3] as number) ^ (1 << (bit & 7));
      return true;
    }
    const end = this.#ends[this.#anchorState().step - 1];
    if (end === undefined || this.#rejection !== undefined) return false;
    // Prefer the last step, where corruption is hardest to distinguish from a torn write.
    const start = random.chance(0.3) ? (this.#ends[this.#anchorState().step - 2] ?? 0) : 0;
    this.#damage();
    this.#log.flip(random.between(8 * start, 8 * end - 1));
    return true;
  }

  #damage(): void {
    this.#isKnown = false;
    this.#isDamaged = true;
  }

  /** True if the disk has suffered bit rot or was wiped. */
  get isDamaged(): boolean {
    return this.#isDamaged;
  }

  /** The true time until which fsyncs hang. */
  get stalledUntil(): number {
    return this.#stalledUntil;
  }

  /** True if the disk is full, slow or stalled. */
  get isBroken(): boolean {
    return this.#isFull || this.#slow !== undefined || this.#o.scheduler.now < this.#stalledUntil;
  }

  /** Clears transient faults. Lost data stays lost. */
  heal(): void {
    this.#isFull = false;
    this.#failsNext = false;
  }

  /** Erases the disk. Returns false if it is already unusable. */
  wipe(): boolean {
    if (this.#rejection !== undefined) return false;
    this.#isDamaged = true;
    this.#snapshots.wipe();
    this.#markUnusable("missing: it is not a data directory");
    return true;
  }

  #markUnusable(why: string): void {
    if (this.#rejection === undefined) this.#lost = this.#expected ?? this.#durable;
    this.#rejection = why;
    this.#durable = { ...emptyLog(), hardState: this.#durable.hardState };
  }

  // ---- recovery -------------------------------------------------------------------------------------------

  /**
   * Rebuilds the durable state from the bytes, as a node does at startup. Returns false if the log is
   * damaged.
   */
  #recover(): boolean {
    const scan = scanLevelLog(this.#log.bytes);
    if (scan.kind === "damaged") return false;
    if (scan.kind === "torn") this.#log.cut(scan.at);
    this.#ends = this.#ends.filter((end) => end <= this.#log.length);
    this.#live.clear();
    this.#durable = { ...emptyLog(), hardState: this.#durable.hardState };
    let length = 0;
    for (const changes of this.#log.batches()) {
      length++;
      for (const change of changes) this.#apply(change);
    }
    if (this.#ends.length < length) this.#ends.push(this.#log.length);
    this.#synced = this.#log.length;
    this.#isKnown = true;
    return true;
  }

  #apply(change: Change): void {
    const { key, value } = change;
    const name = nameOf(key);
    if (value === undefined) this.#live.delete(name);
    else this.#live.set(name, value);
    applyTo(this.#durable, change);
  }

  /** Reads the whole store as a node does at startup, scanning the log and verifying every record. */
  #readAll(options: ReadOptions): StoreContent {
    if (!this.#recover()) throw new DamageError("the write-ahead log is damaged");
    return this.#readLive(options);
  }

  #readLive(options: ReadOptions): StoreContent {
    const reader = createStoreReader(options);
    for (const name of [...this.#live.keys()].sort()) {
      reader.add(Buffer.from(name, "latin1"), this.#live.get(name) as Uint8Array);
    }
    return reader.end();
  }

  /**
   * Fast path for most startups: returns the in-memory mirror if no byte has changed since the store was last
   * read or written.
   */
  #known(options: ReadOptions): StoreContent {
    const head = decodeHead(this.#live.get(nameOf(headKey)) as Uint8Array);
    // A compacted log may still contain discarded entries that have not been deleted.
    if (this.#live.has(nameOf(startKey))) return this.#readLive(options);
    const bootstrap = this.#live.get(nameOf(bootstrapKey));
    const entries = this.#durable.entries.slice();
    return {
      head,
      founding: bootstrap,
      start: undefined,
      boundary: emptyBoundary,
      entries,
      unread: undefined,
      stale: [],
    };
  }

  /**
   * Follows the real startup sequence: scans the log, reads and verifies all records, checks them against the
   * anchor, and rewrites the anchor.
   */
  open(run: Run, opened: (result: Opened) => void, options: ReadOptions = {}): void {
    const boot = ++this.#boot;
    const reject = (why: string): void => {
      this.reject(why);
      opened({ kind: "refused", why });
    };
    if (this.#rejection !== undefined) return reject(this.#rejection);
    try {
      const content = this.#isKnown && boot % 4 !== 0 ? this.#known(options) : this.#readAll(options);
      const anchor = openAnchor(this.#anchor.slice(), this.#anchorDevice(boot, run));
      const head = checkConsistency(this.#o.identity, anchor, content);
      renewAnchor(anchor, head, (error) => {
        if (error !== undefined) return;
        const storage = createStepStorage({
          store: this.#store(boot, run),
          anchor,
          timers: this.#timers(boot, run),
          head,
          content,
        });
        opened({ kind: "opened", storage, snapshotFiles: this.#snapshotFiles(boot, run) });
      });
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      reject(`${error.name}: ${error.message}`);
    }
  }

  #anchorState(): { readonly step: number } {
    const device = { write: () => undefined, defer: () => undefined, close: () => undefined };
    return openAnchor(this.#anchor.slice(), device).state;
  }

  // ---- devices used by the storage protocol ---------------------------------------------------------------

  /** Runs `completion` after the disk's latency, unless the process has restarted since. */
  #later(boot: number, run: Run, completion: () => void, random = this.#o.random): void {
    const { scheduler, latencyMaxMs } = this.#o;
    const time = scheduler.now + 0.05 + random.next() * latencyMaxMs;
    scheduler.at(Math.max(time, this.#stalledUntil), () => {
      if (this.#boot !== boot) return;
      // A stall also delays operations that were submitted before it began.
      if (scheduler.now < this.#stalledUntil) this.#later(boot, run, completion, random);
      else this.#afterSlowdown(() => this.#boot === boot && completion());
    });
  }

  #afterSlowdown(completion: () => void): void {
    if (this.#slow === undefined) return completion();
    const { ms, waiting } = this.#slow;
    const resume = (): void => void (waiting.delete(resume) && completion());
    waiting.add(resume);
    if (ms < Infinity) this.#o.scheduler.after(ms, resume);
  }

  #snapshotFiles(boot: number, run: Run): SnapshotFiles {
    const { snapshotRandom } = this.#o;
    return this.#snapshots.open({
      later: (step) => this.#later(boot, run, () => run(step), snapshotRandom),
      fault: () => (this.#isFull ? new Error("ENOSPC: no space left on device") : undefined),
    });
  }

  #store(boot: number, run: Run): StepStore {
    return {
      commit: (fill, done) => {
        const changes = changesOf(fill);
        if (this.#isFull) {
          this.#later(boot, run, () => run(() => done(new Error("ENOSPC: no space left on device"))));
          return;
        }
        this.#inFlight = changes;
        this.#log.append(changes);
        this.#later(boot, run, () => this.#sync(run, changes, done));
      },
      get: (key) => this.#live.get(nameOf(key)),
      // The range is read at completion, so that it lacks whatever was deleted in the meantime.
      values: ({ from, to }, done) => {
        const keys = Array.from({ length: to - from + 1 }, (_, i) => nameOf(entryKey(from + i)));
        const read = (): void =>
          done(
            undefined,
            keys.flatMap((key) => this.#live.get(key) ?? []),
          );
        this.#later(boot, run, () => run(read), this.#o.snapshotRandom);
      },
      free: () => undefined,
      close: () => Promise.resolve(),
    };
  }

  #sync(run: Run, changes: readonly Change[], done: Done): void {
    if (this.#failsNext) {
      this.#failsNext = false;
      this.#isKnown = false;
      // A retried fsync reports success. The failed fsync marks the pages as clean even if they were never
      // written.
      if (this.#o.random.chance(0.5)) this.#log.zeroFrom(this.#synced);
      run(() => done(new Error("EIO: fdatasync failed")));
      return;
    }
    this.#noteSynced();
    for (const change of changes) this.#apply(change);
    run(() => done(undefined));
  }

  #anchorDevice(boot: number, run: Run): SlotDevice {
    return {
      write: (bytes, position, done) => {
        this.#anchorWriting = { bytes, position };
        this.#later(boot, run, () => {
          this.#anchorWriting = undefined;
          this.#anchor.set(bytes, position);
          run(() => done(undefined));
        });
      },
      defer: (completion) => this.#o.scheduler.after(0, () => this.#boot === boot && run(completion)),
      close: () => undefined,
    };
  }

  #timers(boot: number, run: Run): StepTimers {
    return {
      after: (ms, expired) => {
        let isCanceled = false;
        // As in Node.js, a timer can be canceled while it waits for a busy process.
        this.#o.scheduler.after(ms, () => this.#boot === boot && run(() => isCanceled || expired()));
        return () => {
          isCanceled = true;
        };
      },
      defer: (completion) => this.#o.scheduler.after(0, () => this.#boot === boot && run(completion)),
    };
  }
}

function changesOf(fill: (batch: StepBatch) => void): readonly Change[] {
  const changes: Change[] = [];
  fill({
    del: (key) => changes.push({ key, value: undefined }),
    put: (key, value) => changes.push({ key, value }),
  });
  return changes;
}

function emptyLog(): DurableLog {
  return {
    boundary: emptyBoundary,
    snapshot: undefined,
    entries: [],
    hardState: { currentTerm: 0, votedFor: undefined },
  };
}

function copyOf(kept: DurableLog): DurableLog {
  return { ...kept, entries: kept.entries.slice() };
}

function applyTo(kept: DurableLog, { key, value }: Change): void {
  const decoded = decodeKey(key);
  if (decoded.kind === "head" && value !== undefined) kept.hardState = decodeHead(value).hardState;
  if (decoded.kind === "start" && value !== undefined) {
    const { boundary, last } = decodeStart(value);
    kept.entries.splice(0, boundary.index - kept.boundary.index);
    kept.boundary = boundary;
    kept.snapshot = last;
  }
  if (decoded.kind !== "entry" || decoded.index <= kept.boundary.index) return;
  const at = decoded.index - kept.boundary.index - 1;
  if (value === undefined) kept.entries.length = Math.min(kept.entries.length, at);
  else kept.entries[at] = decodeEntry(value);
}

/** Converts a key to a string that sorts in the same order. */
function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}

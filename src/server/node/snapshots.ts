/**
 * Manages one member's snapshots: creates local snapshots, serves them to followers, and fetches a snapshot
 * when the leader offers one (Raft §5). The Raft core decides which entries to compact and which snapshot to
 * install, and the driver carries out those decisions. At most one snapshot is being created and one fetched
 * at a time. Parts are requested in a window (`part-window.ts`) and written in order.
 *
 *     applied ─▶ log growth reaches the threshold ─▶ created, durable ─▶ taken ─▶ the core compacts the log
 *     offered ─▶ parts fetched and verified ─▶ durable ─▶ fetched ─▶ the core installs or ignores it
 */
import { assert } from "../../base/assert.ts";
import { memberName } from "../../base/identity.ts";
import { entryBytes } from "../../core/codec/entry.ts";
import type { SnapshotPart, SnapshotRequest } from "../../core/codec/message.ts";
import { NewerVersionError } from "../../core/locks/machine.ts";
import type { MachineState } from "../../core/locks/records.ts";
import type { ConfigurationAt, Entry, LogBoundary, LogIndex, MemberId } from "../../core/raft/types.ts";
import type { SnapshotFiles, UnfinishedFile } from "../storage/contract.ts";
import type { FetchStatus } from "./contract.ts";
import type { TakeEntries } from "./log-cache.ts";
import { PartWindow } from "./part-window.ts";
import {
  type EntrySource,
  encodeState,
  type SnapshotJobResult,
  type SnapshotMaker,
} from "./snapshot-maker.ts";
import {
  damageOr,
  feedChunks,
  type LoadedSnapshot,
  SnapshotDamage,
  SnapshotReader,
  type SnapshotScope,
} from "./snapshot-reader.ts";
import { type ScheduleOptions, type SnapshotKind, SnapshotSchedule } from "./snapshot-schedule.ts";

/** An event for logs and traces. */
export type SnapshotEvent =
  | { readonly kind: "snapshot-begun"; readonly index: LogIndex; readonly entries: number }
  | { readonly kind: "snapshot-made"; readonly index: LogIndex; readonly bytes: number; readonly ms: number }
  | { readonly kind: "snapshot-dropped"; readonly index: LogIndex; readonly why: string }
  /** `have` is the number of bytes kept from an earlier transfer. */
  | {
      readonly kind: "fetch-begun";
      readonly index: LogIndex;
      readonly from: MemberId;
      readonly have: number;
    }
  | { readonly kind: "fetch-done"; readonly index: LogIndex; readonly bytes: number; readonly ms: number }
  | { readonly kind: "fetch-dropped"; readonly index: LogIndex; readonly why: string };

export interface SnapshotsOptions extends ScheduleOptions {
  readonly scope: SnapshotScope;
  readonly files: SnapshotFiles;
  readonly maker: SnapshotMaker;
  /** The maximum number of snapshot bytes per reply. */
  readonly partBytes: number;
  /** A request for a part is retried after this many ticks without a reply. */
  readonly retryTicks: number;
  /** The size of the stored log at startup. */
  readonly startLogBytes?: number;
  readonly host: SnapshotsHost;
}

/** The parts of the driver that `Snapshots` depends on. */
interface SnapshotsHost {
  monotonicMs(): number;
  send(to: MemberId, message: SnapshotRequest | SnapshotPart): void;
  trace(event: SnapshotEvent): void;
  /** Supplies entries from `from` to `to`, limited to about `bytesMax` bytes. */
  entries(from: LogIndex, to: LogIndex, bytesMax: number, take: TakeEntries): void;
  /** Returns the configuration as of this index. */
  configurationAt(index: LogIndex): ConfigurationAt;
  /** Returns the boundary at an index that is still in the log. */
  boundaryAt(index: LogIndex): LogBoundary;
  /** Returns the applied state if it can be encoded in one turn, with its size as a fraction of that limit. */
  smallState(): { readonly state: MachineState; readonly size: number } | undefined;
  /** The log must keep the entries after `keepAfter`. */
  taken(last: LogBoundary, keepAfter: LogIndex): void;
  fetched(loaded: LoadedSnapshot): void;
  /** Runs a completion handler. An invariant violation in it must terminate the process. */
  guard(input: () => void): void;
  storageFailed(error: Error): void;
}

/** The result of an on-demand snapshot. */
export type OnDemandResult =
  | { readonly kind: "made"; readonly index: LogIndex }
  | { readonly kind: "failed"; readonly why: string };

interface Fetch {
  readonly last: LogBoundary;
  readonly reader: SnapshotReader;
  readonly beganMs: number;
  /** The member that most recently offered the snapshot. */
  from: MemberId;
  /** Undefined until the file is open and any data from an earlier transfer has been read. */
  file: UnfinishedFile | undefined;
  /** Undefined until `file` is ready. */
  window: PartWindow | undefined;
  /**
   * Ticks spent waiting for the next part. Undefined during file I/O, when the transfer cannot be aborted.
   */
  requestTicks: number | undefined;
  /** Ticks since the last offer. */
  offeredTicks: number;
  /** The total file size. Undefined until the first part arrives. */
  total: number | undefined;
}

/** The size in bytes of each batch of entries passed to the snapshot maker. */
const feedBytes = 256 * 1024;
/**
 * A snapshot counts as too slow if the entries applied during its creation total at least
 * `slowFactor * everyBytes` bytes.
 */
const slowFactor = 2;
/** The number of snapshots created at full priority after a slow one, before returning to low priority. */
const fullPriorityCount = 16;
/** A backup counts as abandoned if no part is requested for this long. */
const backupIdleMs = 30_000;
/**
 * Offers arrive with every heartbeat. The transfer is aborted if no offer arrives for
 * `offerTimeoutFactor * retryTicks` ticks.
 */
const offerTimeoutFactor = 8;

export class Snapshots {
  readonly #options: SnapshotsOptions;
  /** This member's latest snapshot. */
  #newest: LogBoundary | undefined;
  /** The index of the latest regular snapshot, up to which the next one compacts the log. */
  #regularIndex: LogIndex;
  readonly #schedule: SnapshotSchedule;
  /** The snapshot being created. */
  #making: { readonly last: LogBoundary; isCancelled: boolean } | undefined;
  #fetch: Fetch | undefined;
  /** The number of upcoming snapshots to create at full priority. */
  #fullPriorityLeft = 0;
  /** For each snapshot, the time at which a backup last requested a part. */
  readonly #sentAtMs = new Map<LogIndex, number>();
  /**
   * A restart resets the schedule to the latest snapshot, even an interim one, so a node that restarts often would
   * never compact its log. If it starts with a long log, its first snapshot is therefore a regular one.
   */
  #isCompactionOverdue: boolean;
  #isStopped = false;
  /** Callers waiting for a snapshot that covers at least `index`. */
  #requests: { readonly index: LogIndex; readonly done: (result: OnDemandResult) => void }[] = [];

  constructor(options: SnapshotsOptions, newest: LogBoundary | undefined) {
    this.#options = options;
    this.#newest = newest;
    this.#regularIndex = newest?.index ?? 0;
    this.#isCompactionOverdue = (options.startLogBytes ?? 0) >= 2 * options.everyBytes;
    this.#schedule = new SnapshotSchedule(options, this.#regularIndex);
  }

  stop(): void {
    this.#isStopped = true;
    this.#completeRequests({ kind: "failed", why: "this node is stopping" });
  }

  // ---- creating -------------------------------------------------------------------------------------------

  recordApplied(entry: Entry): void {
    this.#schedule.recordApplied(entryBytes(entry));
  }

  /** Starts a snapshot if one is due. `last` returns the boundary of the last applied entry. */
  maybeMake(last: () => LogBoundary, isLogFull: boolean): void {
    if (this.#making !== undefined) return;
    const kind = this.#schedule.takeDue(isLogFull, this.#options.host.monotonicMs);
    if (kind !== undefined) this.#make(last(), kind);
  }

  /**
   * Snapshots the applied state, unless a snapshot of it already exists. Calls `done` once, possibly
   * synchronously.
   */
  makeNow(last: () => LogBoundary, done: (result: OnDemandResult) => void): void {
    const boundary = last();
    if (boundary.index <= (this.#newest?.index ?? 0))
      return done({ kind: "made", index: this.#newest?.index ?? 0 });
    this.#requests.push({ index: boundary.index, done });
    if (this.#making === undefined) this.#make(boundary);
  }

  /**
   * Completes the requests that the finished snapshot satisfies. Starts another snapshot if any request needs
   * newer entries.
   */
  #handleEnded(failure: string | undefined): void {
    if (failure !== undefined) return this.#completeRequests({ kind: "failed", why: failure });
    const index = this.#newest?.index ?? 0;
    const waiting = this.#requests;
    this.#requests = waiting.filter((request) => request.index > index);
    for (const request of waiting) if (request.index <= index) request.done({ kind: "made", index });
    const [next] = this.#requests;
    if (next !== undefined && this.#making === undefined)
      this.#make(this.#options.host.boundaryAt(next.index));
  }

  #completeRequests(result: OnDemandResult): void {
    for (const { done } of this.#requests.splice(0)) done(result);
  }

  /** True if the latest snapshot covers every applied entry. */
  get isCurrent(): boolean {
    return this.#schedule.bytesBehind === 0 && this.#making === undefined;
  }

  #make(atLeast: LogBoundary, due: SnapshotKind = "regular"): void {
    const { scope, maker, host, everyBytes } = this.#options;
    const small = host.smallState();
    if (small === undefined && due === "interim") return;
    const kind = this.#isCompactionOverdue ? "regular" : due;
    const last = small === undefined ? atLeast : host.boundaryAt(small.state.revision);
    const base = this.#newest?.index ?? 0;
    if (last.index <= base) return;
    const making = { last, isCancelled: false };
    this.#making = making;
    const { appliedBytes } = this.#schedule;
    const beganMs = host.monotonicMs();
    host.trace({ kind: "snapshot-begun", index: last.index, entries: last.index - base });
    const entries: EntrySource = (from, take) =>
      making.isCancelled || this.#isStopped
        ? take(undefined)
        : host.entries(from, last.index, feedBytes, take);
    const { clusterId } = scope;
    const header = { clusterId, last, configuration: host.configurationAt(last.index) };
    // On a saturated host, low priority would keep a backup waiting ten times as long.
    const isLate = this.#fullPriorityLeft > 0 || this.#requests.length > 0;
    if (this.#fullPriorityLeft > 0) this.#fullPriorityLeft--;
    const encoded = small && encodeState(header, small.state);
    maker.make({ base, header, isLate, encoded, isInterim: kind === "interim" }, entries, (result) =>
      this.#run(() => {
        this.#making = undefined;
        if (result.kind === "failed") return host.storageFailed(result.error);
        if (result.kind !== "made") this.#schedule.recordFailed(last.index, host.monotonicMs());
        if (result.kind !== "made" || making.isCancelled) {
          host.trace({ kind: "snapshot-dropped", index: last.index, why: dropReasonOf(result) });
          return this.#handleEnded(dropReasonOf(result));
        }
        this.#newest = last;
        this.#isCompactionOverdue = false;
        this.#schedule.recordMade(kind, last.index, appliedBytes, small?.size ?? 1);
        if (this.#schedule.bytesBehind >= slowFactor * everyBytes) this.#fullPriorityLeft = fullPriorityCount;
        const ms = Math.round(host.monotonicMs() - beganMs);
        host.trace({ kind: "snapshot-made", index: last.index, bytes: result.bytes, ms });
        const keepAfter = kind === "regular" ? this.#regularIndex : 0;
        if (kind === "regular") this.#regularIndex = last.index;
        host.taken(last, keepAfter);
        this.#handleEnded(undefined);
      }),
    );
  }

  /**
   * Runs a completion handler for a file operation or a snapshot job, unless this instance has been stopped.
   */
  #run(completion: () => void): void {
    if (!this.#isStopped) this.#options.host.guard(completion);
  }

  /**
   * Records that an installed snapshot replaced the state. Cancels any snapshot job, because the job's log
   * entries no longer exist.
   */
  recordInstalled(last: LogBoundary): void {
    if (this.#making !== undefined) this.#making.isCancelled = true;
    this.#newest = last;
    this.#regularIndex = last.index;
    this.#schedule.recordMade("regular", last.index, this.#schedule.appliedBytes, 1);
  }

  /** Records that a backup requested a part of this snapshot. */
  recordSent(index: LogIndex): void {
    this.#sentAtMs.set(index, this.#options.host.monotonicMs());
  }

  /**
   * Deletes the snapshots older than `boundary` after a durable write has compacted the log. Keeps any
   * snapshot that is being read for a backup.
   */
  recordBoundary(boundary: LogIndex): void {
    const sinceMs = this.#options.host.monotonicMs() - backupIdleMs;
    for (const [index, atMs] of this.#sentAtMs) if (atMs < sinceMs) this.#sentAtMs.delete(index);
    const from = Math.min(boundary, ...this.#sentAtMs.keys());
    this.#options.files.keepOnly(from, Number.MAX_SAFE_INTEGER, (error) => {
      if (error !== undefined) this.#run(() => this.#options.host.storageFailed(error));
    });
  }

  // ---- serving --------------------------------------------------------------------------------------------

  handleRequest(from: MemberId, { index, offset }: SnapshotRequest): void {
    const { files, host, partBytes } = this.#options;
    files.read(index, offset, partBytes, (error, chunk) =>
      this.#run(() => {
        if (error !== undefined) return host.storageFailed(error);
        const { bytes, total } = chunk ?? { bytes: new Uint8Array(0), total: 0 };
        host.send(from, { kind: "snapshot-part", index, offset, total, bytes });
      }),
    );
  }

  // ---- fetching -------------------------------------------------------------------------------------------

  get fetching(): FetchStatus | undefined {
    if (this.#fetch === undefined) return undefined;
    const { last, from, file, total } = this.#fetch;
    return { index: last.index, from: memberName(from), bytes: file?.bytes ?? 0, total };
  }

  tick(): void {
    const fetch = this.#fetch;
    if (fetch === undefined) return;
    fetch.offeredTicks++;
    fetch.window?.tick();
    if (fetch.file === undefined || fetch.requestTicks === undefined) return;
    const { retryTicks } = this.#options;
    if (fetch.offeredTicks > offerTimeoutFactor * retryTicks)
      return this.#dropFetch("keep", "it is no longer offered");
    if (++fetch.requestTicks >= retryTicks) this.#restartRequests(fetch, fetch.file);
  }

  /** Starts or continues fetching the snapshot that the Raft core needs. Called again on every heartbeat. */
  offer(from: MemberId, last: LogBoundary): void {
    const fetch = this.#fetch;
    if (fetch !== undefined) {
      if (fetch.last.index === last.index) {
        fetch.from = from;
        fetch.offeredTicks = 0;
        return;
      }
      // The old transfer cannot be aborted during file I/O, so ignore this offer. The transfer will either
      // complete soon or be aborted by the next offer.
      if (fetch.requestTicks === undefined) return;
      this.#dropFetch("remove", "a different snapshot was offered");
    }
    this.#begin(from, last);
  }

  #begin(from: MemberId, last: LogBoundary): void {
    const { files, scope, host } = this.#options;
    const reader = new SnapshotReader(scope, last.index);
    const beganMs = host.monotonicMs();
    const waiting = {
      file: undefined,
      window: undefined,
      requestTicks: undefined,
      offeredTicks: 0,
      total: undefined,
    };
    const fetch: Fetch = { last, reader, beganMs, from, ...waiting };
    this.#fetch = fetch;
    files.create(last.index, "fetched", (error, file) =>
      this.#run(() => {
        if (error !== undefined || file === undefined)
          return host.storageFailed(error ?? new Error("no file"));
        host.trace({ kind: "fetch-begun", index: last.index, from: fetch.from, have: file.bytes });
        this.#readPartial(fetch, file);
      }),
    );
  }

  /** Feeds the bytes kept from an earlier transfer to the reader, as if they had just arrived. */
  #readPartial(fetch: Fetch, file: UnfinishedFile): void {
    if (file.bytes === 0) return this.#opened(fetch, file);
    feedChunks(fetch.reader, file.read.bind(file), (result) =>
      this.#run(() => {
        if (result.kind === "failed") return this.#options.host.storageFailed(result.error);
        if (result.kind === "newer-version") throw result.error;
        if (result.kind === "read") return this.#opened(fetch, file);
        fetch.file = file;
        this.#dropFetch("remove", `the data from an earlier transfer is corrupt: ${result.why}`);
      }),
    );
  }

  #opened(fetch: Fetch, file: UnfinishedFile): void {
    fetch.file = file;
    this.#restartRequests(fetch, file);
  }

  /**
   * Resumes requesting parts from the end of the partial file. Earlier requests are discarded, because their
   * replies may have been lost.
   */
  #restartRequests(fetch: Fetch, file: UnfinishedFile): void {
    fetch.window = new PartWindow(file.bytes, this.#options.retryTicks / 3);
    fetch.requestTicks = 0;
    this.#requestParts(fetch);
  }

  #requestParts({ window, from, last }: Fetch): void {
    for (const offset of window?.takeRequests() ?? [])
      this.#options.host.send(from, { kind: "snapshot-request", index: last.index, offset });
  }

  handlePart({ index, offset, bytes, total }: SnapshotPart): void {
    const fetch = this.#fetch;
    if (fetch?.file === undefined || index !== fetch.last.index || !fetch.window?.isRequested(offset)) return;
    const isIdle = fetch.requestTicks !== undefined;
    // The sender has deleted this snapshot and will offer a different one, so abort the transfer. If file I/O
    // is in flight, a later reply aborts it instead.
    if (total === 0) return isIdle ? this.#dropFetch("keep", "the sender no longer has it") : undefined;
    fetch.total = total;
    // An earlier transfer has already fetched the whole file.
    if (bytes.length === 0) return isIdle ? this.#complete(fetch, fetch.file) : undefined;
    fetch.window.add(offset, bytes, total);
    if (isIdle) this.#writeNextPart(fetch, fetch.file);
  }

  /** Verifies and writes the next part if it has arrived, and continues until one is missing. */
  #writeNextPart(fetch: Fetch, file: UnfinishedFile): void {
    const bytes = fetch.window?.takePart();
    if (bytes === undefined) return;
    const failure = damageOr(() => fetch.reader.add(bytes));
    if (failure instanceof NewerVersionError) throw failure;
    if (failure instanceof SnapshotDamage) return this.#dropDamaged(failure);
    fetch.requestTicks = undefined;
    this.#requestParts(fetch);
    file.append(bytes, (error) =>
      this.#run(() => {
        if (error !== undefined) return this.#options.host.storageFailed(error);
        assert(this.#fetch === fetch, "a transfer is not aborted during file I/O");
        if (file.bytes >= (fetch.total ?? Number.POSITIVE_INFINITY)) return this.#complete(fetch, file);
        fetch.requestTicks = 0;
        this.#writeNextPart(fetch, file);
      }),
    );
  }

  /**
   * Finishes the transfer after the last part. The Raft core may rely on the snapshot only once it is
   * complete, verified and durable.
   */
  #complete(fetch: Fetch, file: UnfinishedFile): void {
    const { host } = this.#options;
    const loaded = damageOr(() => fetch.reader.end());
    if (loaded instanceof Error) return this.#dropDamaged(loaded);
    fetch.requestTicks = undefined;
    const { bytes } = file;
    file.finish((error) =>
      this.#run(() => {
        if (error !== undefined) return host.storageFailed(error);
        this.#fetch = undefined;
        const ms = Math.round(host.monotonicMs() - fetch.beganMs);
        host.trace({ kind: "fetch-done", index: fetch.last.index, bytes, ms });
        host.fetched(loaded);
      }),
    );
  }

  #dropDamaged({ message }: Error): void {
    this.#dropFetch("remove", `the received data is corrupt: ${message}`);
  }

  /** Aborts the transfer. Must not be called while file I/O is in flight. */
  #dropFetch(how: "keep" | "remove", why: string): void {
    const fetch = this.#fetch;
    if (fetch?.file === undefined) return;
    this.#fetch = undefined;
    this.#options.host.trace({ kind: "fetch-dropped", index: fetch.last.index, why });
    fetch.file.abandon(how, (error) => {
      if (error !== undefined) this.#run(() => this.#options.host.storageFailed(error));
    });
  }
}

function dropReasonOf(result: Exclude<SnapshotJobResult, { kind: "failed" }>): string {
  if (result.kind === "interrupted") return result.why;
  return "another snapshot was installed in the meantime";
}

/**
 * Tests how a member creates, loads and transfers snapshots. Snapshots are created by a second state machine
 * that trails the live one. The tests focus on corruption, restarts and lost messages. Files are kept in
 * memory, and disk operations run one at a time.
 */
import { beforeEach, describe, expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { encodeCommand } from "../../../src/core/codec/command.ts";
import {
  type SnapshotPart,
  type SnapshotRequest,
  snapshotPartBytesMax,
} from "../../../src/core/codec/message.ts";
import { SnapshotEncoder } from "../../../src/core/codec/snapshot.ts";
import { NewerVersionError, newestVersion } from "../../../src/core/locks/machine.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import type { MachineState } from "../../../src/core/locks/records.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { emptyBoundary } from "../../../src/core/raft/chain.ts";
import { createConfiguration } from "../../../src/core/raft/configuration.ts";
import type { Entry, LogBoundary } from "../../../src/core/raft/types.ts";
import { loadStart, type StartLoad } from "../../../src/server/node/snapshot-loader.ts";
import {
  createInlineMaker,
  type EntrySource,
  makeSnapshot,
  type SnapshotJobResult,
  type SnapshotMaker,
} from "../../../src/server/node/snapshot-maker.ts";
import {
  type LoadedSnapshot,
  readWhole,
  SnapshotDamage,
  SnapshotReader,
  type SnapshotReadResult,
} from "../../../src/server/node/snapshot-reader.ts";
import { type OnDemandResult, type SnapshotEvent, Snapshots } from "../../../src/server/node/snapshots.ts";
import type { SnapshotFiles, StoredState } from "../../../src/server/storage/contract.ts";
import { testSeeds } from "../../support/seed.ts";
import { MemoryFolder } from "../../tools/sim/memory-snapshots.ts";
import { FailingFiles } from "./failing-files.ts";
import { DriverFixture } from "./harness.ts";

const scope = { clusterId: "lone" };
const configuration = { index: 0, configuration: createConfiguration(["n1@1"]) };

/** A log of a few hundred entries, and the state hash after applying it. */
const { entries, hash } = recorded();

function recorded(): { readonly entries: readonly Entry[]; readonly hash: string } {
  const fixture = new DriverFixture({ queuedProposals: 1_000 }).lead();
  fixture.open("s", 60_000);
  for (let i = 0; i < 300; i++) {
    fixture.propose({
      kind: "acquire",
      sessionId: "s",
      claimId: `c-${i}`,
      resources: [{ kind: "lock", name: `lock-${i % 250}`, mode: "shared" }],
      waitMs: 0,
      lockDelayMs: undefined,
      maxHoldMs: i % 7 === 0 ? 1_000 + i : undefined,
      minHoldMs: undefined,
      owner: undefined,
      metadata: [],
      cancelOnDisconnect: true,
    });
    fixture.settle();
  }
  return {
    entries: fixture.applied.map(({ entry }) => entry),
    hash: stateHash(fixture.node.staleView().state as MachineState),
  };
}

function boundaryAt(index: number): LogBoundary {
  const { term, time, chain } = entries[index - 1] as Entry;
  return { index, term, time, chain };
}

/** Supplies entries in chunks of `count`. */
const sourceOf =
  (count: number): EntrySource =>
  (from, take) =>
    take(entries.slice(from - 1, from - 1 + count));

/** Compares as buffers, because `toEqual` is slow on large byte arrays. */
function expectSame(bytes: Uint8Array | undefined, others: Uint8Array | undefined): void {
  expect(Buffer.compare(bytes as Uint8Array, others as Uint8Array)).toBe(0);
}

/** An in-memory snapshot directory that performs one I/O operation per `step()` call. */
class Disk {
  readonly folder = new MemoryFolder();
  readonly failing = new FailingFiles();
  steps: (() => void)[] = [];
  error: Error | undefined;

  open(): SnapshotFiles {
    this.steps = [];
    return this.failing.wrap(
      this.folder.open({ later: (step) => this.steps.push(step), fault: () => this.error }),
    );
  }

  /** Returns false if no operation was pending. */
  step(): boolean {
    const step = this.steps.shift();
    step?.();
    return step !== undefined;
  }

  settle(): void {
    while (this.step());
  }

  make(base: number, index: number, source: EntrySource = sourceOf(50)): SnapshotJobResult | undefined {
    let result: SnapshotJobResult | undefined;
    makeSnapshot(
      this.open(),
      { base, header: { ...scope, configuration, last: boundaryAt(index) } },
      source,
      (made) => {
        result = made;
      },
    );
    this.settle();
    return result;
  }

  load(index: number): LoadedSnapshot {
    let loaded: LoadedSnapshot | undefined;
    const files = this.open();
    readWhole(new SnapshotReader(scope, index), files.read.bind(files, index), (result) => {
      if (result.kind === "loaded") loaded = result.loaded;
    });
    this.settle();
    if (loaded === undefined) throw new Error("the snapshot could not be loaded");
    return loaded;
  }

  start(stored: Partial<StoredState>): StartLoad {
    let load: StartLoad | undefined;
    const whole: StoredState = {
      hardState: { currentTerm: 1, votedFor: undefined },
      boundary: emptyBoundary,
      snapshot: undefined,
      entries,
      step: 1,
      ...stored,
    };
    loadStart(this.open(), whole, scope, (result) => {
      load = result;
    });
    this.settle();
    if (load === undefined) throw new Error("loading did not complete");
    return load;
  }

  /** Flips one bit in the middle of the file. */
  damage(index: number): void {
    const bytes = this.folder.whole(index) as Uint8Array;
    const at = bytes.length >> 1;
    bytes[at] = (bytes[at] as number) ^ 4;
  }
}

/** Returns the start of a snapshot that only a later release can read. */
function newerSnapshotAt(index: number): Uint8Array {
  return new SnapshotEncoder().begin({ ...scope, configuration, last: boundaryAt(index) }, newestVersion + 1);
}

let disk: Disk;
beforeEach(() => {
  disk = new Disk();
});

describe("snapshot creation by log replay", () => {
  it("reproduces the node's state, starting from the empty state or from any earlier snapshot", () => {
    const last = entries.length;

    expect(disk.make(0, last)).toMatchObject({ kind: "made", stateHash: hash });
    expect(disk.make(0, 120)).toMatchObject({ kind: "made" });
    expect(disk.make(120, last, sourceOf(7))).toMatchObject({ kind: "made", stateHash: hash });
    expect(stateHash(disk.load(last).state)).toBe(hash);
    expect(disk.load(last).last).toEqual(boundaryAt(last));
  });

  it("stops at the requested index even if more entries are supplied", () => {
    disk.make(0, 120, sourceOf(1_000));

    expect(disk.load(120).state.revision).toBe(120);
  });

  it("produces identical bytes from any base snapshot, so a transfer can resume from another member", () => {
    const other = new Disk();
    disk.make(0, 300);
    other.make(0, 100);
    other.make(100, 200);
    other.make(200, 300);

    expectSame(other.folder.whole(300), disk.folder.whole(300));
  });

  it("writes nothing when cancelled", () => {
    expect(
      disk.make(0, 300, (from, take) => (from < 100 ? sourceOf(10)(from, take) : take(undefined))),
    ).toEqual({
      kind: "called-off",
    });
    expect(disk.folder.indexes).toEqual([]);
  });

  it("fails if its base snapshot is missing or corrupt", () => {
    expect(disk.make(120, 300)).toMatchObject({ kind: "failed" });

    disk.make(0, 120);
    disk.damage(120);

    expect(String((disk.make(120, 300) as { error?: Error }).error)).toMatchInlineSnapshot(
      `"Error: the snapshot at 120 is no longer readable: snapshot checksum mismatch"`,
    );
  });

  it("is cancelled without an error if its base has been replaced by a snapshot from the leader", () => {
    disk.make(0, 100);
    disk.damage(100);
    const cancelled: EntrySource = (_from, take) => take(undefined);

    expect(disk.make(100, 200, cancelled)?.kind).toBe("called-off");
    expect(disk.make(150, 200, cancelled)?.kind).toBe("called-off");
  });

  it("fails whichever file operation fails", () => {
    disk.make(0, 20);

    for (let at = 0, isInjected = true; isInjected; at++) {
      disk.failing.remaining = at;
      const result = disk.make(20, 40);
      isInjected = disk.failing.remaining < 0;
      expect(result?.kind, `operation ${at}`).toBe(isInjected ? "failed" : "made");
    }
  });

  it("fails if its base snapshot cannot be read", () => {
    disk.make(0, 100);
    disk.failing.remaining = 0;

    expect(disk.make(100, 200)).toEqual({ kind: "failed", error: disk.failing.error });
  });

  it("reports nothing once its maker is closed", async () => {
    const maker = createInlineMaker(disk.open());
    const results: SnapshotJobResult[] = [];
    const header = { ...scope, configuration, last: boundaryAt(20) };
    maker.make({ base: 0, header }, sourceOf(50), (result) => results.push(result));

    await maker.close();
    disk.settle();

    expect(results).toEqual([]);
  });

  it("fails on a disk error", () => {
    disk.error = new Error("ENOSPC");

    expect(disk.make(0, 300)).toEqual({ kind: "failed", error: disk.error });
    expect(disk.folder.indexes).toEqual([]);
  });
});

it("a snapshot whose state does not match the trailer's hash is rejected despite valid checksums", () => {
  disk.make(0, 300);
  const { state } = disk.load(300);
  const read = (hashInTrailer: string): (() => LoadedSnapshot) => {
    const encoder = new SnapshotEncoder();
    const reader = new SnapshotReader(scope, 300);
    reader.add(encoder.begin({ ...scope, configuration, last: boundaryAt(300) }));
    for (const record of imageOf(state)) reader.add(encoder.add(record) ?? new Uint8Array(0));
    for (const chunk of encoder.end(hashInTrailer)) reader.add(chunk);
    return () => reader.end();
  };
  const right = stateHash(state);

  expect(read(right)().state.revision).toBe(300);
  expect(read(right.replace(/^./, (digit) => (digit === "0" ? "1" : "0")))).toThrow(SnapshotDamage);
});

it("a snapshot file that shrinks while being read is reported as damaged", () => {
  disk.make(0, 300);
  const whole = disk.folder.whole(300) as Uint8Array;
  /** For each read: the end offset of the returned bytes, and the reported file size. */
  const shrinks: readonly (readonly (readonly [end: number, total: number])[])[] = [
    [
      [1_000, whole.length],
      [1_000, 500],
    ],
    [
      [1_000, whole.length],
      [2_000, 1_500],
    ],
    [
      [1_000, whole.length],
      [1_000, whole.length],
    ],
    [[1_000, 500]],
  ];
  for (const reads of shrinks) {
    const pendingReads: (() => void)[] = [];
    const results: SnapshotReadResult[] = [];
    let next = 0;
    readWhole(
      new SnapshotReader(scope, 300),
      (offset, _bytesMax, done) => {
        const [end, total] = reads[next++] as readonly [number, number];
        pendingReads.push(() => done(undefined, { bytes: whole.subarray(offset, end), total }));
      },
      (result) => results.push(result),
    );
    while (pendingReads.length > 0) pendingReads.shift()?.();

    expect(results).toEqual([{ kind: "damaged", why: "its file changed size while it was being read" }]);
  }
});

it("damage in one chunk of a snapshot is reported once, after the read in flight has ended", () => {
  const results: SnapshotReadResult[] = [];
  readWhole(
    new SnapshotReader(scope, 100),
    (_offset, _bytesMax, done) =>
      disk.steps.push(() => done(undefined, { bytes: new Uint8Array(100), total: 900 })),
    (result) => results.push(result),
  );

  disk.step();
  expect(results).toEqual([]);
  disk.step();

  expect([results, disk.steps]).toMatchObject([[{ kind: "damaged" }], []]);
});

describe("loading a snapshot at startup", () => {
  it("reads and reports a damaged snapshot only once", () => {
    for (const index of [20, 40]) disk.make(0, index);
    disk.damage(40);

    expect(disk.start({ boundary: boundaryAt(20), snapshot: boundaryAt(40) })).toMatchObject({
      start: { snapshot: { index: 20 }, damaged: [expect.anything()] },
    });
  });

  const stored = { boundary: boundaryAt(100), snapshot: boundaryAt(200), entries: entries.slice(100) };

  beforeEach(() => {
    disk.make(0, 100);
    disk.make(100, 200);
  });

  it("uses the newest snapshot that the log references", () => {
    const load = disk.start(stored);

    expect(load).toMatchObject({ kind: "loaded", start: { snapshot: boundaryAt(200), damaged: [] } });
    expect(disk.folder.indexes).toEqual([100, 200]);
  });

  it("ignores and deletes a snapshot that the log does not reference", () => {
    disk.make(200, 300);

    expect(disk.start(stored)).toMatchObject({ start: { snapshot: boundaryAt(200) } });
    expect(disk.folder.indexes).toEqual([100, 200]);

    expect(disk.start({})).toMatchObject({ start: { snapshot: undefined } });
    expect(disk.folder.indexes).toEqual([]);
  });

  it("reports and deletes the newest snapshot if it is corrupt, and falls back to the previous one", () => {
    disk.damage(200);

    const load = disk.start(stored);

    expect(load).toMatchObject({ kind: "loaded", start: { snapshot: boundaryAt(100) } });
    expect(load.kind === "loaded" && load.start.damaged.join()).toMatch(/^the snapshot at 200 is unusable: /);
    expect(disk.folder.indexes).toEqual([100]);
  });

  it("falls back to the empty state if the log still has its first entry", () => {
    disk.damage(200);

    const load = disk.start({ boundary: emptyBoundary, snapshot: boundaryAt(200) });

    expect(load).toMatchObject({ kind: "loaded", start: { snapshot: boundaryAt(100) } });

    disk.damage(100);
    const empty = disk.start({ boundary: emptyBoundary, snapshot: boundaryAt(100) });
    expect(empty).toMatchObject({ kind: "loaded", start: { snapshot: undefined } });
    expect(empty.kind === "loaded" && stateHash(empty.start.state)).toBe(stateHash(createLockState()));
  });

  it("fails if every usable snapshot is missing or corrupt", () => {
    disk.damage(200);
    disk.damage(100);

    expect(disk.start(stored)).toMatchObject({ kind: "damaged", why: expect.stringContaining("at 100") });

    disk.folder.wipe();
    const gone = disk.start(stored);
    expect(gone).toMatchObject({ kind: "damaged", why: expect.stringContaining("its file is missing") });
  });

  it.each(["list", "read", "delete"].map((verb, position) => [verb, position] as const))(
    "fails without falling back to an older snapshot if it cannot %s files",
    (_verb, position) => {
      disk.failing.remaining = position;

      expect(disk.start(stored)).toEqual({ kind: "failed", error: disk.failing.error });
      expect(disk.folder.indexes).toEqual([100, 200]);
    },
  );

  it("does not mistake a snapshot of a newer release for a damaged one", () => {
    disk.folder.whole(200)?.set(newerSnapshotAt(200));

    expect(disk.start(stored).kind).toBe("newer-version");
    expect(disk.folder.indexes).toEqual([100, 200]);
  });

  it("deletes nothing if the log requires a newer release", () => {
    const data = encodeCommand({ kind: "raise-version", version: newestVersion + 1, wallMs: 0 });

    expect(disk.start({ entries: [{ ...boundaryAt(1), kind: "command", data }] }).kind).toBe("newer-version");
    expect(disk.folder.indexes).toEqual([100, 200]);
  });

  it("rejects a snapshot that is stored under another index", () => {
    disk.folder.whole(200)?.set(disk.folder.whole(100) ?? []);

    expect(disk.start(stored)).toMatchObject({
      start: { damaged: [expect.stringContaining("it ends at entry 100 instead of 200")] },
    });
  });

  it("rejects a snapshot from another cluster, entry or log", () => {
    const why = (change: Partial<typeof scope> & { readonly last?: LogBoundary }): string => {
      const other = new Disk();
      const { last = boundaryAt(200), ...more } = change;
      makeSnapshot(
        other.open(),
        { base: 0, header: { ...scope, configuration, last, ...more } },
        sourceOf(50),
        () => undefined,
      );
      other.settle();
      const load = other.start(stored);
      return load.kind === "damaged" ? load.why : load.kind;
    };

    expect(why({})).toBe("loaded");
    expect(why({ clusterId: "another" })).toMatchInlineSnapshot(
      `"the snapshot at 200 is unusable: it belongs to cluster another"`,
    );
    expect(why({ last: { ...boundaryAt(200), chain: 7 } })).toMatchInlineSnapshot(
      `"the snapshot at 200 is unusable: it does not match the log"`,
    );
    expect(why({ last: { ...boundaryAt(200), time: 7 } })).toMatchInlineSnapshot(
      `"the snapshot at 200 is unusable: its state does not match the entry in its header"`,
    );
  });
});

/** One member's snapshot manager, with the test acting as the driver. */
class Member {
  nowMs = 0;
  readonly disk = new Disk();
  readonly sent: (SnapshotRequest | SnapshotPart)[] = [];
  readonly events: SnapshotEvent[] = [];
  readonly taken: LogBoundary[] = [];
  readonly fetched: LoadedSnapshot[] = [];
  failure: Error | undefined;
  snapshots: Snapshots;
  applied = 0;

  readonly #everyBytes: number;
  readonly #maker: SnapshotMaker | undefined;

  constructor(everyBytes = 4_000, maker?: SnapshotMaker) {
    this.#everyBytes = everyBytes;
    this.#maker = maker;
    this.snapshots = this.restart();
  }

  /** Simulates a process restart, which loses all in-memory state. */
  restart(newest?: LogBoundary): Snapshots {
    this.snapshots?.stop();
    const files = this.disk.open();
    this.snapshots = new Snapshots(
      {
        scope,
        files,
        maker: this.#maker ?? createInlineMaker(files),
        self: "n1@1",
        everyBytes: this.#everyBytes,
        interimBytes: Infinity,
        partBytes: snapshotPartBytesMax,
        retryTicks: 3,
        host: {
          monotonicMs: () => this.nowMs,
          configurationAt: () => configuration,
          boundaryAt,
          send: (_to, message) => this.sent.push(message),
          trace: (event) => this.events.push(event),
          entries: (from, to, bytesMax, take) => {
            const some: Entry[] = [];
            for (let bytes = 0; from + some.length <= to && bytes < bytesMax; bytes += 100)
              some.push(entries[from - 1 + some.length] as Entry);
            take(some);
          },
          smallState: () => undefined,
          taken: (last) => this.taken.push(last),
          fetched: (loaded) => this.fetched.push(loaded),
          guard: (input) => input(),
          storageFailed: (error) => {
            this.failure = error;
          },
        },
      },
      newest,
    );
    return this.snapshots;
  }

  apply(count: number): void {
    for (let i = 0; i < count && this.applied < entries.length; i++)
      this.snapshots.recordApplied(entries[this.applied++] as Entry);
    this.snapshots.maybeMake(() => boundaryAt(this.applied), false);
  }

  kinds(): readonly string[] {
    return this.events.splice(0).map(({ kind }) => kind);
  }
}

describe("the snapshot manager", () => {
  it("takes one snapshot at a time, each after enough new entries are applied", () => {
    const member = new Member(4_000);
    member.apply(20);
    expect(member.kinds()).toEqual([]);

    member.apply(60);
    expect(member.kinds()).toEqual(["snapshot-begun"]);

    // Another snapshot becomes due while the first is in progress.
    member.apply(100);
    expect(member.kinds()).toEqual([]);
    member.disk.settle();
    expect(member.kinds()).toEqual(["snapshot-made"]);
    expect(member.taken).toEqual([boundaryAt(80)]);

    member.apply(1);
    member.disk.settle();
    expect(member.taken).toEqual([boundaryAt(80), boundaryAt(181)]);
    expect(stateHash(member.disk.load(181).state)).toHaveLength(14);
  });

  it("takes snapshots on demand, one at a time, and reuses a snapshot that is up to date", () => {
    const member = new Member(1 << 20);
    const responses: (OnDemandResult | undefined)[] = [];
    const request = (): void => {
      const at = responses.push(undefined) - 1;
      member.snapshots.makeNow(
        () => boundaryAt(member.applied),
        (made) => {
          responses[at] = made;
        },
      );
    };
    member.apply(20);
    request();
    member.apply(30);
    request();
    member.apply(10);
    request();
    expect(responses).toEqual([undefined, undefined, undefined]);
    member.disk.settle();

    // The second and third requests arrived during the first snapshot. Each needs a later index than the
    // previous request.
    expect(member.taken).toEqual([boundaryAt(20), boundaryAt(50), boundaryAt(60)]);
    expect(responses).toEqual([20, 50, 60].map((index) => ({ kind: "made", index })));
    request();
    expect(responses.at(-1)).toEqual({ kind: "made", index: 60 });
    expect(member.taken).toHaveLength(3);
  });

  it("fails an on-demand request if the snapshot is interrupted or the node stops", () => {
    const maker: SnapshotMaker = {
      make: (_order, _entries, done) => queueMicrotask(() => done({ kind: "interrupted", why: "no memory" })),
      close: async () => undefined,
    };
    const responses: OnDemandResult[] = [];
    const [failing, stopping] = [new Member(1 << 20, maker), new Member(1 << 20)];
    for (const member of [failing, stopping]) {
      member.apply(20);
      member.snapshots.makeNow(
        () => boundaryAt(20),
        (made) => responses.push(made),
      );
    }
    stopping.snapshots.stop();
    return Promise.resolve().then(() =>
      expect(responses).toEqual([
        { kind: "failed", why: "this node is stopping" },
        { kind: "failed", why: "no memory" },
      ]),
    );
  });

  it("does not count entries covered by the last snapshot toward the next one after a restart", () => {
    const member = new Member(4_000);
    member.apply(80);
    member.disk.settle();
    member.restart(boundaryAt(80));
    member.apply(5);
    member.disk.settle();

    expect(member.taken).toEqual([boundaryAt(80)]);
  });

  it("cancels a snapshot in progress and resets the byte count when another snapshot is installed", () => {
    const member = new Member(4_000);
    member.apply(80);
    member.snapshots.recordInstalled(boundaryAt(200));
    member.disk.settle();

    expect(member.taken).toEqual([]);
    expect(member.kinds()).toEqual(["snapshot-begun", "snapshot-dropped"]);

    member.applied = 200;
    member.disk.make(0, 200);
    member.apply(80);
    member.disk.settle();
    expect(member.taken).toEqual([boundaryAt(280)]);
  });

  it("retries an interrupted snapshot after another full interval", () => {
    const orders: number[] = [];
    const maker: SnapshotMaker = {
      make: ({ header }, _entries, done) => {
        orders.push(header.last.index);
        queueMicrotask(() => done({ kind: "interrupted", why: "no memory" }));
      },
      close: async () => undefined,
    };
    const member = new Member(2_000, maker);
    const steps = async (): Promise<void> => {
      for (let i = 0; i < 30; i++) {
        member.apply(5);
        await Promise.resolve();
      }
    };
    return steps().then(() => {
      expect(orders.length).toBeGreaterThan(1);
      expect(orders.length).toBeLessThan(8);
      expect(member.taken).toEqual([]);
      expect(member.failure).toBeUndefined();
    });
  });

  it("marks the following snapshots as overdue if two snapshot intervals of entries are applied during one snapshot", () => {
    const orders: (boolean | undefined)[] = [];
    let end: ((made: SnapshotJobResult) => void) | undefined;
    const maker: SnapshotMaker = {
      make: ({ isLate }, _entries, done) => {
        orders.push(isLate);
        end = done;
      },
      close: async () => undefined,
    };
    const member = new Member(200, maker);
    // An interrupted snapshot does not count as slow.
    member.apply(4);
    end?.({ kind: "interrupted", why: "no memory" });
    member.apply(8);
    const endOne = (): void => end?.({ kind: "made", bytes: 1, stateHash: "" });
    endOne();
    member.apply(4);
    member.apply(8);
    for (let i = 0; i < 17; i++) {
      endOne();
      member.apply(4);
    }

    expect(orders).toEqual([false, false, false, ...Array.from({ length: 16 }, () => true), false]);
  });

  it("takes a snapshot at normal priority if a caller waits for it", () => {
    const orders: (boolean | undefined)[] = [];
    const member = new Member(4_000, {
      make: ({ isLate }) => void orders.push(isLate),
      close: async () => undefined,
    });
    member.apply(1);

    member.snapshots.makeNow(
      () => boundaryAt(1),
      () => undefined,
    );

    expect(orders).toEqual([true]);
  });

  it("keeps a snapshot until a backup has stopped reading it for a while", () => {
    const member = new Member(4_000);
    for (const index of [50, 100, 150]) member.disk.make(0, index);
    member.restart();
    member.snapshots.recordSent(50);
    member.nowMs += 20_000;
    member.snapshots.recordBoundary(150);
    member.disk.settle();
    const during = [...member.disk.folder.indexes];

    member.nowMs += 20_000;
    member.snapshots.recordBoundary(150);
    member.disk.settle();

    expect([during, member.disk.folder.indexes]).toEqual([[50, 100, 150], [150]]);
  });

  it("stops the node on a disk error", () => {
    const member = new Member(4_000);
    member.apply(80);
    member.disk.error = new Error("EIO");
    member.disk.settle();

    expect(member.failure).toBe(member.disk.error);
    expect(member.taken).toEqual([]);
  });

  it("deletes snapshots that the log no longer needs, and makes no callbacks after stop", () => {
    const member = new Member(4_000);
    for (const index of [50, 100, 150]) member.disk.make(0, index);
    member.restart();
    member.snapshots.recordBoundary(100);
    member.disk.settle();
    expect(member.disk.folder.indexes).toEqual([100, 150]);

    member.apply(80);
    member.snapshots.stop();
    member.disk.settle();
    expect(member.taken).toEqual([]);
  });
});

describe("a snapshot transfer", () => {
  const last = boundaryAt(entries.length);

  /** A sender and a receiver for one snapshot transfer. `pass` delivers their messages. */
  class Pair {
    readonly from = new Member();
    readonly to = new Member();
    lose: (message: SnapshotRequest | SnapshotPart) => boolean = () => false;
    change: (part: SnapshotPart) => SnapshotPart = (part) => part;
    isDoubled = false;

    constructor() {
      this.from.disk.make(0, last.index);
      this.from.restart(last);
    }

    /** Runs one disk step and delivers pending messages. Returns false if there was nothing to do. */
    pass(): boolean {
      const isBusy = this.from.disk.step() || this.to.disk.step();
      const requests = this.to.sent.splice(0);
      const parts = this.from.sent.splice(0);
      for (const message of [...requests, ...(this.isDoubled ? requests : [])])
        if (message.kind === "snapshot-request" && !this.lose(message))
          this.from.snapshots.handleRequest("n2@1", message);
      for (const message of [...parts, ...(this.isDoubled ? parts : [])])
        if (message.kind === "snapshot-part" && !this.lose(message))
          this.to.snapshots.handlePart(this.change(message));
      return isBusy || requests.length + parts.length > 0;
    }

    /**
     * Offers the snapshot on each heartbeat until the receiver has the snapshot. Gives up after `heartbeats`
     * heartbeats.
     */
    run(heartbeats = 100): void {
      for (let i = 0; i < heartbeats && this.to.fetched.length === 0; i++) {
        this.to.snapshots.offer("n1@1", last);
        this.to.snapshots.tick();
        while (this.pass());
      }
    }
  }

  let pair: Pair;
  beforeEach(() => {
    pair = new Pair();
  });

  const expectTransferred = (): void => {
    expect(pair.to.fetched).toHaveLength(1);
    expect(stateHash((pair.to.fetched[0] as LoadedSnapshot).state)).toBe(hash);
    expectSame(pair.to.disk.folder.whole(last.index), pair.from.disk.folder.whole(last.index));
    expect(pair.to.disk.folder.isDurable(last.index)).toBe(true);
    expect(pair.to.failure).toBeUndefined();
  };

  it("delivers the file and the state", () => {
    pair.run();

    expectTransferred();
    expect(pair.to.kinds()).toEqual(["fetch-begun", "fetch-done"]);
  });

  it.each(["from", "to"] as const)("reports the failure of any file operation on the %s side", (side) => {
    for (let at = 0, isInjected = true; isInjected; at++) {
      pair = new Pair();
      const { failing } = pair[side].disk;
      failing.remaining = at;

      // The first transfer is dropped after one part, and the second resumes it.
      pair.change = (part) =>
        part.offset === 0 ? { ...part, bytes: part.bytes.subarray(0, 100) } : { ...part, total: 0 };
      pair.run(5);
      pair.change = (part) => part;
      pair.run();
      pair[side].snapshots.recordBoundary(0);
      while (pair.pass());

      isInjected = failing.remaining < 0;
      expect(pair[side].failure, `operation ${at}`).toBe(isInjected ? failing.error : undefined);
    }
    expect(pair.to.kinds()).toContain("fetch-dropped");
    expectTransferred();
  });

  it("completes over a link that drops and duplicates messages", () => {
    for (const seed of testSeeds(15)) {
      pair = new Pair();
      const random = createPrng(seed);
      pair.lose = () => random.chance(0.4);
      pair.isDoubled = random.chance(0.5);
      pair.run(400);
      expectTransferred();
    }
  });

  it("notifies the Raft core only once the whole file is durable", () => {
    pair.to.snapshots.offer("n1@1", last);
    let wasDurable = false;
    for (let i = 0; i < 1_000 && pair.to.fetched.length === 0; i++) {
      wasDurable = pair.to.disk.folder.isDurable(last.index);
      pair.pass();
      if (i % 10 === 9) pair.to.snapshots.tick();
    }
    expect(wasDurable || pair.to.disk.folder.isDurable(last.index)).toBe(true);
    expectTransferred();
  });

  it("resumes after a restart and detects writes torn by a crash", () => {
    const seen = new Set<string>();
    const whole = pair.from.disk.folder.whole(last.index)?.length ?? 0;
    for (const seed of testSeeds(30)) {
      pair = new Pair();
      const random = createPrng(seed);
      // Use small parts, so that a transfer can be partly complete.
      pair.change = (part) => ({ ...part, bytes: part.bytes.slice(0, 1_500) });
      for (let life = 0; life < 3 && pair.to.fetched.length === 0; life++) {
        // Make it likely that the crash happens after all bytes are received but before the file is
        // finalized.
        const bytes = random.pick([random.between(1, whole), whole]);
        while (pair.to.disk.folder.fetchedBytes < bytes && pair.to.fetched.length === 0) {
          pair.to.snapshots.offer("n1@1", last);
          pair.pass();
          pair.to.snapshots.tick();
        }
        if (pair.to.fetched.length > 0) break;
        pair.to.disk.folder.crash(random);
        pair.to.restart();
      }
      pair.run();
      expectTransferred();
      for (const event of pair.to.events) {
        if (event.kind === "fetch-begun" && event.have > 0) seen.add("resumed");
        if (event.kind === "fetch-dropped") seen.add(event.why.split(":")[0] as string);
      }
    }
    expect([...seen].sort()).toMatchInlineSnapshot(`
      [
        "resumed",
        "the data from an earlier transfer is corrupt",
        "the received data is corrupt",
      ]
    `);
  });

  it("discards corrupt data and starts over", () => {
    let damaged = 0;
    pair.change = (part) => {
      if (part.bytes.length === 0 || damaged++ > 0) return part;
      const bytes = part.bytes.slice();
      bytes[100] = (bytes[100] as number) ^ 1;
      return { ...part, bytes };
    };
    pair.run();

    expectTransferred();
    expect(pair.to.kinds()).toEqual(["fetch-begun", "fetch-dropped", "fetch-begun", "fetch-done"]);
  });

  it("never completes if the source is corrupt, but does not stop the node", () => {
    pair.from.disk.damage(last.index);
    pair.run(50);

    expect(pair.to.fetched).toEqual([]);
    expect(pair.to.failure).toBeUndefined();
    expect(pair.to.disk.folder.fetchedBytes).toBe(0);
  });

  it("is abandoned until the next offer if the sender no longer has the snapshot", () => {
    pair.from.disk.folder.wipe();
    pair.run(3);

    expect(pair.to.kinds().slice(0, 2)).toEqual(["fetch-begun", "fetch-dropped"]);
    expect(pair.to.fetched).toEqual([]);
  });

  it("switches to a different snapshot when one is offered", () => {
    pair.lose = () => true;
    pair.to.snapshots.offer("n1@1", boundaryAt(100));
    for (let i = 0; i < 10; i++) pair.pass();
    pair.lose = () => false;
    pair.run();

    expectTransferred();
    expect(pair.to.kinds()).toEqual(["fetch-begun", "fetch-dropped", "fetch-begun", "fetch-done"]);
  });

  it("is abandoned when offers stop, but the bytes received so far are kept", () => {
    pair.change = (part) => ({ ...part, bytes: part.bytes.slice(0, 1_500) });
    pair.to.snapshots.offer("n1@1", last);
    for (let i = 0; i < 12; i++) pair.pass();
    pair.lose = () => true;
    for (let i = 0; i < 100; i++) {
      pair.to.snapshots.tick();
      while (pair.pass());
    }

    expect(pair.to.kinds()).toEqual(["fetch-begun", "fetch-dropped"]);
    expect(pair.to.disk.folder.fetchedBytes).toBeGreaterThan(0);
    expect(pair.to.sent).toEqual([]);
  });

  it("ignores the offer of a different snapshot during file I/O", () => {
    pair.to.snapshots.offer("n1@1", last);
    pair.to.snapshots.offer("n1@1", boundaryAt(100));
    while (pair.pass());

    expectTransferred();
  });

  it("stops the node if the snapshot requires a newer release", () => {
    pair.change = (part) => ({ ...part, bytes: newerSnapshotAt(last.index) });

    expect(() => pair.run()).toThrow(NewerVersionError);
    expect(pair.to.disk.folder.fetchedBytes).toBe(0);
  });

  describe("that resumes from the bytes that a newer release kept", () => {
    beforeEach(() => {
      const bytes = newerSnapshotAt(last.index);
      pair.to.disk
        .open()
        .create(last.index, "fetched", (_error, file) => file?.append(bytes, () => undefined));
      pair.to.disk.settle();
    });

    it("stops the node", () => {
      expect(() => pair.run()).toThrow(NewerVersionError);
    });

    it("reports a failure to read them", () => {
      pair.to.disk.failing.remaining = 1;
      pair.run(1);

      expect(pair.to.failure).toBe(pair.to.disk.failing.error);
    });
  });

  it("stops the node if the local disk fails", () => {
    pair.to.disk.error = new Error("ENOSPC");
    pair.run(5);

    expect(pair.to.failure).toBe(pair.to.disk.error);
    expect(pair.to.fetched).toEqual([]);
  });

  it("tolerates requests for nonexistent data and ignores unsolicited parts", () => {
    const { from, to } = pair;
    from.snapshots.handleRequest("n2@1", { kind: "snapshot-request", index: last.index, offset: 1e9 });
    from.snapshots.handleRequest("n2@1", { kind: "snapshot-request", index: 5, offset: 0 });
    from.disk.settle();
    const total = from.disk.folder.whole(last.index)?.length ?? 0;
    expect(from.sent).toMatchObject([{ total, bytes: new Uint8Array(0) }, { total: 0 }]);

    for (const message of from.sent) if (message.kind === "snapshot-part") to.snapshots.handlePart(message);
    const stray = { kind: "snapshot-part", index: 7, offset: 0, total: 5, bytes: new Uint8Array(5) } as const;
    to.snapshots.handlePart(stray);
    pair.run();
    expectTransferred();
    to.snapshots.handlePart({ ...stray, index: last.index });
    expect(to.failure).toBeUndefined();
  });
});

describe("a node", () => {
  /** Applies `count` entries that leave the state small, unless the session has a long label. */
  function run(count: number, label = "", startLogBytes = 0) {
    const disk = new Disk();
    const limits = { smallStateWeight: 2, interimSnapshotBytes: 1_000, snapshotEveryBytes: 8_000 };
    const fixture = new DriverFixture({ snapshotFiles: disk.open(), startLogBytes, ...limits }).lead();
    const session = { sessionId: "s", sessionRef: "0".repeat(16), ttlMs: 60_000, lockDelayMs: 0 };
    fixture.propose({ kind: "open-session", ...session, label, metadata: [["key", label]] });
    for (let i = 0; i < count; i++) {
      fixture.propose({ kind: "advance-time" });
      fixture.settle();
      // The state changes while a snapshot is written.
      disk.step();
    }
    disk.settle();
    return { disk, fixture, compactions: fixture.traced.filter((event) => event.kind === "compact") };
  }

  it("snapshots a small state often, but keeps as much log as for a large one", () => {
    const [small, large] = [run(1_000).compactions, run(1_000, "x".repeat(250)).compactions];

    expect(small.length).toBeGreaterThan(5 * large.length);
    const keptBy = (events: typeof small) =>
      Math.min(
        ...events.filter(({ boundary }) => boundary > 0).map(({ snapshot, boundary }) => snapshot - boundary),
      );
    expect(keptBy(small) / keptBy(large)).toBeGreaterThan(0.8);
    expect(keptBy(small) / keptBy(large)).toBeLessThan(1.25);
  });

  it("counts its first interim snapshot as a regular one if it starts with a long log", () => {
    const firstCompaction = (startLogBytes: number) =>
      run(1_000, "", startLogBytes).compactions.findIndex(({ boundary }) => boundary > 0);

    expect(firstCompaction(16_000)).toBeGreaterThan(0);
    expect(firstCompaction(16_000)).toBeLessThan(firstCompaction(15_000));
  });

  it("stops instead of compacting its log if a snapshot from memory cannot be loaded", () => {
    const { disk, fixture } = run(1);
    (fixture.node.staleView().state as MachineState).acknowledged.add("no such claim");

    fixture.node.snapshot(() => undefined);
    disk.settle();

    expect(fixture.failure?.message).toContain("no longer readable");
    expect(fixture.traced.filter(({ kind }) => kind === "compact")).toEqual([]);
  });

  it("writes the same bytes from memory as a replay of its log does", () => {
    const { disk, fixture, compactions } = run(100);
    const log = fixture.applied.map(({ entry }) => entry);
    const { index, term, time, chain } = log[(compactions.at(-1)?.snapshot ?? 0) - 1] as Entry;
    const other = new Disk();

    const header = { ...scope, configuration, last: { index, term, time, chain } };
    makeSnapshot(
      other.open(),
      { base: 0, header },
      (_, take) => take(log),
      () => undefined,
    );
    other.settle();

    expectSame(disk.folder.whole(index), other.folder.whole(index));
  });
});

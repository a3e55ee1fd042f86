import { spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { crc32 } from "../../../src/base/hash.ts";
import type { Identity } from "../../../src/base/identity.ts";
import { createAnchorFile, openAnchorFile } from "../../../src/server/storage/anchor.ts";
import {
  initDataDirectory,
  type NewDirectory,
  openDataDirectory,
  rejectionFileName,
} from "../../../src/server/storage/data-directory.ts";
import { type DataDirectoryCode, DataDirectoryError } from "../../../src/server/storage/failure.ts";
import { foldersFrom } from "../../../src/server/storage/files.ts";
import { encodeIdentity, readIdentity, writeIdentity } from "../../../src/server/storage/identity.ts";
import { entryKey } from "../../../src/server/storage/records.ts";
import { openSnapshotFiles } from "../../../src/server/storage/snapshot-files.ts";
import { openDatabase } from "../../../src/server/storage/store-check.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import {
  bootstrapAt,
  bootstrapParamsOf,
  clusterId,
  entriesAfter,
  expected,
  hardState,
  mustWrite,
  plain,
  reopenAt,
  withFormat,
} from "./log-builder.ts";

let temporary: TemporaryDirectory;
let path: string;

beforeEach(() => {
  temporary = temporaryDirectory();
  path = join(temporary.path, "data");
});

afterEach(() => temporary.remove());

async function openNew(): Promise<NewDirectory> {
  const opened = await openDataDirectory({ path, expect: expected });
  if (opened.kind !== "new") throw new Error("expected a new directory");
  return opened;
}

async function expectRejection(
  code: DataDirectoryCode,
  options: { readonly exitCode: number; readonly text?: RegExp; readonly expect?: typeof expected },
): Promise<void> {
  const error: unknown = await openDataDirectory({ path, expect: options.expect ?? expected }).then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(DataDirectoryError);
  if (!(error instanceof DataDirectoryError)) return;
  expect({ code: error.code, exitCode: error.exitCode }).toEqual({ code, exitCode: options.exitCode });
  expect(error.message).toContain(path);
  if (options.text !== undefined) expect(error.message).toMatch(options.text);
}

/** Creates and closes a bootstrapped directory with some history. */
async function withHistory(): Promise<void> {
  const { storage } = await bootstrapAt(path);
  await mustWrite(storage, {
    hardState: hardState(1, "n1@a"),
    entries: entriesAfter(undefined, { count: 4, term: 1 }),
  });
  await mustWrite(storage, { hardState: hardState(2, "n2@b") });
  await storage.close();
}

describe("initializing a data directory", () => {
  test("creates the directory and its parents, and the directory then opens in the `new` state", async () => {
    path = join(path, "deep", "er");
    const identity = initDataDirectory({ path, ...expected });

    const opened = await openNew();

    expect(opened.identity).toEqual(identity);
    expect(identity).toMatchObject({ ...expected, format: 1, state: "new" });
    expect(identity.incarnation).toMatch(/^[0-9a-f]{32}$/);
    await opened.close();
  });

  test("accepts an existing empty directory and generates a unique incarnation", () => {
    const incarnations = [1, 2, 3].map((n) => {
      mkdirSync(`${path}${n}`);
      return initDataDirectory({ path: `${path}${n}`, ...expected }).incarnation;
    });

    expect(new Set(incarnations).size).toBe(3);
  });

  test("makes the data inaccessible to other users, even in an existing directory", async () => {
    const umask = process.umask(0o022);
    mkdirSync(path);
    initDataDirectory({ path, ...expected });
    const { storage, snapshotsPath } = await (await openNew()).bind(
      bootstrapParamsOf(readIdentity(path) as Identity),
    );
    await openSnapshotFiles(snapshotsPath).close();
    await storage.close();
    const modes = ["", "store", "snapshots"].map((name) => statSync(join(path, name)).mode & 0o777);
    expect(modes).toEqual([0o700, 0o700, 0o700]);

    chmodSync(join(path, "store"), 0o755);
    await (await reopenAt(path)).close();

    expect(statSync(join(path, "store")).mode & 0o777).toBe(0o750);
    process.umask(umask);
  });

  test("does not modify a directory that it rejects", () => {
    mkdirSync(path, { mode: 0o755 });
    chmodSync(path, 0o755);
    writeFileSync(join(path, "photo"), "");

    expect(() => initDataDirectory({ path, ...expected })).toThrow(/is not empty/);

    expect(statSync(path).mode & 0o777).toBe(0o755);
  });

  test("syncs the parent of each directory that it creates", () => {
    expect(foldersFrom("/a/b", "/a/b/c/d")).toEqual(["/a/b/c/d", "/a/b/c", "/a/b"]);
    expect(foldersFrom("/a/b/c/d", "/a/b/c/d")).toEqual(["/a/b/c/d"]);
  });

  test("rejects a directory that is already initialized", () => {
    const first = initDataDirectory({ path, ...expected });

    expect(() => initDataDirectory({ path, ...expected })).toThrow(
      expect.objectContaining({ code: "not-empty", exitCode: 73 }),
    );

    expect(readIdentity(path)).toEqual(first);
  });

  test("rejects a path that is a file or has a file as one of its parents", () => {
    writeFileSync(path, "");

    for (const target of [path, join(path, "below")]) {
      expect(() => initDataDirectory({ path: target, ...expected })).toThrow(
        expect.objectContaining({ code: "unusable", exitCode: 73 }),
      );
    }
  });
});

describe("bootstrapping a data directory", () => {
  test("binds the directory to the cluster permanently and starts at step 1", async () => {
    initDataDirectory({ path, ...expected });
    const opened = await openNew();
    const founded = await opened.bind(bootstrapParamsOf(opened.identity));

    expect(founded.storage.step).toBe(1);
    expect(founded.identity).toEqual({
      ...opened.identity,
      state: "founded",
      ...bootstrapParamsOf(opened.identity),
    });
    await founded.storage.close();
    const again = await openDataDirectory({ path, expect: expected });
    expect(again).toMatchObject({ kind: "founded", identity: founded.identity });
    if (again.kind === "founded") await again.storage.close();
  });

  test("starts over after a crash before the identity was written", async () => {
    initDataDirectory({ path, ...expected });
    const opened = await openNew();
    const { storage } = await opened.bind(bootstrapParamsOf(opened.identity));
    await mustWrite(storage, {
      hardState: hardState(9, "n3@c"),
      entries: entriesAfter(undefined, { count: 3, term: 9 }),
    });
    await storage.close();
    writeIdentity(path, opened.identity);

    const again = await openNew();
    const founded = await again.bind({ ...bootstrapParamsOf(again.identity), clusterId: "another" });
    await founded.storage.close();
    const final = await reopenAt(path);

    expect(final.restored).toMatchObject({ hardState: { currentTerm: 0 }, entries: [], step: 1 });
    expect(final.logBytes).toBe(0);
    await final.close();
  });

  test("overwrites a corrupt store in a new directory, which has acknowledged nothing yet", async () => {
    const identity = initDataDirectory({ path, ...expected });
    mkdirSync(join(path, "store"));
    writeFileSync(join(path, "store", "CURRENT"), "rubble");
    writeFileSync(join(path, "anchor"), "rubble");

    const opened = await openNew();
    const founded = await opened.bind(bootstrapParamsOf(identity));

    expect(founded.storage.step).toBe(1);
    await founded.storage.close();
    await (await reopenAt(path)).close();
  });

  test("throws if the initial member list does not include this node's incarnation", async () => {
    initDataDirectory({ path, ...expected });
    const opened = await openNew();

    const founding = { clusterId, founders: { n1: "9".repeat(32) }, since: 0 };

    await expect(opened.bind(founding)).rejects.toThrowErrorMatchingInlineSnapshot(
      `[InvariantError: exactly the initial members are in the roster {"founders":{"n1":"99999999999999999999999999999999"},"since":0}]`,
    );
  });
});

describe("a joining data directory", () => {
  const founders = { n1: "8".repeat(32), n2: "2".repeat(32) };

  test("binds to an existing cluster as of the configuration that added the node", async () => {
    const { state } = initDataDirectory({ path, ...expected, joins: true });
    const opened = await openNew();
    const bound = await opened.bind({ clusterId, founders, since: 12 });

    expect(state).toBe("joining");
    expect(bound.identity).toMatchObject({ state: "joined", clusterId, founders, since: 12 });
    await bound.storage.close();
    const again = await openDataDirectory({ path, expect: expected });
    expect(again).toMatchObject({ kind: "founded", identity: bound.identity });
    if (again.kind === "founded") await again.storage.close();
  });

  test("cannot be bound as an initial member", async () => {
    const { incarnation } = initDataDirectory({ path, ...expected, joins: true });
    const opened = await openNew();
    const own = { clusterId, founders: { ...founders, n1: incarnation } };

    await expect(opened.bind({ ...own, since: 0 })).rejects.toThrowErrorMatchingInlineSnapshot(
      `[InvariantError: a joining node does not bootstrap a cluster {"state":"joining"}]`,
    );
    await expect((await openNew()).bind({ ...own, since: 3 })).rejects.toThrow("exactly the initial members");
  });

  test("fails to open with exit code 72 once it is marked as removed", async () => {
    initDataDirectory({ path, ...expected, joins: true });
    const bound = await (await openNew()).bind({ clusterId, founders, since: 12 });
    bound.markRemoved();
    await bound.storage.close();

    await expectRejection("removed", { exitCode: 72, text: /holdfast init --join/ });
    expect(readIdentity(path)).toEqual({ ...bound.identity, state: "removed" });
  });
});

describe("a data directory initialized from a backup", () => {
  const last = { index: 70, term: 4, time: 9_000, chain: 77 };
  const sha256 = "ab".repeat(32);
  const backup = () => ({ content: Buffer.from("the bytes of a backup"), sha256 });

  test("keeps a copy of the backup until it is bound, then starts its log after the backup", async () => {
    const created = initDataDirectory({ path, ...expected, backup: backup() });
    const opened = await openNew();
    expect(opened.identity).toEqual({ ...created, state: "new", seed: sha256 });
    expect(readFileSync(opened.backupPath, "utf8")).toBe("the bytes of a backup");
    expect(statSync(opened.backupPath).mode & 0o777).toBe(0o600);
    const bound = await opened.bind(bootstrapParamsOf(opened.identity), last);
    const { storage, identity } = bound;
    expect(storage.restored).toMatchObject({ boundary: last, snapshot: last, entries: [], step: 1 });
    await storage.close();

    const again = await reopenAt(path);
    expect(identity).not.toHaveProperty("seed");
    expect(again.restored).toMatchObject({ boundary: last, snapshot: last, entries: [] });
    expect(again.restored.hardState).toEqual({ currentTerm: 4, votedFor: undefined });
    expect(existsSync(opened.backupPath)).toBe(false);
    await again.close();
  });

  test("must be bound at the backup's log position, and a directory without a backup must not be", async () => {
    initDataDirectory({ path, ...expected, backup: backup() });
    const opened = await openNew();
    await expect(opened.bind(bootstrapParamsOf(opened.identity))).rejects.toThrowErrorMatchingInlineSnapshot(
      `[InvariantError: the log starts after a snapshot exactly when there is a backup]`,
    );
    const other = join(temporary.path, "other");
    initDataDirectory({ path: other, ...expected });
    const fresh = await openDataDirectory({ path: other, expect: expected });
    if (fresh.kind !== "new") throw new Error("new");
    await expect(
      fresh.bind(bootstrapParamsOf(fresh.identity), last),
    ).rejects.toThrowErrorMatchingInlineSnapshot(
      `[InvariantError: the log starts after a snapshot exactly when there is a backup]`,
    );
  });
});

describe("opening an unusable data directory", () => {
  test("fails if the path does not exist", async () => {
    await expectRejection("missing", { exitCode: 73, text: /holdfast init/ });
  });

  test("fails if the directory is empty, and does not initialize it", async () => {
    mkdirSync(path);

    await expectRejection("missing", { exitCode: 73, text: /unmounted/ });

    expect(readdirSync(path)).toEqual([]);
  });

  test("fails if the path is a regular file", async () => {
    writeFileSync(path, "");

    await expectRejection("unusable", { exitCode: 73 });
  });

  test("fails if it belongs to another node", async () => {
    await withHistory();

    await expectRejection("wrong-node", { exitCode: 78, expect: { ...expected, name: "n2" } });
  });

  test("fails if it belongs to another cluster", async () => {
    await withHistory();

    await expectRejection("wrong-cluster", { exitCode: 78, expect: { ...expected, clusterName: "prod" } });
  });

  test("fails if this process already has it open, whether new or bootstrapped", async () => {
    initDataDirectory({ path, ...expected });
    const opened = await openNew();
    await expectRejection("in-use", { exitCode: 73 });
    const { storage } = await opened.bind(bootstrapParamsOf(opened.identity));

    await expectRejection("in-use", { exitCode: 73 });

    await mustWrite(storage, { hardState: hardState(1) });
    await storage.close();
    const again = await reopenAt(path);
    expect(again.restored.hardState.currentTerm).toBe(1);
    await again.close();
  });

  test("fails if another process has it open", async () => {
    const { storage } = await bootstrapAt(path);
    const script = `
      import { openDataDirectory } from ${JSON.stringify(join(process.cwd(), "dist/server/storage/data-directory.js"))};
      const options = ${JSON.stringify({ path, expect: expected })};
      await openDataDirectory(options).catch((error) => console.log(error.code, error.exitCode));`;

    const child = spawnSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" });

    expect(child.stdout).toBe("in-use 73\n");
    await storage.close();
  });

  test("fails if the identity has a newer format", async () => {
    await withHistory();
    const identity = readIdentity(path) as Identity;
    writeFileSync(join(path, "identity.json"), withFormat(encodeIdentity(identity), 3));

    await expectRejection("newer-format", { exitCode: 78 });
  });

  test("fails if an entry has a newer format, but does not mark the directory as damaged", async () => {
    await withHistory();
    const db = await openDatabase(join(path, "store"), false);
    const bytes = (await db.get(entryKey(4)))?.slice() as Uint8Array;
    bytes[0] = 2;
    new DataView(bytes.buffer).setUint32(bytes.length - 4, crc32(bytes, 0, bytes.length - 4), true);
    await db.put(entryKey(4), bytes);
    await db.close();

    await expectRejection("newer-format", {
      exitCode: 78,
      text: /unknown entry format 2, expected 1/,
    });

    expect(existsSync(join(path, rejectionFileName))).toBe(false);
  });

  test("fails if the identity file is missing or corrupt", async () => {
    await withHistory();
    writeFileSync(join(path, "identity.json"), "{}");
    await expectRejection("damaged", { exitCode: 70 });

    rmSync(join(path, "identity.json"));

    await expectRejection("damaged", { exitCode: 70, text: /identity\.json is missing/ });
  });

  test.each(["anchor", "store"])("fails if its %s is missing after bootstrap", async (part) => {
    await withHistory();
    rmSync(join(path, part), { recursive: true });

    await expectRejection("lost", { exitCode: 70, text: /Never just delete/ });
  });

  test("fails if its store is empty after bootstrap", async () => {
    await withHistory();
    rmSync(join(path, "store"), { recursive: true });
    mkdirSync(join(path, "store"));

    await expectRejection("lost", { exitCode: 70 });
  });

  test("fails if the store is older than the anchor, even after the anchor is deleted", async () => {
    await withHistory();
    cpSync(join(path, "store"), join(temporary.path, "old"), { recursive: true });
    const storage = await reopenAt(path);
    await mustWrite(storage, {
      entries: entriesAfter(storage.restored.entries.at(-1), { count: 1, term: 2 }),
    });
    await storage.close();
    rmSync(join(path, "store"), { recursive: true });
    cpSync(join(temporary.path, "old"), join(path, "store"), { recursive: true });

    await expectRejection("lost", { exitCode: 70, text: /step 3, but step 4 was acknowledged/ });
    rmSync(join(path, "anchor"));
    await expectRejection("lost", { exitCode: 70, text: /failed validation during an earlier startup/ });

    expect(readFileSync(join(path, rejectionFileName), "utf8")).toContain("step 4");
  });

  test("fails if the anchor has a newer term or vote than the store", async () => {
    await withHistory();
    const opened = openAnchorFile(join(path, "anchor"));
    opened.close();
    const { state } = opened;
    const newer = [{ term: 3, vote: undefined }, { vote: "n3@c" }];

    for (const change of newer) {
      createAnchorFile(join(path, "anchor"), { ...state, ...change });
      await expectRejection("lost", { exitCode: 70, text: /with vote/ });
      rmSync(join(path, rejectionFileName));
    }
  });

  test("fails if the store or anchor was copied from another node", async () => {
    await withHistory();
    const other = join(temporary.path, "other");
    await (await bootstrapAt(other)).storage.close();
    cpSync(path, join(temporary.path, "copy"), { recursive: true });
    rmSync(join(path, "store"), { recursive: true });
    cpSync(join(other, "store"), join(path, "store"), { recursive: true });
    await expectRejection("damaged", { exitCode: 70, text: /another node/ });

    path = join(temporary.path, "copy");
    cpSync(join(other, "anchor"), join(path, "anchor"));

    await expectRejection("damaged", { exitCode: 70, text: /the anchor belongs to/ });
  });
});

describe("opening a data directory", () => {
  test("accepts a store that is ahead of the anchor after a crash, and updates the anchor first", async () => {
    await withHistory();
    cpSync(join(path, "anchor"), join(temporary.path, "anchor"));
    const storage = await reopenAt(path);
    const entries = entriesAfter(storage.restored.entries.at(-1), { count: 2, term: 7 });
    await mustWrite(storage, { hardState: hardState(7, "n2@b"), entries });
    await storage.close();
    cpSync(join(temporary.path, "anchor"), join(path, "anchor"));

    const again = await reopenAt(path);

    expect(plain(again.restored.entries.slice(-2))).toEqual(plain(entries));
    expect(again.step).toBe(4);
    const anchor = openAnchorFile(join(path, "anchor"));
    expect(anchor.state).toMatchObject({ term: 7, vote: "n2@b", step: 4 });
    anchor.close();
    await again.close();
  });

  test("ignores an obsolete write-ahead log left by a power loss, even a corrupt one", async () => {
    await withHistory();
    const store = join(path, "store");
    const isLog = (name: string): boolean => name.endsWith(".log");
    const [old = ""] = readdirSync(store).filter(isLog);
    const bytes = readFileSync(join(store, old));
    const storage = await reopenAt(path);
    await mustWrite(storage, { hardState: hardState(3, "n3@c") });
    await storage.close();
    expect(readdirSync(store).filter(isLog)).not.toContain(old);

    const flipped = Buffer.from(bytes);
    flipped[20] = (flipped[20] as number) ^ 1;
    for (const [i, leftover] of [bytes, bytes.subarray(0, -3), Buffer.alloc(0), flipped].entries()) {
      writeFileSync(join(store, old), leftover);
      const again = await reopenAt(path);
      expect(again.step).toBe(4 + i);
      await mustWrite(again, { hardState: hardState(4 + i, "n3@c") });
      await again.close();
    }
  });

  test("rejects an obsolete write-ahead log in place of the current one", async () => {
    await withHistory();
    const store = join(path, "store");
    const [old = ""] = readdirSync(store).filter((name) => name.endsWith(".log"));
    const bytes = readFileSync(join(store, old));
    await (await reopenAt(path)).close();
    for (const name of readdirSync(store)) if (name.endsWith(".log")) rmSync(join(store, name));
    writeFileSync(join(store, old), bytes);

    await expectRejection("lost", { exitCode: 70, text: /write-ahead log is missing/ });
  });

  test("does not write a storage step, even when repeated", async () => {
    await withHistory();
    for (let i = 0; i < 3; i++) {
      const storage = await reopenAt(path);
      expect(storage.step).toBe(3);
      await storage.close();
    }
  });
});

test("a new directory is rejected if another process binds it while it is being opened", async () => {
  const { identity, storage } = await bootstrapAt(join(temporary.path, "other"));
  await storage.close();
  initDataDirectory({ path, ...expected });

  const opening = openDataDirectory({ path, expect: expected });
  writeIdentity(path, identity);

  await expect(opening).rejects.toMatchObject({ code: "in-use" });
});

// Killing the process cannot show this, because the page cache survives.
test("every step asks LevelDB to sync", async () => {
  const db = await openDatabase(join(temporary.path, "other"), true);
  const write = vi.spyOn(Object.getPrototypeOf(db.batch()), "_write");
  onTestFinished(() => write.mockRestore());
  await db.close();
  const { storage } = await bootstrapAt(path);

  await mustWrite(storage, { hardState: hardState(1) });
  await storage.close();

  expect(new Set(write.mock.calls.map(([options]) => (options as { sync: boolean }).sync))).toEqual(
    new Set([true]),
  );
});

test("a file in place of the directory is reported in plain words", async () => {
  writeFileSync(path, "");

  await expectRejection("unusable", { exitCode: 73, text: /data is not a directory/ });
});

test("a store that has lost all its records is reported as lost", async () => {
  await withHistory();
  const db = await openDatabase(join(path, "store"), false);
  await db.clear();
  await db.close();

  await expectRejection("lost", { exitCode: 70, text: /the store is empty/ });
});

test("an anchor that has an older term than the store at the same step is reported as damage", async () => {
  await withHistory();
  const anchor = openAnchorFile(join(path, "anchor"));
  anchor.close();
  createAnchorFile(join(path, "anchor"), { ...anchor.state, term: 0 }).close();

  await expectRejection("damaged", { exitCode: 70, text: /disagree about the term/ });
});

test.each([
  ["another magic number", 0],
  ["a name that extends past its end", 40],
])("an anchor slot with %s is invalid despite its checksum", async (_what, offset) => {
  await withHistory();
  const slot = readFileSync(join(path, "anchor")).subarray(0, 512);
  slot.writeUInt16LE(500, offset);
  slot.writeUInt32LE(crc32(slot, 0, 508), 508);
  writeFileSync(join(path, "anchor"), slot);

  await expectRejection("damaged", { exitCode: 70, text: /neither slot/ });
});

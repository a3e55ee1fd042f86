/** Tests durable steps on a real LevelDB that the test inspects, damages or makes fail while it is in use. */
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { encodeAnchor, openAnchor } from "../../../src/server/storage/anchor-slots.ts";
import type { DurableStep, RaftStorage } from "../../../src/server/storage/contract.ts";
import { createLevelStorage } from "../../../src/server/storage/level-storage.ts";
import { entryKey } from "../../../src/server/storage/records.ts";
import { openDatabase, readStore, type StoreDatabase } from "../../../src/server/storage/store-check.ts";
import type { ReadOptions } from "../../../src/server/storage/store-reader.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { boundaryOf, entriesAfter, hardState, mustWrite, writeStep } from "./log-builder.ts";

const log = entriesAfter(undefined, { count: 30, term: 1 });
const nextStep = { entries: entriesAfter(log.at(-1), { count: 1, term: 1 }) };
const ioError = new Error("EIO");

let temporary: TemporaryDirectory;
let db: StoreDatabase;
let storage: RaftStorage;
/** The results of the next anchor writes. */
let anchorErrors: Error[];

async function open(options?: ReadOptions): Promise<void> {
  db = await openDatabase(temporary.path, true);
  const content = await readStore(db, options);
  const { head = { hardState: hardState(0), lastIndex: 0, lastTerm: 0, lastChain: 0, step: 1 } } = content;
  const self = { clusterId: "c", memberId: "n1@a" };
  const anchor = openAnchor(encodeAnchor({ ...self, term: 0, vote: undefined, step: head.step }), {
    write: (_bytes, _position, done) => void setImmediate(done, anchorErrors.shift()),
    defer: queueMicrotask,
    close() {},
  });
  storage = createLevelStorage({ ...self, db, anchor, head, content });
}

function compaction(upTo: number, last = upTo): Partial<DurableStep> {
  return {
    snapshot: { boundary: boundaryOf(log[upTo - 1]), last: boundaryOf(log[last - 1]), isInstalled: false },
  };
}

/** Expects that the next step fails with `error`, and does not reach the database. */
async function expectStopped(error: unknown): Promise<void> {
  expect(await writeStep(storage, nextStep)).toBe(error);
  expect(db.getSync(entryKey(31))).toBeUndefined();
}

const readError = () => new Promise<Error | undefined>((resolve) => storage.read(1, 30, Infinity, resolve));

beforeEach(async () => {
  temporary = temporaryDirectory();
  anchorErrors = [];
  await open();
  await mustWrite(storage, { hardState: hardState(1), entries: log });
});

afterEach(async () => {
  await Promise.allSettled([storage.close()]);
  temporary.remove();
});

describe("compacted entries", () => {
  it("that are not deleted yet are found as one range", async () => {
    await mustWrite(storage, compaction(21));

    expect((await readStore(db)).stale).toEqual([{ from: 1, to: 21 }]);
  });

  it("are deleted even if they were not loaded at startup", async () => {
    await mustWrite(storage, compaction(2, 20));
    await storage.close();
    await open({ entriesBefore: 5 });
    expect(storage.restored).toMatchObject({ logStart: 2, boundary: { index: 15 } });

    await mustWrite(storage, compaction(20, 30));
    await mustWrite(storage, nextStep);

    expect(log.find(({ index }) => db.getSync(entryKey(index)) !== undefined)?.index).toBe(21);
  });
});

describe("the storage writes nothing more", () => {
  it.each([
    ["truncation", { truncateFrom: 11 }],
    ["compaction", compaction(10)],
  ])("after a %s at an entry that has been lost", async (_what, step) => {
    await db.del(entryKey(10));

    const error = await writeStep(storage, step);

    expect(error?.message).toContain("entry 10 is missing");
    await expectStopped(error);
  });

  it("after it has read a corrupt entry", async () => {
    await db.put(entryKey(10), Uint8Array.of(1));

    const error = await readError();

    expect(error?.cause).toMatchObject({ name: "DecodeError" });
    await expectStopped(error);
  });

  it("after a failed read", async () => {
    vi.spyOn(db, "values").mockImplementationOnce(() => {
      throw ioError;
    });

    const error = await readError();

    expect(error?.cause).toBe(ioError);
    await expectStopped(error);
  });

  it("after a failed anchor write, which closing reports too", async () => {
    anchorErrors.push(ioError);

    const error = await writeStep(storage, { hardState: hardState(2) });

    expect(error?.cause).toBe(ioError);
    await expectStopped(error);
    await expect(storage.close()).rejects.toBe(ioError);
    expect(db.status).toBe("closed");
  });
});

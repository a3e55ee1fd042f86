/**
 * Tests the `SnapshotFiles` contract, for both the on-disk directory and the simulator's in-memory one. Each
 * `open` call acts as a new process on the same directory.
 */
import { afterEach, describe, expect, it } from "vitest";
import type { FileChunk, SnapshotFiles, UnfinishedFile } from "../../../src/server/storage/contract.ts";

const open: SnapshotFiles[] = [];
afterEach(async () => {
  for (const files of open.splice(0)) await files.close();
});

/** A promise-based wrapper around `SnapshotFiles`. */
export class Files {
  readonly files: SnapshotFiles;

  constructor(files: SnapshotFiles) {
    this.files = files;
    open.push(files);
  }

  list(): Promise<readonly number[]> {
    return new Promise((resolve, reject) =>
      this.files.list((error, indexes) => (error === undefined ? resolve(indexes) : reject(error))),
    );
  }

  keepOnly(from: number, to: number): Promise<void> {
    return settled((done) => this.files.keepOnly(from, to, done));
  }

  read(index: number, offset: number, bytesMax: number): Promise<FileChunk | undefined> {
    return new Promise((resolve, reject) =>
      this.files.read(index, offset, bytesMax, (error, piece) =>
        error === undefined ? resolve(piece) : reject(error),
      ),
    );
  }

  create(index: number, origin: "own" | "fetched"): Promise<UnfinishedFile> {
    return new Promise((resolve, reject) =>
      this.files.create(index, origin, (error, file) => (file === undefined ? reject(error) : resolve(file))),
    );
  }

  async make(index: number, text: string, origin: "own" | "fetched" = "own"): Promise<void> {
    const file = await this.create(index, origin);
    await append(file, text);
    await finish(file);
  }
}

export function settled(run: (done: (error: Error | undefined) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => run((error) => (error === undefined ? resolve() : reject(error))));
}

export function append(file: UnfinishedFile, text: string): Promise<void> {
  return settled((done) => file.append(bytesOf(text), done));
}

export function finish(file: UnfinishedFile): Promise<void> {
  return settled((done) => file.finish(done));
}

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function textOf(piece: FileChunk | undefined): string | undefined {
  return piece === undefined ? undefined : new TextDecoder().decode(piece.bytes);
}

export function snapshotFilesContract(name: string, folder: () => { open(): SnapshotFiles }): void {
  describe(name, () => {
    it("become visible only once they are finished (S9)", async () => {
      const at = folder();
      const files = new Files(at.open());
      const file = await files.create(7, "own");
      await append(file, "one ");
      await append(file, "two");

      expect(file.bytes).toBe(7);
      expect(await files.list()).toEqual([]);
      expect(await files.read(7, 0, 10)).toBeUndefined();

      await finish(file);

      expect(await files.list()).toEqual([7]);
      expect(textOf(await files.read(7, 0, 100))).toBe("one two");
      expect(await new Files(at.open()).list()).toEqual([7]);
    });

    it("are read in ranges that stop at the end of the file and report its total size", async () => {
      const files = new Files(folder().open());
      await files.make(3, "0123456789");

      const pieces = [await files.read(3, 0, 4), await files.read(3, 8, 4), await files.read(3, 10, 4)];

      expect(pieces.map(textOf)).toEqual(["0123", "89", ""]);
      expect(pieces.map((piece) => piece?.total)).toEqual([10, 10, 10]);
      expect(textOf(await files.read(3, 99, 4))).toBe("");
    });

    it("are listed by index and pruned to a given range", async () => {
      const files = new Files(folder().open());
      for (const index of [100, 9, 20, 1_000]) await files.make(index, `of ${index}`);

      expect(await files.list()).toEqual([9, 20, 100, 1_000]);

      await files.keepOnly(20, 100);

      expect(await files.list()).toEqual([20, 100]);
      expect(await files.read(9, 0, 10)).toBeUndefined();
    });

    it("resume a partial transfer of the same snapshot, even after a restart", async () => {
      const at = folder();
      const before = new Files(at.open());
      const file = await before.create(5, "fetched");
      await append(file, "half ");
      await settled((done) => file.abandon("keep", done));

      const after = new Files(at.open());
      const again = await after.create(5, "fetched");

      expect(again.bytes).toBe(5);
      const held = await new Promise<FileChunk | undefined>((resolve) =>
        again.read(0, 100, (_error, piece) => resolve(piece)),
      );
      expect(textOf(held)).toBe("half ");

      await append(again, "whole");
      await finish(again);
      expect(textOf(await after.read(5, 0, 100))).toBe("half whole");
    });

    it("discard a partial transfer on request, or when another snapshot is fetched", async () => {
      const files = new Files(folder().open());
      const first = await files.create(5, "fetched");
      await append(first, "of five");
      await settled((done) => first.abandon("keep", done));
      const second = await files.create(6, "fetched");
      await append(second, "of six");
      await settled((done) => second.abandon("remove", done));

      expect((await files.create(6, "fetched")).bytes).toBe(0);
      expect((await files.create(5, "fetched")).bytes).toBe(0);
    });

    it("start a locally created snapshot from scratch, without affecting a transfer of the same index", async () => {
      const files = new Files(folder().open());
      const fetched = await files.create(4, "fetched");
      await append(fetched, "fetched");
      const torn = await files.create(4, "own");
      await append(torn, "a longer one that was left");
      const own = await files.create(4, "own");
      expect(own.bytes).toBe(0);
      await append(own, "own");
      await finish(own);

      expect(textOf(await files.read(4, 0, 100))).toBe("own");

      await finish(fetched);
      expect(textOf(await files.read(4, 0, 100))).toBe("fetched");
      expect(await files.list()).toEqual([4]);
    });

    it("complete pending writes before a file is abandoned, and apply directory changes in order", async () => {
      const files = new Files(folder().open());
      const file = await files.create(8, "fetched");
      const order: string[] = [];
      const appended = append(file, "x".repeat(100_000)).then(() => order.push("appended"));
      const left = settled((done) => file.abandon("keep", done)).then(() => order.push("left"));
      const next = files.create(8, "fetched");
      await Promise.all([appended, left]);

      expect(order).toEqual(["appended", "left"]);
      expect((await next).bytes).toBe(100_000);
    });

    it("finish removing an abandoned transfer before the same snapshot is fetched again", async () => {
      const files = new Files(folder().open());
      for (let hops = 0; hops < 12; hops++) {
        const first = await files.create(7, "fetched");
        await append(first, "y".repeat(50_000));
        const left = settled((done) => first.abandon("remove", done));
        for (let hop = 0; hop < hops % 4; hop++) await new Promise((resolve) => setImmediate(resolve));
        const second = await files.create(7, "fetched");
        await left;
        expect(second.bytes).toBe(0);
        await append(second, "whole");
        await finish(second);
        expect(textOf(await files.read(7, 0, 100))).toBe("whole");
        await files.keepOnly(8, 8);
      }
    });

    it("never invoke a callback synchronously", async () => {
      const { files } = new Files(folder().open());
      let isInside = true;
      const callbacks = [
        new Promise<void>((resolve) => files.list(() => resolve(expect(isInside).toBe(false)))),
        new Promise<void>((resolve) => files.read(1, 0, 1, () => resolve(expect(isInside).toBe(false)))),
        new Promise<void>((resolve) => files.keepOnly(0, 1, () => resolve(expect(isInside).toBe(false)))),
      ];
      isInside = false;
      await Promise.all(callbacks);
      await files.close();
      await files.close();
    });
  });
}

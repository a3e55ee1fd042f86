import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Level } from "level";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { checkLevelLogs, logNumberOf, scanLevelLog } from "../../../src/server/storage/level-log.ts";
import { shareOf } from "../../support/scale.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";

let temporary: TemporaryDirectory;

beforeEach(() => {
  temporary = temporaryDirectory();
});

afterEach(() => temporary.remove());

/** Returns the write-ahead log that LevelDB writes for batches with values of these sizes. */
async function logOf(sizes: readonly number[]): Promise<Buffer> {
  const path = join(temporary.path, "db");
  const db = new Level<string, Uint8Array>(path, { valueEncoding: "view" });
  let number = 0;
  for (const size of sizes)
    await db.put(`key-${number++}`, new Uint8Array(size).fill(number), { sync: true });
  const name = present(
    readdirSync(path).find((file) => file.endsWith(".log")),
    "log",
  );
  const bytes = readFileSync(join(path, name));
  await db.close();
  return bytes;
}

describe("the LevelDB write-ahead log scan", () => {
  test("counts the batches in a real log, including those that span blocks", async () => {
    const sizes = [10, 40_000, 100, 200_000, 0, 70_000, 5];

    expect(scanLevelLog(await logOf(sizes))).toEqual({ kind: "whole", batches: sizes.length });
  });

  test("reassembles each batch", async () => {
    const kilobytes: number[] = [];

    scanLevelLog(await logOf([70_000, 1_000]), ({ length }) => kilobytes.push(Math.floor(length / 1_000)));

    expect(kilobytes).toEqual([70, 1]);
  });

  test("handles any amount of padding at the end of a block", async () => {
    // The value fills one block except for `left` bytes and the overhead. The overhead is the record header,
    // the batch header, and the operation's tag, key and length fields.
    for (let left = 0; left < 16; left++) {
      const bytes = await logOf([32768 - 7 - 12 - 1 - 1 - 5 - 3 - left, 50, 60]);

      expect(scanLevelLog(bytes)).toEqual({ kind: "whole", batches: 3 });
      temporary.remove();
      mkdirSync(temporary.path);
    }
  });

  test("reports a log that ends inside its last batch as torn at that batch", async () => {
    const bytes = await logOf([10, 20, 40_000]);
    const start = scanLevelLog(bytes.subarray(0, -1));
    expect(start).toMatchObject({ kind: "torn", batches: 2 });
    const at = start.kind === "torn" ? start.at : 0;

    const cuts = Array.from({ length: Math.ceil((bytes.length - at - 1) / 997) }, (_, i) => at + 1 + 997 * i);
    for (const cut of shareOf(cuts, 5)) {
      expect(scanLevelLog(bytes.subarray(0, cut))).toEqual({ kind: "torn", batches: 2, at });
      const zeroed = Buffer.from(bytes).fill(0, cut);
      expect(scanLevelLog(zeroed)).toMatchObject({ kind: "torn", batches: 2 });
    }
    expect(scanLevelLog(bytes.subarray(0, at))).toEqual({ kind: "whole", batches: 2 });
    expect(scanLevelLog(Buffer.concat([bytes, Buffer.alloc(70_000)]))).toMatchObject({
      kind: "torn",
      batches: 3,
    });
  });

  test("treats a last batch whose pages reached the disk out of order as torn", async () => {
    const bytes = await logOf([10, 200_000]);

    const late = Buffer.from(bytes).fill(0, 4096, 36_864);

    expect(scanLevelLog(late)).toMatchObject({ kind: "torn", batches: 1 });
  });

  test("reports corruption anywhere before the last batch as damage", async () => {
    const bytes = await logOf([10, 40_000, 30, 33_000, 8]);
    const end = scanLevelLog(bytes.subarray(0, -1));
    const last = end.kind === "torn" ? end.at : 0;

    for (const at of shareOf(Array.from({ length: Math.ceil(last / 211) }, (_, i) => 211 * i))) {
      const flipped = Buffer.from(bytes);
      flipped[at] = (flipped[at] as number) ^ 0x40;

      expect(scanLevelLog(flipped).kind, `byte ${at}`).toBe("damaged");
    }
  });

  test("treats a torn log as damage if a later log has data, but not if the later log is empty", async () => {
    const bytes = await logOf([10, 20]);
    const path = join(temporary.path, "store");
    mkdirSync(path);
    writeFileSync(join(path, "000003.log"), bytes.subarray(0, -3));
    writeFileSync(join(path, "000005.log"), "");
    expect(checkLevelLogs(path)).toEqual(["000003.log"]);

    writeFileSync(join(path, "000005.log"), bytes);

    expect(() => checkLevelLogs(path)).toThrow(
      /000003.log ends in an unreadable batch, but 000005.log contains later batches/,
    );
  });

  test("reads the live log number from a manifest edit, or returns undefined without a valid one", () => {
    const edit = (...bytes: number[]): number | undefined => logNumberOf(Uint8Array.from(bytes));
    const table = [7, 0, 5, 0x80, 1, 2, 97, 98, 1, 99];

    expect(edit(1, 1, 97, 2, 0x85, 1, 9, 0, 3, 7, 4, 8)).toBe(133);
    expect(edit(...table, 6, 1, 4, 5, 2, 1, 97, 2, 12)).toBe(12);
    expect(edit(...table)).toBeUndefined();
    expect(edit(2, 12, 8, 1)).toBeUndefined();
    expect(edit(2, 12, 1, 9, 97)).toBeUndefined();
    expect(edit(2, 0x85)).toBeUndefined();
  });

  test("orders log files numerically, not lexically", async () => {
    const bytes = await logOf([10, 20]);
    const path = join(temporary.path, "store");
    mkdirSync(path);
    writeFileSync(join(path, "999999.log"), bytes);
    writeFileSync(join(path, "1000000.log"), bytes.subarray(0, -3));

    expect(checkLevelLogs(path)).toEqual(["1000000.log"]);
  });

  test("reports a missing write-ahead log as lost", () => {
    writeFileSync(join(temporary.path, "CURRENT"), "MANIFEST-000002\n");

    expect(() => checkLevelLogs(temporary.path)).toThrow(/write-ahead log is missing/);
  });
});

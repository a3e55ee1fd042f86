/**
 * Tests that an operating system error at startup is not mistaken for corruption. The next startup must still
 * be able to open the data.
 */
import fs, {
  appendFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { constants } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { openDataDirectory, rejectionFileName } from "../../../src/server/storage/data-directory.ts";
import { asDirectoryError, DamageError, rereadOnDamage } from "../../../src/server/storage/failure.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { bootstrapAt, entriesAfter, expected, hardState, mustWrite, reopenAt } from "./log-builder.ts";

let temporary: TemporaryDirectory;
let path: string;

beforeEach(async () => {
  temporary = temporaryDirectory();
  path = join(temporary.path, "data");
  const { storage } = await bootstrapAt(path);
  const entries = entriesAfter(undefined, { count: 4, term: 1 });
  await mustWrite(storage, { hardState: hardState(1), entries });
  await storage.close();
  // Reopening moves the write-ahead log's contents into a table.
  await (await reopenAt(path)).close();
});

afterEach(() => temporary.remove());

/** On Linux, reading the first bytes of this file fails with EIO. */
const unreadable = "/proc/self/mem";

describe.runIf(existsSync(unreadable))("a read error at startup", () => {
  test.each(["identity.json", "anchor", "REFUSED", "store/CURRENT", "store/MANIFEST-", "store/*.log"])(
    "on %s does not mark the directory as damaged",
    async (name) => {
      const [folder = "", pattern = ""] = name.includes("/") ? name.split("/") : ["", name];
      const found = readdirSync(join(path, folder)).find((file) =>
        pattern.startsWith("*") ? file.endsWith(pattern.slice(1)) : file.startsWith(pattern),
      );
      const file = join(path, folder, found ?? pattern);
      if (found !== undefined) renameSync(file, join(temporary.path, "whole"));
      symlinkSync(unreadable, file);

      const opening = openDataDirectory({ path, expect: expected });

      await expect(opening).rejects.toMatchObject({
        code: "unusable",
        exitCode: 73,
        message: expect.stringMatching(/(EIO|Input\/output error)[^]*restart the node/),
      });
      rmSync(file);
      if (found !== undefined) renameSync(join(temporary.path, "whole"), file);
      expect(existsSync(join(path, rejectionFileName))).toBe(false);
      const storage = await reopenAt(path);
      expect(storage.restored.entries).toHaveLength(4);
      await storage.close();
    },
  );
});

test.runIf(existsSync(unreadable))(
  "a read error does not mask the loss of a record that LevelDB dropped during the same startup",
  async () => {
    const store = join(path, "store");
    const [log = "", manifest = ""] = [/\.log$/, /^MANIFEST/].map((name) =>
      readdirSync(store).find((file) => name.test(file)),
    );
    // Append a record from the manifest: its checksum is valid, but it is not a batch.
    const bytes = readFileSync(join(store, manifest));
    appendFileSync(join(store, log), bytes.subarray(0, 7 + bytes.readUInt16LE(4)));
    const anchor = join(path, "anchor");
    renameSync(anchor, join(temporary.path, "whole"));
    symlinkSync(unreadable, anchor);
    const rejection = {
      code: "damaged",
      message: expect.stringMatching(/LevelDB dropped data during recovery/),
    };
    await expect(openDataDirectory({ path, expect: expected })).rejects.toMatchObject(rejection);
    rmSync(anchor);
    renameSync(join(temporary.path, "whole"), anchor);

    await expect(openDataDirectory({ path, expect: expected })).rejects.toMatchObject(rejection);
  },
);

test("an anchor that cannot be written fails the startup, but does not mark the directory as damaged", async () => {
  const error = Object.assign(new Error("ENOSPC"), { code: "ENOSPC", errno: -constants.errno.ENOSPC });
  const write = vi.spyOn(fs, "write").mockImplementation((...args: unknown[]) => {
    setImmediate(args.at(-1) as (error: Error) => void, error);
  });
  syncBuiltinESMExports();

  const opening = reopenAt(path).finally(() => {
    write.mockRestore();
    syncBuiltinESMExports();
  });

  await expect(opening).rejects.toMatchObject({ code: "unusable", cause: error });
  const storage = await reopenAt(path);
  expect(storage.restored.entries).toHaveLength(4);
  await storage.close();
});

describe("storage error classification", () => {
  /** Builds the error that Node.js produces for an errno that has no symbolic name. */
  const systemError = (errno: number): Error =>
    Object.assign(new Error(`Unknown system error -${errno}: Unknown system error -${errno}, read`), {
      errno: -errno,
      code: `Unknown system error -${errno}`,
    });
  /** Builds an error as LevelDB reports it on open. */
  const levelError = (code: string, text: string): Error => {
    const cause = Object.assign(new Error(text), { code });
    return Object.assign(new Error("Database failed to open", { cause }), {
      code: "LEVEL_DATABASE_NOT_OPEN",
    });
  };

  test("reports every errno by name and treats the directory as unusable, not damaged", () => {
    for (const [name, errno] of Object.entries(constants.errno)) {
      const error = asDirectoryError("data", systemError(errno));

      expect(error.code, name).toBe("unusable");
      const named = error.message.match(/: (E[A-Z0-9]+):/)?.[1] as keyof typeof constants.errno;
      expect(constants.errno[named], name).toBe(errno);
    }
  });

  test.each(["Stale file handle", "Connection timed out", "Structure needs cleaning", "Disk quota exceeded"])(
    "classifies the directory as unusable, not damaged, after a LevelDB I/O error: %s",
    (text) => {
      const error = levelError("LEVEL_IO_ERROR", `IO error: data/store/000005.ldb: ${text}`);

      expect(asDirectoryError("data", error)).toMatchObject({ code: "unusable", exitCode: 73 });
    },
  );

  test.each([
    ["Resource temporarily unavailable", "in-use"],
    ["Permission denied", "in-use"],
    ["already held by process", "in-use"],
    ["No locks available", "unusable"],
    ["Function not implemented", "unusable"],
    ["Input/output error", "unusable"],
    ["Invalid argument", "unusable"],
  ])("reports in-use only if the lock error shows that another process holds the lock: %s", (text, code) => {
    const error = levelError("LEVEL_LOCKED", `IO error: lock data/store/LOCK: ${text}`);

    expect(asDirectoryError("data", error)).toMatchObject({ code, exitCode: 73 });
  });

  test.each([
    ["LEVEL_CORRUPTION", "Corruption: CURRENT file does not end with newline"],
    ["LEVEL_IO_ERROR", "IO error: data/store/000005.ldb: No such file or directory"],
    ["LEVEL_IO_ERROR", "IO error: data/store/000005.ldb: Invalid argument"],
  ])("treats corrupt or missing LevelDB files as damaged: %s %s", (code, text) => {
    expect(asDirectoryError("data", levelError(code, text))).toMatchObject({ code: "damaged", exitCode: 70 });
  });
});

describe("rereading after damage is detected", () => {
  /**
   * Runs `rereadOnDamage` on reads that yield `outcomes` in order. Returns the result and the number of
   * unused outcomes.
   */
  async function readOf(...outcomes: readonly (Error | string)[]): Promise<readonly [unknown, number]> {
    const left = [...outcomes];
    const read = async (): Promise<string> => {
      const outcome = left.shift() ?? "read too often";
      if (outcome instanceof Error) throw outcome;
      return outcome;
    };
    return [await rereadOnDamage(read).catch((error: unknown) => error), left.length];
  }

  test("reports damage only if a second read confirms it, and does not retry a system error", async () => {
    const [first, second] = [new DamageError("first"), new DamageError("second")];
    const systemFailure = Object.assign(new Error("EIO"), { errno: -5 });

    expect(await readOf(first, "whole")).toEqual(["whole", 0]);
    expect(await readOf(first, second, "whole")).toEqual([second, 1]);
    expect(await readOf(systemFailure, "whole")).toEqual([systemFailure, 1]);
  });
});

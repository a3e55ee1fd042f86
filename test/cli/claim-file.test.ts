import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import {
  ClaimFile,
  readClaimFile,
  type SavedClaim,
  writeTemporaryClaimFile,
} from "../../src/cli/claim-file.ts";
import { CliError } from "../../src/cli/exit-codes.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

let temporary: ReturnType<typeof temporaryDirectory>;
let path: string;

beforeEach(() => {
  temporary = temporaryDirectory();
  path = join(temporary.path, "claim");
});

afterEach(() => temporary.remove());

const record: SavedClaim = {
  lock: "a/b",
  claimId: "3f9a_1",
  sessionId: "0123456789abcdef",
  ownSession: true,
  endpoints: ["http://127.0.0.1:7400"],
};

function exitCodeOf(work: () => unknown): number | undefined {
  try {
    work();
    return undefined;
  } catch (error) {
    if (error instanceof CliError) return error.failure.exitCode;
    throw error;
  }
}

test("a claim file round-trips its record and is readable only by its owner", () => {
  const file = new ClaimFile(path);
  file.write(record);
  file.write({ ...record, fence: 7 });

  expect(readClaimFile(path)).toMatchObject({ ...record, fence: 7 });
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(readdirSync(temporary.path)).toEqual(["claim"]);
  file.remove();
  file.remove();
  expect(existsSync(path)).toBe(false);
});

test("an existing claim file is never overwritten, since it may be the only record of a held claim", () => {
  new ClaimFile(path).write(record);
  const other = new ClaimFile(path);

  expect(exitCodeOf(() => other.write({ ...record, lock: "other" }))).toBe(73);
  other.remove();

  expect(readClaimFile(path).lock).toBe("a/b");
});

test("the exit code is 73 for an unwritable or unreadable claim file, and 64 for a malformed one", () => {
  expect(exitCodeOf(() => new ClaimFile(join(temporary.path, "no", "claim")).write(record))).toBe(73);
  expect(exitCodeOf(() => readClaimFile(path))).toBe(73);
  mkdirSync(join(temporary.path, "directory"));
  expect(exitCodeOf(() => readClaimFile(join(temporary.path, "directory")))).toBe(73);
  for (const text of [
    "",
    "{}",
    "[]",
    "null",
    '{"lock":"a","claimId":"../x","sessionId":"0123456789abcdef"}',
  ]) {
    writeFileSync(path, text);
    expect(
      exitCodeOf(() => readClaimFile(path)),
      text,
    ).toBe(64);
  }
});

test("a temporary claim file is deleted by the first one that is written an hour after its lease", () => {
  vi.stubEnv("TMPDIR", temporary.path);
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.unstubAllEnvs().useRealTimers());
  const hourMs = 3_600_000;
  const named = join(temporary.path, "holdfast-claim-deploy");
  new ClaimFile(named).write(record);
  const paths = [60_000, 2 * hourMs].map((leftMs) => writeTemporaryClaimFile(record, leftMs) ?? "");
  vi.setSystemTime(Date.now() + 2.5 * hourMs);

  paths.push(writeTemporaryClaimFile(record, 0) ?? "", named);

  expect(paths.map(existsSync)).toEqual([false, true, true, true]);
});

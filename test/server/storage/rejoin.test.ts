import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { initDataDirectory, openDataDirectory } from "../../../src/server/storage/data-directory.ts";
import { readIdentity, writeIdentity } from "../../../src/server/storage/identity.ts";
import { joinIfLate, recordLate } from "../../../src/server/storage/rejoin.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { bootstrapAt, expected } from "./log-builder.ts";

let temporary: TemporaryDirectory;
let path: string;

beforeEach(() => {
  temporary = temporaryDirectory();
  path = join(temporary.path, "data");
});

afterEach(() => temporary.remove());

test("a new node switches to joining, with a new incarnation, after being rejected for 20 s as too late to bootstrap", async () => {
  const { incarnation } = initDataDirectory({ path, ...expected });
  expect(joinIfLate(path)).toBe(false);
  for (const [ms, isLate] of [
    [5_000, false],
    [24_999, false],
    [25_000, true],
  ] as const) {
    recordLate(path, ms);
    expect(joinIfLate(path)).toBe(isLate);
  }
  expect(joinIfLate(path)).toBe(false);

  const opened = await openDataDirectory({ path, expect: expected });
  expect(opened.identity.state).toBe("joining");
  expect(opened.identity.incarnation).not.toBe(incarnation);
  if (opened.kind === "new") await opened.close();
});

test("a directory that has a backup or is bound to a cluster never switches to joining", async () => {
  const identity = initDataDirectory({ path, ...expected });
  recordLate(path, 0);
  recordLate(path, 100_000);
  writeIdentity(path, { ...identity, format: 2, seed: "5".repeat(64) });
  expect(joinIfLate(path)).toBe(false);

  const founded = join(temporary.path, "founded");
  await (await bootstrapAt(founded)).storage.close();
  recordLate(founded, 0);
  recordLate(founded, 100_000);
  expect(joinIfLate(founded)).toBe(false);
  expect(readIdentity(founded)?.state).toBe("founded");
});

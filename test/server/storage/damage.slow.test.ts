/**
 * Corruption tests on a real data directory, one fault at a time. Every byte of every file is flipped, and
 * every file is truncated, zeroed, removed or rolled back. Outside the deep run, only a sample of the bytes
 * is tested.
 *
 * Opening the directory must either fail or restore exactly what was acknowledged. There is one exception:
 * the anchor may lag the store just before a crash. Opening may then restore the exact state of an earlier
 * step, but no step older than the anchor. Any other state is a test failure.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { assert, present } from "../../../src/base/assert.ts";
import type { Identity } from "../../../src/base/identity.ts";
import { createPrng } from "../../../src/base/prng.ts";
import { emptyBoundary } from "../../../src/core/raft/chain.ts";
import type { Entry, HardState, LogBoundary } from "../../../src/core/raft/types.ts";
import { createAnchorFile, openAnchorFile } from "../../../src/server/storage/anchor.ts";
import type { RaftStorage, StoredState } from "../../../src/server/storage/contract.ts";
import { openDataDirectory } from "../../../src/server/storage/data-directory.ts";
import { writeIdentity } from "../../../src/server/storage/identity.ts";
import { shareOf } from "../../support/scale.ts";
import { testSeed } from "../../support/seed.ts";
import {
  bootstrapParamsOf,
  boundaryOf,
  entriesAfter,
  expected,
  hardState,
  mustWrite,
  reopenAt,
} from "./log-builder.ts";

interface Case {
  readonly base: string;
  readonly file: string;
  readonly op:
    | "flip"
    | "truncate"
    | "zero-tail"
    | "zero-block"
    | "append-zeros"
    | "remove"
    | "empty"
    | "replace";
  readonly at?: number;
  readonly from?: string;
}

type Outcome =
  | { readonly kind: "refused"; readonly code: string; readonly text: string }
  | { readonly kind: "opened"; readonly step: number; readonly digest: string }
  | { readonly kind: "new" }
  | { readonly kind: "died" };

interface Result {
  readonly damage: Case;
  readonly outcome: Outcome;
  /**
   * The outcome of opening the same copy again, which shows whether a failure persists. After a successful
   * first open, only one case in eight is reopened.
   */
  readonly again: Outcome | undefined;
}

/** Use a RAM-backed directory if available: thousands of copies are opened, and each open calls fsync. */
const root = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "holdfast-damage-"));
const closed = join(root, "closed");
const crashed = join(root, "crashed");
/** Digest of the storage contents after each step, indexed by step. */
const digests: string[] = [];
/** The incarnation is fixed, so that every run damages the same bytes. */
const fresh = {
  format: 1,
  state: "new",
  clusterId: undefined,
  founders: undefined,
  since: undefined,
} as const;
/** Number of steps by which the anchor lags the store in the `crashed` directory. */
const lag = 3;

beforeAll(async () => {
  await buildHistory();
  cpSync(closed, crashed, { recursive: true });
  const anchor = openAnchorFile(join(crashed, "anchor"));
  anchor.close();
  createAnchorFile(join(crashed, "anchor"), { ...anchor.state, step: anchor.state.step - lag }).close();
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

/**
 * Writes 36 durable steps with truncations, term changes, compactions and a snapshot install. Reopens the
 * store twice, so that both the tables and the write-ahead log contain data.
 */
async function buildHistory(): Promise<void> {
  const random = createPrng(testSeed, "damage");
  mkdirSync(closed);
  const incarnation = "1".repeat(32);
  const identity: Identity = { ...fresh, ...expected, incarnation };
  writeIdentity(closed, identity);
  const opened = await openDataDirectory({ path: closed, expect: expected });
  assert(opened.kind === "new", "expected a new directory");
  let storage: RaftStorage = (await opened.bind(bootstrapParamsOf(identity))).storage;
  let log: readonly Entry[] = [];
  let hard: HardState = hardState(0);
  let boundary = emptyBoundary;
  let snapshot: LogBoundary | undefined;
  const recordDigest = (): void => {
    digests[storage.step] = digestOf({ hardState: hard, boundary, snapshot, entries: log });
  };
  recordDigest();
  for (let i = 2; i <= 36; i++) {
    if (i === 14 || i === 22) {
      await storage.close();
      cpSync(join(closed, "store"), join(root, `store-${i}`), { recursive: true });
      cpSync(join(closed, "anchor"), join(root, `anchor-${i}`));
      storage = await reopenAt(closed);
    }
    if (i === 20 || i === 35) {
      boundary = boundaryOf(log.at(-7));
      snapshot = boundaryOf(log.at(-4));
      await mustWrite(storage, { snapshot: { boundary, last: snapshot, isInstalled: false } });
      log = log.slice(-6);
      recordDigest();
      continue;
    }
    if (i === 28) {
      const index = boundary.index + log.length + 9;
      boundary = { index, term: hard.currentTerm, time: 1000 * index, chain: 99 };
      snapshot = boundary;
      log = entriesAfter(boundary, { count: 6, term: hard.currentTerm });
      await mustWrite(storage, { snapshot: { boundary, last: boundary, isInstalled: true }, entries: log });
      recordDigest();
      continue;
    }
    const newTerm = (i % 5 === 2 && i < 33) || i === 2;
    if (newTerm)
      hard = hardState(hard.currentTerm + 1, random.chance(0.7) ? `n${i % 3}@${"c".repeat(32)}` : undefined);
    const lost = newTerm && log.length > 3 ? random.between(1, 3) : 0;
    const kept = log.slice(0, log.length - lost);
    const truncateFrom = lost === 0 ? undefined : boundary.index + kept.length + 1;
    const count = newTerm && i % 2 === 0 ? 0 : random.between(1, 2);
    const entries = entriesAfter(kept.at(-1) ?? boundary, {
      count,
      term: hard.currentTerm,
      dataBytes: random.between(0, 9),
    });
    await mustWrite(storage, { hardState: newTerm ? hard : undefined, truncateFrom, entries });
    log = [...kept, ...entries];
    recordDigest();
  }
  await storage.close();
}

/** Must match `digestOf` in damage-child.mjs. */
function digestOf({ hardState: hard, boundary, snapshot, entries }: Omit<StoredState, "step">): string {
  const hash = createHash("sha1").update(`${hard.currentTerm} ${hard.votedFor}\n`);
  for (const { index, term, time, chain } of snapshot === undefined ? [boundary] : [boundary, snapshot]) {
    hash.update(`${index} ${term} ${time} ${chain}\n`);
  }
  for (const { index, term, time, kind, data, chain } of entries) {
    hash.update(`${index} ${term} ${time} ${kind} ${chain} ${Buffer.from(data).toString("hex")}\n`);
  }
  return hash.digest("hex");
}

function filesOf(base: string): readonly string[] {
  return readdirSync(base, { recursive: true, encoding: "utf8" })
    .filter((name) => statSync(join(base, name)).isFile())
    .sort();
}

/** Returns one case for every `stride`-th offset of the file, or a sample of them outside the deep run. */
function sweep(base: string, file: string, op: Case["op"], stride: number): readonly Case[] {
  const cases: Case[] = [];
  for (let at = 0; at < statSync(join(base, file)).size; at += stride) cases.push({ base, file, op, at });
  return shareOf(cases, 4);
}

/**
 * Runs the cases in one child process, or in two if there are many cases. A child that dies is restarted and
 * skips the fatal case.
 */
async function run(cases: readonly Case[]): Promise<readonly Result[]> {
  const file = join(root, "cases.json");
  writeFileSync(file, JSON.stringify({ cases, expect: expected }));
  const results: Result[] = [];
  const lanes = cases.length > 500 ? 2 : 1;
  const lane = async (first: number): Promise<void> => {
    const work = join(root, `lane-${first}`);
    mkdirSync(work, { recursive: true });
    for (let next = first; next < cases.length; ) {
      const { lines, signal } = await runChild([file, work, String(next), String(lanes)]);
      for (const line of lines) {
        const done = /^done (\d+) (.*)$/.exec(line);
        if (done === null) continue;
        const number = Number(done[1]);
        const { again, ...outcome } = JSON.parse(present(done[2], "outcome")) as Outcome & {
          again: Outcome | undefined;
        };
        results[number] = { damage: present(cases[number], "case"), outcome, again };
        next = number + lanes;
      }
      if (next < cases.length) {
        const diedInside = lines.at(-1) === `start ${next}` && signal !== null;
        assert(diedInside, "a child may exit early only if LevelDB aborts", {
          next,
          last: lines.at(-1),
          signal,
        });
        results[next] = { damage: present(cases[next], "case"), outcome: { kind: "died" }, again: undefined };
        next += lanes;
      }
    }
  };
  await Promise.all(lanes === 1 ? [lane(0)] : [lane(0), lane(1)]);
  return results;
}

interface ChildEnd {
  readonly lines: readonly string[];
  readonly signal: NodeJS.Signals | null;
}

function runChild(args: readonly string[]): Promise<ChildEnd> {
  const script = join(import.meta.dirname, "damage-child.mjs");
  const child = spawn(process.execPath, [script, ...args], { stdio: ["ignore", "pipe", "ignore"] });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
  });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (_code, signal) =>
      resolve({ lines: output.split("\n").filter((line) => line !== ""), signal }),
    );
  });
}

/**
 * Returns the results that violate the guarantee. `oldestStep` is the oldest step that opening the directory
 * may restore.
 */
function violations(results: readonly Result[], oldestStep: number): readonly Result[] {
  const isAllowed = (outcome: Outcome): boolean => {
    if (outcome.kind === "died") return true;
    if (outcome.kind === "opened")
      return outcome.step >= oldestStep && outcome.digest === digests[outcome.step];
    return (
      outcome.kind === "refused" && ["damaged", "lost", "newer-format", "missing"].includes(outcome.code)
    );
  };
  return results.filter(({ outcome, again }) => {
    if (!isAllowed(outcome) || (again !== undefined && !isAllowed(again))) return true;
    if (outcome.kind === "refused") return again?.kind !== "refused" || again.code !== outcome.code;
    return (
      outcome.kind === "opened" &&
      again !== undefined &&
      (again.kind !== "opened" || again.step !== outcome.step)
    );
  });
}

function report(name: string, results: readonly Result[]): void {
  const counts: Record<string, number> = {};
  for (const { outcome } of results) {
    const label =
      outcome.kind === "refused"
        ? outcome.code
        : outcome.kind === "opened"
          ? `opened at step ${outcome.step}`
          : outcome.kind;
    counts[label] = (counts[label] ?? 0) + 1;
  }
  const parts = Object.entries(counts).map(([label, count]) => `${count} ${label}`);
  process.stdout.write(`damage table, ${name}: ${results.length} cases: ${parts.join(", ")}\n`);
}

describe("after a clean shutdown", {
  timeout: 240_000,
}, () => {
  const last = 36;

  test("opening fails or restores the acknowledged state if any byte of any file is flipped", async () => {
    // Two regions are only sampled: the padding between the anchor's slots, and LevelDB's info log, which
    // LevelDB never reads.
    const isSampled = (file: string, at: number): boolean =>
      file.startsWith("store/LOG") || (file === "anchor" && at >= 512 && at < 4096);
    const cases = filesOf(closed)
      .flatMap((file) => sweep(closed, file, "flip", 1))
      .filter(({ file, at = 0 }) => !isSampled(file, at) || at % 32 === 0);

    const results = await run(cases);

    report("flips", results);
    expect(violations(results, last)).toEqual([]);
  });

  test("opening fails or restores the acknowledged state if any file is damaged or missing", async () => {
    const cases = filesOf(closed).flatMap((file): readonly Case[] => [
      ...sweep(closed, file, "truncate", 11),
      ...sweep(closed, file, "zero-tail", 17),
      ...sweep(closed, file, "zero-block", 64),
      { base: closed, file, op: "append-zeros", at: 4096 },
      { base: closed, file, op: "remove" },
    ]);

    const results = await run(cases);

    report("cuts", results);
    expect(violations(results, last)).toEqual([]);
    const grown = results.filter(
      ({ damage }) => damage.op === "append-zeros" && damage.file.endsWith(".log"),
    );
    expect(grown.map(({ outcome }) => outcome.kind)).toEqual(["opened"]);
  });

  test("opening fails or restores the acknowledged state if a directory is lost or rolled back", async () => {
    const cases: Case[] = [
      { base: closed, file: "store", op: "empty" },
      { base: closed, file: "store", op: "remove" },
      { base: closed, file: ".", op: "empty" },
      { base: closed, file: ".", op: "remove" },
      { base: closed, file: "store", op: "replace", from: join(root, "store-14") },
      { base: closed, file: "store", op: "replace", from: join(root, "store-22") },
    ];

    const results = await run(cases);

    report("copies", results);
    expect(results.map(({ outcome }) => (outcome.kind === "refused" ? outcome.code : outcome.kind))).toEqual([
      "lost",
      "lost",
      "missing",
      "missing",
      "lost",
      "lost",
    ]);
    expect(violations(results, last)).toEqual([]);
  });

  test("rolling back only the anchor is harmless", async () => {
    const cases = [14, 22].map(
      (i): Case => ({ base: closed, file: "anchor", op: "replace", from: join(root, `anchor-${i}`) }),
    );

    const results = await run(cases);

    expect(results.map(({ outcome }) => outcome)).toEqual(
      [14, 22].map(() => ({ kind: "opened", step: last, digest: digests[last] })),
    );
  });
});

describe("after a crash that left the anchor file behind the store", {
  timeout: 240_000,
}, () => {
  const last = 36;

  function walOf(base: string): string {
    return present(
      filesOf(base).find((file) => file.endsWith(".log")),
      "write-ahead log",
    );
  }

  test("damage at any byte of the write-ahead log loses only writes that the anchor had not recorded", async () => {
    const wal = walOf(crashed);
    const cases = [
      ...sweep(crashed, wal, "flip", 1),
      ...sweep(crashed, wal, "truncate", 3),
      ...sweep(crashed, wal, "zero-tail", 5),
      ...sweep(crashed, wal, "zero-block", 16),
    ];

    const results = await run(cases);

    report("crash", results);
    expect(violations(results, last - lag)).toEqual([]);
    const flips = results.filter(({ damage, outcome }) => damage.op === "flip" && outcome.kind === "opened");
    expect(flips.every(({ outcome }) => outcome.kind === "opened" && outcome.step >= last - 1)).toBe(true);
  });

  test("tearing the last batch at any point loses only that batch", async () => {
    const wal = walOf(crashed);
    const size = readFileSync(join(crashed, wal)).length;
    const cases = [1, 7, 20, 40].flatMap((bytes): readonly Case[] => [
      { base: crashed, file: wal, op: "truncate", at: size - bytes },
      { base: crashed, file: wal, op: "zero-tail", at: size - bytes },
    ]);

    const results = await run(cases);

    expect(results.map(({ outcome }) => outcome)).toEqual(
      cases.map(() => ({ kind: "opened", step: last - 1, digest: digests[last - 1] })),
    );
  });
});

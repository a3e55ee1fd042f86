/**
 * Tests `holdfast doctor` and `holdfast log dump` on intact and damaged data directories written by a real
 * node. `doctor` must never modify the directory or print a session ID. Its verdict must match the outcome of
 * actually starting the node.
 */

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { present } from "../../../src/base/assert.ts";
import type { Identity } from "../../../src/base/identity.ts";
import { createTempDirectory } from "../../../src/cli/doctor/copy.ts";
import type { DoctorReport } from "../../../src/cli/doctor/report.ts";
import { encodeCommand } from "../../../src/core/codec/command.ts";
import type { Command } from "../../../src/core/locks/commands.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { defaultSettings } from "../../../src/core/locks/settings.ts";
import { chainOf, chainStart } from "../../../src/core/raft/chain.ts";
import type { Entry } from "../../../src/core/raft/types.ts";
import { refOf } from "../../../src/server/frontend/handlers/request/session-ref.ts";
import { writeSnapshot } from "../../../src/server/node/snapshot-maker.ts";
import {
  readWhole,
  SnapshotReader,
  type SnapshotReadResult,
} from "../../../src/server/node/snapshot-reader.ts";
import { openDataDirectory } from "../../../src/server/storage/data-directory.ts";
import { readIdentity, writeIdentity } from "../../../src/server/storage/identity.ts";
import { openSnapshotFiles } from "../../../src/server/storage/snapshot-files.ts";
import { bootstrapAt, boundaryOf, expected, hardState, mustWrite } from "../../server/storage/log-builder.ts";
import { startInProcessNode } from "../../support/in-process-node.ts";
import { freeBase } from "../../support/ports.ts";
import { shareOf } from "../../support/scale.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import { type CliResult, commandLine, endAll, run, start, startFile, writeClusterFile } from "../process.ts";

/** A cluster version that only a later release supports. */
const later = newestVersion + 1;
const secret = "doctor-test-session-secret";

const fixtureDirectory = temporaryDirectory();
/** A data directory with snapshots, written by two runs of a single-node cluster. */
const base = join(fixtureDirectory.path, "n1");
let config: string;

beforeAll(async () => {
  const port = await freeBase();
  config = writeClusterFile(fixtureDirectory.path, port, "node: { snapshotEveryBytes: 8192 }\n");
  await run(["init", "--config", config, "--id", "n1", "--data", base]);
  for (const turn of ["first", "second"]) {
    let log = "";
    const server = startInProcessNode({ config, id: "n1", data: base }, (text) => (log += text));
    const ended = server.exit.then(() => {
      throw new Error(`the node exited: ${log}`);
    });
    const worked = async (): Promise<void> => {
      await until(async () => (await tryFetch(`http://127.0.0.1:${port}/readyz`))?.status === 200);
      await writeEntries(`http://127.0.0.1:${port}`, turn);
      // Wait for the snapshots to settle. At startup, the node deletes any snapshot that the log does not
      // reference yet.
      await until(() => hasSettled(log));
    };
    await Promise.race([worked(), ended]);
    server.signal("SIGTERM");
    expect(await server.exit).toMatchObject({ code: 0 });
  }
}, 120_000);

afterAll(() => fixtureDirectory.remove());

let temporary: ReturnType<typeof temporaryDirectory>;
let data: string;
const originalTmpdir = process.env["TMPDIR"];

beforeEach(() => {
  temporary = temporaryDirectory();
  mkdirSync(join(temporary.path, "tmp"));
  process.env["TMPDIR"] = join(temporary.path, "tmp");
  data = join(temporary.path, "n1");
});

afterEach(async () => {
  await endAll();
  if (originalTmpdir === undefined) delete process.env["TMPDIR"];
  else process.env["TMPDIR"] = originalTmpdir;
  temporary.remove();
});

function tryFetch(url: string, body?: object): Promise<Response | undefined> {
  const init =
    body === undefined
      ? {}
      : { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  return fetch(url, init).catch(() => undefined);
}

/** Writes about 300 log entries. */
async function writeEntries(url: string, turn: string): Promise<void> {
  await tryFetch(`${url}/v1/sessions`, { sessionId: secret, ttlMs: 600_000, label: `${turn} \u009b` });
  for (let from = 0; from < 300; from += 50) {
    const operations = Array.from({ length: 50 }, (_, i) => {
      const name = `${turn}-${from + i}`;
      return { op: "acquire", lock: name, sessionId: secret, claimId: name };
    });
    expect((await tryFetch(`${url}/v1/batch`, { operations }))?.status).toBe(200);
  }
}

/** Starts a node on `data`, expecting startup to fail, and returns its exit code and stderr. */
async function failedStart(): Promise<{ readonly code: number | null; readonly stderr: string }> {
  let stderr = "";
  const { code } = await startInProcessNode({ config, id: "n1", data }, (text) => (stderr += text)).exit;
  return { code, stderr };
}

/**
 * Returns true once at least two snapshots were started and all have finished. The log must also reference
 * the newest snapshot, and exactly two must be retained.
 */
function hasSettled(log: string): boolean {
  const begun = log.match(/snapshot-begun/g)?.length ?? 0;
  const made = log.match(/snapshot-made/g)?.length ?? 0;
  if (begun < 2 || begun !== made || log.lastIndexOf("compact") < log.lastIndexOf("snapshot-made"))
    return false;
  return readdirSync(join(base, "snapshots")).length === 2;
}

/** Returns the inode, size, timestamps and content hash of every file and directory under `path`. */
function fingerprint(path: string): Readonly<Record<string, string>> {
  const names = ["", ...readdirSync(path, { recursive: true, encoding: "utf8" }).sort()];
  return Object.fromEntries(
    names.map((name) => {
      const stat = statSync(join(path, name));
      const content = stat.isFile() ? readFileSync(join(path, name)) : "";
      const hash = createHash("sha256").update(content).digest("hex");
      return [name, `${stat.ino} ${stat.size} ${stat.mtimeMs} ${stat.ctimeMs} ${hash}`];
    }),
  );
}

/** Runs the command and asserts that it neither modifies `path` nor leaves temporary files behind. */
async function runReadOnly(args: readonly string[], path = data): Promise<CliResult> {
  const before = existsSync(path) && statSync(path).isDirectory() ? fingerprint(path) : undefined;
  const result = await run(args);
  if (before !== undefined) expect(fingerprint(path)).toEqual(before);
  expect(readdirSync(join(temporary.path, "tmp"))).toEqual([]);
  expect(result.stdout + result.stderr).not.toContain(secret);
  expect(result.stderr, "must not print a stack trace").not.toMatch(/\n\s+at /);
  return result;
}

async function runDoctor(path = data): Promise<DoctorReport> {
  const result = await runReadOnly(["doctor", path, "-o", "json"], path);
  expect(result.stderr).toBe("");
  const report = JSON.parse(result.stdout) as DoctorReport;
  expect(result.code).toBe(report.verdict.exitCode);
  return report;
}

interface Line {
  readonly index: number;
  readonly kind?: string;
  readonly command?: Readonly<Record<string, unknown>>;
  readonly undecodable?: string;
}

async function runDump(args: readonly string[] = []): Promise<{
  readonly ran: CliResult;
  readonly head: unknown;
  readonly lines: readonly Line[];
}> {
  const result = await runReadOnly(["log", "dump", data, ...args]);
  // The labels in the dump are untrusted input.
  expect(result.stdout.includes("\u009b")).toBe(false);
  const [head, ...lines] = result.stdout
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Line);
  return { ran: result, head, lines };
}

function copyBase(): void {
  cpSync(base, data, { recursive: true, preserveTimestamps: true });
}

function fileOf(folder: string, pattern: RegExp, path = data): string {
  const name = readdirSync(join(path, folder))
    .filter((one) => pattern.test(one) && statSync(join(path, folder, one)).size > 0)
    .at(-1);
  if (name === undefined) throw new Error(`no file in ${folder} matches ${pattern}`);
  return join(folder, name);
}

function flip(file: string, at?: number): void {
  const bytes = readFileSync(join(data, file));
  const offset = at ?? bytes.length >> 1;
  bytes[offset] = (bytes[offset] as number) ^ (1 << ((offset * 5) % 8));
  writeFileSync(join(data, file), bytes);
}

function newestSnapshot(): number {
  return Math.max(...readdirSync(join(base, "snapshots")).map((name) => Number.parseInt(name, 10)));
}

/**
 * Creates a bootstrapped directory. Its log holds the term's no-op entry, followed by `contents` as commands.
 * The commands need not be valid.
 */
async function bootstrapWith(path: string, contents: readonly Uint8Array[]): Promise<void> {
  const { storage } = await bootstrapAt(path);
  const entries: Entry[] = [];
  for (const data of [new Uint8Array(), ...contents]) {
    const previous = entries.at(-1);
    const kind: Entry["kind"] = previous === undefined ? "noop" : "command";
    const body = { index: entries.length + 1, term: 1, time: 1000 + entries.length, kind, data };
    entries.push({ ...body, chain: chainOf(previous?.chain ?? chainStart, body) });
  }
  await mustWrite(storage, { hardState: hardState(1), entries });
  await storage.close();
}

describe("doctor", () => {
  test("reports a cleanly stopped node as healthy and describes each part of its directory", async () => {
    copyBase();

    const report = await runDoctor();

    const position = {
      index: expect.any(Number),
      term: expect.any(Number),
      time: expect.any(Number),
      chain: expect.any(Number),
    };
    const incarnation = report.identity?.readable === true ? report.identity.incarnation : "";
    const self = `n1@${incarnation}`;
    const newest = newestSnapshot();
    const snapshot = {
      file: expect.stringMatching(/^\d+\.snap$/),
      index: expect.any(Number),
      bytes: expect.any(Number),
      whole: true,
      term: expect.any(Number),
      time: expect.any(Number),
      voters: [self],
      stateHash: expect.stringMatching(/^[0-9a-f]{14}$/),
    };
    expect(report).toEqual({
      path: data,
      verdict: {
        kind: "sound",
        exitCode: 0,
        text: expect.stringMatching(/^node n1 of cluster test would start \(term 2, step \d+\)$/),
      },
      warnings: [],
      identity: {
        readable: true,
        clusterName: "test",
        name: "n1",
        incarnation: expect.stringMatching(/^[0-9a-f]{32}$/),
        state: "founded",
        clusterId: expect.any(String),
        founders: { n1: incarnation },
      },
      anchor: {
        readable: true,
        step: expect.any(Number),
        term: 2,
        vote: self,
        clusterId: expect.any(String),
        memberId: self,
        slots: [
          { readable: true, step: expect.any(Number), term: 2, vote: self },
          { readable: true, step: expect.any(Number), term: 2, vote: self },
        ],
      },
      store: {
        readable: true,
        step: expect.any(Number),
        term: 2,
        vote: self,
        boundary: position,
        snapshot: { ...position, index: newest },
        first: position,
        last: position,
        entries: expect.any(Number),
        logBytes: expect.any(Number),
        fileBytes: expect.any(Number),
        torn: [],
        complaints: [],
        faults: [],
      },
      snapshots: [
        { ...snapshot, place: "older" },
        { ...snapshot, index: newest, place: "newest" },
      ],
      unfinished: [],
    });
    const { store, anchor } = report;
    if (store?.readable !== true || anchor?.readable !== true)
      throw new Error("the store and the anchor must be readable");
    expect(anchor.step).toBe(store.step);
    expect(store.first?.index).toBe(store.boundary.index + 1);
    expect(store.last?.index).toBe(store.boundary.index + store.entries);
    const text = await runReadOnly(["doctor", data]);
    expect(text).toMatchObject({ code: 0, stderr: "" });
    expect(text.stdout.split("\n")[0]).toBe(`sound: ${report.verdict.text}`);
    for (const word of [self, `step      ${store.step}`, `${newest}.snap`, "intact; the latest snapshot"])
      expect(text.stdout).toContain(word);
  });

  test("reports a directory as new if it does not belong to a cluster yet", async () => {
    await run(["init", "--config", config, "--id", "n1", "--data", data]);

    const report = await runDoctor();

    expect(report).toMatchObject({ verdict: { kind: "new" }, identity: { state: "new" }, snapshots: [] });
    expect(report.store).toBeUndefined();
    expect(await runDump()).toMatchObject({ ran: { code: 0, stderr: "" }, lines: [] });
  });

  test("reports data loss if the store was wiped or replaced by an older copy", async () => {
    copyBase();
    rmSync(join(data, "store"), { recursive: true });
    const gone = await runDoctor();
    const dump = await runDump();
    await bootstrapWith(join(temporary.path, "other"), []);
    rmSync(data, { recursive: true });
    cpSync(join(temporary.path, "other"), data, { recursive: true });
    const before = join(temporary.path, "older");
    cpSync(join(data, "store"), before, { recursive: true });
    await appendStep(data);
    rmSync(join(data, "store"), { recursive: true });
    cpSync(before, join(data, "store"), { recursive: true });

    const older = await runDoctor();

    expect(gone.verdict).toMatchObject({ kind: "lost", exitCode: 70 });
    expect(gone.verdict.text).toMatch(
      /has lost data: the store is missing\nThis node will not start, because/,
    );
    expect(gone.store).toBeUndefined();
    expect(dump).toMatchObject({ ran: { code: 70, stdout: "" } });
    expect(dump.ran.stderr).toContain("the store is missing");
    expect(older.verdict).toMatchObject({ kind: "lost", exitCode: 70 });
    expect(older.verdict.text).toMatch(/the store is at step 2, but step 3 was acknowledged/);
    expect(older).toMatchObject({ anchor: { step: 3 }, store: { step: 2 } });
  });

  test.each([
    ["identity", () => "identity.json", /the identity file has a CRC mismatch/],
    ["log", () => fileOf("store", /\.log$/), /is unreadable at byte/],
  ])("reports a flipped bit in the %s file as damage and explains what to do", async (_part, file, text) => {
    copyBase();
    flip(file());

    const result = await runReadOnly(["doctor", data]);

    expect(result.code).toBe(70);
    const [first, second] = result.stdout.split("\n");
    expect(first).toMatch(text);
    expect(first).toMatch(/^damaged: /);
    expect(second).toMatch(/Never just delete it/);
    expect((await runDump()).ran).toMatchObject({ code: 70, stderr: expect.stringMatching(text) });
  });

  test("tolerates one torn anchor slot, but not two", async () => {
    copyBase();
    flip("anchor", 20);
    const one = await runDoctor();
    flip("anchor", 4096 + 20);

    const both = await runDoctor();

    expect(one).toMatchObject({
      verdict: { kind: "sound" },
      anchor: { readable: true, slots: [{ readable: false }, { readable: true }] },
    });
    expect(both).toMatchObject({
      verdict: { kind: "damaged", text: expect.stringContaining("neither slot of the anchor is valid") },
      anchor: { readable: false },
      store: { readable: true, faults: [] },
    });
  });

  test("tolerates a damaged snapshot as long as the previous one is intact", async () => {
    copyBase();
    const newest = newestSnapshot();
    flip(join("snapshots", `${newest}.snap`));
    writeFileSync(join(data, "snapshots", "77.part"), "some");
    writeFileSync(join(data, "snapshots", "5.snap"), "none");
    const one = await runDoctor();
    const older = one.snapshots.find(({ place }) => place === "older");
    flip(join("snapshots", older?.file ?? ""));

    const both = await runDoctor();

    expect(one.verdict.kind).toBe("sound");
    expect(one.warnings).toEqual([`the snapshot at ${newest} is unusable: snapshot checksum mismatch`]);
    expect(one.snapshots).toMatchObject([
      { index: 5, place: "unknown", whole: false },
      { place: "older", whole: true },
      { index: newest, place: "newest", whole: false, why: "snapshot checksum mismatch" },
    ]);
    expect(one.unfinished).toEqual([{ file: "77.part", bytes: 4 }]);
    expect(both.verdict.kind).toBe("damaged");
    expect(both.verdict.text).toMatch(/the snapshot at \d+ is unusable: .*; the snapshot at \d+ is unusable/);
  });

  test("keeps reporting an earlier startup failure even if the damage is no longer visible", async () => {
    copyBase();
    const log = fileOf("store", /\.log$/);
    flip(log);
    const server = await failedStart();
    flip(log);

    const report = await runDoctor();
    const text = await runReadOnly(["doctor", data]);

    expect(server.code).toBe(70);
    expect(report.verdict).toMatchObject({ kind: "damaged", exitCode: 70 });
    expect(report.verdict.text).toContain("failed validation during an earlier startup");
    expect(report.refused?.text).toMatch(/^damaged: .* is unreadable at byte/);
    expect(report.refused?.without.kind).toBe("sound");
    expect(text.stdout).toMatch(/^REFUSED\n {2}damaged: .*\n {2}The problem is no longer detectable/m);
  });

  test("reports damage if the store belongs to another node", async () => {
    const other = join(temporary.path, "other");
    await bootstrapWith(data, []);
    await bootstrapWith(other, []);
    rmSync(join(data, "store"), { recursive: true });
    cpSync(join(other, "store"), join(data, "store"), { recursive: true });

    const { verdict } = await runDoctor();

    expect(verdict).toMatchObject({ kind: "damaged", exitCode: 70 });
    expect(verdict.text).toContain("the store belongs to another node");
  });

  test("tolerates a torn final log write that the anchor file has not recorded yet", async () => {
    await bootstrapWith(data, []);
    const anchor = readFileSync(join(data, "anchor"));
    await appendStep(data);
    writeFileSync(join(data, "anchor"), anchor);
    const log = fileOf("store", /\.log$/);
    truncateSync(join(data, log), statSync(join(data, log)).size - 3);

    const report = await runDoctor();

    expect(report).toMatchObject({
      verdict: { kind: "sound" },
      store: { step: 2, torn: [log.slice("store/".length)], faults: [] },
    });
  });

  test("rejects a directory that is in use, without disturbing the running node", async () => {
    const port = await freeBase();
    const file = writeClusterFile(temporary.path, port);
    await run(["init", "--config", file, "--id", "n1", "--data", data]);
    const server = start(["server", "--config", file, "--id", "n1", "--data", data]);
    await until(async () => (await tryFetch(`http://127.0.0.1:${port}/readyz`))?.status === 200);
    const inodes = () =>
      readdirSync(join(data, "store")).map((name) => [name, statSync(join(data, "store", name)).ino]);
    const before = inodes();

    const [doctor, dump] = await Promise.all([run(["doctor", data]), run(["log", "dump", data])]);

    for (const result of [doctor, dump]) {
      expect(result).toMatchObject({ code: 73, stdout: "" });
      expect(result.stderr).toMatch(/is in use by another process\nStop the process/);
    }
    expect(inodes()).toEqual(before);
    expect(readdirSync(join(temporary.path, "tmp"))).toEqual([]);
    expect((await tryFetch(`http://127.0.0.1:${port}/v1/sessions`, { ttlMs: 60_000 }))?.status).toBe(201);
    server.child.kill("SIGTERM");
    expect(await server.ended).toMatchObject({ code: 0 });
    expect((await runDoctor()).verdict.kind).toBe("sound");
  });

  test("survives a LevelDB abort and reports everything except the store", async () => {
    copyBase();
    const preload = join(temporary.path, "abort.mjs");
    writeFileSync(preload, 'if (/store-child/.test(process.argv[1])) process.kill(process.pid, "SIGABRT");');
    const environment = { TMPDIR: join(temporary.path, "tmp"), NODE_OPTIONS: `--import ${preload}` };

    const doctor = await run(["doctor", data, "-o", "json"], { environment });
    const dump = await run(["log", "dump", data], { environment });

    expect(doctor).toMatchObject({ code: 70, stderr: "" });
    expect(JSON.parse(doctor.stdout)).toMatchObject({
      verdict: {
        kind: "damaged",
        text: expect.stringMatching(/reading the store crashes the process \(SIGABRT/),
      },
      identity: { readable: true },
      anchor: { readable: true },
      store: { readable: false, why: "reading the store crashes the process" },
      snapshots: [{ whole: true }, { whole: true }],
    });
    expect(doctor.stdout).not.toContain('"place"');
    expect(dump).toMatchObject({ code: 70, stdout: "" });
    expect(readdirSync(environment.TMPDIR)).toEqual([]);
  });

  test("lets `recover` continue with the next directory after a LevelDB abort", async () => {
    copyBase();
    const preload = join(temporary.path, "abort-once.mjs");
    const mark = join(temporary.path, "aborted");
    writeFileSync(
      preload,
      `import { existsSync, writeFileSync } from "node:fs";
      if (/store-child/.test(process.argv[1]) && !existsSync(${JSON.stringify(mark)})) {
        writeFileSync(${JSON.stringify(mark)}, "");
        process.kill(process.pid, "SIGABRT");
      }`,
    );
    const environment = { NODE_OPTIONS: `--import ${preload}` };
    const args = ["recover", data, base, "--to", join(temporary.path, "one.backup"), "-o", "json"];

    const result = await run(args, { environment });

    expect(existsSync(mark)).toBe(true);
    expect(result.code, result.stderr).toBe(0);
    expect(JSON.parse(result.stdout)).toMatchObject({
      directories: [
        { path: data, verdict: "damaged" },
        { path: base, verdict: "sound" },
      ],
    });
  });

  test("lets `recover` report a removed member's directory as removed, not as damaged", async () => {
    copyBase();
    const identity = present(readIdentity(data), "an identity");
    writeIdentity(data, { ...identity, format: 2, state: "removed" } as Identity);

    const result = await run(["recover", data, "--to", join(temporary.path, "gone.backup")]);

    expect(result.code, result.stderr).toBe(0);
    expect(result.stdout).toContain("The source directory belongs to a removed member");
    expect(result.stdout).not.toMatch(/damaged|corrupt/);
  });

  test("leaves no temporary copy behind after termination or a failed copy", async () => {
    copyBase();
    const folder = join(temporary.path, "tmp");
    const running = start(["doctor", data], { environment: { TMPDIR: folder } });
    while (readdirSync(folder).length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
    running.child.kill("SIGTERM");

    const ended = await running.ended;
    process.env["TMPDIR"] = join(folder, "nowhere");
    const nowhere = await run(["doctor", data]);

    expect(ended).toMatchObject({ code: 143, stdout: "", stderr: "" });
    expect(readdirSync(folder)).toEqual([]);
    expect(nowhere).toMatchObject({ code: 73, stdout: "" });
    expect(nowhere.stderr).toMatch(/cannot create a temporary directory in .*nowhere \(TMPDIR\)/);
  });

  test("removes its temporary copy even while another process is still writing to that copy", async () => {
    const scratch = createTempDirectory();
    const folder = join(scratch.path, "busy");
    mkdirSync(folder);
    const writerScript = `const { writeFileSync } = require("node:fs");
      for (const end = Date.now() + 300, i = { n: 0 }; Date.now() < end; i.n++)
        try { writeFileSync(process.argv[1] + "/" + i.n, ""); } catch { break; }`;
    const writer = spawn(process.execPath, ["-e", writerScript, folder], { stdio: "ignore" });
    const ended = new Promise((resolve) => writer.on("close", resolve));
    while (readdirSync(folder).length === 0) await new Promise((resolve) => setTimeout(resolve, 5));

    scratch.remove();
    await ended;

    expect(existsSync(scratch.path)).toBe(false);
  });

  test("exits with 73 and a hint if the path is not a data directory", async () => {
    mkdirSync(data);
    writeFileSync(join(temporary.path, "file"), "x");

    const [missing, file, empty, json] = [
      await runReadOnly(["doctor", join(temporary.path, "nowhere")]),
      await runReadOnly(["doctor", join(temporary.path, "file")]),
      await runReadOnly(["log", "dump", data]),
      await runReadOnly(["doctor", data, "-o", "json"]),
    ];

    expect(missing.stderr).toMatch(
      /data directory .* does not exist\nFor a new node, create it with `holdfast init`/,
    );
    expect(file.stderr).toMatch(/file is not a directory\nFix the path/);
    expect(empty.stderr).toMatch(
      /is not a data directory: it has no identity\.json\nFor a new node, create it/,
    );
    expect(JSON.parse(json.stderr)).toMatchObject({ code: "missing", exitCode: 73 });
    for (const result of [missing, file, empty, json]) expect(result).toMatchObject({ code: 73, stdout: "" });
  });
});

/** Appends one more step to a directory created by `bootstrapWith`. */
async function appendStep(path: string): Promise<void> {
  const { reopenAt } = await import("../../server/storage/log-builder.ts");
  const storage = await reopenAt(path);
  const last = storage.restored.entries.at(-1);
  const body = { index: 2, term: 1, time: 5000, kind: "command", data: advance(7) } as const;
  await mustWrite(storage, { entries: [{ ...body, chain: chainOf(boundaryOf(last).chain, body) }] });
  await storage.close();
}

function advance(wallMs: number): Uint8Array {
  return encodeCommand({ kind: "advance-time", wallMs });
}

describe("given a sample of corrupted directories, doctor", () => {
  interface Damage {
    readonly name: string;
    readonly apply: () => void;
  }

  function damages(): readonly Damage[] {
    const files = readdirSync(base, { recursive: true, encoding: "utf8" })
      .filter((name) => statSync(join(base, name)).isFile())
      .sort();
    return files.flatMap((file): readonly Damage[] => {
      const { size } = statSync(join(base, file));
      // Skip the info log, because LevelDB never reads it.
      const isRead = size > 5 && !file.startsWith("store/LOG");
      const offsets = isRead ? [Math.floor(size * 0.31), size - 5] : [];
      return [
        ...offsets.map((at) => ({ name: `${file} flipped at ${at}`, apply: () => flip(file, at) })),
        { name: `${file} cut`, apply: () => truncateSync(join(data, file), size >> 1) },
        { name: `${file} removed`, apply: () => rmSync(join(data, file)) },
      ];
    });
  }

  /** Returns the outcome of starting a node on each path, or undefined where LevelDB aborts the process. */
  async function outcomesOf(paths: readonly string[]): Promise<readonly unknown[]> {
    const outcomes: unknown[] = [];
    while (outcomes.length < paths.length) {
      const args = [join(import.meta.dirname, "start-child.mjs"), ...paths.slice(outcomes.length)];
      const { code, signal, stdout, stderr } = await startFile(process.execPath, args).ended;
      const lines = stdout.split("\n").slice(0, -1);
      outcomes.push(...lines.map((line): unknown => JSON.parse(line)));
      if (signal === null) expect(code, stderr).toBe(0);
      else outcomes.push(undefined);
    }
    return outcomes;
  }

  test("reports the same message and exit code as a real node does at startup", async () => {
    const verdicts: unknown[] = [];
    const kinds = new Set<string>();
    const sample = shareOf(damages(), 9);
    const paths = sample.map((_, i) => join(temporary.path, `damaged-${i}`));
    for (const [i, { apply }] of sample.entries()) {
      data = paths[i] as string;
      copyBase();
      apply();
      const { verdict, warnings } = await runDoctor();
      kinds.add(verdict.kind);
      const { text, ...bare } = verdict;
      // `doctor` also checks data that is not read at startup. The location of that data in LevelDB varies
      // between runs.
      const comparable = warnings.filter(
        (one) => !one.startsWith("the log has corrupt entries, which are needed only if"),
      );
      verdicts.push(verdict.exitCode === 0 ? { ...bare, warnings: comparable } : { ...bare, text });
    }

    const outcomes = await outcomesOf(paths);

    for (const [i, { name }] of sample.entries()) {
      const outcome = outcomes[i];
      if (outcome === undefined) expect(verdicts[i], name).toMatchObject({ kind: "damaged", exitCode: 70 });
      else expect(verdicts[i], name).toEqual(outcome);
    }
    expect([...kinds].sort()).toEqual(["damaged", "lost", "sound"]);
  });
});

/** Returns the node's step, term and last log position. */
function progressOf({ store }: DoctorReport): unknown {
  return store?.readable === true ? [store.step, store.term, store.last] : store;
}

describe("a data directory from a newer lock machine version", () => {
  const message = `lock machine version ${later}, but this build supports only up to ${newestVersion}`;

  /** Rewrites the newest snapshot with the next lock machine version, leaving it otherwise valid. */
  async function upgradeSnapshot(): Promise<void> {
    const index = newestSnapshot();
    const files = openSnapshotFiles(join(data, "snapshots"));
    const read = await new Promise<SnapshotReadResult>((resolve) =>
      readWhole(new SnapshotReader(), files.read.bind(files, index), resolve),
    );
    if (read.kind !== "loaded") throw new Error(read.kind);
    const { state, ...header } = read.loaded;
    state.version = later;
    await new Promise((resolve) => writeSnapshot(files, header, state, resolve));
    await files.close();
  }

  test("is rejected by both doctor and server because of its snapshot's version", async () => {
    copyBase();
    await upgradeSnapshot();

    const { verdict } = await runDoctor();
    const served = await failedStart();

    expect(verdict).toMatchObject({ kind: "newer-format", exitCode: 78 });
    expect(verdict.text).toContain(message);
    expect(served.code).toBe(78);
    expect(served.stderr).toContain(message);
    expect(served.stderr).toContain("Start the node with the version that wrote it");
  });

  test("is rejected and left unmodified if its log contains an upgrade to that version", async () => {
    copyBase();
    const opened = await openDataDirectory({ path: data, expect: expected });
    if (opened.kind !== "founded") throw new Error(opened.kind);
    const last = opened.storage.restored.entries.at(-1) as Entry;
    const command = encodeCommand({ kind: "raise-version", wallMs: 7, version: later });
    const { index, term, time, chain } = last;
    const body = { index: index + 1, term, time, kind: "command", data: command } as const;
    await mustWrite(opened.storage, { entries: [{ ...body, chain: chainOf(chain, body) }] });
    await opened.storage.close();

    const before = await runDoctor();
    const served = await failedStart();
    const after = await runDoctor();

    expect(before.verdict).toMatchObject({ kind: "newer-format", exitCode: 78 });
    expect(served.code).toBe(78);
    expect(served.stderr).toContain(message);
    expect(before.store).toMatchObject({ last: { index: index + 1, term } });
    expect(progressOf(after)).toEqual(progressOf(before));
  });

  test("makes both `recover` and `cluster restore` exit with 78 and ask for a newer release", async () => {
    copyBase();
    await upgradeSnapshot();
    const file = join(temporary.path, "one.backup");

    const recovered = await run(["recover", data, "--to", file]);
    const snapshot = join(data, "snapshots", `${newestSnapshot()}.snap`);
    const args = [
      "cluster",
      "restore",
      snapshot,
      "--config",
      config,
      "--id",
      "n1",
      "--data",
      join(temporary.path, "new"),
    ];
    const restored = await run(args);

    expect([recovered.code, restored.code]).toEqual([78, 78]);
    expect(recovered.stderr).toContain("Run `holdfast recover` with that release or a later one.");
    expect(restored.stderr).toContain("requires a newer version of Holdfast");
    expect(existsSync(file)).toBe(false);
  });
});

describe("log dump", () => {
  test("prints the log boundary, followed by either all entries or the requested range", async () => {
    copyBase();
    const { store } = await runDoctor();
    if (store?.readable !== true) throw new Error("the store must be readable");
    const { boundary, snapshot, entries } = store;

    const all = await runDump();
    const some = await runDump(["--from", String(boundary.index + 5), "--to", String(boundary.index + 9)]);
    const none = await runDump(["--to", String(boundary.index)]);

    expect(all.ran).toMatchObject({ code: 0, stderr: "" });
    expect(all.head).toEqual({ boundary, snapshot });
    expect(all.lines.map(({ index }) => index)).toEqual(
      Array.from({ length: entries }, (_, i) => boundary.index + 1 + i),
    );
    const acquire = all.lines.find(({ command }) => command?.["kind"] === "acquire");
    expect(acquire).toEqual({
      index: expect.any(Number),
      term: 2,
      time: expect.any(Number),
      kind: "command",
      command: {
        kind: "acquire",
        wallMs: expect.any(Number),
        sessionRef: refOf(secret),
        claimId: expect.stringMatching(/^second-\d+$/),
        resources: [{ kind: "lock", name: acquire?.command?.["claimId"], mode: "exclusive" }],
        waitMs: expect.any(Number),
        metadata: [],
        cancelOnDisconnect: expect.any(Boolean),
      },
      bytes: expect.any(Number),
      chain: expect.any(Number),
    });
    expect(some.head).toEqual(all.head);
    expect(some.lines).toEqual(all.lines.slice(4, 9));
    expect(none).toMatchObject({ ran: { code: 0 }, head: all.head, lines: [] });
  });

  test("prints session refs instead of session IDs for every kind of command", async () => {
    const wallMs = 7;
    const claimId = "c";
    const session = { wallMs, sessionId: secret };
    const commands: { readonly [Kind in Command["kind"]]: Extract<Command, { readonly kind: Kind }> } = {
      found: { kind: "found", wallMs, clusterId: "x", firstFence: 1, settings: defaultSettings },
      "advance-time": { kind: "advance-time", wallMs },
      "start-attempt": {
        kind: "start-attempt",
        ...session,
        claimId,
        attemptId: "a",
        isStep: true,
        jobsMax: 1,
        leaseRef: undefined,
        key: undefined,
        name: undefined,
        overdueAfterMs: undefined,
        schedule: undefined,
      },
      "start-job": { kind: "start-job", ...session, claimId, overdueAfterMs: 1_000, jobsMax: 1 },
      "report-job": { kind: "report-job", ...session, claimId, report: { outcome: "failed" } },
      "remove-job": { kind: "remove-job", wallMs, name: "old" },
      "end-hand-back": { kind: "end-hand-back", wallMs, name: "old", fence: 7, note: "why" },
      "raise-fence": { kind: "raise-fence", wallMs, fence: 7 },
      "forget-claims": { kind: "forget-claims", wallMs, count: 3 },
      "set-token": {
        kind: "set-token",
        wallMs,
        name: "ci",
        hash: secret,
        isNewSecret: false,
        grants: [],
        expiresWallMs: wallMs,
      },
      "delete-token": { kind: "delete-token", wallMs, name: "ci" },
      "write-note": {
        kind: "write-note",
        ...session,
        claimId,
        name: undefined,
        text: "done",
        seen: undefined,
      },
      "reserve-note": {
        kind: "reserve-note",
        ...session,
        claimId,
        name: undefined,
        text: "due",
        isKey: true,
        bytesMax: 9,
      },
      "remove-notes": { kind: "remove-notes", wallMs, notes: [{ name: "old", wallMs }] },
      "change-keys": {
        kind: "change-keys",
        wallMs,
        keys: [{ name: "k", seen: 1, effect: "changed", value: [["value", secret]], leaseMs: "kept" }],
      },
      "open-session": {
        kind: "open-session",
        ...session,
        sessionRef: refOf(secret),
        ttlMs: 1,
        lockDelayMs: undefined,
        label: "",
        metadata: [],
      },
      "keep-alive": { kind: "keep-alive", wallMs, items: [{ sessionId: secret, seen: 3 }] },
      "close-session": { kind: "close-session", ...session },
      revoke: { kind: "revoke", wallMs, claimId, inMs: 0, note: "why", isGone: false },
      "kill-session": { kind: "kill-session", wallMs, sessionRef: refOf(secret), note: "why" },
      "kill-gone-session": { kind: "kill-gone-session", wallMs, sessionRef: refOf(secret), note: "why" },
      acquire: {
        kind: "acquire",
        ...session,
        claimId,
        resources: [{ kind: "lock", name: "l", mode: "shared" }],
        waitMs: 0,
        lockDelayMs: undefined,
        maxHoldMs: undefined,
        minHoldMs: undefined,
        owner: undefined,
        metadata: [["k", "v"]],
        cancelOnDisconnect: true,
      },
      release: { kind: "release", ...session, claimId },
      shrink: { kind: "shrink", ...session, claimId, permits: 1 },
      cancel: { kind: "cancel", wallMs, claimId, fence: undefined },
      "set-semaphore": { kind: "set-semaphore", wallMs, name: "s", capacity: 2 },
      "delete-semaphore": { kind: "delete-semaphore", wallMs, name: "s" },
      "set-settings": { kind: "set-settings", wallMs, changes: [["lockDelayMs", 3]] },
      "raise-version": { kind: "raise-version", wallMs, version: later },
    };
    await bootstrapWith(data, Object.values(commands).map(encodeCommand));

    const { ran: result, lines } = await runDump();

    // The last command raises the version beyond what this build supports.
    expect(result).toMatchObject({
      code: 78,
      stderr: expect.stringContaining(`lock machine version ${later}`),
    });
    expect(result.stdout).not.toContain("sessionId");
    expect(result.stdout).not.toContain(secret);
    const ref = { sessionRef: refOf(secret) };
    expect(lines.map(({ command }) => command)).toMatchObject([
      undefined,
      { kind: "found" },
      { kind: "advance-time" },
      { kind: "start-attempt", ...ref },
      { kind: "start-job", ...ref },
      { kind: "report-job", ...ref },
      { kind: "remove-job", name: "old" },
      { kind: "end-hand-back", fence: 7 },
      { kind: "raise-fence", fence: 7 },
      { kind: "forget-claims", count: 3 },
      { kind: "set-token", name: "ci" },
      { kind: "delete-token" },
      { kind: "write-note", text: "done", ...ref },
      { kind: "reserve-note", text: "due", ...ref },
      { kind: "remove-notes", notes: [{ name: "old" }] },
      { kind: "change-keys", keys: [{ name: "k", effect: "changed" }] },
      { kind: "open-session", ...ref },
      { items: [{ ...ref, seen: 3 }] },
      { kind: "close-session", ...ref },
      { kind: "revoke", note: "why", claimId },
      { kind: "kill-session", note: "why", ...ref },
      { kind: "kill-gone-session", note: "why", ...ref },
      { claimId, ...ref },
      { kind: "release", ...ref },
      { permits: 1, ...ref },
      { kind: "cancel" },
      { capacity: 2 },
      { kind: "delete-semaphore" },
      { changes: [["lockDelayMs", 3]] },
      { version: later },
    ]);
  });

  test("reports undecodable entries without their contents, and exits with 70", async () => {
    const misplaced = encodeCommand({ kind: "advance-time", wallMs: secret as unknown as number });
    await bootstrapWith(data, [Uint8Array.of(1, 2, 3), misplaced, advance(9)]);

    const { ran: result, lines } = await runDump();

    expect(result.code).toBe(70);
    expect(result.stderr).toMatch(/2 of the entries cannot be decoded/);
    expect(lines).toMatchObject([
      { kind: "noop" },
      { index: 2, kind: "command", undecodable: "command is not an array" },
      { index: 3, undecodable: "wallMs is not an integer >= 0" },
      { index: 4, command: { kind: "advance-time", wallMs: 9 } },
    ]);
  });

  test("exits quietly when its output pipe is closed", async () => {
    // More output than fits in a pipe buffer.
    await bootstrapWith(
      data,
      Array.from({ length: 2000 }, (_, i) => advance(i)),
    );
    const environment = { TMPDIR: join(temporary.path, "tmp") };
    const line = `set -o pipefail; ${commandLine(["log", "dump", data])} | head -n 1`;

    const result = await startFile("bash", ["-c", line], { environment }).ended;

    expect(result).toMatchObject({ code: 0, stderr: "" });
    expect(JSON.parse(result.stdout)).toMatchObject({ boundary: { index: 0 } });
    expect(readdirSync(environment.TMPDIR)).toEqual([]);
  });

  test("rejects a --from that is greater than --to", async () => {
    const result = await run(["log", "dump", data, "--from", "3", "--to", "2"]);

    expect(result).toMatchObject({
      code: 64,
      stderr: expect.stringMatching(/--from \(3\) must not be greater than --to \(2\)/),
    });
  });
});

/**
 * Corruption in log entries much older than the newest snapshot blocks neither startup nor recovery. Those
 * entries are not read at startup. If the newest snapshot is unusable, the whole log is read. Closing the
 * server during that read must release all resources.
 */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, beforeEach, expect, it } from "vitest";
import type { DoctorReport } from "../../src/cli/doctor/report.ts";
import { parseClusterFile } from "../../src/server/config/cluster-file.ts";
import { readBackup } from "../../src/server/snapshots/backup-file.ts";
import { initDataDirectory, openDataDirectory } from "../../src/server/storage/data-directory.ts";
import { entryKey } from "../../src/server/storage/records.ts";
import { openDatabase } from "../../src/server/storage/store-check.ts";
import { run, writeClusterFile } from "../cli/process.ts";
import { freeBase } from "../support/ports.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const built = new URL("../../dist/server/server.js", import.meta.url).href;
const { startServer } = (await import(built)) as typeof import("../../src/server/server.ts");

const folder = temporaryDirectory();
const base = join(folder.path, "base");
const data = join(folder.path, "n1");
const expected = { clusterName: "test", name: "n1" };
let file: string;
let url: string;
let newest: string;

type Log = (event: string, fields: Readonly<Record<string, unknown>>) => void;

async function start(path: string, log: Log = () => undefined) {
  const text = readFileSync(file, "utf8");
  const { config } = parseClusterFile({ file, text, environment: {}, flags: new Map() });
  if (config === undefined) throw new Error("the cluster file is invalid");
  const fail = (): void => log("failed", {});
  return startServer({
    config,
    id: "n1",
    dataPath: path,
    version: "1",
    log: (_level, event, fields) => log(event, fields),
    fail,
  });
}

async function post(path: string, body: object): Promise<void> {
  const init = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  };
  for (;;) {
    const response = await fetch(url + path, init);
    await response.arrayBuffer();
    if (response.ok) return;
    if (response.status !== 503) throw new Error(`${path} returned ${response.status}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

function hold(lock: string): Promise<void> {
  return post(`/v1/locks/${lock}:acquire`, { sessionId: "old-damage-session-1", claimId: lock });
}

beforeAll(async () => {
  const port = await freeBase();
  url = `http://127.0.0.1:${port}`;
  file = writeClusterFile(folder.path, port);
  initDataDirectory({ path: base, ...expected });
  const server = await start(base);
  await post("/v1/sessions", { sessionId: "old-damage-session-1", ttlMs: 600_000 });
  await hold("old");
  await post("/v1/cluster:snapshot", {});
  // Startup reads 10,000 entries before the newest snapshot, so write more than that.
  for (let round = 0; round < 21; round++) {
    const some = Array.from({ length: 250 }, (_, i) => ({
      sessionId: "old-damage-session-1",
      claimId: `${round}-${i}`,
    }));
    await post("/v1/batch", {
      operations: some.map((one) => ({ op: "acquire", lock: one.claimId, ...one })),
    });
    await post("/v1/batch", { operations: some.map((one) => ({ op: "release", ...one })) });
  }
  await hold("new");
  await post("/v1/cluster:snapshot", {});
  await server.close();
  const names = readdirSync(join(base, "snapshots")).filter((name) => name.endsWith(".snap"));
  newest = names.reduce((a, b) => (Number.parseInt(a) > Number.parseInt(b) ? a : b));
  expect(names).toHaveLength(2);
});

beforeEach(() => {
  rmSync(data, { recursive: true, force: true });
  cpSync(base, data, { recursive: true });
});

it("corruption in entries much older than the newest snapshot does not block startup, `doctor` or `recover`", async () => {
  const db = await openDatabase(join(data, "store"), false);
  await db.del(entryKey(100));
  await db.close();
  const backup = join(folder.path, "backup");

  const doctor = await run(["doctor", data, "-o", "json"]);
  const recover = await run(["recover", "--to", backup, data]);
  const server = await start(data);
  await post("/v1/sessions", { sessionId: "old-damage-session-2" });
  await server.close();

  expect(doctor.code).toBe(0);
  expect(JSON.parse(doctor.stdout) as DoctorReport).toMatchObject({
    verdict: { kind: "sound" },
    warnings: [expect.stringContaining("only if the latest snapshot becomes unusable")],
    store: { faults: ["entries 100 to 100 are missing"] },
  });
  expect(recover).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("These directories cover a quorum of the voters"),
  });
});

/**
 * Acquires `locks` more locks on `data`, then deletes the log entry for the middle one. Returns that entry's
 * index.
 */
async function damageAfterSnapshot(locks: number): Promise<number> {
  const server = await start(data);
  for (let i = 0; i < locks; i++) await hold(`held-${i}`);
  const status = (await (await fetch(`${url}/v1/cluster`)).json()) as { readonly revision: number };
  await server.close();
  const index = status.revision - locks / 2;
  const db = await openDatabase(join(data, "store"), false);
  await db.del(entryKey(index));
  await db.close();
  return index;
}

it("`recover` salvages a log corrupted after the newest snapshot, in preference to an intact older copy", async () => {
  const backup = join(folder.path, "backup-of-damaged");
  const lost = await damageAfterSnapshot(40);

  const doctor = await run(["doctor", data, "-o", "json"]);
  const recover = await run(["recover", "--to", backup, base, data, "-o", "json"]);
  const text = await run(["recover", "--force", "--to", backup, data]);
  const { loaded } = await readBackup(backup);

  expect(doctor.code).toBe(70);
  const report = JSON.parse(doctor.stdout) as DoctorReport;
  expect(report.snapshots.map(({ whole, why }) => [whole, why])).toEqual(
    report.snapshots.map(() => [true, undefined]),
  );
  expect(JSON.parse(recover.stdout)).toMatchObject({ from: data, revision: lost - 1, isWhole: true });
  expect(text.stdout).toContain(`(log index ${lost - 1},`);
  expect(text.stdout).toContain("is corrupt: its later entries are lost");
  expect(text.stdout).toContain("These directories do not cover a quorum of the voters");
  expect(loaded.last.index).toBe(lost - 1);
  expect(loaded.state.heldCount).toBeGreaterThanOrEqual(15);
});

it("`recover` uses the newest intact snapshot if the log is gone", async () => {
  const backup = join(folder.path, "backup-of-snapshot");
  rmSync(join(data, "store"), { recursive: true });
  const recover = await run(["recover", "--to", backup, data, "-o", "json"]);

  expect(JSON.parse(recover.stdout)).toMatchObject({ revision: Number.parseInt(newest), isWhole: false });
});

/** Flips one bit in the middle of the newest snapshot. */
function damageNewest(): void {
  const path = join(data, "snapshots", newest);
  const bytes = readFileSync(path);
  bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] as number) ^ 16;
  writeFileSync(path, bytes);
}

it("startup reads only the tail of a long log, unless the newest snapshot is damaged", async () => {
  const reasons: unknown[] = [];
  const log: Log = (event, { why }) => event === "reads-whole-log" && reasons.push(why);
  const server = await start(data, log);
  await hold("after-a-start");
  const metrics = await (await fetch(`${url}/metrics`)).text();
  await server.close();
  expect(reasons).toStrictEqual([]);
  expect(metrics).toContain(`\nholdfast_snapshot_index ${Number.parseInt(newest)}\n`);

  damageNewest();
  const again = await start(data, log);
  await hold("after-another-start");
  const states: unknown[] = [];
  for (const lock of ["old", "new", "after-a-start"])
    states.push(await (await fetch(`${url}/v1/locks/${lock}`)).json());
  await again.close();

  expect(reasons).toStrictEqual([expect.stringContaining("is unusable")]);
  expect(states).toMatchObject(states.map(() => ({ state: "held" })));
});

it("closing the server while it reads the whole log leaves the data directory unlocked", async () => {
  damageNewest();
  let rereads: () => void = () => undefined;
  const begun = new Promise<void>((resolve) => (rereads = resolve));
  const server = await start(data, (event) => event === "reads-whole-log" && rereads());
  await begun;
  await new Promise((resolve) => setTimeout(resolve, 10));
  await server.close();

  const directory = await openDataDirectory({ path: data, expect: expected });
  expect(directory.kind).toBe("founded");
  if (directory.kind === "founded") await directory.storage.close();
});

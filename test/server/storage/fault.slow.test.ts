/**
 * Tests storage with real processes and real faults: kill -9 during a write, a file size limit that simulates
 * a full disk, and a read-only directory.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { chmodSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { createPrng } from "../../../src/base/prng.ts";
import { scaled } from "../../support/scale.ts";
import { testSeed } from "../../support/seed.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { bootstrapAt, expected, reopenAt } from "./log-builder.ts";

const script = join(import.meta.dirname, "fault-child.mjs");
let temporary: TemporaryDirectory;
let path: string;

beforeEach(async () => {
  temporary = temporaryDirectory();
  path = join(temporary.path, "data");
  await (await bootstrapAt(path)).storage.close();
});

afterEach(() => temporary.remove());

/** Kills the child right after it acknowledges `acks` steps. Resolves with its output lines. */
function writeAndKill(acks: number): Promise<readonly string[]> {
  const child: ChildProcess = spawn(process.execPath, [script, path], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let output = "";
  child.stdout?.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    if (output.split("\nack ").length > acks) child.kill("SIGKILL");
  });
  return new Promise((resolve) => child.on("close", () => resolve(output.split("\n"))));
}

function lastAck(lines: readonly string[]): { step: number; lastIndex: number; term: number } {
  const line = present(lines.filter((text) => /^ack \d+ \d+ \d+$/.test(text)).at(-1), "an ack");
  const [step = 0, lastIndex = 0, term = 0] = line.split(" ").slice(1).map(Number);
  return { step, lastIndex, term };
}

test("every acknowledged step survives repeated kill -9 during writes", {
  timeout: 240_000,
}, async () => {
  const random = createPrng(testSeed, "kill");
  for (let round = 0; round < scaled(24, 3); round++) {
    const acked = lastAck(await writeAndKill(random.between(1, 40)));

    const storage = await reopenAt(path);

    expect(storage.step).toBeGreaterThanOrEqual(acked.step);
    expect(storage.step).toBeLessThanOrEqual(acked.step + 1);
    expect(storage.restored.hardState.currentTerm).toBeGreaterThanOrEqual(acked.term);
    if (storage.step === acked.step) expect(storage.restored.entries.length).toBe(acked.lastIndex);
    await storage.close();
  }
});

test.each([64, 200])(
  "a disk that fills up after %i KiB causes a storage failure, but no acknowledged step is lost",
  async (kib) => {
    const limited = `ulimit -f ${kib * 2}; exec "$0" "$@"`;

    const child = spawnSync("sh", ["-c", limited, process.execPath, script, path], { encoding: "utf8" });

    const lines = child.stdout.trim().split("\n");
    const failure = present(lines.at(-2), "an error line");
    expect(child.status).toBe(70);
    expect(failure).toMatch(/^error storage failed: .*File too large/);
    expect(lines.at(-1)).toBe(failure.replace("error", "again"));
    const acked = lastAck(lines);
    const storage = await reopenAt(path);
    expect(storage.step).toBeGreaterThanOrEqual(acked.step);
    await storage.close();
  },
);

test("a failed anchor write is reported as a storage error", async () => {
  const limited = `ulimit -f 8; exec "$0" "$@"`;
  // A write fails either while the storage opens or on the next write. The reason is that the second slot
  // lies beyond the 4,096-byte file size limit.
  const child = spawnSync("sh", ["-c", limited, process.execPath, script, path], { encoding: "utf8" });

  const lines = child.stdout.trim().split("\n");
  const failedAtOpen = child.status !== 70;
  expect(failedAtOpen ? child.stderr : lines.at(-2)).toMatch(/EFBIG|File too large/);
  const storage = await reopenAt(path);
  if (!failedAtOpen && lines.some((line) => line.startsWith("ack"))) {
    expect(storage.step).toBeGreaterThanOrEqual(lastAck(lines).step);
  }
  await storage.close();
});

/** Root bypasses file permissions, so when running as root, open as the user `nobody`. */
function openAsOrdinaryUser(): string {
  const code = `
    import { initDataDirectory, openDataDirectory } from ${JSON.stringify(join(process.cwd(), "dist/server/storage/data-directory.js"))};
    const say = (error) => console.log(error.code, error.exitCode, error.message.split("\\n")[0]);
    await openDataDirectory(${JSON.stringify({ path, expect: expected })}).catch(say);
    try { initDataDirectory(${JSON.stringify({ path: join(path, "below"), ...expected })}); } catch (error) { say(error); }`;
  const user = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : {};
  return spawnSync(process.execPath, ["--input-type=module", "-e", code], { encoding: "utf8", ...user })
    .stdout;
}

test("a read-only data directory is rejected as unusable and left unchanged", async () => {
  chmodSync(temporary.path, 0o755);
  execFileSync("chmod", ["-R", "a+rX,a-w", path]);
  const before = readdirSync(path, { recursive: true });

  const output = openAsOrdinaryUser();

  expect(output).toMatch(/^unusable 73 .*(Permission denied|EACCES).*\nunusable 73 .*EACCES.*\n$/);
  execFileSync("chmod", ["-R", "u+w", path]);
  expect(readdirSync(path, { recursive: true })).toEqual(before);
  await (await reopenAt(path)).close();
});

test("an unreadable data directory is rejected as unusable", () => {
  chmodSync(temporary.path, 0o755);
  chmodSync(path, 0o000);

  const output = openAsOrdinaryUser();

  expect(output).toMatch(/^unusable 73 .*EACCES.*\nunusable 73 .*EACCES/);
  chmodSync(path, 0o700);
});

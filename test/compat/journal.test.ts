/**
 * `fixtures/journal-N` is a history folder in format N, with every kind of line and field. This build must read
 * each of them, and write the newest byte for byte. `UPDATE=1` records a format that has no recording yet.
 */
import { cpSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { journalFormat } from "../../src/server/history/manifest.ts";
import { epochMs, Feeder, locks } from "../server/history/feeder.ts";
import { firstPage, flushed, openJournal } from "../server/history/on-disk.ts";
import { root } from "../support/root.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../support/temporary-directory.ts";

const bytesMax = 16_777_216;
let data: TemporaryDirectory;

beforeEach(() => {
  data = temporaryDirectory();
});

afterEach(() => data.remove());

const recordingOf = (format: number): string => join(root, `test/compat/fixtures/journal-${format}`);

function filesIn(folder: string): Readonly<Record<string, string>> {
  return Object.fromEntries(
    readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), "utf8")]),
  );
}

describe("the history journal", () => {
  it("is written as recorded", async () => {
    const journal = await openJournal(data.path, bytesMax);
    const feeder = new Feeder(journal);
    const pool = { kind: "semaphore", name: "pool", permits: 2, capacity: 3 } as const;
    feeder.cycle([...locks("deploy/é"), pool], { heldMs: 5_000, exitCode: 3 });
    feeder.open("an-anonymous-session", "");
    feeder.acquire("held");
    feeder.acquire([{ kind: "lock", name: "held", mode: "shared" }], {
      session: "an-anonymous-session",
      waitMs: 10,
    });
    feeder.pass(10);
    for (let i = 0; i < 62; i++) feeder.cycle("busy");
    journal.recordSnapshot({ revision: 1_000, wallMs: epochMs + 60_000 });
    await flushed(journal);
    const recording = recordingOf(journalFormat);
    if (process.env["UPDATE"] === "1" && !existsSync(recording))
      cpSync(join(data.path, "history"), recording, { recursive: true });

    expect(filesIn(join(data.path, "history"))).toEqual(filesIn(recording));
  });

  it.each(Array.from({ length: journalFormat }, (_, i) => i + 1))("is read in format %i", async (format) => {
    cpSync(recordingOf(format), join(data.path, "history"), { recursive: true });

    const { records, omitted, gaps } = await firstPage(await openJournal(data.path, bytesMax));

    expect([records.length, omitted]).toEqual([62, 2]);
    expect(gaps).toMatchObject([{ reason: "snapshot", throughRevision: 1_000, toWallMs: epochMs + 60_000 }]);
    expect(records.slice(-2)).toMatchObject([
      { resources: [{ lock: "held", mode: "shared" }], waitedMs: 10, reason: "wait-timeout" },
      {
        resources: [{ lock: "deploy/é" }, { semaphore: "pool", permits: 2 }],
        token: "ci",
        hold: { fence: 101, wallMs: epochMs, ms: 5_000 },
        exitCode: 3,
      },
    ]);
  });
});

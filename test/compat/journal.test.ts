/**
 * `fixtures/journal-*` are history folders with every kind of line. This build must read each of them, and write
 * the newest byte for byte. `UPDATE=1` records one that does not exist yet.
 */
import { cpSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { epochMs, Feeder, locks } from "../server/history/feeder.ts";
import { columnOf } from "../server/history/in-memory.ts";
import { finished, firstPage, flushed, openJournal } from "../server/history/on-disk.ts";
import { everything } from "../support/memory-journal.ts";
import { root } from "../support/root.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../support/temporary-directory.ts";

const bytesMax = 16_777_216;
let data: TemporaryDirectory;

beforeEach(() => {
  data = temporaryDirectory();
});

afterEach(() => data.remove());

const recordingOf = (format: string): string => join(root, `test/compat/fixtures/journal-${format}`);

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
    for (let i = 0; i < 616; i++) feeder.cycle(`busy/${i}`);
    journal.recordSnapshot({ ...feeder.state, revision: 2_000, wallMs: epochMs + 60_000 });
    await flushed(journal);
    const recording = recordingOf("1-totals");
    if (process.env["UPDATE"] === "1" && !existsSync(recording))
      cpSync(join(data.path, "history"), recording, { recursive: true });

    expect(filesIn(join(data.path, "history"))).toEqual(filesIn(recording));
  });

  it.each([
    ["1", 62, 1_000, { "=busy": 60 }],
    ["1-totals", 616, 2_000, { "~busy/*": 616 }],
  ])("is read in format %s", async (format, count, throughRevision, holds) => {
    cpSync(recordingOf(format), join(data.path, "history"), { recursive: true });

    const journal = await openJournal(data.path, bytesMax);
    const { records, omitted, gaps } = await firstPage(journal);
    const summary = await finished(journal.summarize(everything));

    expect([records.length, omitted]).toEqual([count, 2]);
    expect(columnOf(summary)).toEqual({ ...holds, "=deploy/é": 1, "=pool": 1, "=held": 0 });
    expect(gaps).toMatchObject([{ reason: "snapshot", throughRevision, toWallMs: epochMs + 60_000 }]);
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

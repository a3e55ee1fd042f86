/**
 * Measures a journal of the default size on disk, in simulated time. Fails if a run or a count is missing.
 *
 * - `queries [DAYS]`: 30 one-second per-item locks a second, and 100 daily jobs under the same prefix. Times
 *   queries, with the pauses that a node makes for other requests.
 * - `names [COUNT]`: distinct names with numbers, UUIDs and words. Prints the heap.
 */
import { deepStrictEqual } from "node:assert";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { present } from "../../../src/base/assert.ts";
import type { Claim } from "../../../src/core/locks/records.ts";
import { defaultNode } from "../../../src/server/config/types.ts";
import { SliceScheduler } from "../../../src/server/frontend/handlers/load-shedding/slice-scheduler.ts";
import type { HistoryPage, HistorySearch } from "../../../src/server/history/contract.ts";
import type { Journal } from "../../../src/server/history/journal.ts";
import { Totals } from "../../../src/server/history/totals.ts";
import { epochMs, Feeder, locks, wordOf } from "../../server/history/feeder.ts";
import { flushed, openJournal } from "../../server/history/on-disk.ts";
import { everything, named } from "../../support/memory-journal.ts";

const daySeconds = 86_400;
const jobs = 100;

export async function benchHistory([what = "queries", size]: readonly string[]): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-history-"));
  try {
    const journal = await openJournal(folder, defaultNode.historyBytes);
    if (what === "queries") await measureQueries(journal, Number(size ?? 1));
    else if (what === "names") await measureNames(journal, Number(size ?? 10_000_000));
    else throw new Error("usage: npm run bench:history -- [queries [DAYS] | names [COUNT]]");
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Returns a function that ends one hold. It bypasses the lock machine, which would take most of the time. */
function createRecorder(
  journal: Journal,
  heldMs: number,
): (name: string, at: number, exitCode?: number) => void {
  const feeder = new Feeder(journal);
  const template = present(feeder.state.claims.get(feeder.acquire("template")), "the claim");
  const { clusterId, standbys, jobs: monitored } = feeder.state;
  let { revision } = feeder.state;
  return (name, at, code) => {
    revision++;
    const id = `${template.session.ref}_${revision}`;
    const claim: Claim = Object.assign(template, {
      id,
      requested: locks(name),
      enqueuedAt: at - heldMs,
      enqueuedRevision: revision,
      grant: { fence: 2 ** 50 + revision, at: at - heldMs, wallMs: epochMs + at - heldMs, revision },
      end: { reason: "released", at, revision, rejection: undefined },
    });
    const exit = code === undefined ? undefined : { claimId: id, code };
    const changes = [{ claim, state: "ended" } as const];
    journal.recordApplied({
      revision,
      clusterTimeMs: at,
      wallMs: epochMs + at,
      changes,
      exit,
      jobs: monitored,
      standbys,
      clusterId,
    });
  };
}

async function measureQueries(journal: Journal, days: number): Promise<void> {
  const record = createRecorder(journal, 1_000);
  const seconds = days * daySeconds;
  let items = 0;
  for (let second = 1; second <= seconds; second++) {
    for (let i = 0; i < 30; i++) record(`shop/orders/${++items}`, second * 1_000);
    const run = second / (daySeconds / jobs);
    if (Number.isInteger(run)) record(`shop/job-${run % jobs}`, second * 1_000, 0);
    if (second % 600 === 0) await flushed(journal);
  }
  for (let job = 0; job < jobs; job++) deepStrictEqual(await countRecords(journal, `shop/job-${job}`), days);
  deepStrictEqual(await countHolds(journal), items + days * jobs);
  console.log(
    `${mebibytes(journal.bytes)}: all ${days * jobs} job runs are listed, and all ${items} other holds counted`,
  );
  for (const [title, query] of Object.entries({
    "one job": () => countRecords(journal, "shop/job-7"),
    "one per-item lock": () => countRecords(journal, `shop/orders/${items - 500_000}`),
    "a day's statistics": () => countHolds(journal, epochMs + (seconds - daySeconds + 90) * 1_000),
    "all statistics": () => countHolds(journal),
  })) {
    const [startedMs, before] = [performance.now(), process.cpuUsage()];
    const count = await query();
    const { user, system } = process.cpuUsage(before);
    console.log(
      `${title}: ${count} claims in ${Math.round(performance.now() - startedMs)} ms (CPU: ${Math.round((user + system) / 1_000)} ms)`,
    );
  }
}

async function measureNames(journal: Journal, count: number): Promise<void> {
  const record = createRecorder(journal, 10);
  for (let i = 1; i <= count; i++) {
    record(
      i % 3 === 0 ? `orders/${i}` : i % 3 === 1 ? `carts/${randomUUID()}` : `users/${wordOf(i)}`,
      i + 10,
    );
    if (i % 50_000 === 0) await flushed(journal);
    if (i % Math.ceil(count / 10) > 0) continue;
    globalThis.gc?.();
    console.log(
      `${i} names: heap ${mebibytes(process.memoryUsage().heapUsed)}, disk ${mebibytes(journal.bytes)}`,
    );
  }
  deepStrictEqual(await countHolds(journal), count);
}

async function countRecords(journal: Journal, name: string): Promise<number> {
  const pages: HistoryPage[] = [];
  do
    pages.push(await inSlices(journal.search({ ...everything, ...named(name), before: pages.at(-1)?.next })));
  while (pages.at(-1)?.next !== undefined);
  return pages.flatMap(({ records }) => records).length;
}

async function countHolds(journal: Journal, sinceWallMs = 0): Promise<number> {
  const { rows, gaps, omitted, mayOmitMore } = await inSlices(
    journal.summarize({ ...everything, sinceWallMs }),
  );
  deepStrictEqual([gaps, omitted, mayOmitMore], [[], 0, false]);
  return rows.reduce((sum, row) => sum + Totals.decode(row).holds, 0);
}

function inSlices<Result>(search: HistorySearch<Result>): Promise<Result> {
  const scheduler = new SliceScheduler(
    () => performance.now(),
    (ms, run) => setTimeout(run, ms),
    0.5,
  );
  return new Promise((resolve) =>
    scheduler.submit("", (done) =>
      search.step((result) => {
        if (result !== undefined) resolve(result);
        done(result === undefined);
      }),
    ),
  );
}

function mebibytes(bytes: number): string {
  return `${(bytes / 1_048_576).toFixed(1)} MiB`;
}

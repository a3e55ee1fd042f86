/** What a restore reports about a large backup. `test/e2e/after-restore.test.ts` runs its commands. */
import { expect, it } from "vitest";
import { formatRestoreEffects, previewRestore } from "../../src/cli/backup/restore-effects.ts";
import { Bench } from "../core/locks/bench.ts";

it("a restore lists the locks that stay blocked longest, and counts the rest", () => {
  const bench = new Bench();
  bench.open("worker", { ttlMs: 60_000 });
  bench.open("freeze", { ttlMs: 3_600_000 });
  for (let i = 0; i < 30; i++) bench.acquire("worker", `c${i}`, { lock: `item/${i}` });
  bench.acquire("freeze", "last", { lock: "prod" });

  const lines = formatRestoreEffects(previewRestore(bench.state, 0));

  expect([lines[1], lines.at(-1)]).toEqual([expect.stringContaining("# prod: 1h"), "  # and 11 more"]);
});

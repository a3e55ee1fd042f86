/**
 * Checks that docs/reference/benchmarks.md, the sizing table in docs/operations/sizing.md and the figures in the README match
 * the committed result files.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { benchmarkFiles } from "../../tools/bench/docs.ts";
import type { BenchResult } from "../../tools/bench/result.ts";
import { headlinesOf } from "../../tools/bench/summary.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

it("the benchmark pages and chart match what `npm run bench -- --docs` generates from the results", () => {
  const files = benchmarkFiles(root);

  expect([...files.keys()]).toEqual([
    "docs/reference/benchmarks.md",
    "docs/operations/sizing.md",
    "docs/pictures/latest.svg",
  ]);
  for (const [file, text] of files) expect(readFileSync(join(root, file), "utf8"), file).toBe(text);
});

it("the sizing table in docs/operations/sizing.md has a row for each kind of load", () => {
  const [, table = ""] =
    /<!-- size -->\n([^]*)<!-- \/size -->/.exec(
      readFileSync(join(root, "docs/operations/sizing.md"), "utf8"),
    ) ?? [];

  expect(table.match(/`--only W\d/g)).toEqual([
    "`--only W1",
    "`--only W7",
    "`--only W8",
    "`--only W9",
    "`--only W5",
    "`--only W6",
  ]);
});

it("the README quotes the headline figures from test/tools/bench/results/latest.json", () => {
  const result = JSON.parse(
    readFileSync(join(root, "test/tools/bench/results/latest.json"), "utf8"),
  ) as BenchResult;
  const headlines = headlinesOf(result);
  expect(headlines).toBeDefined();
  expect(readFileSync(join(root, "README.md"), "utf8")).toContain(headlines);
});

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
import { headlinesOf, memoryHeadlineOf } from "../../tools/bench/summary.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

it("the benchmark tables and chart match what `npm run bench -- --docs` generates from the results", () => {
  for (const [file, text] of benchmarkFiles(root))
    expect(readFileSync(join(root, file), "utf8"), file).toBe(text);
});

it("the README quotes the headline figures from test/tools/bench/results", () => {
  const resultOf = (name: string): BenchResult =>
    JSON.parse(readFileSync(join(root, "test/tools/bench/results", name), "utf8"));
  const readme = readFileSync(join(root, "README.md"), "utf8");

  const headlines = headlinesOf(resultOf("latest.json"));

  expect(headlines).toBeDefined();
  expect(readme).toContain(headlines);
  expect(readme).toContain(memoryHeadlineOf(resultOf("sustained.json")));
});

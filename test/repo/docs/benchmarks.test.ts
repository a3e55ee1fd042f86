/** Checks that the figures in docs/reference/benchmarks.md and the README match the committed result files. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { benchmarkFiles } from "../../tools/bench/docs.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

it("the benchmark tables match what `npm run bench -- --docs` generates from the results", () => {
  for (const [file, text] of benchmarkFiles(root))
    expect(readFileSync(join(root, file), "utf8"), file).toBe(text);
});

/** Tests the JSON output of a node that fails to start. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { run, writeClusterFile } from "./process.ts";

const temporary = temporaryDirectory();
afterAll(() => temporary.remove());

const config = writeClusterFile(temporary.path, 7_400);
const invalid = join(temporary.path, "invalid.yaml");
writeFileSync(invalid, "members: 3\n");
const data = ["--data", join(temporary.path, "missing")];

it.each([
  { cause: "a missing data directory", args: ["--config", config, ...data], exitCode: 73, warnings: 1 },
  { cause: "an invalid cluster file", args: ["--config", invalid, ...data], exitCode: 78, warnings: 0 },
  { cause: "a missing option", args: data, exitCode: 64, warnings: 0 },
])(
  "a node that fails to start because of $cause ends its log with an error line",
  async ({ args, exitCode, warnings }) => {
    const environment = { HOLDFAST_TIMING_MISSPELLED: "1" };
    const { code, stderr } = await run(["server", "--id", "n1", "-o", "json", ...args], { environment });

    const lines = stderr
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    const common = { time: expect.stringMatching(/Z$/), node: "n1", message: expect.any(String) };
    expect(code).toBe(exitCode);
    expect(lines).toMatchObject([
      ...Array(warnings).fill({ ...common, level: "warn", event: "warning" }),
      { ...common, level: "error", event: "failed", exitCode, detail: lines.at(-1).message },
    ]);
  },
);

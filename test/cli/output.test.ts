/** Tests the formatting of command output: column alignment and terminal-safe escaping. */
import { expect, it, vi } from "vitest";
import { printable } from "../../src/base/printable.ts";
import { aligned, createOutput, jsonOf, outputFormats } from "../../src/cli/output.ts";

it("table columns are aligned even with 300,000 rows", () => {
  const rows = Array.from({ length: 300_000 }, (_, i) => [`lock-${i}`, "held"]);

  const lines = aligned(rows);

  expect(lines[0]).toBe("lock-0       held");
  expect(lines.at(-1)).toBe("lock-299999  held");
});

const text = "a\u009b31m\u202egnp\u2066.\u007f é 漢 \u001b[2J\u200e\u200f\u061c";

it("JSON output escapes terminal control characters and parses back to the same string", () => {
  expect(jsonOf({ text })).not.toMatch(/[\p{Cc}\p{Cf}]/u);
  expect(JSON.parse(jsonOf({ text }))).toEqual({ text });
});

it.each(outputFormats)(
  "responses and errors are printed as %s without terminal control characters",
  (format) => {
    const printed = { stdout: "", stderr: "" };
    for (const stream of ["stdout", "stderr"] as const)
      vi.spyOn(process[stream], "write").mockImplementation((chunk) => {
        printed[stream] += String(chunk);
        return true;
      });
    const body = { label: text };
    const response = { text: JSON.stringify(body), body };
    const output = createOutput(format);

    output.data(response, printable(text));
    output.failure({ exitCode: 1, code: "locked", detail: "not acquired", body: response.text });
    vi.restoreAllMocks();

    for (const line of Object.values(printed)) expect(line.trimEnd()).not.toMatch(/[\p{Cc}\p{Cf}]/u);
    if (format !== "text")
      expect(Object.values(printed).map((line) => JSON.parse(line))).toEqual([body, body]);
  },
);

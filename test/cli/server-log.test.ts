/** Tests the formatting of a node's log lines, which can contain client-supplied strings. */

import { describe, expect, it } from "vitest";
import type { LogLevel } from "../../src/base/logger.ts";
import { createServerLog } from "../../src/cli/server-log.ts";

function lineOf(
  format: "text" | "ndjson",
  level: LogLevel,
  fields: Readonly<Record<string, unknown>>,
): string {
  let line = "";
  createServerLog(format, "n1", (text) => (line += text))(level, "stopped", fields);
  return line;
}

describe.each(["text", "ndjson"] as const)("a log line in %s format", (format) => {
  it("truncates long strings and reports how much was omitted", () => {
    const long = `begin${"x".repeat(60_000)}end`;

    for (const fields of [{ text: long }, { name: long }, { names: [long, long] }]) {
      const line = lineOf(format, "warn", fields);

      expect(line.length).toBeLessThan(format === "ndjson" && "text" in fields ? 3_500 : 2_000);
      expect(line).toMatch(/begin.* characters omitted .*end/);
    }
  });

  it("keeps a stack trace intact", () => {
    const stack = `Error: x${"\n    at run (file:///srv/holdfast/dist/server.js:1:1)".repeat(50)}`;

    expect(lineOf(format, "error", { error: stack })).toContain(JSON.stringify(stack));
  });

  it("leaves short strings unchanged", () => {
    const line = lineOf(format, "info", { index: 3, names: ["a", "b"], none: undefined, text: "a word" });

    expect(line.slice(line.indexOf("stopped"))).toBe(
      format === "text"
        ? 'stopped index=3 names=["a","b"] a word\n'
        : 'stopped","message":"a word","index":3,"names":["a","b"],"text":"a word"}\n',
    );
  });
});

it("a JSON log line with no explicit text uses the event's description as its message", () => {
  expect(JSON.parse(lineOf("ndjson", "info", {}))).toEqual({
    time: expect.stringMatching(/^\d{4}-.*Z$/),
    level: "info",
    node: "n1",
    event: "stopped",
    message: "The node has shut down.",
  });
});

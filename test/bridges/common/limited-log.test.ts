import { expect, it, onTestFinished, vi } from "vitest";
import { createLimitedLog } from "../../../src/bridges/common/limited-log.ts";

it("a bridge logs 50 lines in 10 s, counts the rest, and then logs again", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const lines: string[] = [];
  const log = createLimitedLog((line) => lines.push(line));

  for (let i = 1; i <= 1_000; i++) log(`line ${i}`);
  vi.advanceTimersByTime(10_000);
  log("later");

  expect(lines.slice(49)).toMatchInlineSnapshot(`
    [
      "line 50",
      "950 more messages were suppressed in 10 s",
      "later",
    ]
  `);
});

import { describe, expect, it } from "vitest";
import { classifyExit } from "./members.ts";

describe("the chaos test's classification of a node exit", () => {
  const storageError = { code: 70, signal: null };

  it('is "expected" if a fault caused the exit, even on a node with a corrupted directory', () => {
    expect(classifyExit(storageError, { isExpected: true, isDamaged: true })).toBe("expected");
  });

  it('is "detected corruption" if a corrupted node exits on its own with a storage error', () => {
    expect(classifyExit(storageError, { isExpected: false, isDamaged: true })).toBe("damage-noticed");
  });

  it('is "unexpected" if the node was not corrupted or the exit code does not indicate a storage error', () => {
    expect(classifyExit(storageError, { isExpected: false, isDamaged: false })).toBe("unexpected");
    expect(classifyExit({ code: 1, signal: null }, { isExpected: false, isDamaged: true })).toBe(
      "unexpected",
    );
  });
});

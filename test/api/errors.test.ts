import { describe, expect, it } from "vitest";
import { errorCatalog, errorCodes, errorEntry, errorType, reservedErrorCodes } from "../../src/api/errors.ts";

describe("the error catalog", () => {
  it("marks only 503, 429, 408 and not-leader errors as retryable", () => {
    for (const code of errorCodes) {
      const { status, retryable } = errorEntry(code);

      expect([code, retryable]).toEqual([code, [503, 429, 408, 307].includes(status)]);
    }
  });

  it("sets retryAfterMs on every 503 error and omits it from non-retryable errors", () => {
    for (const code of errorCodes) {
      const { status, retryable, retryAfterMs } = errorEntry(code);

      if (retryAfterMs !== undefined) expect([code, retryable]).toEqual([code, true]);
      if (status === 503) expect([code, retryAfterMs]).toEqual([code, expect.any(Number)]);
    }
  });

  it("has unique titles and does not use reserved codes", () => {
    const titles = errorCodes.map((code) => errorEntry(code).title);

    expect(new Set(titles).size).toBe(titles.length);
    for (const code of reservedErrorCodes) expect(Object.keys(errorCatalog)).not.toContain(code);
  });

  it("uses different statuses for lock contention (423) and quorum loss (503)", () => {
    expect(errorEntry("locked").status).toBe(423);
    expect(errorEntry("wait-timeout").status).toBe(423);
    expect(errorEntry("no-leader").status).toBe(503);
    expect(errorEntry("indeterminate").status).toBe(503);
  });

  it("formats the error type as a URN", () => {
    expect(errorType("claim-lost")).toBe("urn:holdfast:error:claim-lost");
  });
});

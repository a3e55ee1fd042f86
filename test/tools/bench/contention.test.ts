/** Tests how the load process collects statistics and detects safety violations for a contended lock. */
import { describe, expect, it } from "vitest";
import { runContended } from "./load/contended.ts";
import { Contention } from "./load/contention.ts";
import { runIdle } from "./load/idle.ts";
import type { Library, LibraryLock } from "./load/library.ts";

const at = (nowMs: number, isCounted = true) => ({ nowMs, isCounted });

describe("the benchmark's tracker for a contended lock", () => {
  it("measures a hand-off from the release call to the next grant", () => {
    const contention = new Contention(3);
    for (const client of [0, 1, 2]) contention.recordRequest(client, 0);
    contention.recordGrant(0, 1, at(10, false));
    contention.recordReleaseStart(20);
    contention.recordGrant(1, 2, at(25));
    // The response to a release may arrive after the next grant.
    contention.recordReleaseEnd(0, at(26));
    contention.recordReleaseStart(30);
    contention.recordReleaseEnd(1, at(33));
    contention.recordRequest(1, 34);
    contention.recordGrant(2, 3, at(37));

    expect(contention.result(100)).toEqual({
      pairs: 2,
      acquireMs: { count: 2, p50: 25, p99: 37, max: 37 },
      pairMs: { count: 2, p50: 26, p99: 33, max: 33 },
      handOffMs: { count: 2, p50: 5, p99: 7, max: 7 },
      // Client 1 waits from 34 until the window ends at 100.
      longestWaitMs: 66,
      grantsMin: 0,
      grantsMax: 1,
      holdersMax: 1,
    });
  });

  it("throws if two clients hold the lock at the same time", () => {
    const contention = new Contention(2);
    contention.recordGrant(0, 1, at(1));

    expect(() => contention.recordGrant(1, 2, at(2))).toThrow("2 holders");
  });

  it("throws if the fencing token does not increase from one holder to the next", () => {
    const contention = new Contention(2);
    contention.recordGrant(0, 7, at(1));
    contention.recordReleaseStart(2);

    expect(() => contention.recordGrant(1, 7, at(3))).toThrow("fence 7 after 7");
  });

  it("throws if no hand-off occurred in the window", () => {
    expect(() => new Contention(2).result(1)).toThrow("no hand-off completed");
  });
});

describe("the benchmark's tracker for a contended semaphore", () => {
  it("throws if there are more holders than permits", () => {
    const contention = new Contention(3, 2);
    contention.recordGrant(0, 2, at(1));
    // This grant was issued before the previous one, but received after it.
    contention.recordGrant(1, 1, at(2));

    expect(() => contention.recordGrant(2, 3, at(3))).toThrowErrorMatchingInlineSnapshot(
      `[Error: after the grant to client 2 there are 3 holders, but the limit is 2]`,
    );
  });

  it("throws if one client's fencing tokens do not increase", () => {
    const contention = new Contention(1, 2);
    contention.recordGrant(0, 2, at(1));
    contention.recordReleaseStart(2);

    expect(() => contention.recordGrant(0, 1, at(3))).toThrow("fence 1 after 2");
  });
});

/** Returns a fake client library that grants every request immediately. */
function libraryOf(state = "healthy"): Library {
  let fence = 0;
  const grant = async (): Promise<LibraryLock> => ({ fence: ++fence, state, release: async () => {} });
  const client = { lock: grant, semaphore: () => ({ acquire: grant }), close: async () => {} };
  return { createHoldfast: () => client };
}

const spec = { library: "", endpoint: "127.0.0.1:1", warmupMs: 0, windowMs: 0, prefix: "test" };

describe("the benchmark's load process", () => {
  it.each(["each", "one"] as const)(
    "fails when two clients hold the lock at the same time (connections: %s)",
    async (connections) => {
      const contended = { ...spec, work: "contended", clients: 2, connections } as const;

      await expect(runContended(contended, libraryOf(), () => {})).rejects.toThrow("2 holders");
    },
  );

  it("fails when a semaphore has more holders than permits", async () => {
    const contended = { ...spec, work: "contended", clients: 6, connections: "one", permits: 5 } as const;

    await expect(runContended(contended, libraryOf(), () => {})).rejects.toThrow("6 holders");
  });

  it("fails when an idle session is not renewed in time", async () => {
    const idle = { ...spec, work: "idle", sessions: 3, ttlMs: 30_000 } as const;

    await expect(runIdle(idle, libraryOf("jeopardy"), () => {})).rejects.toThrow("3 of 3 sessions");
    await expect(runIdle(idle, libraryOf(), () => {})).resolves.toBeUndefined();
  });
});

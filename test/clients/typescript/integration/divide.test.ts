/** What is specific to `divide` in TypeScript, and its timing. test/conformance has the rules for all clients. */
import { once } from "node:events";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { DivideKeys, DivideOptions } from "../../../../src/index.ts";
import { createTestCluster, type TestCluster } from "../../../../src/testing.ts";

let cluster: TestCluster;
const keys = ["a", "b", "c", "d"];

beforeEach(async () => {
  cluster = await createTestCluster({ realWaitMs: 0 });
});

function startWorker(source: DivideKeys = keys, options: DivideOptions = {}) {
  const [holdfast, working] = [cluster.connect(), new Set<string>()];
  const done = holdfast.divide("queue", source, options, async (key, { signal }) => {
    working.add(key);
    await once(signal, "abort");
    working.delete(key);
  });
  return { holdfast, working, done };
}

describe("divide", () => {
  it("takes over a crashed worker's keys within the TTL, the lock-delay and a second", async () => {
    const [crashing, other] = [startWorker(), startWorker()];
    await cluster.advance(2_000);
    expect([crashing.working.size, other.working.size]).toEqual([2, 2]);

    cluster.pause(crashing.holdfast);
    await cluster.advance(15_000);
    expect(other.working.size).toBe(2);
    await cluster.advance(6_000);

    expect(other.working.size).toBe(4);
  });

  it("stops its callbacks in an outage, and divides the keys again after it", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const workers = [startWorker(), startWorker()];
    await cluster.advance(2_000);

    cluster.restart(40_000);
    await cluster.advance(30_000);
    expect(workers.map(({ working }) => working.size)).toEqual([0, 0]);
    await cluster.advance(60_000);

    expect(workers.map(({ working }) => working.size)).toEqual([2, 2]);
  });

  it("hands its keys over when its signal is aborted, and leaves the client open", async () => {
    const controller = new AbortController();
    const [leaving, other] = [startWorker(keys, { signal: controller.signal }), startWorker()];
    await cluster.advance(2_000);

    controller.abort();
    await leaving.done;
    await cluster.advance(1_000);

    expect([leaving.working.size, other.working.size]).toEqual([0, 4]);
    expect(await leaving.holdfast.holders("queue/workers")).toHaveLength(1);
  });

  it("ends at a shutdown although its first list of keys never arrives", async () => {
    const worker = startWorker(() => new Promise(() => undefined));

    await worker.holdfast.shutdown();

    await expect(worker.done).resolves.toBeUndefined();
  });

  it("starts 128 keys at first, and then doubles their number", async () => {
    const worker = startWorker(Array.from({ length: 600 }, (_, i) => `${i}`));
    const counts = new Set<number>();

    for (let i = 0; i < 6; i++) counts.add(await cluster.advance(500).then(() => worker.working.size));

    expect([...counts].filter(Boolean)).toEqual([128, 256, 512, 600]);
  });

  it("is not confused by a lock whose name extends that of its workers", async () => {
    const worker = startWorker();
    await cluster.advance(1_000);

    await cluster.connect().lock("queue/workers-2");
    await cluster.advance(2_000);

    expect(worker.working.size).toBe(4);
  });

  it("keeps its last keys if their function fails, and reports that", async () => {
    const [error, onError] = [new Error("no database"), vi.fn()];
    const worker = startWorker(vi.fn().mockResolvedValueOnce(keys).mockRejectedValue(error), { onError });

    await cluster.advance(7_000);

    expect(worker.working.size).toBe(4);
    expect(onError.mock.calls).toEqual([[{ error }]]);
  });

  it("doubles the pause after each failure, and warns by default", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const starts: number[] = [];

    void cluster.connect().divide("queue", ["a"], () => {
      starts.push(cluster.nowMs);
      throw new Error("no database");
    });
    await cluster.advance(70_000);

    const pauses = starts
      .slice(1)
      .map((atMs, i) => (atMs - Number(starts[i])) / Math.min(500 * 2 ** i, 16_000));
    expect(pauses.length).toBeGreaterThan(6);
    expect(pauses.filter((share) => share < 0.49 || share > 1)).toEqual([]);
    expect(warn).toHaveBeenCalledWith(
      'divide "queue": the key "a" failed, retrying: no database',
      "HoldfastWarning",
    );
  });

  it("rejects a string or numbers as keys, a failing first list, a named holder and a closed client", async () => {
    const [holdfast, work] = [cluster.connect(), vi.fn()];

    for (const wrong of ["abc", [1, 2], undefined])
      await expect(holdfast.divide("queue", wrong as never, work)).rejects.toThrow(
        "keys must be a list of strings",
      );
    await expect(holdfast.divide("queue", () => Promise.reject(new Error("down")), work)).rejects.toThrow(
      "down",
    );
    await expect(cluster.connect({ as: "x" }).divide("queue", keys, work)).rejects.toThrow("named holder");
    await holdfast.close();
    await expect(holdfast.divide("queue", keys, work)).rejects.toThrow("closed");
    expect(work).not.toHaveBeenCalled();
  });
});

it("holders lists more than a page with all metadata, and a revision that misses no change", async () => {
  const holdfast = cluster.connect();
  const metadata = { note: "x".repeat(1_000) };
  const holds = await cluster.until(
    Promise.all(Array.from({ length: 1_100 }, () => holdfast.lock("a", { mode: "shared", metadata }))),
  );

  const holders = await cluster.until(holdfast.holders("a"));
  await holds[0]?.release();

  expect(holders.map(({ fence }) => fence)).toEqual(holds.map(({ fence }) => fence).sort());
  expect(holders.filter((each) => each.metadata["note"] !== metadata.note)).toEqual([]);
  const changes = holdfast.changes("a", { since: holders.revision })[Symbol.asyncIterator]();
  expect((await cluster.until(changes.next())).value).toMatchObject({
    state: "ended",
    fence: holds[0]?.fence,
  });
});

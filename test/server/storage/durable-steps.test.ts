/** Tests durable steps on an in-memory store that records which space may be reclaimed. */
import { expect, test, vi } from "vitest";
import { emptyBoundary } from "../../../src/core/raft/chain.ts";
import type { AnchorState } from "../../../src/server/storage/anchor-slots.ts";
import { createStepStorage, type StepStore } from "../../../src/server/storage/durable-steps.ts";
import { boundaryOf, entriesAfter, hardState, mustWrite, writeStep } from "./log-builder.ts";

function start() {
  const free = vi.fn<StepStore["free"]>();
  const timers = new Set<() => void>();
  const after = (_ms: number, run: () => void) => {
    timers.add(run);
    return () => void timers.delete(run);
  };
  const values = new Map<string, Uint8Array>();
  const hexOf = (key: Uint8Array): string => Buffer.from(key).toString("hex");
  const store: StepStore = {
    commit(fill, done) {
      fill({ del: (key) => values.delete(hexOf(key)), put: (key, value) => values.set(hexOf(key), value) });
      setImmediate(done, undefined);
    },
    get: (key) => values.get(hexOf(key)),
    values: () => expect.unreachable(),
    free,
    close: async () => undefined,
  };
  const anchor = {
    state: { clusterId: "c", memberId: "n1@a", term: 0, vote: undefined, step: 0 } as AnchorState,
    write(state: AnchorState, done: (error: Error | undefined) => void) {
      anchor.state = state;
      setImmediate(done, undefined);
    },
    close: () => undefined,
  };
  const storage = createStepStorage({
    store,
    anchor,
    timers: { after, defer: (run) => void setImmediate(run) },
    head: { hardState: hardState(0), lastIndex: 0, lastTerm: 0, lastChain: emptyBoundary.chain, step: 0 },
    content: { start: undefined, boundary: emptyBoundary, entries: [], unread: undefined, stale: [] },
  });
  return { storage, free, anchor, timers };
}

test("after a late snapshot, disk space is reclaimed incrementally as compacted entries are deleted", async () => {
  const { storage, free } = start();
  const log = entriesAfter(undefined, { count: 50_000, term: 1 });
  await mustWrite(storage, { hardState: hardState(1, "n1@a"), entries: log });

  const boundary = boundaryOf(log.at(-1));
  await mustWrite(storage, { snapshot: { boundary, last: boundary, isInstalled: false } });
  let last = boundary;
  for (let step = 0; step < 25; step++) {
    const entries = entriesAfter(last, { count: 1_000, term: 1 });
    await mustWrite(storage, { entries });
    last = boundaryOf(entries.at(-1));
  }

  expect(free.mock.calls.map(([index]) => index)).toEqual([10_000, 20_000, 30_000, 40_000, 50_000]);
  await storage.close();
});

test("a failure to reclaim disk space fails the next step", async () => {
  const { storage, free } = start();
  const entries = entriesAfter(undefined, { count: 3, term: 1 });
  const boundary = boundaryOf(entries.at(-1));
  await mustWrite(storage, { hardState: hardState(1), entries });
  await mustWrite(storage, { snapshot: { boundary, last: boundary, isInstalled: false } });
  await mustWrite(storage, { hardState: hardState(2) });
  const error = new Error("EIO");

  free.mock.lastCall?.[1](error);

  expect((await writeStep(storage, { hardState: hardState(3) }))?.cause).toBe(error);
});

test("a step that commits during an anchor write is anchored after a delay, not back to back", async () => {
  const { storage, anchor, timers } = start();
  const log = entriesAfter(undefined, { count: 2, term: 1 });
  await mustWrite(storage, { hardState: hardState(1) });
  const write = vi.spyOn(anchor, "write").mockImplementation((state) => {
    anchor.state = state;
  });
  await mustWrite(storage, { entries: log.slice(0, 1) });
  for (const run of timers) run();
  await mustWrite(storage, { entries: log.slice(1) });

  write.mock.lastCall?.[1](undefined);
  expect(anchor.state.step).toBe(2);
  for (const run of timers) run();

  expect(anchor.state.step).toBe(3);
});

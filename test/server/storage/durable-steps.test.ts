/** Tests durable steps on an in-memory store that records which space may be reclaimed. */
import { expect, test } from "vitest";
import { emptyBoundary } from "../../../src/core/raft/chain.ts";
import type { AnchorState } from "../../../src/server/storage/anchor-slots.ts";
import { createStepStorage, type StepStore } from "../../../src/server/storage/durable-steps.ts";
import { boundaryOf, entriesAfter, hardState, mustWrite } from "./log-builder.ts";

test("after a late snapshot, disk space is reclaimed incrementally as compacted entries are deleted", async () => {
  const freed: number[] = [];
  const values = new Map<string, Uint8Array>();
  const hexOf = (key: Uint8Array): string => Buffer.from(key).toString("hex");
  const store: StepStore = {
    commit(fill, done) {
      fill({ del: (key) => values.delete(hexOf(key)), put: (key, value) => values.set(hexOf(key), value) });
      setImmediate(done, undefined);
    },
    get: (key) => values.get(hexOf(key)),
    values: () => expect.unreachable(),
    free: (index) => freed.push(index),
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
    timers: { after: () => () => undefined, defer: (run) => void setImmediate(run) },
    clusterId: "c",
    memberId: "n1@a",
    head: { hardState: hardState(0), lastIndex: 0, lastTerm: 0, lastChain: emptyBoundary.chain, step: 0 },
    content: { start: undefined, boundary: emptyBoundary, entries: [], unread: undefined, stale: [] },
  });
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

  expect(freed.length).toBeGreaterThan(2);
  expect(freed).toEqual(freed.toSorted((a, b) => a - b));
  expect(freed.at(-1)).toBe(50_000);
  await storage.close();
});

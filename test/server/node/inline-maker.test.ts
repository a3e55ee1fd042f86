/** A node can shut down while it writes a small snapshot itself. */
import { expect, it, vi } from "vitest";
import { createInlineMaker } from "../../../src/server/node/snapshot-maker.ts";

it("a closed maker appends nothing more, because its file is closed too", async () => {
  const [create, append, done] = [vi.fn(), vi.fn(), vi.fn()];
  const maker = createInlineMaker({ create } as never);
  const encoded = { chunks: [Uint8Array.of(1), Uint8Array.of(2)], hash: "" };
  maker.make({ header: { last: { index: 1 } }, encoded } as never, vi.fn(), done);
  create.mock.lastCall?.[2](undefined, { append });

  await maker.close();
  append.mock.lastCall?.[1](undefined);

  expect([append.mock.calls.length, done.mock.calls.length]).toEqual([1, 0]);
});

/** A node writes a small snapshot itself, between its other work. */
import { expect, it, vi } from "vitest";
import { SnapshotEncoder } from "../../../src/core/codec/snapshot.ts";
import { createConfiguration } from "../../../src/core/raft/configuration.ts";
import { chunksOf, createInlineMaker, encodeState } from "../../../src/server/node/snapshot-maker.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";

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

it("encodes a small state only as it is written, and as it was at the start", () => {
  const machine = new TestMachine();
  machine.open("s");
  machine.acquire("s", "before");
  const header = {
    clusterId: "c",
    last: { index: 1, term: 1, time: 0, chain: 0 },
    configuration: { index: 0, configuration: createConfiguration(["n1@a"]) },
  };
  const add = vi.spyOn(SnapshotEncoder.prototype, "add");

  const { chunks, hash } = encodeState(header, machine.state);
  const encodedAtOnce = add.mock.calls.length;
  add.mockRestore();
  const expected = [...chunksOf(header, machine.state, hash)];
  machine.acquire("s", "after", { lock: "other" });

  expect(encodedAtOnce).toBe(0);
  expect([...chunks]).toEqual(expected);
});

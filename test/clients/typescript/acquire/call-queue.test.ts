/** The call queue's places, in virtual time. */
import { expect, it, onTestFinished, vi } from "vitest";
import { CallQueue } from "../../../../src/clients/typescript/acquire/call-queue.ts";
import { VirtualApplication } from "../../../support/virtual/library.ts";
import { createWorld } from "../../../support/virtual/world.ts";

it("a call that is aborted in the turn in which it gets its place frees that place", async () => {
  const world = await createWorld();
  const { holdfast } = new VirtualApplication(world);
  const controller = new AbortController();
  const { next } = CallQueue.prototype;
  const taken = vi.spyOn(CallQueue.prototype, "maybeTake");
  const freed = vi.spyOn(CallQueue.prototype, "free");
  const handedOut = vi.spyOn(CallQueue.prototype, "next").mockImplementation(function (this: never, nowMs) {
    const call = next.call(this, nowMs);
    if (call !== undefined) queueMicrotask(() => controller.abort());
    return call;
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const call = (_: unknown, i: number) =>
    holdfast.withLock(`${i}`, i < 128 ? {} : { signal: controller.signal }, () => undefined);

  await world.until(Promise.allSettled(Array.from({ length: 300 }, call)));

  const places = [...taken.mock.results, ...handedOut.mock.results].filter(({ value }) => value).length;
  expect(places).toBeGreaterThan(128);
  expect(freed).toHaveBeenCalledTimes(places);
});

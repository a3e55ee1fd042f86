import fc from "fast-check";
import { expect, it } from "vitest";
import { PartWindow } from "../../../src/server/node/part-window.ts";
import { scaled } from "../../support/scale.ts";

const partBytes = 10;

/** Fetches a file over a link with this round-trip time. Returns the number of parts requested in each round. */
function roundsOf(parts: number, ticksOfRound: (round: number) => number): readonly number[] {
  const window = new PartWindow(0, 5);
  const rounds: number[] = [];
  for (let offsets = window.takeRequests(); offsets.length > 0; offsets = window.takeRequests()) {
    for (let tick = 0; tick < ticksOfRound(rounds.length); tick++) window.tick();
    for (const offset of offsets) window.add(offset, new Uint8Array(partBytes), parts * partBytes);
    while (window.takePart() !== undefined);
    rounds.push(offsets.length);
  }
  return rounds;
}

it("the snapshot window doubles with each round trip, up to its limit", () => {
  expect(roundsOf(100, () => 2)).toEqual([1, 2, 4, 8, 16, 32, 32, 5]);
});

it("the snapshot window shrinks while parts are slow, and then grows again", () => {
  expect(roundsOf(24, (round) => (round === 3 || round === 4 ? 6 : 2))).toEqual([1, 2, 4, 8, 1, 1, 2, 4, 1]);
});

it("snapshot parts are each requested once and reassembled in file order, whatever order they arrive in", () => {
  const file = Uint8Array.from({ length: 245 }, (_, i) => i);
  fc.assert(
    fc.property(fc.nat(244), fc.infiniteStream(fc.nat()), (start, choices) => {
      const window = new PartWindow(start, 5);
      const inFlight = [...window.takeRequests()];
      const taken: number[] = [];
      let replies = 0;
      for (; inFlight.length > 0; replies++) {
        const [offset = 0] = inFlight.splice(choices.next().value % inFlight.length, 1);
        window.add(offset, file.subarray(offset, offset + partBytes), file.length);
        expect(window.isRequested(offset)).toBe(false);
        for (let part = window.takePart(); part !== undefined; part = window.takePart()) taken.push(...part);
        inFlight.push(...window.takeRequests());
      }

      expect(taken).toEqual([...file.subarray(start)]);
      expect(replies).toBe(Math.ceil((file.length - start) / partBytes));
    }),
    { numRuns: scaled(500, 100) },
  );
});

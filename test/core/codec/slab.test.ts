/** Tests Slab, which allocates small byte arrays that share a backing buffer but never overlap. */
import fc from "fast-check";
import { expect, it } from "vitest";
import { Slab } from "../../../src/core/codec/slab.ts";
import { check } from "../../support/prop.ts";

it("Slab.take returns zeroed arrays that do not overlap", () => {
  check(
    fc.property(fc.array(fc.nat(6_000), { maxLength: 40 }), (lengths) => {
      const slab = new Slab();
      const taken = lengths.map((length, i) => {
        const bytes = slab.take(length);
        expect([bytes.length, bytes.every((byte) => byte === 0)]).toEqual([length, true]);
        return bytes.fill(i + 1);
      });
      for (const [i, bytes] of taken.entries()) expect(bytes.every((byte) => byte === i + 1)).toBe(true);
    }),
  );
});

it("Slab.copyOf returns an independent copy", () => {
  const bytes = Uint8Array.of(1, 2, 3);
  const copy = new Slab().copyOf(bytes);
  bytes[0] = 9;
  expect([...copy]).toEqual([1, 2, 3]);
});

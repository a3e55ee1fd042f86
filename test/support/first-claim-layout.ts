/** Writes a snapshot's claim record as releases did before it had `latestNumber`. The product only reads this layout. */
import { unpack } from "msgpackr";
import { encodeImageRecord } from "../../src/core/codec/image.ts";
import { packRow, type Row } from "../../src/core/codec/shape.ts";
import type { ClaimImage } from "../../src/core/locks/snapshot/image.ts";

export function encodeFirstClaimLayout(claim: ClaimImage): Uint8Array {
  const rowWith = (latestNumber: number): Row =>
    unpack(encodeImageRecord({ ...claim, terms: { ...claim.terms, latestNumber } }));
  const [row, other] = [rowWith(1), rowWith(2)];
  return packRow(row.filter((field, i) => field !== 1 || other[i] !== 2));
}

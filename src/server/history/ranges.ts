/** Arithmetic on ranges of revisions. */

import { partitionPoint } from "../../base/order.ts";
import type { RevisionRange } from "./contract.ts";

export function overlaps(a: RevisionRange, b: RevisionRange): boolean {
  return a.afterRevision < b.throughRevision && b.afterRevision < a.throughRevision;
}

export function contains(outer: RevisionRange, inner: RevisionRange): boolean {
  return outer.afterRevision <= inner.afterRevision && inner.throughRevision <= outer.throughRevision;
}

/** Returns the same revisions as ascending ranges that do not touch. */
export function union(ranges: readonly RevisionRange[]): readonly RevisionRange[] {
  const merged: { afterRevision: number; throughRevision: number }[] = [];
  for (const range of ranges.toSorted((a, b) => a.afterRevision - b.afterRevision)) {
    const { afterRevision, throughRevision } = range;
    const last = merged.at(-1);
    if (last === undefined || last.throughRevision < afterRevision)
      merged.push({ afterRevision, throughRevision });
    else last.throughRevision = Math.max(last.throughRevision, throughRevision);
  }
  return merged;
}

export function subtract(
  ranges: readonly RevisionRange[],
  removed: readonly RevisionRange[],
): readonly RevisionRange[] {
  const holes = union(removed);
  return ranges.flatMap((range) => {
    const inside = holes.filter((hole) => overlaps(hole, range));
    return [range.afterRevision, ...inside.map((hole) => hole.throughRevision)]
      .map((afterRevision, i) => ({
        afterRevision,
        throughRevision: inside[i]?.afterRevision ?? range.throughRevision,
      }))
      .filter((part) => part.afterRevision < part.throughRevision);
  });
}

/** Returns the first range that overlaps `wanted`. `ranges` must be ascending and disjoint. */
export function findOverlap(
  ranges: readonly RevisionRange[],
  wanted: RevisionRange,
): RevisionRange | undefined {
  const found = ranges[partitionPoint(ranges, (range) => range.throughRevision <= wanted.afterRevision)];
  return found !== undefined && overlaps(found, wanted) ? found : undefined;
}

export function rangeFrom(firstRevision: number, throughRevision = firstRevision): RevisionRange {
  return { afterRevision: firstRevision - 1, throughRevision };
}

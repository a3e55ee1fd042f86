/** A bounded list of the ranges that a journal does not cover. Merging gaps only ever widens them. */
import type { Gap } from "./contract.ts";
import type { StoredSegment } from "./manifest.ts";

const gapsMax = 64;

/** Returns the list with `gap` added, ordered by revision. */
export function withGap(gaps: readonly Gap[], gap: Gap): readonly Gap[] {
  const touching = gaps.filter((other) => other.reason === gap.reason && areAdjacent(other, gap));
  const all = [...gaps.filter((other) => !touching.includes(other)), touching.reduce(span, gap)];
  all.sort((a, b) => a.afterRevision - b.afterRevision);
  if (all.length <= gapsMax) return all;
  const oldest = all.filter(({ reason }) => !reason.startsWith("rotated")).slice(0, 2);
  return [oldest.reduce(span), ...all.filter((other) => !oldest.includes(other))].sort(
    (a, b) => a.afterRevision - b.afterRevision,
  );
}

function areAdjacent(a: Gap, b: Gap): boolean {
  return a.afterRevision <= b.throughRevision && b.afterRevision <= a.throughRevision;
}

function span(a: Gap, b: Gap): Gap {
  return {
    reason: a.reason,
    afterRevision: Math.min(a.afterRevision, b.afterRevision),
    throughRevision: Math.max(a.throughRevision, b.throughRevision),
    fromWallMs: Math.min(a.fromWallMs, b.fromWallMs),
    toWallMs: Math.max(a.toWallMs, b.toWallMs),
  };
}

export function damageGap({ first, last, fromWallMs, toWallMs }: StoredSegment): Gap {
  return { reason: "damaged", afterRevision: first[0] - 1, throughRevision: last[0], fromWallMs, toWallMs };
}

/** Rotation removes a lane's oldest segment, so the gap reaches back to the beginning. */
export function rotationGap({ lane, last, toWallMs }: StoredSegment): Gap {
  const reason = lane === "main" ? "rotated" : "rotated-short";
  return { reason, afterRevision: 0, throughRevision: last[0], fromWallMs: 0, toWallMs };
}

/** A bounded list of the ranges that a journal does not cover. Merging gaps only ever widens them. */
import type { Gap } from "./contract.ts";
import { rangeOf, type StoredSegment } from "./manifest.ts";

const gapsMax = 64;

/** Returns the list with `gap` added, ordered by revision. */
export function withGap(gaps: readonly Gap[], gap: Gap): readonly Gap[] {
  const touching = gaps.filter(
    (other) => other.reason === gap.reason && other.names === gap.names && areAdjacent(other, gap),
  );
  const all = [...gaps.filter((other) => !touching.includes(other)), touching.reduce(span, gap)];
  all.sort((a, b) => a.afterRevision - b.afterRevision);
  if (all.length <= gapsMax) return all;
  const byReason = all.map(({ reason }) => all.filter((other) => other.reason === reason));
  const oldest = byReason.reduce((most, alike) => (alike.length > most.length ? alike : most)).slice(0, 2);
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
    names: a.names === b.names ? a.names : undefined,
    afterRevision: Math.min(a.afterRevision, b.afterRevision),
    throughRevision: Math.max(a.throughRevision, b.throughRevision),
    fromWallMs: Math.min(a.fromWallMs, b.fromWallMs),
    toWallMs: Math.max(a.toWallMs, b.toWallMs),
  };
}

/** Returns what remains of a member's gap after `other`'s member has filled it. The two must overlap. */
export function intersect(own: Gap, other: Gap): Gap {
  const { afterRevision, fromWallMs } = own.afterRevision > other.afterRevision ? own : other;
  const { throughRevision, toWallMs } = own.throughRevision < other.throughRevision ? own : other;
  return { reason: other.reason, afterRevision, throughRevision, fromWallMs, toWallMs };
}

/** Returns true if the claims never reached this member's disk. */
export function isUnrecorded({ reason }: Gap): boolean {
  return reason === "snapshot" || reason === "write-error" || reason === "overload";
}

/** Returns true if another member may have the claims. All members rotate at about the same point. */
export function isLocal(gap: Gap): boolean {
  return isUnrecorded(gap) || gap.reason === "damaged";
}

export function damageGap(segment: StoredSegment): Gap {
  const { names, fromWallMs, toWallMs } = segment;
  return { reason: "damaged", names, ...rangeOf(segment), fromWallMs, toWallMs };
}

/** Rotation removes a stream's oldest segment, so the gap reaches back to the beginning. */
export function rotationGap({ lane, names, last, toWallMs }: StoredSegment): Gap {
  const reason = lane === "main" ? "rotated" : "rotated-short";
  return { reason, names, afterRevision: 0, throughRevision: last[0], fromWallMs: 0, toWallMs };
}

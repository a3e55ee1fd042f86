/**
 * The journal's stored format. The folder holds segments, which are files of JSON lines (`ClaimRecord`,
 * `Omissions` or `Block`), and a manifest that lists them. Replacing the manifest commits a write: bytes and files that
 * it does not list do not count, so recovery after a crash needs no scan.
 */
import { crc32 } from "node:zlib";
import type { Level, OpenBlocks } from "./blocks.ts";
import type { Gap, NameSet, Position, RevisionRange } from "./contract.ts";
import type { FamilyFilter } from "./families.ts";
import { rangeFrom } from "./ranges.ts";
import type { StoredWaits } from "./waits.ts";

/** Raise this for any change that an older build would misread. Adding a field is not such a change. */
const journalFormat = 1;

/** A sequence of segments, of which rotation removes the oldest. */
export interface Stream {
  /** Shared streams are `main`, and those of busy consumers `short`. */
  readonly lane: "main" | "short" | Level;
  readonly isJobs?: true;
  /** The consumer that has the stream to itself. */
  readonly names?: NameSet;
}

/** An entry of the log, and its wall time. */
export interface Mark {
  readonly revision: number;
  readonly wallMs: number;
}

export interface StoredSegment extends Stream {
  readonly id: number;
  /** The committed length, and the CRC-32 of those bytes. */
  bytes: number;
  checksum: number;
  /** Bounds on the positions and times of the lines, and their families, which let a search skip the file. */
  first: Position;
  last: Position;
  fromWallMs: number;
  toWallMs: number;
  families: FamilyFilter;
}

export interface Manifest {
  readonly clusterId: string;
  /** The last entry that the journal covers, and its wall time. */
  readonly revision: number;
  readonly wallMs: number;
  readonly nextId: number;
  /** Oldest first. */
  readonly segments: readonly StoredSegment[];
  readonly gaps: readonly Gap[];
  /** A journal of release 0.4.0 lacks the remaining fields. */
  readonly totals?: {
    readonly segments: readonly StoredSegment[];
    readonly open: OpenBlocks;
    readonly countedAfter: Mark;
  };
  readonly waits?: StoredWaits;
}

export type DecodedManifest =
  | { readonly kind: "manifest"; readonly manifest: Manifest }
  | { readonly kind: "damaged" }
  | { readonly kind: "newer"; readonly format: number };

export function streamKey({ lane, isJobs, names }: Stream): string {
  return (isJobs ? "jobs" : lane) + (names ?? "");
}

export function holdsRecords({ lane }: Stream): boolean {
  return lane === "main" || lane === "short";
}

export function rangeOf({ first, last }: StoredSegment): RevisionRange {
  return rangeFrom(first[0], last[0]);
}

export function segmentsIn({ segments, totals }: Manifest): readonly StoredSegment[] {
  return [...segments, ...(totals?.segments ?? [])];
}

export function segmentName({ id, lane }: Pick<StoredSegment, "id" | "lane">): string {
  return `${String(id).padStart(8, "0")}-${lane}.ndjson`;
}

export function isSegmentName(name: string): boolean {
  return /^\d+-(main|short|hours|minutes)\.ndjson$/.test(name);
}

/** The first line has the format and the checksum of the second. */
export function encodeManifest(manifest: Manifest): string {
  const body = `${JSON.stringify(manifest)}\n`;
  return `holdfast-history ${journalFormat} ${crc32(body)}\n${body}`;
}

export function decodeManifest(text: string): DecodedManifest {
  const [, format, checksum, body] = /^holdfast-history (\d+)(?: (\d+)\n(.*))?/s.exec(text) ?? [];
  if (Number(format) > journalFormat) return { kind: "newer", format: Number(format) };
  if (body === undefined || crc32(body) !== Number(checksum)) return { kind: "damaged" };
  return { kind: "manifest", manifest: JSON.parse(body) as Manifest };
}

export function emptyManifest(clusterId: string): Manifest {
  return { clusterId, revision: 0, wallMs: 0, nextId: 1, segments: [], gaps: [] };
}

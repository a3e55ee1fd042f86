/**
 * The journal's stored format. The folder holds segments, which are files of JSON lines (`ClaimRecord` or
 * `Omissions`), and a manifest that lists them. Replacing the manifest commits a write: bytes and files that
 * it does not list do not count, so recovery after a crash needs no scan.
 */
import { crc32 } from "node:zlib";
import type { Gap, Position } from "./contract.ts";
import type { FamilyFilter } from "./families.ts";

/** Raise this for any change that an older build would misread. Adding a field is not such a change. */
export const journalFormat = 1;

export type Lane = "main" | "short";

export interface StoredSegment {
  readonly id: number;
  readonly lane: Lane;
  /** The committed length, and the CRC-32 of those bytes. */
  bytes: number;
  checksum: number;
  /** Bounds on the positions and times of the lines, and their families, which let a search skip the file. */
  readonly first: Position;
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
}

export type DecodedManifest =
  | { readonly kind: "manifest"; readonly manifest: Manifest }
  | { readonly kind: "damaged" }
  | { readonly kind: "newer"; readonly format: number };

export function segmentName({ id, lane }: Pick<StoredSegment, "id" | "lane">): string {
  return `${String(id).padStart(8, "0")}-${lane}.ndjson`;
}

export function isSegmentName(name: string): boolean {
  return /^\d+-(main|short)\.ndjson$/.test(name);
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

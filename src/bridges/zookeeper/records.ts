/**
 * The stored form of nodes and of the head. Values have one character per byte.
 *
 * A node is a string: its stat in base64, one character that names the encoding of its data, and the data.
 * The stat has a fixed size, so a change to a node's children can never make its value too long.
 */
import { bool, int, long, Reader } from "./jute.ts";

export interface ZNode {
  readonly czxid: number;
  readonly mzxid: number;
  readonly pzxid: number;
  readonly ctime: number;
  readonly mtime: number;
  /** The session of an ephemeral node, and otherwise 0. */
  readonly owner: number;
  readonly version: number;
  /** The number of children ever created, which is also the next sequence number. */
  readonly creations: number;
  readonly isContainer: boolean;
  /** Undefined for null data. */
  readonly data: Buffer | undefined;
}

export const emptyNode: ZNode = {
  czxid: 0,
  mzxid: 0,
  pzxid: 0,
  ctime: 0,
  mtime: 0,
  owner: 0,
  version: 0,
  creations: 0,
  isContainer: false,
  data: Buffer.alloc(0),
};

/** New values by path, in the order of the changes. Undefined means that the key is deleted. */
export type Values = ReadonlyMap<string, string | undefined>;

const statCharacters = 76;
/** Not valid UTF-8 as a byte. A listing of locks decodes values that are, which cannot be undone. */
const rawMarker = "\xa7";

export function encodeNode(node: ZNode): string {
  const { czxid, mzxid, pzxid, ctime, mtime, owner, version, creations, isContainer, data } = node;
  const longs = [czxid, mzxid, pzxid, ctime, mtime, owner].map(long);
  const stat = Buffer.concat([...longs, int(version), int(creations), bool(isContainer)]);
  return stat.toString("base64") + encodeData(data);
}

/** The cluster counts a byte above 127 twice, so base64 is shorter for data that has many of them. */
function encodeData(data: Buffer | undefined): string {
  if (data === undefined) return "-";
  const [raw, base64] = [data.toString("latin1"), data.toString("base64")];
  return Buffer.byteLength(raw) <= base64.length ? rawMarker + raw : `#${base64}`;
}

/** Returns undefined for a value that no bridge has written. */
export function decodeNode(value: string): ZNode | undefined {
  const stat = Buffer.from(value.slice(0, statCharacters), "base64");
  const encoding = value.charAt(statCharacters);
  if (stat.length * 4 !== statCharacters * 3 || !["-", "#", rawMarker].includes(encoding)) return undefined;
  const reader = new Reader(stat);
  const text = value.slice(statCharacters + 1);
  return {
    czxid: reader.long(),
    mzxid: reader.long(),
    pzxid: reader.long(),
    ctime: reader.long(),
    mtime: reader.long(),
    owner: reader.long(),
    version: reader.int(),
    creations: reader.int(),
    isContainer: reader.bool(),
    data: encoding === "-" ? undefined : Buffer.from(text, encoding === rawMarker ? "latin1" : "base64"),
  };
}

/** `commitId` is unique, so that a bridge can recognize its own commit after a lost reply. */
export function encodeHead(zxid: number, commitId: string): string {
  return `${zxid} ${commitId}`;
}

export function zxidOfHead(head: string): number {
  return Number.parseInt(head, 10) || 0;
}

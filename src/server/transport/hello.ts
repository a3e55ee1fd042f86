/**
 * The HELLO message and its encoding. Each side of a new connection sends one to identify itself before any
 * Raft frame. Decoding validates every field, and `checks.ts` decides whether the two nodes are compatible.
 */
import type { IdentityState, Roster } from "../../base/identity.ts";
import { DecodeError } from "../../core/codec/entry.ts";
import { Fields, Source } from "../../core/codec/fields.ts";
import {
  array,
  integer,
  list,
  maybe,
  packRow,
  type Row,
  record,
  type Shape,
  text,
  trailing,
} from "../../core/codec/shape.ts";

/** The inclusive range of peer protocol versions that this build supports. */
export const protocolMin = 3;
export const protocolMax = 3;
/**
 * Counts the compatible additions to the protocol. Each is used only toward a peer that supports it. Every
 * admitted peer has version 3, and version 4 adds paced links.
 */
export const protocolMinor = 4;

/** The members of the latest configuration known to be committed, with their addresses where known. */
export interface KnownMembers {
  /** The index of the configuration entry, or 0 for the initial members. */
  readonly index: number;
  readonly members: readonly KnownMember[];
}

interface KnownMember {
  /** `name@incarnation`. */
  readonly id: string;
  /** The member's peer address, as `host:port`. */
  readonly peer: string | undefined;
}

export interface Hello {
  readonly protocolMin: number;
  readonly protocolMax: number;
  readonly clusterName: string;
  /**
   * A digest of the cluster name, key and initial members (`bootstrapDigest`), as 64 hex digits. Compared
   * only during bootstrap.
   */
  readonly digest: string;
  readonly name: string;
  readonly incarnation: string;
  /** A removed node sends no HELLO. */
  readonly state: Exclude<IdentityState, "removed">;
  /**
   * `clusterId`, `founders` and `since` are present if and only if the sender is a cluster member. `since` is
   * the index of the configuration that added it.
   */
  readonly clusterId: string | undefined;
  readonly founders: Roster | undefined;
  readonly since: number | undefined;
  /** Present if the sender is a member and knows of a committed configuration. */
  readonly known: KnownMembers | undefined;
  /** The addresses that the sender advertises, as `host:port`. */
  readonly peer: string;
  readonly http: string;
  /** A unique ID generated each time the process starts. 1 to 64 printable characters. */
  readonly bootId: string;
  /**
   * The last durable step of the sender's store. Never decreases for an incarnation, unless its directory has
   * lost data.
   */
  readonly step: number;
  /** The intended recipient: a member ID, or a name if any node with that name may reply. */
  readonly target: string;
  /** The newest lock machine version that the sender's build supports. */
  readonly knownVersion: number;
  /**
   * The index of the last entry that the sender has applied. A restarted member uses this index to measure
   * its own lag. 0 if no entry was applied.
   */
  readonly revision: number;
  /** True if the sender's port accepts TLS. */
  readonly speaksTls: boolean;
  /** Always true. Release 0.8.0 proxies requests only to a leader that sends this. */
  readonly takesClients: boolean;
  readonly protocolMinor: number;
  /** The sender's package version, for display only. */
  readonly release: string | undefined;
}

/**
 * The HELLO of a build that has no protocol version in common with this one. Only its version range is
 * decoded.
 */
export interface IncompatibleHello {
  readonly protocolMin: number;
  readonly protocolMax: number;
}

/** Returns the incarnation that `roster` lists for `name`, ignoring properties inherited from Object. */
export function knownIncarnation(roster: Roster | undefined, name: string): string | undefined {
  return roster !== undefined && Object.hasOwn(roster, name) ? roster[name] : undefined;
}

/**
 * The first field of a HELLO. Used to distinguish a stray client speaking another protocol from an older
 * build.
 */
const magic = "holdfast-peer";
const textMax = 1_024;
const initialMembersMax = 64;
const knownMax = 32;

const hex32 = matching(/^[0-9a-f]{32}$/);
const hex64 = matching(/^[0-9a-f]{64}$/);
/** Printable ASCII, except for space and `@`. In a member ID, `@` marks the end of the name. */
const plainName = matching(/^[!-?A-~]{1,64}$/);
/** `host:port`, with an IPv6 host in brackets. */
const addressPattern = /^[!-~]{1,255}:[0-9]{1,5}$/;
const address = matching(addressPattern);
const count = integer();

function matching(pattern: RegExp): Shape<string> {
  const any = text(textMax);
  return {
    write: any.write,
    read(fields, what) {
      const value = any.read(fields, what);
      if (!pattern.test(value)) throw new DecodeError(`${what} is malformed`);
      return value;
    },
  };
}

/** Encoded as pairs sorted by name, so that each roster has exactly one encoding. */
const roster: Shape<Roster> = {
  write(initialMembers, row) {
    const names = Object.keys(initialMembers).sort();
    row.push(names.map((name) => [name, initialMembers[name] as string]));
  },
  read(fields, what) {
    const pair = array(record({ name: plainName, incarnation: hex32 }));
    const pairs = list(pair).read(fields, what);
    if (pairs.length === 0 || pairs.length > initialMembersMax)
      throw new DecodeError("the list of initial members is malformed");
    const isSorted = pairs.every(({ name }, i) => i === 0 || name > (pairs[i - 1]?.name ?? ""));
    if (!isSorted) throw new DecodeError("the list of initial members is not sorted");
    return Object.fromEntries(pairs.map(({ name, incarnation }) => [name, incarnation]));
  },
};

/**
 * Treats an invalid address as missing, because rejecting the whole HELLO would partition healthy members.
 */
const knownAddress: Shape<string | undefined> = {
  write: maybe(address).write,
  read(fields, what) {
    const value = maybe(text(textMax)).read(fields, what);
    return value !== undefined && addressPattern.test(value) ? value : undefined;
  },
};

const knownMember = record<KnownMember>({
  id: matching(/^[!-?A-~]{1,64}@[0-9a-f]{32}$/),
  peer: knownAddress,
});

const known: Shape<KnownMembers> = array(
  record<KnownMembers>({ index: count, members: list(array(knownMember)) }),
);

const oneOrZero: Shape<boolean> = {
  write: (value, row) => void row.push(value ? 1 : 0),
  read: (fields, what) => fields.integer(what) === 1,
};

/**
 * The fields that follow the protocol range. A newer build may append more. The trailing ones are optional so that an
 * unsupported release, which lacks them, gets its rejection instead of a closed connection.
 */
const body = record<Omit<Hello, keyof IncompatibleHello>>({
  clusterName: matching(/^[^\p{Cc}]{1,256}$/u),
  digest: hex64,
  name: plainName,
  incarnation: hex32,
  state: {
    write: (state, row) => void row.push(state),
    read(fields, what) {
      const state = fields.text(what, textMax);
      if (!isHelloState(state)) throw new DecodeError("state is unknown");
      return state;
    },
  },
  clusterId: maybe(hex32),
  founders: maybe(roster),
  bootId: plainName,
  step: count,
  target: matching(/^[!-?A-~]{1,64}(@[0-9a-f]{32})?$/),
  since: maybe(count),
  known: maybe(known),
  peer: address,
  http: address,
  knownVersion: integer(1),
  revision: trailing(count, 0),
  speaksTls: trailing(oneOrZero, false),
  takesClients: trailing(oneOrZero, false),
  protocolMinor: trailing(count, 0),
  release: trailing(maybe(text(textMax)), undefined),
});

export function encodeHello(hello: Hello): Uint8Array {
  const row: Row = [magic, hello.protocolMin, hello.protocolMax];
  body.write(hello, row);
  return packRow(row);
}

/**
 * Decodes a HELLO. Reads only the version range if the two builds share no protocol version. The remaining
 * fields may have changed between such builds. Throws DecodeError.
 */
export function decodeHello(bytes: Uint8Array): Hello | IncompatibleHello {
  const fields = Fields.of(new Source(bytes), "HELLO");
  if (fields.text("magic", textMax) !== magic) throw new DecodeError("not a HELLO");
  const range = { protocolMin: fields.integer("protocol", 1), protocolMax: fields.integer("protocol", 1) };
  if (range.protocolMin > range.protocolMax) throw new DecodeError("protocol range is empty");
  if (range.protocolMin > protocolMax || range.protocolMax < protocolMin) return range;
  const hello = { ...range, ...body.read(fields, "HELLO") };
  const { state, clusterId, founders, since } = hello;
  const isBound = state === "founded" || state === "joined";
  if ([clusterId, founders, since].some((field) => (field !== undefined) !== isBound))
    throw new DecodeError(`clusterId, founders and since are inconsistent with state ${state}`);
  if (hello.known !== undefined && !isBound)
    throw new DecodeError(`a node in state ${state} must not list members`);
  if ((hello.known?.members.length ?? 0) > knownMax) throw new DecodeError("too many known members");
  return hello;
}

function isHelloState(state: string): state is Hello["state"] {
  return state === "new" || state === "founded" || state === "joining" || state === "joined";
}

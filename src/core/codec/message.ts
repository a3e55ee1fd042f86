/**
 * Peer message encoding: positional msgpack arrays that begin with a type code. Covers Raft messages,
 * snapshot transfer, and the state hashes that members compare. Entries in an append use their on-disk
 * encoding. Pure. The decoder checks shapes, ranges, and the single-message invariants of `raft/types.ts`, so
 * the Raft core never receives a malformed message. Type codes are never reused. See Raft Fig. 3.1 (the
 * messages) and §4.2.1 (pre-vote).
 */
import type { Echo, Entry, LeaderLostHint, LogIndex, Message } from "../raft/types.ts";
import { atLeastOne, boundary, count } from "./common.ts";
import { DecodeError, decodeEntry, encodeEntry } from "./entry.ts";
import { Fields, Source } from "./fields.ts";
import { array, flag, list, maybe, packRow, record, type Shape, type Shapes, text } from "./shape.ts";

/** Any message that one member sends to another. */
export type PeerMessage =
  | Message
  | SnapshotTransfer
  | TallyMessage
  | HealthReport
  | KeysMessage
  | ClockReading;

/**
 * Messages that a follower uses to fetch a snapshot file offered by the leader. `index` is the snapshot's
 * last included index.
 */
type SnapshotTransfer = SnapshotRequest | SnapshotPart;

/** Requests the bytes of the snapshot file, starting at `offset`. */
export interface SnapshotRequest {
  readonly kind: "snapshot-request";
  readonly index: LogIndex;
  readonly offset: number;
}

export interface SnapshotPart {
  readonly kind: "snapshot-part";
  readonly index: LogIndex;
  readonly offset: number;
  /** Size of the whole file in bytes, or 0 if the sender does not have it. */
  readonly total: number;
  /**
   * At most `snapshotPartBytesMax` bytes. Empty only if the file does not exist or `offset` is at its end.
   */
  readonly bytes: Uint8Array;
}

/**
 * A hash of the effects that a range of entries had on the sender (`node/divergence-check.ts`). `index` is
 * the last entry in the range.
 */
export interface TallyMessage {
  readonly kind: "tally";
  readonly index: LogIndex;
  readonly hash: number;
}

/** The sender's current problems (`node/health.ts`). A newer build may send codes that this one lacks. */
export interface HealthReport {
  readonly kind: "health";
  readonly problems: readonly string[];
}

const problemsMax = 32;

/** The sender's wall clock, in Unix milliseconds (`clock-offsets.ts`). */
export interface ClockReading {
  readonly kind: "clock";
  readonly wallMs: number;
  /** When the first of its certificates expires. A handshake would not reveal its `http.crt`. */
  readonly certificateEndMs: number | undefined;
}

/** Messages with which members share a JWT issuer's public keys (`identity/issuer.ts`). `issuer` is its URL. */
export type KeysMessage = KeysRequest | SharedKeys;

interface KeysRequest {
  readonly kind: "keys-request";
  readonly issuer: string;
  /** True if the sender has seen a JWT with a key that it lacks, so the receiver should fetch again. */
  readonly isUrgent: boolean;
}

interface SharedKeys {
  readonly kind: "keys";
  readonly issuer: string;
  /** The issuer's entry in the sender's key cache, as UTF-8 JSON. */
  readonly json: Uint8Array;
}

const issuerUrl = text(65_536);

/** Parts are small so that they do not delay heartbeats on a slow link, and are cheap to resend. */
export const snapshotPartBytesMax = 128 * 1024;

/** Maximum length of a member ID, in UTF-16 code units. */
const memberIdLengthMax = 128;

const echo = record<Echo>({ round: count, sentTick: count });
const hint = maybe(array(record<LeaderLostHint>({ leader: text(memberIdLengthMax, 1), term: count })));

const entry: Shape<Entry> = {
  write: (value, row) => void row.push(encodeEntry(value)),
  read: (fields, what) => decodeEntry(fields.bytes(what)),
};

const bytes: Shape<Uint8Array> = {
  write: (value, row) => void row.push(value),
  read: (fields, what) => fields.bytes(what),
};

/** A last field that is omitted if it is undefined. */
const optionalCount: Shape<number | undefined> = {
  write: (value, row) => void (value !== undefined && count.write(value, row)),
  read: (fields, what) => (fields.isAtEnd() ? undefined : count.read(fields, what)),
};

type MessageOf<Kind extends PeerMessage["kind"]> = Extract<PeerMessage, { readonly kind: Kind }>;
type Matched = Extract<MessageOf<"append-response">["result"], { readonly kind: "matched" }>;
type Mismatch = Extract<MessageOf<"append-response">["result"], { readonly kind: "mismatch" }>;

function message<Kind extends PeerMessage["kind"]>(
  kind: Kind,
  shapes: Shapes<Omit<MessageOf<Kind>, "kind">>,
): Shape<PeerMessage> {
  return record(shapes as unknown as Shapes<PeerMessage>, { kind });
}

/** An append response has two type codes, one for each kind of result. */
function response<Result extends Matched | Mismatch>(
  kind: Result["kind"],
  result: Shapes<Omit<Result, "kind">>,
): Shape<PeerMessage> {
  const shape = record(result as unknown as Shapes<Matched | Mismatch>, { kind });
  return message("append-response", { term: count, result: shape, echo });
}

/** A message's type code is its 1-based position in this table. */
const shapes = {
  "pre-vote": message("pre-vote", {
    term: count,
    nextTerm: atLeastOne,
    lastLogIndex: count,
    lastLogTerm: count,
    hint,
  }),
  "pre-vote-response": message("pre-vote-response", { term: count, nextTerm: atLeastOne, granted: flag }),
  vote: message("vote", { term: count, lastLogIndex: count, lastLogTerm: count, transfer: flag, hint }),
  "vote-response": message("vote-response", { term: count, granted: flag }),
  append: message("append", {
    term: count,
    prevLogIndex: count,
    prevLogTerm: count,
    prevLogChain: count,
    entries: list(entry),
    leaderCommit: count,
    echo,
  }),
  matched: response<Matched>("matched", { matchIndex: count }),
  mismatch: response<Mismatch>("mismatch", { prevLogIndex: count, hintIndex: count, hintTerm: count }),
  heartbeat: message("heartbeat", { term: count, leaderCommit: count, echo, uncappedCommit: optionalCount }),
  "heartbeat-response": message("heartbeat-response", { term: count, echo }),
  "timeout-now": message("timeout-now", { term: count }),
  "term-over": message("term-over", { term: count }),
  "snapshot-offer": message("snapshot-offer", { term: count, last: boundary, echo }),
  "snapshot-request": message("snapshot-request", { index: atLeastOne, offset: count }),
  "snapshot-part": message("snapshot-part", { index: atLeastOne, offset: count, total: count, bytes }),
  tally: message("tally", { index: atLeastOne, hash: count }),
  health: message("health", { problems: list(text(64)) }),
  "keys-request": message("keys-request", { issuer: issuerUrl, isUrgent: flag }),
  keys: message("keys", { issuer: issuerUrl, json: bytes }),
  clock: message("clock", { wallMs: count, certificateEndMs: maybe(count) }),
};

const names = Object.keys(shapes) as (keyof typeof shapes)[];
const codes = new Map(names.map((name, index) => [name, index + 1]));

/** Encodes a message. The result may share the packer's buffer: copy the result to retain it. */
export function encodeMessage(message: PeerMessage): Uint8Array {
  const name = message.kind === "append-response" ? message.result.kind : message.kind;
  const row = [codes.get(name)];
  shapes[name].write(message, row);
  return packRow(row);
}

/**
 * Decodes a message. Throws only DecodeError. Do not modify `bytes` afterwards, because entry data and
 * snapshot parts are views into it.
 */
export function decodeMessage(bytes: Uint8Array): PeerMessage {
  const fields = Fields.of(new Source(bytes), "message");
  const name = names[fields.integer("type") - 1];
  if (name === undefined) throw new DecodeError("unknown message type");
  const message = shapes[name].read(fields, name);
  fields.endAll();
  checkMessage(message);
  return message;
}

/** Checks the invariants that span several fields of a message. */
function checkMessage(message: PeerMessage): void {
  switch (message.kind) {
    case "pre-vote":
    case "vote":
      return checkTerm(message.lastLogTerm, "of the last entry", message.term);
    case "append":
      return checkEntries(message);
    case "snapshot-offer":
      return checkTerm(message.last.term, "of the snapshot", message.term);
    case "snapshot-part":
      return checkPart(message);
    case "health":
      if (message.problems.length > problemsMax) throw new DecodeError("too many problems");
      return;
    default:
  }
}

function checkTerm(term: number, what: string, messageTerm: number): void {
  if (term > messageTerm)
    throw new DecodeError(`term ${term} ${what} exceeds the message's term ${messageTerm}`);
}

/**
 * Checks three invariants. Entries are contiguous from prevLogIndex + 1. Terms and times never decrease. No
 * entry's term exceeds the sender's term.
 */
function checkEntries({ term, prevLogIndex, prevLogTerm, entries }: MessageOf<"append">): void {
  let previous = { index: prevLogIndex, term: prevLogTerm, time: 0 };
  for (const each of entries) {
    if (each.index !== previous.index + 1)
      throw new DecodeError(`entry ${each.index} follows ${previous.index}`);
    if (each.term < previous.term)
      throw new DecodeError(`term decreases to ${each.term} at entry ${each.index}`);
    if (each.time < previous.time) throw new DecodeError(`time decreases at entry ${each.index}`);
    previous = each;
  }
  checkTerm(previous.term, "of the last entry", term);
}

function checkPart({ offset, total, bytes }: SnapshotPart): void {
  if (bytes.length > snapshotPartBytesMax) throw new DecodeError("snapshot part is too large");
  if (bytes.length > 0 && offset + bytes.length > total)
    throw new DecodeError("snapshot part extends past the end of the file");
}

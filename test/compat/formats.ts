/**
 * Lists every positional record that a node stores or sends to a peer, with its type and its production
 * encoder. Fields are not listed here, because `layout.ts` discovers them. JSON records (identity,
 * configuration, bootstrap record, proxied requests) are omitted: their fields are named, so field order does
 * not matter.
 */
import { encodeCommand } from "../../src/core/codec/command.ts";
import { encodeEntry } from "../../src/core/codec/entry.ts";
import { encodeFrame } from "../../src/core/codec/frame.ts";
import { encodeImageRecord } from "../../src/core/codec/image.ts";
import { encodeMessage, type PeerMessage } from "../../src/core/codec/message.ts";
import { SnapshotEncoder, type SnapshotHeader } from "../../src/core/codec/snapshot.ts";
import type { Command } from "../../src/core/locks/commands.ts";
import type { ClaimImage, ImageRecord } from "../../src/core/locks/snapshot/image.ts";
import type { Entry } from "../../src/core/raft/types.ts";
import { type AnchorState, encodeAnchor } from "../../src/server/storage/anchor-slots.ts";
import {
  encodeHead,
  encodeStart,
  entryKey,
  type LogStart,
  type StoreHead,
} from "../../src/server/storage/records.ts";
import { encodePing } from "../../src/server/transport/connection.ts";
import type { TransportRejection } from "../../src/server/transport/contract.ts";
import { encodeHello, type Hello } from "../../src/server/transport/hello.ts";
import { type FrameKind, kindBytes } from "../../src/server/transport/link.ts";
import { encodeRejection } from "../../src/server/transport/rejection.ts";
import { encodeFirstClaimLayout } from "../support/first-claim-layout.ts";

export interface Format<T> {
  readonly encoding: "msgpack" | "binary";
  readonly encode: (value: T) => Uint8Array;
  /** Distinguishes records that have the same `kind` but different codes. */
  readonly subkind?: (value: T) => string | undefined;
}

export interface Records {
  command: Command;
  "snapshot header": SnapshotHeader & { readonly version: number };
  "snapshot record": ImageRecord;
  "snapshot record below version 8": ClaimImage;
  "snapshot trailer": { readonly records: 0 | 1; readonly stateHash: string };
  "log entry": Omit<Entry, "kind"> & { readonly entryKind: Entry["kind"] };
  "log entry key": { readonly index: number };
  "hard state": StoreHead;
  "log start": LogStart;
  "anchor slot": AnchorState;
  frame: { readonly checksum: number; readonly frameKind: FrameKind; readonly body: Uint8Array };
  hello: Hello;
  refusal: TransportRejection;
  ping: { readonly nonce: number; readonly step: number };
  "peer message": PeerMessage;
}

export const formats: { readonly [Name in keyof Records]: Format<Records[Name]> } = {
  command: msgpack(encodeCommand),
  "snapshot header": msgpack((header) => payloadOf(new SnapshotEncoder().begin(header, header.version))),
  "snapshot record": msgpack(encodeImageRecord),
  // Claims have no `latestNumber` before version 8.
  "snapshot record below version 8": msgpack(encodeFirstClaimLayout),
  "snapshot trailer": msgpack(({ records, stateHash }) => {
    const encoder = new SnapshotEncoder();
    if (records === 1) encoder.add({ kind: "remembered", claimIds: [] });
    return payloadOf(encoder.end(stateHash).at(-1) ?? new Uint8Array());
  }),
  "log entry": binary((entry) => encodeEntry({ ...entry, kind: entry.entryKind })),
  "log entry key": binary(({ index }) => entryKey(index)),
  "hard state": binary(encodeHead),
  "log start": binary(encodeStart),
  "anchor slot": binary((state) => encodeAnchor(state).subarray(0, 512)),
  frame: binary(({ checksum, frameKind, body }) => encodeFrame([kindBytes[frameKind], body], () => checksum)),
  hello: msgpack(encodeHello),
  refusal: msgpack(encodeRejection),
  ping: binary(({ nonce, step }) => encodePing(nonce, step)),
  "peer message": {
    ...msgpack(encodeMessage),
    subkind: (message) => (message.kind === "append-response" ? message.result.kind : undefined),
  },
};

function msgpack<T>(encode: (value: T) => Uint8Array): Format<T> {
  return { encoding: "msgpack", encode };
}

function binary<T>(encode: (value: T) => Uint8Array): Format<T> {
  return { encoding: "binary", encode };
}

/** Strips the length, kind and checksum from a snapshot chunk. */
function payloadOf(chunk: Uint8Array): Uint8Array {
  return chunk.subarray(5, -4);
}

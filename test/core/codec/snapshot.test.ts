import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { crc32 } from "../../../src/base/hash.ts";
import { createPrng } from "../../../src/base/prng.ts";
import { DecodeError, NewerFormatError } from "../../../src/core/codec/entry.ts";
import { Source } from "../../../src/core/codec/fields.ts";
import { decodeImageRecord, encodeImageRecord } from "../../../src/core/codec/image.ts";
import { packRow, type Row } from "../../../src/core/codec/shape.ts";
import { SnapshotDecoder, SnapshotEncoder, type SnapshotHeader } from "../../../src/core/codec/snapshot.ts";
import { NewerVersionError } from "../../../src/core/locks/machine.ts";
import type { MachineState } from "../../../src/core/locks/records.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { type ClaimImage, type ImageRecord, imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../src/core/locks/snapshot/image-reader.ts";
import { createConfiguration, jointOf } from "../../../src/core/raft/configuration.ts";
import { newerVersionFailure } from "../../../src/server/failures.ts";
import { damageOr, SnapshotReader } from "../../../src/server/node/snapshot-reader.ts";
import { encodeFirstClaimLayout } from "../../support/first-claim-layout.ts";
import { check } from "../../support/prop.ts";
import { scaled } from "../../support/scale.ts";
import { testSeed } from "../../support/seed.ts";
import { busy, history, play } from "../locks/histories.ts";

const header: SnapshotHeader = {
  clusterId: "c-1",
  last: { index: 9_000_000_000, term: 7, time: 123_456, chain: 2 ** 52 },
  configuration: {
    index: 4_711,
    configuration: jointOf(createConfiguration(["n1@a", "n2@b"]), ["n2@b", "n3@c"]),
  },
};

function bytesOf(state: MachineState): Uint8Array {
  return snapshotOf(imageOf(state), stateHash(state));
}

function snapshotOf(records: Iterable<ImageRecord>, hash: string): Uint8Array {
  const encoder = new SnapshotEncoder();
  const chunks = [encoder.begin(header)];
  for (const record of records) {
    const chunk = encoder.add(record);
    if (chunk !== undefined) chunks.push(chunk);
  }
  return new Uint8Array(Buffer.concat([...chunks, ...encoder.end(hash)]));
}

interface DecodedSnapshot {
  readonly header: SnapshotHeader | undefined;
  readonly records: readonly ImageRecord[];
  readonly stateHash: string;
}

function read(bytes: Uint8Array, pieceBytes: (at: number) => number): DecodedSnapshot {
  let seen: SnapshotHeader | undefined;
  const records: ImageRecord[] = [];
  const decoder = new SnapshotDecoder({
    header: (found) => void (seen = found),
    record: (record) => void records.push(record),
  });
  for (let at = 0; at < bytes.length; ) {
    const next = at + Math.max(1, pieceBytes(at));
    // Overwrites the buffer after use, like a file reader that reuses it.
    const piece = Buffer.from(bytes.slice(at, next));
    decoder.add(piece);
    piece.fill(0xee);
    at = next;
  }
  return { header: seen, records, stateHash: decoder.end().stateHash };
}

describe("a snapshot", () => {
  it("restores the state and log position when read in pieces of any size", () => {
    check(
      fc.property(history, fc.integer({ min: 1, max: 5_000 }), (steps, pieceBytes) => {
        const { state } = play(steps, {}).machine;

        const found = read(bytesOf(state), () => pieceBytes);

        const reader = new ImageReader();
        // The version is stored in the header, not in the records.
        reader.begin(state.version);
        for (const record of found.records) reader.add(record);
        const copy = reader.end();
        expect(stateHash(copy)).toBe(found.stateHash);
        expect(found.stateHash).toBe(stateHash(state));
        expect(found.header).toStrictEqual(header);
      }),
      50,
    );
  });

  /** Builds a header chunk with these fields. */
  function headerChunk(fields: Row): Uint8Array {
    const packed = packRow(fields).slice();
    const chunk = new Uint8Array(5 + packed.length + 4);
    const view = new DataView(chunk.buffer);
    view.setUint32(0, packed.length, true);
    chunk.set(packed, 5);
    view.setUint32(5 + packed.length, crc32(chunk, 0, 5 + packed.length), true);
    return chunk;
  }
  const lastFields = [header.last.index, header.last.term, header.last.time, header.last.chain];

  it("in a newer format is reported as requiring a newer version, not as corrupt", () => {
    const chunk = headerChunk(["holdfast-snapshot", 4, 1, header.clusterId, ...lastFields, "whatever"]);

    expect(() => new SnapshotDecoder({ header: () => {}, record: () => {} }).add(chunk)).toThrow(
      NewerFormatError,
    );
    expect(() => new SnapshotReader().add(chunk)).toThrow(NewerVersionError);
  });

  it("with a valid checksum and an unknown record layout is not reported as corrupt", () => {
    const chunks = chunksOf(bytesOf(busy())).map((chunk) => chunk.slice());
    // This byte is the first record's kind. It follows the chunk header, the record's length and its array
    // tag.
    (chunks[1] as Uint8Array)[10] = 0x7f;
    const records = withChecksums(chunks).subarray(0, (chunks[0]?.length ?? 0) + (chunks[1]?.length ?? 0));

    const error = damageOr(() => new SnapshotReader().add(records));

    expect(error).toBeInstanceOf(NewerVersionError);
    const { exitCode, text } = newerVersionFailure("/data", error as Error);
    expect(exitCode).toBe(78);
    expect(text).toContain("valid checksum but an unknown layout");
    expect(text).not.toMatch(/damaged|replace/);
  });

  it("in format 1, which lists the initial members instead of a configuration, is still readable", () => {
    const initialMembers = ["n1@a", "n2@b"];
    const chunk = headerChunk(["holdfast-snapshot", 1, 1, header.clusterId, ...lastFields, initialMembers]);
    const found: SnapshotHeader[] = [];
    new SnapshotDecoder({ header: (one) => found.push(one), record: () => {} }).add(chunk);
    expect(found).toStrictEqual([
      { ...header, configuration: { index: 0, configuration: createConfiguration(initialMembers) } },
    ]);
  });

  it("is rejected if its cluster configuration is invalid or has an index beyond the snapshot's last entry", () => {
    const bad = [
      { index: 0, configuration: { voters: [], outgoing: [], wished: [] } },
      { index: 0, configuration: { voters: ["b@1", "a@1"], outgoing: [], wished: [] } },
      { index: header.last.index + 1, configuration: header.configuration.configuration },
    ];
    for (const configuration of bad) {
      const chunk = new SnapshotEncoder().begin({ ...header, configuration });
      const decoder = new SnapshotDecoder({ header: () => {}, record: () => {} });
      expect(() => decoder.add(chunk), JSON.stringify(configuration)).toThrow(DecodeError);
    }
  });

  it("of a large state is split into chunks small enough for one event loop turn", () => {
    const sizes = chunksOf(largeSnapshot()).map(({ length }) => length);
    expect(sizes.length).toBeGreaterThan(7);
    expect(Math.max(...sizes)).toBeLessThan(66_000);
  });
});

describe("a corrupt snapshot", () => {
  const bytes = bytesOf(busy());

  it("is rejected if any bit is flipped", () => {
    for (let at = 0; at < bytes.length; at++) {
      const damaged = bytes.slice();
      damaged[at] = (damaged[at] as number) ^ (1 << (at % 8));
      expect(() => read(damaged, () => bytes.length), `bit ${at % 8} of byte ${at}`).toThrow(DecodeError);
    }
  });

  it("is rejected if it is truncated at any offset", () => {
    for (let length = 0; length < bytes.length; length++) {
      expect(() => read(bytes.slice(0, length), () => bytes.length), `${length} bytes`).toThrow(DecodeError);
    }
  });

  it("is rejected if it has trailing bytes or is repeated", () => {
    const extra = (more: Uint8Array): Uint8Array => new Uint8Array(Buffer.concat([bytes, more]));
    expect(() => read(extra(new Uint8Array(1)), () => bytes.length)).toThrow(DecodeError);
    expect(() => read(extra(bytes), () => bytes.length)).toThrow(DecodeError);
  });

  it("is rejected if chunks are missing, duplicated or reordered", () => {
    const chunks = chunksOf(largeSnapshot());
    expect(chunks.length).toBeGreaterThan(5);
    const orders: readonly (readonly number[])[] = [
      [0, 2, 1, ...chunks.keys()].filter((at, i, all) => all.indexOf(at) === i),
      [...chunks.keys()].filter((at) => at !== 2),
      [...chunks.keys()].flatMap((at) => (at === 2 ? [2, 2] : [at])),
      [...chunks.keys()].slice(1),
    ];
    for (const order of orders) {
      const moved = Buffer.concat(order.map((at) => chunks[at] as Uint8Array));
      expect(() => read(new Uint8Array(moved), () => 1 << 20), order.join()).toThrow(DecodeError);
    }
  });

  it("is rejected if it is not a snapshot at all", () => {
    expect(() => read(new TextEncoder().encode("not a snapshot at all, is it?"), () => 7)).toThrow(
      DecodeError,
    );
  });
});

it("a mutated snapshot with valid checksums either decodes or throws DecodeError", () => {
  const random = createPrng(testSeed, "snapshot");
  const chunks = chunksOf(bytesOf(busy()));
  let rejected = 0;
  for (let i = 0; i < scaled(8_000); i++) {
    const copies = chunks.map((chunk) => chunk.slice());
    const chunk = random.pick(copies);
    for (let changes = random.between(1, 4); changes > 0; changes--)
      chunk[random.between(4, chunk.length - 5)] = random.between(0, 255);
    try {
      read(withChecksums(copies), () => 1 << 20);
    } catch (error) {
      expect(error).toBeInstanceOf(DecodeError);
      rejected++;
    }
  }
  expect(rejected).toBeGreaterThan(scaled(4_000));
});

/** Recomputes the checksums and concatenates the chunks. */
function withChecksums(chunks: readonly Uint8Array[]): Uint8Array {
  let sum = 0;
  for (const chunk of chunks) {
    sum = crc32(chunk, 0, chunk.length - 4, sum);
    new DataView(chunk.buffer).setUint32(chunk.length - 4, sum, true);
  }
  return new Uint8Array(Buffer.concat(chunks));
}

function largeSnapshot(): Uint8Array {
  const records = Array.from({ length: 20_000 }, (_, i): ImageRecord => {
    return { kind: "lock", name: `lock/${i}`, revision: i, exclusiveMark: 0, sharedMark: 0 };
  });
  return snapshotOf(records, "0".repeat(14));
}

function chunksOf(bytes: Uint8Array): readonly Uint8Array[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; ) {
    const length = 9 + view.getUint32(at, true);
    chunks.push(bytes.slice(at, at + length));
    at += length;
  }
  return chunks;
}

it("a token record round-trips its optional fields, and keeps the old layout if none is set", () => {
  const plain = { kind: "token", name: "ci", hash: "h", grants: [], createdWallMs: 1, revision: 2 } as const;
  const none = {
    expiresWallMs: undefined,
    sessionsMax: undefined,
    claimsMax: undefined,
    oldSecret: undefined,
  };
  const oldSecret = { hash: "o", untilWallMs: 9 };
  const records = [
    {},
    { sessionsMax: 0 },
    { claimsMax: 5 },
    { oldSecret },
    { sessionsMax: 3, oldSecret },
  ].map((more) => ({
    ...plain,
    ...none,
    ...more,
  }));

  const bytes = records.map((record) => Buffer.from(encodeImageRecord(record)));

  expect(bytes.map((each) => decodeImageRecord(new Source(each)))).toEqual(records);
  // An array of the kind and six fields, which is the layout used before version 4.
  expect(bytes[0]?.[0]).toBe(0x97);
});

describe("the optional trailing fields of a claim record", () => {
  const plain = [...imageOf(busy())].find((record) => record.kind === "claim") as ClaimImage;
  const choices = {
    latestNumber: 7,
    slots: [[1]],
    queueOrder: 3,
    revocation: { until: 9, note: "", isGone: false },
  };
  const combinations = Array.from({ length: 16 }, (_, bits): ClaimImage => {
    const set = Object.entries(choices).map(([key, value], i) => [key, bits & (1 << i) ? value : undefined]);
    const { latestNumber, ...last } = Object.fromEntries(set);
    return { ...plain, ...last, terms: { ...plain.terms, latestNumber } };
  });

  it("round-trip in every combination", () => {
    const bytes = combinations.map((record) => Buffer.from(encodeImageRecord(record)));

    expect(bytes.map((each) => decodeImageRecord(new Source(each)))).toEqual(combinations);
  });

  it("are read from the first layout in every combination", () => {
    const records = combinations.filter(({ terms }) => terms.latestNumber === undefined);

    const bytes = records.map((record) => Buffer.from(encodeFirstClaimLayout(record)));

    expect(bytes.map((each) => decodeImageRecord(new Source(each)))).toEqual(records);
    expect(bytes.at(-1)).not.toEqual(Buffer.from(encodeImageRecord(records.at(-1) as ClaimImage)));
  });
});

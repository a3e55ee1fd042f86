/**
 * Checks LevelDB's append-only files (`*.log`, `MANIFEST-*`) before LevelDB opens them. LevelDB skips what it
 * cannot read and then deletes the file: if a length field near the end is corrupt, LevelDB silently opens
 * without the remaining records. This code never writes. It can distinguish a torn tail from corruption
 * because every batch is synced before the next one starts: if a batch starts after an unreadable region, the
 * data in that region had been acknowledged.
 *
 * Format: 32 KiB blocks of records. A record is a u32 masked CRC-32C (of type and payload), a u16 length, a
 * u8 type (1 full, 2 first, 3 middle, 4 last) and the payload. Records never cross a block boundary, and a
 * remainder of fewer than 7 bytes is left empty.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DamageError, LossError } from "./failure.ts";

/** The names of the files with a torn tail, which is the normal result of a crash during a write. */
export type TornFiles = readonly string[];

/**
 * Checks the manifest and the write-ahead logs, skipping obsolete logs that LevelDB no longer reads. Throws
 * DamageError if an acknowledged batch is unreadable. Throws LossError if there is no write-ahead log:
 * LevelDB always has one, but silently opens without it. May also throw an I/O error.
 */
export function checkLevelLogs(path: string): TornFiles {
  const names = readdirSync(path);
  const hasCurrent = names.includes("CURRENT");
  const manifest = hasCurrent ? readFileSync(join(path, "CURRENT"), "latin1").trimEnd() : "";
  const torn: string[] = [];
  const scan = (name: string, batch?: BatchReader): LevelLogScan => {
    const result = scanLevelLog(readFileSync(join(path, name)), batch);
    if (result.kind === "damaged")
      throw new DamageError(`${name} is unreadable at byte ${result.at}, but has valid records after it`);
    if (result.kind === "torn") torn.push(name);
    return result;
  };
  let firstLog = 0;
  if (names.includes(manifest)) {
    scan(manifest, (edit) => {
      firstLog = logNumberOf(edit) ?? firstLog;
    });
  }
  const numberOf = (name: string): number => Number.parseInt(name, 10);
  const logs = names
    .filter((name) => /^\d+\.log$/.test(name) && numberOf(name) >= firstLog)
    .sort((a, b) => numberOf(a) - numberOf(b));
  if (hasCurrent && logs.length === 0) throw new LossError("the store's write-ahead log is missing");
  let tornLog: string | undefined;
  for (const name of logs) {
    const { kind, batches } = scan(name);
    if (batches > 0 && tornLog !== undefined)
      throw new DamageError(`${tornLog} ends in an unreadable batch, but ${name} contains later batches`);
    if (kind === "torn") tornLog ??= name;
  }
  return torn;
}

/** Receives the payload of a complete batch. `payload` is valid only until the call returns. */
export type BatchReader = (payload: Uint8Array) => void;

/** The result of scanning one log file. `batches` counts the batches before the first unreadable byte. */
export type LevelLogScan =
  | { readonly kind: "whole"; readonly batches: number }
  /** The file is unreadable from offset `at` onward, and no batch starts after that offset. */
  | { readonly kind: "torn"; readonly batches: number; readonly at: number }
  /** The file is unreadable at offset `at`, but a batch starts after that offset. */
  | { readonly kind: "damaged"; readonly batches: number; readonly at: number };

export function scanLevelLog(bytes: Uint8Array, batch?: BatchReader): LevelLogScan {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let batches = 0;
  let start: number | undefined;
  let parts: Uint8Array[] = [];
  let at = 0;
  while (at < bytes.length) {
    if (blockEnd(at) - at < headerBytes) {
      at = blockEnd(at);
      continue;
    }
    const record = readRecord(view, at);
    if (record === undefined || record.begins === (start !== undefined)) {
      const from = start ?? at;
      const hasLaterBatch = record?.begins === true || batchBeginsAfter(view, at);
      return { kind: hasLaterBatch ? "damaged" : "torn", batches, at: from };
    }
    if (record.begins) start = at;
    if (batch !== undefined) parts.push(bytes.subarray(at + headerBytes, record.next));
    if (record.ends) {
      batch?.(Buffer.concat(parts));
      parts = [];
      start = undefined;
      batches++;
    }
    at = record.next;
  }
  return start === undefined ? { kind: "whole", batches } : { kind: "torn", batches, at: start };
}

const blockBytes = 32768;
const headerBytes = 7;

interface LogRecord {
  readonly begins: boolean;
  readonly ends: boolean;
  readonly next: number;
}

function blockEnd(at: number): number {
  return at - (at % blockBytes) + blockBytes;
}

/** Returns the record at offset `at`, or undefined if it is invalid. */
function readRecord(view: DataView, at: number): LogRecord | undefined {
  const end = Math.min(blockEnd(at), view.byteLength);
  if (at + headerBytes > end) return undefined;
  const next = at + headerBytes + view.getUint16(at + 4, true);
  const type = view.getUint8(at + 6);
  if (type < 1 || type > 4 || next > end) return undefined;
  if (view.getUint32(at, true) !== maskedCrc(view, at + 6, next)) return undefined;
  return { begins: type <= 2, ends: type === 1 || type === 4, next };
}

/**
 * Returns true if a valid batch starts after offset `at`. Probes every byte of the current block, because a
 * corrupt length field may hide the next record. Later blocks are walked record by record.
 */
function batchBeginsAfter(view: DataView, at: number): boolean {
  for (let probe = at + 1; probe < Math.min(blockEnd(at), view.byteLength); probe++) {
    if (readRecord(view, probe)?.begins === true) return true;
  }
  for (let block = blockEnd(at); block < view.byteLength; block += blockBytes) {
    for (let record = readRecord(view, block); record !== undefined; record = readRecord(view, record.next)) {
      if (record.begins) return true;
      if (record.next === blockEnd(block)) break;
    }
  }
  return false;
}

const castagnoli = buildTable();

function buildTable(): Uint32Array {
  const table = new Uint32Array(256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
    table[byte] = crc >>> 0;
  }
  return table;
}

/** Returns the CRC-32C of `view[start, end)`, masked as LevelDB stores it. */
function maskedCrc(view: DataView, start: number, end: number): number {
  let crc = 0xffffffff;
  for (let i = start; i < end; i++) {
    crc = (crc >>> 8) ^ (castagnoli[(crc ^ view.getUint8(i)) & 0xff] as number);
  }
  crc = (crc ^ 0xffffffff) >>> 0;
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}

const logNumberField = 2;
const editFields: Readonly<Record<number, string>> = {
  1: "s",
  [logNumberField]: "n",
  3: "n",
  4: "n",
  5: "ns",
  6: "nn",
  7: "nnnss",
  9: "n",
};

/**
 * Reads LevelDB's manifest to find which write-ahead logs are live. An older log holds only data that is also
 * in the tables, and LevelDB never reads it. Such a log may reappear after a power loss, because its deletion
 * is not synced.
 *
 * A manifest is a log of edits, and an edit is a sequence of tagged fields. Unneeded fields
 * are skipped according to their shape: `n` is a varint, and `s` is a varint length followed by that many
 * bytes.
 *
 * Returns the log number that the edit sets, or undefined if it sets none or cannot be parsed.
 */
export function logNumberOf(edit: Uint8Array): number | undefined {
  let at = 0;
  let logNumber: number | undefined;
  const readNumber = (): number => {
    let value = 0;
    for (let scale = 1; at < edit.length; scale *= 128) {
      const byte = edit[at++] as number;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    return Number.NaN;
  };
  while (at < edit.length) {
    const field = readNumber();
    const shape = editFields[field];
    if (shape === undefined) return undefined;
    for (const part of shape) {
      const value = readNumber();
      if (!Number.isSafeInteger(value)) return undefined;
      if (part === "s") at += value;
      else if (field === logNumberField) logNumber = value;
    }
  }
  return at === edit.length ? logNumber : undefined;
}

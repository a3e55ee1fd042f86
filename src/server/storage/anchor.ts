/**
 * The anchor is a small file next to the database, used to detect silent data loss in that database. It
 * records the last durable step number, the term and the vote. Silent loss has been observed: after one
 * flipped bit in a length field, LevelDB opened with a third of its synced batches missing. The anchor holds
 * no entries and is read only at startup. `anchor-slots.ts` defines the format. The file is opened with
 * O_DSYNC, so a completed write is durable.
 */
import { closeSync, constants, fsyncSync, openSync, readFileSync, write } from "node:fs";
import {
  type AnchorFile,
  type AnchorState,
  encodeAnchor,
  openAnchor,
  type SlotDevice,
} from "./anchor-slots.ts";
import { replaceFile } from "./files.ts";

export const anchorFileName = "anchor";
/**
 * The maximum UTF-8 length of a name that fits in a slot. Configuration validation must reject longer names.
 */
export const nameBytesMax = 128;

/**
 * Durably creates the file with `state` in both slots, replacing any existing file. Throws on an I/O error.
 */
export function createAnchorFile(path: string, state: AnchorState): AnchorFile {
  replaceFile(path, encodeAnchor(state));
  return openAnchorFile(path);
}

/**
 * Opens the anchor file. Throws DamageError if neither slot is valid. May also throw NewerFormatError or an
 * I/O error (ENOENT if the file is missing).
 */
export function openAnchorFile(path: string): AnchorFile {
  const file = openSync(path, constants.O_RDWR | dsyncFlag);
  try {
    return openAnchor(readFileSync(path), deviceOf(file));
  } catch (error) {
    closeSync(file);
    throw error;
  }
}

/** On systems without O_DSYNC (Windows), every write is followed by an fsync instead. */
const dsyncFlag: number = constants.O_DSYNC ?? 0;

function deviceOf(file: number): SlotDevice {
  return {
    write: (bytes, position, done) => {
      write(file, bytes, 0, bytes.length, position, (error, written) => {
        done(error ?? shortWriteError(written, bytes.length) ?? maybeFsync(file));
      });
    },
    defer: queueMicrotask,
    close: () => closeSync(file),
  };
}

function shortWriteError(written: number, expected: number): Error | undefined {
  return written === expected
    ? undefined
    : new Error(`short write to the anchor: ${written} of ${expected} bytes`);
}

function maybeFsync(file: number): Error | undefined {
  if (dsyncFlag !== 0) return undefined;
  try {
    fsyncSync(file);
    return undefined;
  } catch (error) {
    return error as Error;
  }
}

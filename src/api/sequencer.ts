/**
 * Sequencers: strings that a holder sends to the protected resource, so that the resource can distinguish a
 * current holder from a stale one (Chubby §2.4; Guarantees §6). Opaque to clients, printable, and at most 1
 * KB.
 *
 *    hf1.<base64url of clusterId ␊ mode ␊ fence ␊ claimId ␊ name>.<CRC of the preceding part, 8 hex digits>
 *
 * The CRC detects truncation and typos. It is not a signature, so a sequencer is only as trustworthy as the
 * client that sends it. Signed sequencers begin with hf2 (fencing/signature.ts); this module parses their
 * fields but does not verify their signatures. Pure.
 */
import { crc32 } from "../base/hash.ts";

export interface Sequencer {
  readonly clusterId: string;
  /** The lock mode, or `permits` for a semaphore. */
  readonly mode: "exclusive" | "shared" | "permits";
  readonly fence: number;
  readonly claimId: string;
  readonly name: string;
}

/** Maximum length of a sequencer that the parser accepts, in bytes. This version generates shorter ones. */
export const sequencerMax = 1_024;

const encoder = new TextEncoder();
const scratch = new Uint8Array(sequencerMax);
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function encodeSequencer({ clusterId, mode, fence, claimId, name }: Sequencer): string {
  // The newline separator is safe: only the name is free-form, and names cannot contain control characters.
  return withCrc(base64url(utf8([clusterId, mode, fence, claimId, name].join("\n"))));
}

function withCrc(fields: string): string {
  const text = `hf1.${fields}`;
  return `${text}.${crcOf(text)}`;
}

/** Parses a signed or unsigned sequencer. Returns undefined if it is malformed. */
export function parseSequencer(text: string): Sequencer | undefined {
  if (text.length > sequencerMax) return undefined;
  const signed = /^hf2\.([A-Za-z0-9_-]+)\.[0-9a-f]{8}\.[A-Za-z0-9_-]{86}$/.exec(text)?.[1];
  return parseUnsigned(signed === undefined ? text : withCrc(signed));
}

function parseUnsigned(text: string): Sequencer | undefined {
  const match = /^(hf1\.([A-Za-z0-9_-]+))\.([0-9a-f]{8})$/.exec(text);
  if (match === null || crcOf(match[1] as string) !== match[3]) return undefined;
  const bytes = decodeBase64url(match[2] as string);
  if (bytes === undefined) return undefined;
  let fields: readonly string[];
  try {
    fields = decoder.decode(bytes).split("\n");
  } catch {
    return undefined;
  }
  const [clusterId = "", mode, digits = "", claimId = "", name = ""] = fields;
  const fence = /^[0-9]{1,16}$/.test(digits) ? Number(digits) : Number.NaN;
  const isComplete = fields.length === 5 && clusterId !== "" && claimId !== "" && name !== "";
  if (!isComplete || !Number.isSafeInteger(fence)) return undefined;
  if (mode !== "exclusive" && mode !== "shared" && mode !== "permits") return undefined;
  const sequencer: Sequencer = { clusterId, mode, fence, claimId, name };
  // Accept only the canonical encoding. This version never generates variants such as a fencing token with
  // leading zeros.
  return encodeSequencer(sequencer) === text ? sequencer : undefined;
}

/** Every grant has a sequencer, so this avoids an off-heap allocation. The result is valid until the next call. */
function utf8(text: string): Uint8Array {
  const { read, written } = encoder.encodeInto(text, scratch);
  return read === text.length ? scratch.subarray(0, written) : encoder.encode(text);
}

function crcOf(text: string): string {
  const bytes = utf8(text);
  return crc32(bytes, 0, bytes.length).toString(16).padStart(8, "0");
}

function base64url(bytes: Uint8Array): string {
  const binary: string = Reflect.apply(String.fromCharCode, undefined, bytes);
  return btoa(binary).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Decodes base64url. Returns undefined unless the input is canonical. */
function decodeBase64url(text: string): Uint8Array | undefined {
  try {
    const binary = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(binary, (character) => character.charCodeAt(0));
    return base64url(bytes) === text ? bytes : undefined;
  } catch {
    return undefined;
  }
}

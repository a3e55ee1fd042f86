/**
 * The identity file, which records the node and the cluster that a data directory belongs to. It is kept
 * outside the database, so that database corruption cannot turn one member into another. It is
 * human-readable, but a CRC detects any edits. `data-directory.ts` checks it against the anchor and the
 * store.
 *
 * The file is a JSON object whose last property is `crc`. The value of `crc` is the CRC-32, as eight hex
 * digits, of all text before the comma that precedes the property. Every future format must keep this rule,
 * so the format number is trusted only if the CRC matches.
 */
import { join } from "node:path";
import { assert } from "../../base/assert.ts";
import { crc32 } from "../../base/hash.ts";
import type { Identity, IdentityState, Roster } from "../../base/identity.ts";
import { compareStrings } from "../../base/order.ts";
import { NewerFormatError } from "../../core/codec/entry.ts";
import { DamageError } from "./failure.ts";
import { readIfExists, replaceFile } from "./files.ts";

export const identityFileName = "identity.json";
const identityFormat = 2;
const states: ReadonlySet<unknown> = new Set<IdentityState>([
  "new",
  "founded",
  "joining",
  "joined",
  "removed",
]);

/** Returns the oldest format that can represent the identity. */
function formatOf({ state, seed }: Pick<Identity, "state" | "seed">): 1 | 2 {
  return (state === "new" && seed === undefined) || state === "founded" ? 1 : 2;
}

/**
 * Reads the identity in `directory`, or returns undefined if the file does not exist. Throws DamageError,
 * NewerFormatError or an I/O error.
 */
export function readIdentity(directory: string): Identity | undefined {
  const bytes = readIfExists(join(directory, identityFileName));
  return bytes && decodeIdentity(bytes);
}

/** Writes the identity atomically and durably. Throws on an I/O error. */
export function writeIdentity(directory: string, identity: Identity): void {
  replaceFile(join(directory, identityFileName), encodeIdentity(identity));
}

export function encodeIdentity(identity: Identity): Uint8Array {
  const { state, clusterId, founders, since, seed, restoreWaitMs, isUnattended } = identity;
  const isBound = state !== "new" && state !== "joining";
  assert(
    [clusterId, founders, since].every((field) => (field !== undefined) === isBound),
    "clusterId, founders and since are present exactly when the identity is bound to a cluster",
    { state },
  );
  assert(seed === undefined || state === "new", "only a new identity has a backup seed", { state });
  const body = JSON.stringify(
    {
      format: formatOf(identity),
      clusterName: identity.clusterName,
      name: identity.name,
      incarnation: identity.incarnation,
      state,
      clusterId,
      founders: founders === undefined ? undefined : sortedRoster(founders),
      since: formatOf(identity) === 1 ? undefined : since,
      seed,
      // Earlier releases ignore these two fields.
      restoreWaitMs,
      isUnattended: isUnattended === true && state === "new" ? true : undefined,
    },
    undefined,
    2,
  ).slice(0, -"\n}".length);
  return new TextEncoder().encode(`${body},\n  "crc": "${crcHex(new TextEncoder().encode(body))}"\n}\n`);
}

/** Parses and verifies an identity file. Throws DamageError or NewerFormatError. */
export function decodeIdentity(bytes: Uint8Array): Identity {
  const text = new TextDecoder().decode(bytes);
  const match = /^([^]*),\n {2}"crc": "([0-9a-f]{8})"\n\}\n$/.exec(text);
  if (match === null) throw new DamageError("the identity file does not end in a CRC");
  const body = new TextEncoder().encode(match[1]);
  if (crcHex(body) !== match[2]) throw new DamageError("the identity file has a CRC mismatch");
  const value = JSON.parse(text) as Record<string, unknown>;
  if (value.format !== 1 && value.format !== identityFormat) {
    throw new NewerFormatError(
      `the identity file has format ${String(value.format)}, but this release supports formats 1 to ${identityFormat}`,
    );
  }
  return checkIdentity(value, value.format);
}

/**
 * Validates the fields. The CRC has already ruled out corruption, so this catches files written by other
 * tools.
 */
function checkIdentity(value: Readonly<Record<string, unknown>>, format: 1 | 2): Identity {
  const { clusterName, name, incarnation, state, clusterId, founders, seed, restoreWaitMs } = value;
  if (typeof clusterName !== "string" || clusterName === "")
    throw new DamageError("clusterName must be a non-empty string");
  if (typeof name !== "string" || name === "") throw new DamageError("name must be a non-empty string");
  if (!isIncarnation(incarnation)) throw new DamageError("incarnation must be 32 hex digits");
  if (!isState(state)) throw new DamageError(`identity state ${String(state)} is unknown`);
  if (seed !== undefined && !isSeed(seed)) throw new DamageError("seed must be 64 hex digits");
  if (restoreWaitMs !== undefined && !isIndex(restoreWaitMs))
    throw new DamageError("restoreWaitMs must be a duration");
  if (formatOf({ state, seed }) !== format || (seed !== undefined && state !== "new"))
    throw new DamageError(
      `format ${format} does not match state ${state}${seed === undefined ? "" : " with a seed"}`,
    );
  const common = {
    format,
    clusterName,
    name,
    incarnation,
    state,
    ...(seed === undefined ? {} : { seed }),
    ...(restoreWaitMs === undefined ? {} : { restoreWaitMs }),
    ...(value["isUnattended"] === true && { isUnattended: true }),
  } as const;
  if (state === "new" || state === "joining")
    return { ...common, clusterId: undefined, founders: undefined, since: undefined };
  if (typeof clusterId !== "string" || clusterId === "")
    throw new DamageError("clusterId must be a non-empty string");
  if (!isRoster(founders)) throw new DamageError('"founders" must be a map of names to incarnations');
  const { since = 0 } = value;
  if (!isIndex(since)) throw new DamageError('"since" must be a log index');
  const isInitialMember = Object.hasOwn(founders, name) && founders[name] === incarnation;
  if (isInitialMember !== (since === 0)) {
    const what = isInitialMember
      ? 'the node is listed in "founders", but "since" is not 0'
      : '"since" is 0, but the node is not listed in "founders"';
    throw new DamageError(what);
  }
  return { ...common, clusterId, founders, since };
}

function isState(value: unknown): value is IdentityState {
  return states.has(value);
}

function isSeed(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{64}$/.test(value);
}

function isIndex(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isIncarnation(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{32}$/.test(value);
}

function isRoster(value: unknown): value is Roster {
  return typeof value === "object" && value !== null && Object.values(value).every(isIncarnation);
}

/** Sorts a roster by name, so that every node serializes it to the same bytes. */
export function sortedRoster(roster: Roster): Roster {
  return Object.fromEntries(Object.entries(roster).sort(([a], [b]) => compareStrings(a, b)));
}

function crcHex(bytes: Uint8Array): string {
  return crc32(bytes).toString(16).padStart(8, "0");
}

/**
 * Command encoding: a positional msgpack array `[format, kind, wallMs, …fields]`. The proposer encodes a
 * command once, and all members store those bytes. Every node, including the leader, applies the decoded
 * command (Guarantees rule 7). Any deviation from this shape is a DecodeError. Maps, extensions and shared
 * structures are not used, because they would make the decoder stateful.
 */

import {
  type Command,
  type JobMarker,
  type KeyChange,
  type OwnClaim,
  type ResourceRequest,
  resourcesMax,
  type ScheduledStart,
  type UnstampedCommand,
} from "../locks/commands.ts";
import { settingNames } from "../locks/settings.ts";
import {
  atLeastOne,
  count,
  id,
  jobReport,
  laterTerms,
  longText,
  metadata,
  name,
  note,
  realm,
  resource,
  settings,
  terms,
  tokenName,
} from "./common.ts";
import { DecodeError } from "./entry.ts";
import { Fields, Source } from "./fields.ts";
import {
  added,
  array,
  flag,
  integer,
  Kinds,
  list,
  maybe,
  packRow,
  record,
  type Shape,
  text,
} from "./shape.ts";
import { Slab } from "./slab.ts";

/** Maximum size of a proposed command. The limit ensures that every member can receive the entry. */
export const commandBytesMax = 1.5 * 1_048_576;

const commandFormat = 3;
const slab = new Slab();

function hasDuplicateName(all: readonly { readonly name: string }[]): boolean {
  return all.length > 1 && new Set(all.map(({ name }) => name)).size < all.length;
}

const resourceList = list(resource);
const resources: Shape<readonly ResourceRequest[]> = {
  write: resourceList.write,
  read(fields, what) {
    const all = resourceList.read(fields, what);
    if (all.length === 0 || all.length > resourcesMax)
      throw new DecodeError(`invalid number of resources in a claim: ${all.length}`);
    if (hasDuplicateName(all)) throw new DecodeError("duplicate resource in a claim");
    return all;
  },
};

const keyChangeKinds = ["same", "freed", "changed", "new"] as const satisfies readonly KeyChange["effect"][];
/** Sentinel that encodes `leaseMs: "kept"`. It cannot collide with a real lease, which is at least 1 ms. */
const leaseKept = 0;

/** A lease and a value are encoded only for a `changed` or `new` key. */
const key: Shape<KeyChange> = {
  write({ name, seen, effect, value, leaseMs }, row) {
    row.push(name, seen, keyChangeKinds.indexOf(effect));
    if (effect === "changed" || effect === "new")
      row.push(leaseMs === "kept" ? leaseKept : (leaseMs ?? null), value.flat());
  },
  read(fields) {
    const keyName = name.read(fields, "name");
    const seen = fields.integer("seen");
    const effect = keyChangeKinds[fields.integer("effect")];
    if (effect === undefined) throw new DecodeError("unknown kind of key change");
    if (effect === "same" || effect === "freed")
      return { name: keyName, seen, effect, value: [], leaseMs: undefined };
    const lease = maybe(effect === "new" ? atLeastOne : count).read(fields, "lease");
    const value = metadata.read(fields, "value");
    return { name: keyName, seen, effect, value, leaseMs: lease === leaseKept ? "kept" : lease };
  },
};

const keyList = list(key);
const keys: Shape<readonly KeyChange[]> = {
  write: keyList.write,
  read(fields, what) {
    const all = keyList.read(fields, what);
    if (hasDuplicateName(all)) throw new DecodeError("duplicate key in a command");
    return all;
  },
};

const change: Shape<readonly [(typeof settingNames)[number], number]> = {
  write: ([setting, value], row) => void row.push(settingNames.indexOf(setting), value),
  read(fields) {
    const setting = settingNames[fields.integer("setting")];
    if (setting === undefined) throw new DecodeError("unknown setting");
    return [setting, fields.integer(setting)];
  },
};

const claimFields = { sessionId: id, claimId: id };
const scheduledStart = record<ScheduledStart>({
  expression: note,
  timeZone: id,
  wallMs: count,
  nextWallMs: count,
  isZoneDefaulted: flag,
  isRerun: flag,
  noteBytesMax: maybe(count),
});
const marker = added(array(record<JobMarker>({ text: longText, isKey: flag, bytesMax: maybe(count) })));
const semaphoreFields = { name, capacity: count };
const killFields = { sessionRef: id, note };

const commands = new Kinds<UnstampedCommand>(
  {
    found: { clusterId: id, firstFence: count, settings },
    "advance-time": {},
    "open-session": {
      sessionId: id,
      sessionRef: text(16),
      ttlMs: count,
      lockDelayMs: maybe(count),
      label: note,
      metadata,
      realm,
      isTtlDefault: added(flag),
      stepOf: added(array(record<OwnClaim>(claimFields))),
    },
    "keep-alive": { items: list(record({ sessionId: id, seen: count })) },
    "close-session": { sessionId: id, createdWallMs: added(count) },
    acquire: {
      ...claimFields,
      resources,
      waitMs: count,
      ...terms,
      ...laterTerms,
      isStandby: added(flag),
      acks: added(list(count)),
      isScheduled: added(flag),
    },
    release: { ...claimFields, exitCode: added(count), report: added(jobReport) },
    cancel: { claimId: id, fence: maybe(count) },
    "kill-session": killFields,
    shrink: { ...claimFields, permits: atLeastOne },
    "set-semaphore": semaphoreFields,
    "delete-semaphore": { name },
    "set-settings": { changes: list(change) },
    "raise-version": { version: integer(2) },
    "kill-gone-session": killFields,
    "set-token": {
      name: tokenName,
      hash: id,
      isNewSecret: flag,
      grants: metadata,
      expiresWallMs: maybe(count),
      sessionsMax: added(count),
      claimsMax: added(count),
      oldSecretUntilWallMs: added(count),
    },
    "delete-token": { name: tokenName },
    "change-keys": { keys },
    revoke: { claimId: id, inMs: count, note, isGone: flag, fence: added(count) },
    "write-note": {
      ...claimFields,
      name: maybe(name),
      text: longText,
      seen: maybe(count),
      bytesMax: added(count),
      isKey: added(flag),
      replaces: added(longText),
      attemptId: added(id),
    },
    "reserve-note": {
      ...claimFields,
      name: maybe(name),
      text: longText,
      isKey: flag,
      bytesMax: maybe(count),
    },
    "remove-notes": { notes: list(record({ name, wallMs: count })) },
    "start-job": { ...claimFields, overdueAfterMs: atLeastOne, jobsMax: count, isStep: added(flag) },
    "report-job": { ...claimFields, report: jobReport, attemptId: added(id), marker, name: added(name) },
    "remove-job": { name },
    "end-hand-back": { name, fence: count, note },
    "forget-claims": { count, freeFormCount: added(count) },
    "start-attempt": {
      ...claimFields,
      attemptId: id,
      isStep: flag,
      leaseRef: maybe(id),
      key: maybe(note),
      name: maybe(name),
      overdueAfterMs: maybe(atLeastOne),
      jobsMax: count,
      schedule: maybe(array(scheduledStart)),
      marker,
    },
    "raise-fence": { fence: count },
  },
  { first: 1, constants: { wallMs: 0 } },
);

const raiseVersion = commands.codeOf("raise-version");

export function encodeCommand(command: Command): Uint8Array {
  return encodeStamped(command, command.wallMs);
}

/** Encodes an unstamped command with the given wall-clock time. */
export function encodeStamped(command: UnstampedCommand, wallMs: number): Uint8Array {
  const row = [commandFormat, commands.codeOf(command.kind), wallMs];
  commands.write(command, row);
  // The packer reuses its buffer, so the log needs its own copy.
  return slab.copyOf(packRow(row));
}

/** Decodes a command. Throws only DecodeError, whatever the input. */
export function decodeCommand(bytes: Uint8Array): Command {
  const fields = Fields.of(new Source(bytes), "command");
  const format = fields.integer("format");
  if (format !== commandFormat) throw new DecodeError(`unknown command format ${format}`);
  const code = fields.integer("kind");
  const wallMs = fields.integer("wallMs");
  const command = commands.read(code, fields, "command kind") as UnstampedCommand & { wallMs: number };
  command.wallMs = wallMs;
  fields.endAll();
  return command;
}

/**
 * Returns the lock machine version that a `raise-version` command sets. Returns undefined for other commands
 * and for undecodable bytes.
 */
export function versionRaisedBy(bytes: Uint8Array): number | undefined {
  // Fast path, because this is called for up to 100,000 commands at startup.
  if ((peekCode(bytes) ?? raiseVersion) !== raiseVersion) return undefined;
  try {
    const fields = Fields.of(new Source(bytes), "command");
    fields.integer("format");
    if (fields.integer("kind") !== raiseVersion) return undefined;
    fields.integer("wallMs");
    return fields.integer("version");
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

const routineCodes: ReadonlySet<number | undefined> = new Set(
  (["acquire", "release", "keep-alive", "advance-time"] as const).map((kind) => commands.codeOf(kind)),
);

/** Returns true only for the frequent commands, which affect nothing but claims and sessions. */
export function isRoutineCommand(bytes: Uint8Array): boolean {
  return routineCodes.has(peekCode(bytes));
}

/** Reads a command's kind without decoding it. Returns undefined if its encoding is unusual. */
function peekCode(bytes: Uint8Array): number | undefined {
  // The header of an array takes one byte, or three if it has more than 15 fields.
  const at = (bytes[0] as number) >>> 4 === 9 ? 1 : bytes[0] === 0xdc ? 3 : undefined;
  return at !== undefined && bytes[at] === commandFormat && (bytes[at + 1] as number) < 0x80
    ? bytes[at + 1]
    : undefined;
}

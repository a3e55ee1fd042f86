/**
 * Estimates the state's memory.
 *
 * Also accounts for client-supplied strings: labels, owners, metadata (including Redis values) and names. These
 * strings can dominate the memory of a large state. The state therefore tracks their total length, and ended
 * claims drop their metadata.
 */
import type { ClaimTerms, Metadata, UnstampedCommand } from "../commands.ts";
import { keysLengthMax } from "../jobs/once-keys.ts";
import { oldRulesOf } from "../old-rules.ts";
import {
  type Barrier,
  type Claim,
  type ClaimRejection,
  keysSessionId,
  type LiveResource,
  type LockNote,
  type MachineState,
  type ReadableState,
  type Session,
  type Token,
} from "../records.ts";

const noMetadata: Metadata = [];

/** Returns the length of a session's strings, in UTF-16 code units. */
export function sessionTextLength({ label, metadata }: Pick<Session, "label" | "metadata">): number {
  return label.length + lengthOf(metadata);
}

/** Returns the length of a claim's strings, in UTF-16 code units. */
export function claimTextLength(
  { owner = "", latest = "", metadata }: Pick<ClaimTerms, "owner" | "latest" | "metadata">,
  requests: readonly Named[] = [],
): number {
  return owner.length + latest.length + lengthOf(metadata) + extraResourcesLength(requests);
}

type Named = Pick<LiveResource, "name">;

/** Approximate memory used by a lock's record, expressed as a string length in UTF-16 code units. */
const recordLength = 256;

/**
 * Returns the memory cost of a claim's additional resources (all but the first). They count toward the total
 * string length, because the settings limit only the number of claims.
 */
export function extraResourcesLength(resources: readonly Named[]): number {
  let length = 0;
  for (let i = 1; i < resources.length; i++) length += recordLength + (resources[i] as Named).name.length;
  return length;
}

/**
 * Returns the approximate memory used by a note, at one byte per UTF-16 code unit. A reserved note is counted
 * at its maximum size.
 */
export function noteBytes({ name, text, keys = "", reserved }: LockNote): number {
  const content =
    reserved === undefined ? text.length + keys.length : Math.max(text.length, reserved) + keysLengthMax;
  return recordLength + name.length + content;
}

/**
 * Returns the string length that a command adds to the state if it fully succeeds. Notes have a separate
 * budget.
 */
export function commandTextLength(command: UnstampedCommand): number {
  switch (command.kind) {
    case "open-session":
      return sessionTextLength(command);
    case "acquire":
      return claimTextLength(command, command.resources);
    case "change-keys":
      return command.keys.reduce((sum, { value }) => sum + lengthOf(value), 0);
    default:
      return 0;
  }
}

/** Returns the memory of a command's metadata keys or grants, which its string length does not show. */
export function commandExtraBytes(command: UnstampedCommand): number {
  if (command.kind === "set-token") return tokenBytes(command);
  return "metadata" in command ? command.metadata.length * recordBytes.metadataPair : 0;
}

/** Measured bytes per record, excluding strings. `test/core/locks/limits/memory-usage.slow.test.ts` checks them. */
export const recordBytes = {
  packedHold: 240,
  /** With its lock and its deadline. */
  unpackedClaim: 1_200,
  /** Claims share their terms, unless they have an owner or metadata. */
  terms: 250,
  metadataPair: 130,
  barrier: 1_000,
  session: 1_100,
  rememberedRow: 200,
  /** The request and terms of a remembered claim. Consecutive claims of a session share them if they are equal. */
  rememberedRequest: 250,
  rejection: 130,
  blocker: 100,
  /** A remembered claim that does not fit in a row. */
  rememberedWhole: 350,
  rememberedResource: 100,
  semaphore: 500,
  token: 500,
  /** The outcome that is stored with a hold until it ends, with the longest job key. */
  report: 400,
} as const;

/** The realms charged for records without an access token. Neither can be a token's realm or name. */
export const redisRealm = "(redis)";
export const tokenlessRealm = "(no-token)";

/** Returns the realm that a session's memory is charged to: its token's, or one of the two above. */
export function realmOfSession({ id, realm }: Pick<Session, "id" | "realm">): string {
  return realm ?? (id === keysSessionId ? redisRealm : tokenlessRealm);
}

/** Adds a live claim to the state's totals, or removes it. */
export function countClaim(state: MachineState, claim: Claim, delta: 1 | -1): void {
  const length = claimTextLength(claim.terms, claim.requested);
  state.recordBytes.claims += charge(
    state,
    realmOfSession(claim.session),
    delta * bareBytes(claim),
    delta * length,
  );
}

/** Returns a claim's memory, apart from what `claimTextLength` covers. */
function bareBytes({ id, requested, terms, revocation }: Claim): number {
  const pairs = terms.metadata.length;
  return (
    recordBytes.unpackedClaim +
    2 * (id.length + (requested[0]?.name.length ?? 0) + (revocation?.note.length ?? 0)) +
    (terms.owner === undefined && terms.latest === undefined && pairs === 0 ? 0 : recordBytes.terms) +
    pairs * recordBytes.metadataPair
  );
}

/** Adds a claim that enters its session's `unseenEnds` to the state's totals, or removes one that leaves it. */
export function countUnseenEnd(state: MachineState, claim: Claim, delta: 1 | -1): void {
  const bytes = bareBytes(claim) + 2 * claimTextLength(claim.terms, claim.requested);
  state.recordBytes.claims += charge(state, realmOfSession(claim.session), delta * bytes, 0);
}

/** Adds an ended session to the state's totals, or removes it. With `isLive`, `countSession` covers all but its note. */
export function countTombstone(
  state: MachineState,
  { label, end }: Session,
  isLive: boolean,
  delta: 1 | -1,
): void {
  const bytes = 2 * (end?.note.length ?? 0) + (isLive ? 0 : recordBytes.session + 2 * label.length);
  state.recordBytes.tombstones += delta * bytes;
}

/** Adds a persistent semaphore to the state's totals, or removes it. */
export function countSemaphore(state: MachineState, name: string, delta: 1 | -1): void {
  state.setSemaphores += delta;
  state.recordBytes.semaphores += delta * (recordBytes.semaphore + 2 * name.length);
}

export function tokenBytes({ name, grants }: Pick<Token, "name" | "grants">): number {
  return recordBytes.token + grants.length * recordBytes.metadataPair + 2 * (name.length + lengthOf(grants));
}

/** Stores an access token, or deletes it. Replaces the map, whose identity tells readers that it has changed. */
export function storeToken(state: MachineState, name: string, token: Token | undefined): void {
  const tokens = new Map(state.tokens);
  const known = tokens.get(name);
  state.recordBytes.tokens += (token ? tokenBytes(token) : 0) - (known ? tokenBytes(known) : 0);
  if (token === undefined) tokens.delete(name);
  else tokens.set(name, token);
  state.tokens = tokens;
}

export function countSession(state: MachineState, session: Session, delta: 1 | -1): void {
  const bytes = recordBytes.session + session.metadata.length * recordBytes.metadataPair;
  state.recordBytes.sessions += charge(
    state,
    realmOfSession(session),
    delta * bytes,
    delta * sessionTextLength(session),
  );
}

export function countBarrier(
  state: MachineState,
  { realm = tokenlessRealm, resources }: Barrier,
  delta: 1 | -1,
): void {
  const length = extraResourcesLength(resources.map(({ resource }) => resource));
  const bytes = recordBytes.barrier + 2 * (resources[0]?.resource.name.length ?? 0);
  state.recordBytes.barriers += charge(state, realm, delta * bytes, delta * length);
}

/** Returns the bytes that it has charged, including those of the text. */
function charge(state: MachineState, realm: string, bareBytes: number, textLength: number): number {
  const bytes = bareBytes + 2 * textLength;
  state.textLength += textLength;
  const usage = state.realmMemory.get(realm);
  if (usage === undefined) state.realmMemory.set(realm, { bytes, textLength });
  else {
    usage.bytes += bytes;
    usage.textLength += textLength;
    if (usage.bytes === 0) state.realmMemory.delete(realm);
  }
  return bytes;
}

const savedByPacking = recordBytes.unpackedClaim - recordBytes.packedHold;

/** Estimates the memory of what clients can release. It differs between members, which pack different holds. */
export function liveBytes(state: ReadableState): number {
  const { sessions, barriers, semaphores, tokens } = state.recordBytes;
  return sessions + claimBytes(state) + barriers + semaphores + tokens + surplusTombstoneBytes(state);
}

/**
 * An ended step lease is kept beyond the `tombstones` setting while its step may be working. Only a rejection stops
 * that growth, so ended sessions then count as live: all of them once they exceed the setting by a tenth.
 */
function surplusTombstoneBytes({ ended, settings, recordBytes: { tombstones } }: ReadableState): number {
  const max = settings?.tombstones ?? 0;
  return ended.size > max ? Math.floor(tombstones * Math.min(1, (10 * (ended.size - max)) / max)) : 0;
}

/** Includes the ended claims of which a session has yet to be notified. */
function claimBytes(state: ReadableState): number {
  return (
    state.recordBytes.claims - state.idleHolds.size * savedByPacking + state.reports.size * recordBytes.report
  );
}

/** Returns one realm's part of `liveBytes`. */
export function realmBytes({ realmMemory, idleHolds }: ReadableState, realm: string): number {
  return (realmMemory.get(realm)?.bytes ?? 0) - idleHolds.sizeOf(realm) * savedByPacking;
}

/** Estimates the memory of ended claims and sessions, and of notes. A lost named holder counts as a live session. */
export function retainedBytes(state: ReadableState): number {
  const {
    remembered,
    recordBytes: { tombstones },
    noteBytes,
  } = state;
  return remembered.bytes + tombstones - surplusTombstoneBytes(state) + noteBytes;
}

/** Breaks down the sum of `liveBytes` and `retainedBytes`. The keys appear in metrics and in the API. */
export function bytesByKind(state: ReadableState): Readonly<Record<string, number>> {
  const { bytes, numberedBytes } = state.remembered;
  return {
    sessions: state.recordBytes.sessions,
    claims: claimBytes(state),
    "lock-delays": state.recordBytes.barriers,
    semaphores: state.recordBytes.semaphores,
    tokens: state.recordBytes.tokens,
    notes: state.noteBytes,
    "ended-sessions": state.recordBytes.tombstones,
    "ended-claims": bytes - numberedBytes,
    reclaimable: numberedBytes,
  };
}

function lengthOf(metadata: Metadata): number {
  let length = 0;
  for (const [key, value] of metadata) length += key.length + value.length;
  return length;
}

/**
 * Drops a claim's metadata when the claim ends, because the metadata is never shown again.
 */
export function dropMetadata(state: MachineState, claim: Claim): void {
  if (oldRulesOf(state).endedClaimsKeepMetadata || claim.terms.metadata.length === 0) return;
  claim.terms = { ...claim.terms, metadata: noMetadata };
}

/** Like `dropMetadata`, for a session. */
export function dropSessionMetadata(state: MachineState, session: Session): void {
  if (!oldRulesOf(state).endedSessionsKeepMetadata) session.metadata = noMetadata;
}

/**
 * Strips the blockers' metadata from a rejection before it is stored. Responses read the metadata directly
 * from the blocking claims, as long as those claims are live.
 */
export function withoutBlockerMetadata(
  state: MachineState,
  rejection: ClaimRejection | undefined,
): ClaimRejection | undefined {
  if (oldRulesOf(state).endedClaimsKeepMetadata || rejection === undefined) return rejection;
  const blockedBy = rejection.blockedBy.map((blocker) =>
    blocker.metadata.length === 0 ? blocker : { ...blocker, metadata: noMetadata },
  );
  return { ...rejection, blockedBy };
}

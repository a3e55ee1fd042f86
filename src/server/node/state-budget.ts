/**
 * The state's memory budget: what counts against it, whose proposals fit, and when ended claims give way. Only the
 * leader enforces it; followers apply everything.
 */
import type { KeyChange } from "../../core/locks/commands.ts";
import { forgetCountMax, oldestForgettable } from "../../core/locks/limits/forget-claims.ts";
import {
  claimTextLength,
  commandTextLength,
  liveBytes,
  realmBytes,
  realmOfSession,
  recordBytes,
  redisRealm,
  retainedBytes,
  tokenBytes,
  tokenlessRealm,
} from "../../core/locks/limits/memory-usage.ts";
import { noteNameOf } from "../../core/locks/notes/note-store.ts";
import { oldRulesOf } from "../../core/locks/old-rules.ts";
import type { ReadableState } from "../../core/locks/records.ts";
import type { Proposal } from "./contract.ts";
import type { NodeLimits } from "./host.ts";

export type StateLimits = Pick<NodeLimits, "stateBytes" | "textLength">;

/** The proposals that are not applied yet. */
export interface PendingLoad {
  readonly count: number;
  readonly textLength: number;
  /** The sum of their `commandExtraBytes`. */
  readonly extraBytes: number;
}

/** Members report that they are full, not their budgets. The state's size when a follower ran out stands in for its own. */
export interface FollowerBudget {
  readonly bytes: number;
  readonly noteBytes: number;
}

/** How far all small realms together may exceed a follower's budget. New notes get as much again. */
const followerReserveShare = 1 / 10;
/** Releasing frees no retained record, so if those could take the whole budget, no claim would ever fit again. */
const retainedShareMax = 1 / 2;
/** An access token may use this much of what all other realms leave, so even several leaks leave some room. */
const tokenShareMax = 0.9;
/** Retained records, which keep growing after a leak has been stopped, never lock out a realm this small. */
const smallShareMax = 1 / 20;
/** The newest numbered claims are kept even in a full state, because their clients may still be retrying. */
const reclaimableShareMin = 1 / 16;
/** Notes and ended sessions never displace this much of the claims with free-form IDs. */
const freeFormShareMin = 1 / 8;
/** Free-form claims exceed their limit by this much of the budget only under a leader with more memory. */
const freeFormExcessShareMax = 1 / 4;
/** An operator may need a new access token to free memory. The number of tokens bounds what these take. */
const smallTokenBytesMax = 2_048;
/** Together, these entries forget more claims than the proposals that can be queued before them can add. */
const forgetEntriesMax = 32;

/**
 * Returns the bytes that count against the budget. Numbered ended claims do not, because the leader forgets them as
 * needed. During an upgrade it cannot yet, but rejecting work would not free them either.
 */
export function usedBytes(state: ReadableState, budgetBytes: number): number {
  return liveBytes(state) + Math.min(keptBytes(state), retainedShareMax * budgetBytes);
}

function keptBytes(state: ReadableState): number {
  return retainedBytes(state) - state.remembered.numberedBytes;
}

function freeFormBytes({ remembered }: ReadableState): number {
  return remembered.bytes - remembered.numberedBytes;
}

/**
 * Returns how much memory the claims with free-form IDs may keep. Only they can reject their delayed duplicates, so
 * they get all that is free, and live records displace only the part that `usedBytes` does not count.
 */
function freeFormBytesMax(state: ReadableState, budgetBytes: number, isFollowerFull = false): number {
  if (oldRulesOf(state).keepsFreeFormClaims) return Infinity;
  const numberedBytes = Math.min(state.remembered.numberedBytes, reclaimableShareMin * budgetBytes);
  const freeBytes = isFollowerFull ? 0 : budgetBytes - liveBytes(state) - numberedBytes;
  const otherBytes = keptBytes(state) - freeFormBytes(state);
  const keptBytesMax = Math.max(freeBytes, retainedShareMax * budgetBytes);
  return Math.max(keptBytesMax - otherBytes, freeFormShareMin * budgetBytes);
}

/** Returns the used fraction of the limit that is closer to being reached. */
export function fullnessOf(state: ReadableState, { stateBytes, textLength }: StateLimits): number {
  const excessBytes = freeFormBytes(state) - freeFormBytesMax(state, stateBytes);
  // Notes alone can fill the budget only under a leader with more memory.
  return Math.max(
    excessBytes > freeFormExcessShareMax * stateBytes ? 1 : 0,
    usedBytes(state, stateBytes) / stateBytes,
    state.noteBytes / stateBytes,
    state.textLength / textLength,
  );
}

/** A retry always fits. Pending proposals count as the caller's own, so that a burst cannot exceed its share. */
export function exceedsBudget(
  state: ReadableState,
  proposal: Proposal,
  pending: PendingLoad,
  budgetBytes: number,
): boolean {
  const pendingBytes = bytesOf(pending);
  const used = usedBytes(state, budgetBytes) + pendingBytes;
  if (used < tokenShareMax * budgetBytes || !addsRecords(state, proposal)) return false;
  const realm = proposerOf(state, proposal);
  const own = realmBytes(state, realm) + pendingBytes;
  const others = (own < smallShareMax * budgetBytes ? liveBytes(state) + pendingBytes : used) - own;
  return own >= shareOf(state, realm) * (budgetBytes - others);
}

function bytesOf({ count, textLength, extraBytes }: PendingLoad): number {
  return count * recordBytes.unpackedClaim + 2 * textLength + extraBytes;
}

export function followerBudgetOf(state: ReadableState, pending: PendingLoad): FollowerBudget {
  return { bytes: usedBytes(state, Infinity) + bytesOf(pending), noteBytes: state.noteBytes };
}

/** While a follower is full, only small realms may add records. */
export function exceedsFollowerBudget(
  state: ReadableState,
  proposal: Proposal,
  pending: PendingLoad,
  budget: FollowerBudget,
): boolean {
  const isNote = addsNote(state, proposal);
  if (!isNote && !addsRecords(state, proposal)) return false;
  const own = realmBytes(state, proposerOf(state, proposal)) + bytesOf(pending);
  const excess = isNote
    ? state.noteBytes - budget.noteBytes
    : liveBytes(state) + budget.noteBytes - budget.bytes;
  return own >= smallShareMax * budget.bytes || excess >= followerReserveShare * budget.bytes;
}

/** A reservation creates the note, so the record that follows adds none. */
function addsNote(state: ReadableState, proposal: Proposal): boolean {
  const isOnce =
    (proposal.kind === "start-attempt" && (proposal.schedule ?? proposal.marker) !== undefined) ||
    (proposal.kind === "report-job" && proposal.marker !== undefined);
  if (!isOnce && proposal.kind !== "write-note" && proposal.kind !== "reserve-note") return false;
  const requested = state.claims.get(proposal.claimId)?.requested;
  return requested?.every(({ name }) => !state.notes.has(noteNameOf(state, name))) === true;
}

/** `addedLength` is the string length of this proposal and of the pending ones. */
export function exceedsTextLimit(
  state: ReadableState,
  proposal: Proposal,
  addedLength: number,
  lengthMax: number,
): boolean {
  if (state.textLength + addedLength <= tokenShareMax * lengthMax) return false;
  const realm = proposerOf(state, proposal);
  const own = state.realmMemory.get(realm)?.textLength ?? 0;
  return own + addedLength > shareOf(state, realm) * (lengthMax - (state.textLength - own));
}

function proposerOf({ sessions }: ReadableState, proposal: Proposal): string {
  if (proposal.kind === "open-session") return proposal.realm ?? tokenlessRealm;
  if (!("sessionId" in proposal)) return proposal.kind === "change-keys" ? redisRealm : tokenlessRealm;
  const session = sessions.get(proposal.sessionId);
  return session === undefined ? tokenlessRealm : realmOfSession(session);
}

/** The exemptions are those of the other quotas (`quotas.ts`, `keys.ts`). */
function shareOf({ tokens }: ReadableState, realm: string): number {
  return realm === tokenlessRealm || (realm === redisRealm && tokens.size === 0) ? 1 : tokenShareMax;
}

/** Returns the commands that bring the remembered claims closer to their setting and to the budget, if needed. */
export function forgetProposals(
  state: ReadableState,
  ownBytes: number,
  followerBudget?: FollowerBudget,
): readonly Proposal[] {
  const { settings, remembered } = state;
  if (settings === undefined) return [];
  if (remembered.weight > settings.rememberedClaims) return [{ kind: "forget-claims", count: 0 }];
  const budgetBytes = Math.min(ownBytes, followerBudget?.bytes ?? Infinity);
  const { numberedBytes, numberedSize, size } = remembered;
  const freeBytes = budgetBytes - liveBytes(state) - keptBytes(state);
  const numbered = excessOf(
    numberedSize,
    numberedBytes,
    Math.max(freeBytes, reclaimableShareMin * budgetBytes),
  );
  const bytesMax = freeFormBytesMax(state, budgetBytes, followerBudget !== undefined);
  const freeForm = excessOf(size - numberedSize, freeFormBytes(state), bytesMax);
  // A claim with a barrier stays. An entry that forgot nothing would be proposed again and again.
  if (oldestForgettable(state, Math.min(numbered, 1), Math.min(freeForm, 1)).length === 0) return [];
  const length = Math.min(forgetEntriesMax, Math.ceil(Math.max(numbered, freeForm) / forgetCountMax));
  return Array.from({ length }, (_, i) => ({
    kind: "forget-claims",
    count: Math.max(0, numbered - i * forgetCountMax),
    ...(freeForm > i * forgetCountMax && { freeFormCount: freeForm - i * forgetCountMax }),
  }));
}

/** Returns how many claims to forget. That is a little more than needed, so that not every tick costs an entry. */
function excessOf(count: number, bytes: number, bytesMax: number): number {
  return bytes <= bytesMax ? 0 : Math.ceil(count * (1 - (0.95 * bytesMax) / bytes));
}

/** Returns the string length that a proposal may add. A retry adds none, and neither does a Redis key's renewal. */
export function addedTextLength(state: ReadableState, proposal: Proposal): number {
  const length = commandTextLength(proposal);
  if (proposal.kind === "change-keys")
    return Math.max(
      0,
      proposal.keys.reduce((rest, key) => rest - replacedLength(state, key), length),
    );
  return length > 0 && addsRecords(state, proposal) ? length : 0;
}

function replacedLength({ resources }: ReadableState, { name, effect }: KeyChange): number {
  const holder = effect === "changed" ? resources.get(name)?.holders.first() : undefined;
  return holder === undefined ? 0 : claimTextLength(holder.terms);
}

function addsRecords(state: ReadableState, proposal: Proposal): boolean {
  if (proposal.kind === "open-session") return !state.sessions.has(proposal.sessionId);
  if (proposal.kind === "acquire") return state.claims.get(proposal.claimId) === undefined;
  // An operator must be able to end the waiters of a semaphore that claims have created.
  if (proposal.kind === "set-semaphore") return state.resources.get(proposal.name) === undefined;
  if (proposal.kind === "set-token") {
    const known = state.tokens.get(proposal.name);
    return tokenBytes(proposal) > Math.max(smallTokenBytesMax, known === undefined ? 0 : tokenBytes(known));
  }
  return addsKeys(proposal);
}

export function addsKeys(proposal: Proposal): boolean {
  return proposal.kind === "change-keys" && proposal.keys.some((key) => key.effect === "new");
}

/** Decides whether a proposal fits the state's memory budget. Only the leader does; followers apply everything. */
import type { KeyChange } from "../../core/locks/commands.ts";
import {
  claimTextLength,
  commandTextLength,
  liveBytes,
  recordBytes,
  retainedBytes,
} from "../../core/locks/memory-usage.ts";
import type { ReadableState } from "../../core/locks/records.ts";
import type { Proposal } from "./contract.ts";

/** Releasing frees no retained record, so if those could take the whole budget, no claim would ever fit again. */
const retainedShareMax = 3 / 4;

/** `pending` is the number of proposals that are not applied yet. A retry always fits. */
export function exceedsBudget(
  state: ReadableState,
  proposal: Proposal,
  pending: number,
  budgetBytes: number,
): boolean {
  const retained = Math.min(retainedBytes(state), retainedShareMax * budgetBytes);
  if (liveBytes(state) + retained + pending * recordBytes.unpackedClaim < budgetBytes) return false;
  return addsRecords(state, proposal);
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

function replacedLength({ resources }: ReadableState, { name, fate }: KeyChange): number {
  const holder = fate === "changed" ? resources.get(name)?.holders.first() : undefined;
  return holder === undefined ? 0 : claimTextLength(holder.terms);
}

function addsRecords(state: ReadableState, proposal: Proposal): boolean {
  if (proposal.kind === "open-session") return !state.sessions.has(proposal.sessionId);
  if (proposal.kind === "acquire") return state.claims.get(proposal.claimId) === undefined;
  return addsKeys(proposal);
}

export function addsKeys(proposal: Proposal): boolean {
  return proposal.kind === "change-keys" && proposal.keys.some((key) => key.fate === "new");
}

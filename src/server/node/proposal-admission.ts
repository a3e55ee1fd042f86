/**
 * Decides which proposals the leader accepts when its log or its queue is full. Both have a reserve for
 * commands that free something, and for the record that work has finished: a job whose record is rejected runs
 * again. Records get only a part of the reserve, so that they cannot keep releases out.
 */
import { commandClasses, type RequestClass } from "../../api/routes.ts";
import type { WriteNoteCommand } from "../../core/locks/commands.ts";
import { attemptsOf, isOpen } from "../../core/locks/jobs/attempt-store.ts";
import { noteNameOf } from "../../core/locks/notes/note-store.ts";
import type { Claim, ReadableState } from "../../core/locks/records.ts";
import type { Proposal } from "./contract.ts";
import { addsKeys } from "./state-budget.ts";

export interface Load {
  readonly isLogFull: boolean;
  readonly queued: number;
  readonly queuedMax: number;
}

/** The records' share of the queue's reserve. The rest fits all releases that a node admits. */
const recordsShare = 0.15;

/** How many records of one kind a hold may add to a full log. This allows for retries and for several steps. */
export const recordsPerHoldMax = 16;

export class ProposalAdmission {
  /** The number of records accepted since the log became full, by `recordKeyOf`. */
  readonly #records = new Map<string, number>();

  /** Returns the limit that rejects the proposal, or undefined if it is accepted. */
  admit(state: ReadableState, proposal: Proposal, load: Load): "log-full" | "queue" | undefined {
    const { isLogFull, queued, queuedMax } = load;
    if (!isLogFull && this.#records.size > 0) this.#records.clear();
    if (!isLogFull && queued < queuedMax) return undefined;
    const commandClass = classOf(proposal);
    if (commandClass === "release") return queued < 2 * queuedMax ? undefined : "queue";
    const key = commandClass === "record" ? recordKeyOf(state, proposal) : undefined;
    if (key === undefined) return isLogFull ? "log-full" : "queue";
    if (queued >= (1 + recordsShare) * queuedMax) return "queue";
    if (!isLogFull) return undefined;
    const count = this.#records.get(key) ?? 0;
    if (count >= recordsPerHoldMax) return "log-full";
    this.#records.set(key, count + 1);
    return undefined;
  }
}

export function classOf(proposal: Proposal): RequestClass {
  return commandClasses[addsKeys(proposal) ? "acquire" : proposal.kind];
}

/** Identifies the hold and the kind of record. Returns undefined unless the proposal records finished work. */
function recordKeyOf(state: ReadableState, proposal: Proposal): string | undefined {
  if (proposal.kind !== "write-note" && proposal.kind !== "report-job") return undefined;
  const claim = state.claims.get(proposal.claimId);
  if (claim?.state !== "held" || claim.session.id !== proposal.sessionId) return undefined;
  const attempt = attemptsOf(state, claim).find(({ id }) => id === proposal.attemptId);
  if (attempt !== undefined && isOpen(attempt)) return `${proposal.kind} ${claim.id} ${attempt.id}`;
  if (proposal.kind === "report-job")
    return `${proposal.marker === undefined ? "report" : "done"} ${claim.id}`;
  if (!isReservedNote(state, claim, proposal)) return undefined;
  return `${proposal.isKey === true ? "key" : "number"} ${claim.id}`;
}

/** A `once` job records a key, and a `newer` job a number. Any other note under a reservation is progress. */
function isReservedNote(state: ReadableState, claim: Claim, { text, isKey }: WriteNoteCommand): boolean {
  if (isKey !== true && !/^\d+$/.test(text)) return false;
  return claim.requested.some(({ name }) => state.notes.get(noteNameOf(state, name))?.reserved !== undefined);
}

/**
 * A message may be sent only after the state it reports is durable on the sender's disk (Raft §3.8, invariant
 * 9).
 */
import type { HardState, LogIndex, MemberId, Message } from "../../../src/core/raft/types.ts";

/** The state on a member's disk. */
export interface DurableRaftState {
  readonly hardState: HardState;
  readonly lastIndex: LogIndex;
}

/** Returns the reason why the message must not be sent yet, or undefined if it may be sent. */
export function durabilityViolationOf(
  sender: MemberId,
  { hardState: { currentTerm, votedFor }, lastIndex }: DurableRaftState,
  to: MemberId,
  message: Message,
): string | undefined {
  if (message.term > currentTerm)
    return `${sender} sends ${message.kind} of term ${message.term}, which is not on its disk`;
  const isGrant = message.kind === "vote-response" && message.granted;
  const vote = message.kind === "vote" ? sender : isGrant ? to : undefined;
  if (vote !== undefined && message.term === currentTerm && votedFor !== vote)
    return `${sender} sends a vote that is not on its disk`;
  if (message.kind !== "append-response" || message.result.kind !== "matched") return undefined;
  const { matchIndex } = message.result;
  return matchIndex > lastIndex
    ? `${sender} acknowledges ${matchIndex}, its disk ends at ${lastIndex}`
    : undefined;
}

/**
 * Checks that the identity, the anchor and the store of a bound directory agree. After a crash, the anchor
 * may lag behind the store, but the store must never lag behind the anchor.
 */
import { assert } from "../../base/assert.ts";
import { type Identity, memberId } from "../../base/identity.ts";
import type { AnchorFile } from "./anchor-slots.ts";
import { DamageError, LossError } from "./failure.ts";
import { matchesBootstrapRecord, type StoreHead } from "./records.ts";
import type { StoreContent } from "./store-reader.ts";

/**
 * Returns the head record from which the node resumes. Throws DamageError, LossError, DecodeError or
 * NewerFormatError.
 */
export function checkConsistency(identity: Identity, anchor: AnchorFile, content: StoreContent): StoreHead {
  const { clusterId, founders } = identity;
  assert(clusterId !== undefined && founders !== undefined, "a bound identity has a cluster ID and a roster");
  const self = memberId(identity.name, identity.incarnation);
  const { state } = anchor;
  if (state.clusterId !== clusterId || state.memberId !== self) {
    throw new DamageError(`the anchor belongs to ${state.memberId} in cluster ${state.clusterId}`);
  }
  const { head, founding } = content;
  if (head === undefined || founding === undefined) throw new LossError("the store is empty");
  if (!matchesBootstrapRecord(founding, { clusterId, memberId: self, founders })) {
    throw new DamageError("the store belongs to another node");
  }
  const { currentTerm, votedFor } = head.hardState;
  if (head.step < state.step) {
    throw new LossError(`the store is at step ${head.step}, but step ${state.step} was acknowledged`);
  }
  const forgotVote = state.term === currentTerm && state.vote !== undefined && state.vote !== votedFor;
  if (state.term > currentTerm || forgotVote) {
    throw new LossError(
      `the store is at term ${currentTerm} with vote ${String(votedFor)}, but ` +
        `term ${state.term} with vote ${String(state.vote)} was acknowledged`,
    );
  }
  if (head.step === state.step && (currentTerm !== state.term || votedFor !== state.vote)) {
    throw new DamageError(
      `the store and the anchor disagree about the term or the vote at step ${head.step}`,
    );
  }
  return head;
}

/**
 * Rewrites the anchor even if it is up to date. This replaces a torn slot, and proves that the file is
 * writable before anything relies on it.
 */
export function renewAnchor(
  anchor: AnchorFile,
  head: StoreHead,
  done: (error: Error | undefined) => void,
): void {
  const { currentTerm: term, votedFor: vote } = head.hardState;
  anchor.write({ ...anchor.state, term, vote, step: head.step }, done);
}

/**
 * Tracks pending linearizable reads. Raft confirms each read with a read index, and the read completes once
 * the lock machine has applied that index (Raft §6.4).
 */
import { SlotMap } from "../../base/slot-map.ts";
import type { ReadReady } from "../../core/raft/types.ts";
import type { NotLeading, ReadReply, View } from "./contract.ts";

export class Reads {
  readonly #replies = new SlotMap<number, (reply: ReadReply) => void>();
  /** Confirmed reads that are waiting for the lock machine, in order. */
  #ready: ReadReady[] = [];
  #nextId = 1;

  /** Registers a read and returns the ID to pass to Raft. */
  register(reply: (reply: ReadReply) => void): number {
    const readId = this.#nextId++;
    this.#replies.set(readId, reply);
    return readId;
  }

  recordConfirmed(ready: readonly ReadReady[]): void {
    for (const read of ready) this.#ready.push(read);
  }

  completeReady(revision: number, view: () => View): void {
    while ((this.#ready[0]?.index ?? Infinity) <= revision) {
      const { readId } = this.#ready.shift() as ReadReady;
      this.#take(readId)?.({ kind: "confirmed", view: view() });
    }
  }

  drop(readId: number, notLeading: NotLeading): void {
    this.#take(readId)?.(notLeading);
  }

  /** Fails all reads when the leader term ends, because this node can no longer confirm them. */
  dropAll(notLeading: NotLeading): void {
    this.#ready = [];
    for (const readId of this.#replies.keys()) this.drop(readId, notLeading);
  }

  #take(readId: number): ((reply: ReadReply) => void) | undefined {
    const reply = this.#replies.get(readId);
    this.#replies.delete(readId);
    return reply;
  }
}

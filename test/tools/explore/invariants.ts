/**
 * The invariants that span members (Raft Fig. 3.2). There is at most one leader per term. Every leader has
 * all previously committed entries. Each committed index has exactly one entry, and that entry is persisted
 * on a quorum.
 */
import { isQuorum } from "../../../src/core/raft/configuration.ts";
import type { LogIndex, RaftTerm } from "../../../src/core/raft/types.ts";
import type { Disk } from "./core.ts";
import { chainAt, type StepEffects } from "./member.ts";
import { Numbering } from "./numbering.ts";

/** The state that the invariant checks keep between steps. */
export interface InvariantState {
  /** The terms that had a leader. */
  readonly led: readonly RaftTerm[];
  /** For each committed index, the entry's chain hash and the term in which the entry was committed. */
  readonly committed: readonly (readonly [chain: number, term: RaftTerm])[];
}

export class InvariantStates {
  readonly #all = new Numbering<InvariantState>();

  of(state: InvariantState): number {
    return this.#all.of(JSON.stringify(state), () => state);
  }

  at(number: number): InvariantState {
    return this.#all.at(number);
  }

  /**
   * Returns the state after the given effects, or a message that describes the violated invariant. `diskOf`
   * looks up a member's disk by ID.
   */
  after(before: number, effects: StepEffects, diskOf: (id: string) => Disk): number | string {
    let next = effects.invariantStates.get(before);
    if (next === undefined) {
      next = this.#remember(this.at(before), effects);
      effects.invariantStates.set(before, next);
    }
    const lost = effects.isLeader
      ? effects.committed.find(([index, chain]) => !isOnQuorum(effects, index, chain, diskOf))
      : undefined;
    return lost === undefined ? next : `entry ${lost[0]} is committed but is not on disk on a quorum`;
  }

  #remember({ led, committed }: InvariantState, effects: StepEffects): number | string {
    const { isElected, term, log } = effects;
    if (isElected) {
      if (led.includes(term)) return `two leaders in term ${term}`;
      for (const [i, [chain, committedIn]] of committed.entries())
        if (committedIn < term && i + 1 >= log.boundary.index && chainAt(log, i + 1) !== chain)
          return `the leader of term ${term} lacks entry ${i + 1}, which was committed in term ${committedIn}`;
    }
    const known = [...committed];
    for (const [index, chain] of effects.committed) {
      const existing = (known[index - 1] ??= [chain, term]);
      if (existing[0] !== chain) return `two different entries are committed at index ${index}`;
    }
    return this.of({ led: isElected ? [...led, term].sort() : led, committed: known });
  }
}

function isOnQuorum(
  { configurations }: StepEffects,
  index: LogIndex,
  chain: number,
  diskOf: (id: string) => Disk,
): boolean {
  const has = (id: string): boolean => {
    const { boundary, entries } = diskOf(id);
    return index <= boundary.index || entries[index - boundary.index - 1]?.chain === chain;
  };
  return configurations.some((configuration) => isQuorum(configuration, has));
}

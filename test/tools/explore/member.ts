/**
 * Computes the steps of individual members. The core runs once per step and the result is cached, because a
 * step depends only on the member's state and the input. Half a million cluster states contain only a few
 * thousand distinct member states.
 */
import { configurationsIn } from "../../../src/core/raft/configuration.ts";
import type { RaftState } from "../../../src/core/raft/state.ts";
import type { Configuration, LogIndex, Message, RaftTerm } from "../../../src/core/raft/types.ts";
import { durabilityViolationOf } from "../../core/raft/promises.ts";
import {
  copy,
  entriesIn,
  type Member,
  normalizeMember,
  raftOf,
  type SnapshotConfigurations,
  serializeMember,
} from "./core.ts";
import { events, type Input, type InputVariant, type Post } from "./inputs.ts";
import { Numbering } from "./numbering.ts";
import type { Scope } from "./scope.ts";

/**
 * The effects of a step that are relevant to the cluster-wide invariants: a newly elected leader, and newly
 * committed entries.
 */
export interface StepEffects {
  readonly isElected: boolean;
  readonly isLeader: boolean;
  readonly term: RaftTerm;
  readonly log: RaftState["log"];
  readonly committed: readonly (readonly [index: LogIndex, chain: number])[];
  readonly configurations: readonly Configuration[];
  /** A cache that maps the invariant checker's state before these effects to its state afterward. */
  readonly invariantStates: Map<number, number | string>;
}

/** The effects of a step that are visible to the rest of the cluster. */
export type Step =
  | { readonly violation: string }
  | {
      readonly violation?: undefined;
      readonly next: number;
      readonly posts: readonly { readonly to: number; readonly message: number }[];
      readonly effects: StepEffects | undefined;
    };

export interface KnownMember {
  readonly member: Member;
  /** The local events that are enabled in this state. */
  inputs: readonly Input[] | undefined;
  readonly steps: Map<string | number, Step>;
  /** The interned ID of this member state after renaming, indexed by permutation. */
  readonly renamed: number[];
}

export class Members {
  readonly #scope: Scope;
  readonly known = new Numbering<KnownMember>();
  readonly messages = new Numbering<Message>();
  readonly snapshots: SnapshotConfigurations = new Map();

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  numberOf(member: Member): number {
    return this.known.of(serializeMember(member), () => ({
      member,
      inputs: undefined,
      steps: new Map(),
      renamed: [],
    }));
  }

  /** Normalizes and interns the member, which must not be mutated afterward. */
  add(member: Member): number {
    normalizeMember(member, this.#scope);
    return this.numberOf(member);
  }

  /** Runs the core on one input. */
  run(
    number: number,
    input: (member: Member, post: Post) => void,
    { isHeld, isQuick }: Pick<InputVariant, "isHeld" | "isQuick">,
  ): Step {
    const before = this.known.at(number).member;
    const member = copy(before);
    const posts: { to: number; message: number }[] = [];
    const post: Post = (to, message) => {
      const { hardState, entries, boundary } = member.disk;
      const lastIndex = entries.at(-1)?.index ?? boundary.index;
      const violation = durabilityViolationOf(member.id, { hardState, lastIndex }, to, message);
      if (violation !== undefined) throw new Error(violation);
      const text = JSON.stringify(message, (_, value) => value?.chain ?? value);
      posts.push({ to: this.#scope.ids.indexOf(to), message: this.messages.of(text, () => message) });
    };
    try {
      input(member, post);
      member.isHeld = isHeld;
      const isWriting = member.job !== undefined;
      if (!isHeld) processOutput(member, post);
      while (isQuick && !isWriting && member.job !== undefined) {
        this.take("write", member, post);
        processOutput(member, post);
      }
      checkConfigurations(member.core);
      return { next: this.add(member), posts, effects: effectsOf(before.core, member.core) };
    } catch (error) {
      return { violation: (error as Error).message };
    }
  }

  take(event: Input["event"], member: Member, post: Post, detail = ""): void {
    events[event](member, { post, detail, snapshots: this.snapshots });
  }
}

/**
 * Collects the core's output and acts on it as the host would: sends messages, and starts a write or a
 * snapshot fetch.
 */
export function processOutput(member: Member, post: Post): void {
  const raft = raftOf(member);
  const output = raft.takeOutput();
  for (const { to, message } of output.send) post(to, message);
  if (output.write !== undefined) member.job = output.write;
  if (output.fetch !== undefined) member.fetch = output.fetch.last;
  for (const { readId, index } of output.reads)
    if (index < readId)
      throw new Error(
        `a read was confirmed at index ${index}, but index ${readId} was committed before it was requested`,
      );
  member.isGone = raft.isRemoved;
}

/** Checks that the configurations tracked by the core match those in its log (Raft §4.1). */
function checkConfigurations({ configurations, log }: RaftState): void {
  const [below] = configurations;
  if (below === undefined) throw new Error("the core has no configuration");
  const indexes = (list: readonly { readonly index: LogIndex }[]): string =>
    list.map(({ index }) => index).join();
  const held = configurationsIn(below, entriesIn(log.entries));
  if (indexes(held) !== indexes(configurations))
    throw new Error(
      `the log has configurations at ${indexes(held)}, but the core tracks ${indexes(configurations)}`,
    );
}

/**
 * Returns the chain hash, which identifies the entry at `index` and all earlier entries. Returns undefined if
 * the log lacks that entry.
 */
export function chainAt({ boundary, entries }: RaftState["log"], index: LogIndex): number | undefined {
  return index === boundary.index ? boundary.chain : entries.at(index - boundary.index - 1)?.chain;
}

function effectsOf(before: RaftState, after: RaftState): StepEffects | undefined {
  const { role, currentTerm: term, commitIndex, log, configuration } = after;
  const isElected = role === "leader" && (before.role !== "leader" || before.currentTerm < term);
  if (!isElected && commitIndex <= before.commitIndex) return undefined;
  const first = Math.max(before.commitIndex + 1, log.boundary.index, 1);
  const committed = Array.from({ length: Math.max(0, commitIndex - first + 1) }, (_, i) => {
    return [first + i, chainAt(log, first + i) ?? -1] as const;
  });
  return {
    isElected,
    isLeader: role === "leader",
    term,
    log,
    committed,
    configurations: [before.configuration, configuration],
    invariantStates: new Map(),
  };
}

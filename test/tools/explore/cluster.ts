/**
 * Encodes a cluster state as a row of integers and enumerates its successors. A row holds the members, one
 * message queue per sender-receiver pair, the invariant checker's state, and the remaining budget.
 */

import { chainOf, chainStart, emptyBoundary } from "../../../src/core/raft/chain.ts";
import { createConfiguration, noMembers } from "../../../src/core/raft/configuration.ts";
import type { Entry, MemberId, Message, RaftTerm } from "../../../src/core/raft/types.ts";
import { boot, copy, type Disk, type Member, raftOf } from "./core.ts";
import {
  canWait,
  type Input,
  type InputVariant,
  inputsOf,
  inputVariantsOf,
  type Post,
  stickToLeader,
} from "./inputs.ts";
import { InvariantStates } from "./invariants.ts";
import { type KnownMember, Members, type Step } from "./member.ts";
import { Queues, RemainingBudgets } from "./queues.ts";
import { type Budget, costs, type Scope } from "./scope.ts";

export type Row = Int32Array;

/**
 * Receives a successor state. `violation` is the invariant that the step violates. `text` describes the step
 * if descriptions were requested. `row` is reused after the call.
 */
export type Visit = (row: Row, violation: string | undefined, text: string) => void;

interface Permutation {
  /** `sources[i]` is the member that is renamed to the i-th ID. */
  readonly sources: readonly number[];
  readonly names: Readonly<Record<MemberId, MemberId>>;
  /** For each queue of the new row, its position in the old row. */
  readonly links: readonly number[];
}

export class Cluster {
  readonly scope: Scope;
  readonly members: Members;
  readonly #variants: readonly InputVariant[];
  readonly #invariantStates = new InvariantStates();
  readonly #queues = new Queues();
  readonly #budgets = new RemainingBudgets();
  readonly #permutations: readonly Permutation[];
  readonly #count: number;
  readonly #invariantStateAt: number;
  readonly #budgetAt: number;
  readonly width: number;
  readonly #best: Row;
  readonly #other: Row;

  constructor(scope: Scope) {
    this.scope = scope;
    this.members = new Members(scope);
    this.#variants = inputVariantsOf(scope);
    this.#count = scope.ids.length;
    this.#invariantStateAt = this.#count ** 2;
    this.#budgetAt = this.#invariantStateAt + 1;
    this.width = this.#budgetAt + 1;
    this.#best = new Int32Array(this.width);
    this.#other = new Int32Array(this.width);
    this.#permutations = scope.isSymmetric ? this.#allPermutations() : [];
  }

  #linkAt(from: number, to: number): number {
    return this.#count + from * (this.#count - 1) + (to > from ? to - 1 : to);
  }

  #knownAt(row: Row, who: number): KnownMember {
    return this.members.known.at(row[who] as number);
  }

  membersIn(row: Row): readonly Member[] {
    return this.scope.ids.map((_, who) => this.#knownAt(row, who).member);
  }

  // ---- successors -----------------------------------------------------------------------------------------

  successors(row: Row, visit: Visit, withText = false): void {
    const next = new Int32Array(this.width);
    this.#visitLocalEvents(row, next, visit, withText);
    this.#visitDeliveries(row, next, visit, withText);
  }

  /** Applies a member's step to `next`, which already contains all other changes, and visits the result. */
  #apply(next: Row, who: number, step: Step, visit: Visit, text: string): void {
    if (step.violation !== undefined) return visit(next, step.violation, text);
    next[who] = step.next;
    for (const { to, message } of step.posts) {
      const at = this.#linkAt(who, to);
      next[at] = this.#queues.with(next[at] as number, message);
    }
    if (step.effects !== undefined) {
      const diskOf = (id: MemberId): Disk => this.#knownAt(next, this.scope.ids.indexOf(id)).member.disk;
      const invariantState = this.#invariantStates.after(
        next[this.#invariantStateAt] as number,
        step.effects,
        diskOf,
      );
      if (typeof invariantState === "string") return visit(next, invariantState, text);
      next[this.#invariantStateAt] = invariantState;
    }
    visit(next, undefined, text);
  }

  /** Visits the successors caused by local events, as opposed to message deliveries. */
  #visitLocalEvents(row: Row, next: Row, visit: Visit, withText: boolean): void {
    const budgetId = row[this.#budgetAt] as number;
    const left = this.#budgets.leftIn(budgetId);
    for (const [who, id] of this.scope.ids.entries()) {
      const known = this.#knownAt(row, who);
      known.inputs ??= inputsOf(known.member, this.scope);
      for (const possible of known.inputs) {
        const input = this.#withReadFloor(possible, row);
        const { event, cost, detail } = input;
        if (cost !== undefined && left[cost] === 0) continue;
        for (const variant of this.#variants) {
          if (
            variant.isSticky ||
            (variant.isHeld && canWait[event] === undefined) ||
            !isAffordable(variant, left)
          )
            continue;
          if (variant.cost === "slow" && known.member.job !== undefined && event !== "write") continue;
          const key = `${event}${detail && ` ${detail}`}${variant.text}`;
          const step = this.#stepOf(row, who, key, input, variant);
          if (this.#lacksSlowWrite(variant, step)) continue;
          const paid = this.#budgets.spend(this.#budgets.spend(budgetId, cost), variant.cost);
          // After a crash, messages to and from the member are either delayed or lost.
          for (const isLost of event === "crash" ? [true, false] : [false]) {
            next.set(row);
            next[this.#budgetAt] = paid;
            if (isLost) this.#lose(next, who);
            const text = withText ? `${id}: ${key}${isLost ? ", and all its messages are lost" : ""}` : "";
            this.#apply(next, who, step, visit, text);
          }
        }
      }
    }
  }

  /** Tags a read with the current number of committed entries. The read must observe all of those entries. */
  #withReadFloor(input: Input, row: Row): Input {
    if (input.event !== "read") return input;
    const { committed } = this.#invariantStates.at(row[this.#invariantStateAt] as number);
    return { ...input, detail: String(committed.length) };
  }

  #stepOf(row: Row, who: number, key: string, { event, detail }: Input, variant: InputVariant): Step {
    const { steps } = this.#knownAt(row, who);
    let step = steps.get(key);
    if (step === undefined) {
      const input = (member: Member, post: Post): void => this.members.take(event, member, post, detail);
      step = this.members.run(row[who] as number, input, variant);
      steps.set(key, step);
    }
    return step;
  }

  #lose(row: Row, who: number): void {
    for (let other = 0; other < this.#count; other++)
      if (other !== who) row[this.#linkAt(who, other)] = row[this.#linkAt(other, who)] = this.#queues.empty;
  }

  #visitDeliveries(row: Row, next: Row, visit: Visit, withText: boolean): void {
    const { ids } = this.scope;
    const budgetId = row[this.#budgetAt] as number;
    const left = this.#budgets.leftIn(budgetId);
    for (let from = 0; from < this.#count; from++)
      for (let to = 0; to < this.#count; to++) {
        if (from === to) continue;
        const at = this.#linkAt(from, to);
        const queue = row[at] as number;
        const list = this.#queues.listOf(queue);
        const describe = (message: number | undefined, more = ""): string =>
          withText
            ? `${ids[from]} -> ${ids[to]}: ${more}${formatMessage(this.members.messages.at(message ?? 0))}`
            : "";
        for (const [position, message] of list.entries()) {
          if (position > 0 && left.overtakes === 0) break;
          const paid = this.#budgets.spend(budgetId, position > 0 ? "overtakes" : undefined);
          for (const variant of this.#variants) {
            if (!isAffordable(variant, left)) continue;
            const step = this.#received(row[to] as number, from, message, variant);
            if (step === undefined || this.#lacksSlowWrite(variant, step)) continue;
            next.set(row);
            next[at] = this.#queues.without(queue, position);
            next[this.#budgetAt] = this.#budgets.spend(paid, variant.cost);
            this.#apply(next, to, step, visit, withText ? describe(message) + variant.text : "");
          }
        }
        if (left.losses === 0 || list.length === 0) continue;
        next.set(row);
        next[at] = this.#queues.without(queue, 0);
        next[this.#budgetAt] = this.#budgets.spend(budgetId, "losses");
        visit(next, undefined, describe(list[0], "lost: "));
      }
  }

  /** Returns true if the variant calls for a slow write but the step starts no write. */
  #lacksSlowWrite({ cost }: InputVariant, step: Step): boolean {
    if (cost !== "slow" || step.violation !== undefined) return false;
    return this.members.known.at(step.next).member.job === undefined;
  }

  /** Returns the step for a message delivery, or undefined if this variant is redundant. */
  #received(number: number, from: number, message: number, variant: InputVariant): Step | undefined {
    const { member, steps } = this.members.known.at(number);
    const content = this.members.messages.at(message);
    const { kind } = content;
    if (variant.cost === "slow" && member.job !== undefined) return undefined;
    if (variant.isSticky) {
      if (kind !== "pre-vote" && kind !== "vote") return undefined;
      // A member without a leader rejects only requests that carry a lost-leader hint.
      if (member.core.leader === undefined && content.hint === undefined) return undefined;
    }
    const key = (message * this.#count + from) * this.#variants.length + variant.number;
    let step = steps.get(key);
    if (step === undefined) {
      const receive = (receiver: Member): void => {
        if (variant.isSticky) stickToLeader(receiver);
        const { currentTerm, votedFor, role } = receiver.core;
        raftOf(receiver).message(this.scope.ids[from] as string, content);
        const { core: after } = receiver;
        // The only change allowed is that a pre-candidate withdraws (`shouldWithdraw`).
        const hasWithdrawn = role === "pre-candidate" && after.role === "follower" && after.hasWithdrawn;
        const isSame =
          after.currentTerm === currentTerm &&
          after.votedFor === votedFor &&
          (after.role === role || hasWithdrawn);
        if (kind === "pre-vote" && !isSame)
          throw new Error("a pre-vote request changed the receiver's state (Raft §9.6)");
      };
      step = member.isGone
        ? { next: number, posts: [], effects: undefined }
        : this.members.run(number, receive, variant);
      steps.set(key, step);
    }
    return step;
  }

  // ---- symmetry reduction ---------------------------------------------------------------------------------

  #allPermutations(): readonly Permutation[] {
    const { ids } = this.scope;
    return permutationsOf(ids.map((_, i) => i)).map((sources) => ({
      sources,
      names: Object.fromEntries(sources.map((source, i) => [ids[source], ids[i]])),
      links: ids.flatMap((_, from) =>
        ids.flatMap((__, to) =>
          from === to ? [] : [this.#linkAt(sources[from] as number, sources[to] as number)],
        ),
      ),
    }));
  }

  #renamed(number: number, permutation: number): number {
    const { member, renamed } = this.members.known.at(number);
    return (renamed[permutation] ??= this.members.add(copy(member, this.#permutations[permutation]?.names)));
  }

  /**
   * Returns the row's canonical form. Rows that differ only in member IDs have the same canonical form. The
   * returned buffer is reused.
   */
  canonical(row: Row): Row {
    if (!this.scope.isSymmetric) return row;
    const [best, other] = [this.#best, this.#other];
    best.set(row);
    for (let p = 1; p < this.#permutations.length; p++) {
      const { sources, links } = this.#permutations[p] as Permutation;
      let order = 0;
      for (let i = 0; i < this.#invariantStateAt && order <= 0; i++) {
        const value =
          i < this.#count
            ? this.#renamed(row[sources[i] as number] as number, p)
            : (row[links[i - this.#count] as number] as number);
        other[i] = value;
        if (order === 0) order = value - (best[i] as number);
      }
      if (order < 0) best.set(other.subarray(0, this.#invariantStateAt));
    }
    return best;
  }

  // ---- initial state --------------------------------------------------------------------------------------

  first(): Row {
    const row = this.#bootstrap();
    return this.scope.isLed ? this.#electFirstLeader(row) : row;
  }

  #bootstrap(): Row {
    const { ids, initialMembers, logs: terms, compacted: count, budget } = this.scope;
    const logs = terms.map(logOf);
    const currentTerm = Math.max(0, ...terms.flat());
    const compacted = logs[0]?.slice(0, count) ?? [];
    const last = compacted.at(-1);
    const row = new Int32Array(this.width).fill(this.#queues.empty);
    for (const [i, id] of ids.entries()) {
      const configuration = {
        index: 0,
        configuration: initialMembers.includes(id) ? createConfiguration(initialMembers) : noMembers,
      };
      const log = logs[i] ?? [];
      const hasSnapshot = last !== undefined && log[last.index - 1]?.chain === last.chain;
      const snapshot = hasSnapshot
        ? { index: last.index, term: last.term, time: 0, chain: last.chain }
        : undefined;
      if (hasSnapshot) this.members.snapshots.set(last.chain, configuration);
      const disk: Disk = {
        hardState: { currentTerm, votedFor: undefined },
        boundary: snapshot ?? emptyBoundary,
        snapshot,
        configuration,
        entries: log.slice(snapshot?.index ?? 0),
      };
      const idle = { job: undefined, fetch: undefined, isGone: false, isHeld: false };
      row[i] = this.members.add({ id, core: boot(id, disk), disk, ...idle });
    }
    const committed = compacted.map(({ chain, term }) => [chain, term] as const);
    row[this.#invariantStateAt] = this.#invariantStates.of({ led: [], committed });
    row[this.#budgetAt] = this.#budgets.of(budget);
    return row;
  }

  /**
   * Runs the cluster until the first member is the leader and its first entry is committed on all members.
   */
  #electFirstLeader(initial: Row): Row {
    let row = initial;
    const take = (event?: string): boolean => {
      let chosen: Row | undefined;
      row[this.#budgetAt] = this.#budgets.of(
        Object.fromEntries(costs.map((name) => [name, event === undefined ? 0 : 1])) as unknown as Budget,
      );
      const choose: Visit = (next, violation, text) => {
        if (violation !== undefined) throw new Error(violation);
        if (event === undefined || text.startsWith(event)) chosen ??= next.slice();
      };
      this.successors(row, choose, true);
      row = chosen ?? row;
      return chosen !== undefined;
    };
    for (const event of ["n1: timeout", "n1: heartbeat", "n1: heartbeat"]) {
      take(event);
      while (take());
    }
    row[this.#budgetAt] = this.#budgets.of(this.scope.budget);
    return row;
  }
}

function isAffordable({ cost }: InputVariant, left: Budget): boolean {
  return cost === undefined || left[cost] > 0;
}

function permutationsOf(list: readonly number[]): readonly (readonly number[])[] {
  if (list.length < 2) return [list];
  return list.flatMap((one, i) => permutationsOf(list.toSpliced(i, 1)).map((rest) => [one, ...rest]));
}

function logOf(terms: readonly RaftTerm[]): readonly Entry[] {
  let chain = chainStart;
  return terms.map((term, position) => {
    const body = { index: position + 1, term, time: 0, kind: "command", data: new Uint8Array(2) } as const;
    chain = chainOf(chain, body);
    return { ...body, chain };
  });
}

function formatMessage({ kind, term, ...more }: Message): string {
  const shown = ["nextTerm", "granted", "result", "prevLogIndex", "entries", "leaderCommit", "last", "hint"];
  const fields = Object.entries(more).filter(([name, value]) => shown.includes(name) && value !== undefined);
  const parts = fields.map(([name, value]) => `, ${name} ${formatField(value)}`);
  return `${kind} of term ${term}${parts.join("")}`;
}

function formatField(value: unknown): string {
  if (Array.isArray(value)) return value.map((entry: Entry) => `${entry.index}.${entry.term}`).join(" ");
  if (typeof value !== "object" || value === null) return String(value);
  const { chain: _, time: __, ...fields } = value as Record<string, unknown>;
  return Object.values(fields).join(" ");
}

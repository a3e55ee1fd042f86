/**
 * A scope defines an exploration's initial state and how many times each kind of event may occur. In
 * `led timeouts=1 reads=2 slow=0`, `led` sets the initial state and the numbers are the budget. Events
 * without a budget are unlimited: messages arrive and writes complete in any order.
 */
import type { MemberId } from "../../../src/core/raft/types.ts";

/**
 * `overtakes`: a message arrives before an older message. `hints`: a member receives evidence that the
 * leader's process has exited, suspects a silent leader, or gets its turn to campaign. `batches`: a member
 * processes another input before its output is collected. `slow`: a write is delayed. All other writes
 * complete immediately.
 */
export const costs = [
  "timeouts",
  "proposals",
  "heartbeats",
  "crashes",
  "losses",
  "overtakes",
  "hints",
  "transfers",
  "reads",
  "snapshots",
  "changes",
  "batches",
  "slow",
] as const;

export type Cost = (typeof costs)[number];
export type Budget = Readonly<Record<Cost, number>>;

export interface Scope {
  readonly budget: Budget;
  /**
   * False if the scope has `slow=N`. Such a scope can be explored more deeply, but misses bugs that require
   * more than N slow writes.
   */
  readonly isDiskSlow: boolean;
  readonly ids: readonly MemberId[];
  /** The initial members. The other nodes wait to join. */
  readonly initialMembers: readonly MemberId[];
  /** The member lists that a membership change may target. */
  readonly targetConfigurations: readonly (readonly MemberId[])[];
  /** The terms of each member's initial log entries. */
  readonly logs: readonly (readonly number[])[];
  /**
   * The number of entries in the first member's log that are committed. Every member that has those entries
   * has also compacted them.
   */
  readonly compacted: number;
  /** If true, the initial state has a leader whose first entry is committed on all members. */
  readonly isLed: boolean;
  /**
   * If true, states that differ only in member IDs are merged. Must be false if behavior depends on the order
   * of IDs. Must also be false if a target configuration lists specific members.
   */
  readonly isSymmetric: boolean;
  /** If true, the check of the tie-break (`ties.ts`) replaces the recovery check. */
  readonly checksTies: boolean;
}

const starts = ["members", "joiners", "wishes", "logs", "compacted", "led", "symmetry", "ties"] as const;

/** Parses a scope. Throws on an unknown parameter. */
export function scopeOf(text: string): Scope {
  const given = new Map<string, string>();
  for (const word of text.split(" ").filter(Boolean)) {
    const [name = "", value = "1"] = word.split("=");
    if (![...costs, ...starts].includes(name as Cost)) throw new Error(`unknown scope parameter ${name}`);
    given.set(name, value);
  }
  const numberOf = (name: string, fallback = 0): number => Number(given.get(name) ?? fallback);
  const budget = Object.fromEntries(costs.map((name) => [name, numberOf(name)])) as unknown as Budget;
  const members = numberOf("members", 3);
  const joiners = numberOf("joiners");
  const ids = Array.from({ length: members + joiners }, (_, i) => `n${i + 1}`);
  const without = ids.map((removed) => ids.filter((id) => id !== removed).join("+")).join();
  const checksTies = numberOf("ties") === 1;
  const idsMatter = budget.hints + budget.changes + joiners > 0 || checksTies;
  return {
    budget,
    isDiskSlow: !given.has("slow"),
    ids,
    initialMembers: ids.slice(0, members),
    targetConfigurations: (given.get("wishes") ?? without).split(",").map((list) => list.split("+")),
    logs: ids.map((_, i) => (given.get("logs")?.split("/")[i] ?? "").split(".").filter(Boolean).map(Number)),
    compacted: numberOf("compacted"),
    checksTies,
    isLed: numberOf("led") === 1,
    isSymmetric: numberOf("symmetry", idsMatter ? 0 : 1) === 1,
  };
}

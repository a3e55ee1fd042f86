/**
 * Runs the real journal on every member, and checks it at the end against the applied entries and against what
 * the clients recorded. The oracle checks random queries during the run and at its end.
 * A seed produces the same run with or without the journals, because they have their
 * own PRNG and schedule no events: their writes advance as entries are applied.
 */
import { resourceNameOf } from "../../../src/api/names.ts";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { ReadableState } from "../../../src/core/locks/records.ts";
import type { AppliedChanges, Gap, GapReason, RevisionRange } from "../../../src/server/history/contract.ts";
import type { Journal } from "../../../src/server/history/journal.ts";
import { rangeOf } from "../../../src/server/history/manifest.ts";
import { subtract } from "../../../src/server/history/ranges.ts";
import type { NodeEvent } from "../../../src/server/node/host.ts";
import { MemoryFolder, readAll } from "../../support/memory-journal.ts";
import type { History } from "../check/history.ts";
import { checkJournal, isInGap, missingRule, type NodeJournal, wrongRule } from "../check/journal.ts";
import { HistoryOracle, queryRule } from "./history-oracle.ts";
import { Violation } from "./recorder.ts";

interface EndedClaim {
  readonly revision: number;
  readonly names: number;
  readonly mayBeOmitted: boolean;
}

export class Journals {
  readonly #seed: number;
  readonly #members = new Map<string, MemberJournal>();
  /** The claims that ended, by revision and ID. */
  readonly #ended = new Map<string, EndedClaim>();
  readonly #oracle = new HistoryOracle({ hasSkew: true });
  readonly #random: Prng;
  readonly #events = new Set<string>();
  #violation: Violation | undefined;
  #appliedUpTo = 0;

  constructor(seed: number) {
    this.#seed = seed;
    this.#random = createPrng(seed, "history queries");
  }

  of(member: string): MemberJournal {
    const random = createPrng(this.#seed, `journal ${member}`);
    const journal: MemberJournal = new MemberJournal(member, random, {
      applied: (applied) => this.#recordApplied(applied, journal),
      skipped: (after, through) => this.#oracle.recordSkipped(after, through),
    });
    this.#members.set(member, journal);
    return journal;
  }

  #query({ journal, state }: MemberJournal): void {
    // Another member's statistics are as of its own revision, so the member must have applied every entry.
    if (state?.revision !== this.#appliedUpTo) return;
    const others = [...this.#members.values()]
      .map((member) => member.journal)
      .filter((other) => other !== journal);
    const problem = this.#oracle.check({ journal, state, others }, this.#random, (event) =>
      this.#events.add(event),
    );
    if (problem !== undefined) this.#violation ??= new Violation(queryRule, problem);
  }

  #recordApplied(applied: AppliedChanges, member: MemberJournal): void {
    const { revision, changes } = applied;
    if (revision <= this.#appliedUpTo) return;
    this.#appliedUpTo = revision;
    this.#oracle.recordApplied(applied);
    // A query costs more as the history grows.
    if (this.#random.chance(3 / (200 + revision))) this.#query(member);
    for (const { claim, state } of changes) {
      const { id, end, requested, enqueuedAt } = claim;
      if (state !== "ended" || end === undefined || end.reason === "refused" || requested.length === 0)
        continue;
      const isOrdinary = ["released", "session-closed", "cancelled"].includes(end.reason);
      const mayBeOmitted = isOrdinary && end.at - enqueuedAt < 1_000;
      this.#ended.set(`${revision} ${id}`, { revision, names: requested.length, mayBeOmitted });
    }
  }

  /** Returns the first violation. Calls `count` for each kind of event that a journal went through. */
  check(history: History, count: (event: string) => void): Violation | undefined {
    for (const member of this.#members.values()) {
      const journal = member.read(count);
      if (journal instanceof Violation) return journal;
      const [finding] = checkJournal(history, journal);
      if (finding !== undefined) return new Violation(finding.rule, finding.detail);
      const violation = this.#checkAgainstLog(journal);
      if (violation !== undefined) return violation;
      this.#query(member);
    }
    for (const event of this.#events) count(event);
    return this.#violation;
  }

  /** The log also has the claims whose clients crashed, so the count of omissions must be exact. */
  #checkAgainstLog(journal: NodeJournal): Violation | undefined {
    const { node, claims, gaps, omitted } = journal;
    const listed = new Set(claims.map(({ revision, claimId }) => `${revision} ${claimId}`));
    const invented = [...listed].find((key) => !this.#ended.has(key));
    if (invented !== undefined)
      return new Violation(wrongRule, `${node} lists ${invented}, which did not end`);
    let unlisted = 0;
    for (const [key, { revision, names, mayBeOmitted }] of this.#ended) {
      if (revision > journal.revision || listed.has(key) || isInGap(journal, revision)) continue;
      if (!mayBeOmitted) return new Violation(missingRule, `${node} does not list ${key}`);
      unlisted += names;
    }
    // With gaps, the count may include claims that lie in them.
    if (gaps.length > 0 || omitted === Infinity ? unlisted <= omitted : unlisted === omitted)
      return undefined;
    return new Violation(missingRule, `${node} reports ${omitted} omissions instead of ${unlisted}`);
  }
}

interface JournalEvents {
  applied(applied: AppliedChanges): void;
  skipped(afterRevision: number, throughRevision: number): void;
}

export class MemberJournal {
  readonly #member: string;
  readonly #random: Prng;
  readonly #events: JournalEvents;
  readonly #folder = new MemoryFolder();
  readonly #bytesMax: number;
  readonly #errorChance: number;
  /** The reasons for which this member may report a gap. A crash alone is not one. */
  readonly #gapReasons = new Set<GapReason>(["rotated", "rotated-short"]);
  /** The revisions of the files that a failed write left listed but removed. Only they may count as damaged. */
  readonly #abandoned: RevisionRange[] = [];
  #journal: Journal;
  state: ReadableState | undefined;
  #revision = 0;
  /** The highest revision that any process of this member has applied. */
  #revisionMax = 0;

  constructor(member: string, random: Prng, events: JournalEvents) {
    this.#member = member;
    this.#random = random;
    this.#events = events;
    this.#bytesMax = random.pick([131_072, 268_435_456]);
    this.#errorChance = random.pick([0, 0, 0, 0.002]);
    if (this.#errorChance > 0) this.#gapReasons.add("write-error").add("snapshot");
    this.#journal = this.#folder.open(this.#bytesMax);
  }

  get journal(): Journal {
    return this.#journal;
  }

  /** Whatever the previous process had not written is lost. */
  started(state: ReadableState): void {
    this.#abandoned.push(...this.#folder.abandoned.map(rangeOf));
    this.#journal = this.#folder.open(this.#bytesMax);
    this.#revision = this.#folder.stored.revision;
    this.installed(state);
  }

  applied(applied: AppliedChanges): void {
    this.#journal.recordApplied(applied);
    this.#events.applied(applied);
    this.#revision = applied.revision;
    this.#revisionMax = Math.max(this.#revisionMax, applied.revision);
    if (this.#random.chance(0.02)) this.#journal.maybeFlush();
    if (this.#random.chance(this.#errorChance)) this.#folder.failWrite();
    else if (this.#random.chance(0.3)) this.#folder.step();
  }

  installed(state: ReadableState): void {
    this.#events.skipped(this.#revision, state.revision);
    this.state = state;
    this.#journal.recordSnapshot(state);
    this.#revision = state.revision;
  }

  traced({ kind }: NodeEvent): void {
    if (kind === "fetch-begun") this.#gapReasons.add("snapshot");
    if (kind !== "snapshot-begun") return;
    // A real node writes its journal before it makes a snapshot.
    this.#journal.flush(() => undefined);
    this.#folder.settle();
  }

  read(count: (event: string) => void): NodeJournal | Violation {
    const { records, gaps, omitted, mayOmitMore } = readAll(this.#journal, {
      limit: this.#random.pick([97, 1_000]),
    });
    const hasCause = (gap: Gap): boolean =>
      gap.reason === "damaged"
        ? subtract([gap], this.#abandoned).length === 0
        : this.#gapReasons.has(gap.reason);
    const needless = gaps.find((gap) => !hasCause(gap));
    if (needless !== undefined)
      return new Violation(
        missingRule,
        `${this.#member} has a gap without a cause: ${JSON.stringify(needless)}`,
      );
    for (const reason of new Set(gaps.map((gap) => gap.reason))) count(`history gap: ${reason}`);
    if (gaps.length === 0) count("history without gaps");
    if (omitted > 0) count("history with omissions");
    const claims = records.map(({ claimId, resources, hold, reason, position: [revision] }) => {
      return { claimId, names: resources.map(resourceNameOf), fence: hold?.fence, reason, revision };
    });
    return {
      node: this.#member,
      revision: this.#revision,
      claims,
      gaps,
      // Until a restarted member has replayed its log, its journal also counts omissions from later entries.
      omitted: mayOmitMore || this.#revision < this.#revisionMax ? Infinity : omitted,
    };
  }
}

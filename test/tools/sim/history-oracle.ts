/**
 * Knows every claim of a run, and checks random history queries against that. A result must equal the truth, or
 * state what it does not cover. The oracle shares no code with the journal: it dates a request by its own entry.
 */
import type { Prng } from "../../../src/base/prng.ts";
import type { ReadableState } from "../../../src/core/locks/records.ts";
import type {
  AppliedChanges,
  Coverage,
  HistoryQuery,
  LiveRecord,
} from "../../../src/server/history/contract.ts";
import type { Journal } from "../../../src/server/history/journal.ts";
import { Totals } from "../../../src/server/history/totals.ts";
import { everything, named, readAll, summaryOf, under } from "../../support/memory-journal.ts";
import { isInGap } from "../check/journal.ts";

/** A response to a query differs from the truth without saying so. */
export const queryRule = "history-query";

interface Moment {
  readonly revision: number;
  readonly at: number;
  readonly wallMs: number;
}

interface KnownClaim {
  readonly id: string;
  readonly names: readonly string[];
  readonly request: Moment;
  isStandby: boolean;
  grant?: Moment | undefined;
  end?: Moment & { readonly reason: string };
}

export interface QueriedMember {
  readonly journal: Journal;
  readonly state: ReadableState;
  readonly others: readonly Journal[];
}

/** A query, and the member's state when it ran. */
interface Question extends QueriedMember {
  readonly query: HistoryQuery;
}

/** The journal tracks the offset between the clocks to within this. */
const toleranceMs = 201;

export class HistoryOracle {
  readonly #claims = new Map<string, KnownClaim>();
  /** The entries that some member skipped. It can only estimate when their requests were made. */
  readonly #skipped: { readonly afterRevision: number; readonly throughRevision: number }[] = [];
  /** The entries at which the clocks had drifted apart again. A journal remembers only the recent ones. */
  readonly #drifts: Moment[] = [];
  readonly #hasSkew: boolean;

  /** With `hasSkew`, leaders' clocks differ so much that the times of a gap say nothing about its claims. */
  constructor({ hasSkew }: { readonly hasSkew: boolean }) {
    this.#hasSkew = hasSkew;
  }

  /** Call once per entry. */
  recordApplied({ revision, clusterTimeMs: at, wallMs, changes, standbys }: AppliedChanges): void {
    const last = this.#drifts.at(-1);
    if (last === undefined || Math.abs(wallMs - at - (last.wallMs - last.at)) > toleranceMs / 4)
      this.#drifts.push({ revision, at, wallMs });
    for (const { claim, state } of changes) {
      const { id, requested, enqueuedRevision, grant, end } = claim;
      if (requested.length === 0) continue;
      const key = `${enqueuedRevision} ${id}`;
      const names = requested.map(({ name }) => name);
      const known: KnownClaim = this.#claims.get(key) ?? {
        id,
        names,
        request: { revision, at, wallMs },
        isStandby: standbys.has(id),
      };
      this.#claims.set(key, known);
      known.grant = grant;
      if (state === "ended" && end !== undefined)
        known.end = { ...end, revision, wallMs: Math.max(wallMs - (at - end.at), grant?.wallMs ?? 0) };
    }
  }

  recordSkipped(afterRevision: number, throughRevision: number): void {
    this.#skipped.push({ afterRevision, throughRevision });
  }

  /** The cluster was restored at `revision`. Its earlier claims are lost, and lie before any later revision. */
  recordRestore(revision: number, wallMs: number): void {
    const lost = [...this.#claims];
    this.#claims.clear();
    for (const [key, claim] of lost) {
      const { at } = claim.grant ?? claim.request;
      const end = { at, wallMs, reason: "session-killed", ...claim.end, revision };
      this.#claims.set(`lost ${key}`, { ...claim, request: { ...claim.request, revision }, end });
    }
  }

  /** Runs one random query as a search and as statistics. Returns what is wrong, if anything. */
  check(member: QueriedMember, random: Prng, count: (event: string) => void): string | undefined {
    if (this.#claims.size === 0) return undefined;
    const question = { ...member, query: this.#randomQuery(member.state, random) };
    const problem = this.#checkSearch(question, count) ?? this.#checkSummary(question, count);
    return (
      problem && `${problem}, at revision ${member.state.revision}, for ${JSON.stringify(question.query)}`
    );
  }

  #randomQuery(state: ReadableState, random: Prng): HistoryQuery {
    const claims = [...this.#claims.values()];
    // Picking a prefix first keeps one burst from getting all the queries.
    const start = random.pick([...new Set(claims.map(({ names }) => names[0]?.slice(0, 7) ?? ""))]);
    const { names, request, end } = random.pick(claims.filter((claim) => claim.names[0]?.startsWith(start)));
    const name = random.pick(names);
    const atMs = random.pick([request, end ?? request]).wallMs + random.pick([-500, 0, 500]);
    const [sinceWallMs, untilWallMs] = random.pick([
      [0, Infinity],
      [atMs, atMs],
      [atMs, Infinity],
      [0, atMs],
      [atMs - 5_000_000, atMs + 90_000],
    ] as const);
    return {
      ...everything,
      ...random.pick([named(name), under(name.slice(0, random.between(0, name.length))), under("")]),
      sinceWallMs,
      untilWallMs,
      limit: random.pick([211, 1_000]),
      present: () => ({ state, clusterTimeMs: state.now, wallMs: state.wallMs }),
    };
  }

  /** Returns the claims that certainly match or that possibly match, as they were at the member's revision. */
  #matching({ query, state }: Question, how: "certainly" | "possibly"): readonly KnownClaim[] {
    return [...this.#claims.values()].flatMap(({ grant, end, ...claim }) => {
      const { request, names } = claim;
      if (request.revision > state.revision || !names.some(query.isWanted)) return [];
      const then: KnownClaim = {
        ...claim,
        ...(grant && grant.revision <= state.revision && { grant }),
        ...(end && end.revision <= state.revision && { end }),
      };
      const requestedMs = this.#requestBounds(then, state)[how === "certainly" ? 1 : 0];
      return requestedMs <= query.untilWallMs && (then.end ?? state).wallMs >= query.sinceWallMs
        ? [then]
        : [];
    });
  }

  #requestBounds({ request, grant, end }: KnownClaim, state: ReadableState): readonly [number, number] {
    const waitEnd = grant ?? end;
    if (waitEnd?.revision === request.revision) return [request.wallMs, request.wallMs];
    const latestMs = (waitEnd ?? state).wallMs;
    const wallMs = Math.min(request.wallMs, latestMs);
    if (request.revision < (this.#drifts.at(-100)?.revision ?? 0)) return [0, latestMs];
    if (!isInGap({ gaps: this.#skipped }, request.revision))
      return [wallMs - toleranceMs, wallMs + toleranceMs];
    return [0, this.#hasSkew ? latestMs : wallMs + toleranceMs];
  }

  /** Returns the matching claims that the result does not declare as possibly missing. */
  #promised(question: Question, { gaps, mayOmitLive }: Coverage): readonly KnownClaim[] {
    const { journal, others, query } = question;
    const hidden =
      this.#hasSkew && query.sinceWallMs > 0
        ? [journal, ...others].flatMap((one) => readAll(one, { fence: 0 }).gaps)
        : [];
    const declared = { gaps: [...gaps, ...hidden] };
    return this.#matching(question, "certainly").filter(({ end }) =>
      end === undefined ? mayOmitLive !== true : !isInGap(declared, end.revision),
    );
  }

  #checkSearch(question: Question, count: (event: string) => void): string | undefined {
    const page = readAll(question.journal, question.query, question.others);
    const keyOf = ({ id, end }: KnownClaim): string => `${id} (${end?.revision ?? "live"})`;
    const listed = new Map<string, LiveRecord>([
      ...page.records.map((one) => [`${one.claimId} (${one.position[0]})`, one] as const),
      ...(page.live ?? []).map((one) => [`${one.claimId} (live)`, one] as const),
    ]);
    if (listed.size < page.records.length + (page.live?.length ?? 0)) return "a claim is listed twice";
    const possible = new Map(this.#matching(question, "possibly").map((claim) => [keyOf(claim), claim]));
    for (const [key, { requestedWallMs, hold }] of listed) {
      const claim = possible.get(key);
      if (claim === undefined) return `${key} is listed but does not match`;
      const [fromMs, toMs] = this.#requestBounds(claim, question.state);
      if (requestedWallMs < fromMs || requestedWallMs > toMs || hold?.wallMs !== claim.grant?.wallMs)
        return `${key} has the wrong times`;
    }
    const missing = this.#promised(question, page).filter(
      (claim) => claim.end?.reason !== "refused" && !listed.has(keyOf(claim)),
    );
    const notable = missing.find(({ request, end }) => end === undefined || end.at - request.at >= 1_000);
    if (notable !== undefined) return `${keyOf(notable)} is missing`;
    if (missing.length > page.omitted && !page.mayOmitMore)
      return `${missing.length} short claims are missing`;
    if (page.live?.length) count("history query with live claims");
    if (page.gaps.length === 0 && missing.length === 0) count("complete history query");
    return undefined;
  }

  #checkSummary(question: Question, count: (event: string) => void): string | undefined {
    const { journal, query, others, state } = question;
    const summary = summaryOf(journal, query, others);
    const promised = this.#promised(question, summary);
    const possible = this.#matching({ ...question, query: { ...query, ...summary.widened } }, "possibly");
    const all = new Totals();
    for (const row of summary.rows) all.merge(Totals.decode(row));
    const hasOthers = summary.rows.some(([names]) => names[0] === "^");
    const ofNames = summary.rows.filter(([names]) => names[0] === "=" && !hasOthers).slice(0, 5);
    const checked = [
      { totals: all, isWanted: query.isWanted },
      ...ofNames.map((row) => ({ totals: Totals.decode(row), isWanted: named(row[0].slice(1)).isWanted })),
    ];
    const isSampled = summary.omitted > 0 || summary.mayOmitMore;
    for (const { totals, isWanted } of checked)
      for (const field of Object.keys(measures) as (keyof typeof measures)[]) {
        const sum = (claims: readonly KnownClaim[]): number =>
          claims.reduce(
            (total, claim) => total + claim.names.filter(isWanted).length * measures[field](claim, state.now),
            0,
          );
        const isLowerBound =
          field === "refusals"
            ? summary.mayOmitRefusals || (this.#hasSkew && query.sinceWallMs > 0)
            : isSampled;
        const least = isLowerBound ? 0 : sum(promised);
        // A member that skipped a standby's request may not know that it was one.
        const most = sum(
          possible.map((one) =>
            one.isStandby && isInGap({ gaps: this.#skipped }, one.request.revision)
              ? { ...one, isStandby: false }
              : one,
          ),
        );
        if (totals[field] < least || totals[field] > most)
          return `${field} is ${totals[field]} instead of ${least} to ${most}`;
      }
    if (!isSampled && promised.length === possible.length) count("exact history statistics");
    return undefined;
  }
}

const measures = {
  claims: ({ end }) => Number(end?.reason !== "refused"),
  refusals: ({ end }) => Number(end?.reason === "refused"),
  timeouts: ({ end }) => Number(end?.reason === "wait-timeout"),
  holds: ({ grant }) => Number(grant !== undefined),
  heldMs: ({ grant, end }, now) => (grant === undefined ? 0 : (end?.at ?? now) - grant.at),
  waitedMs: ({ request, grant, end, isStandby }, now) =>
    isStandby ? 0 : ((grant ?? end)?.at ?? now) - request.at,
} satisfies Record<string, (claim: KnownClaim, now: number) => number>;

/** Random histories of the lock machine, for property tests. */
import fc from "fast-check";

import type { ResourceRequest } from "../../../src/core/locks/commands.ts";
import type { Outcome } from "../../../src/core/locks/outcomes.ts";
import type { Claim, MachineState } from "../../../src/core/locks/records.ts";
import type { Settings } from "../../../src/core/locks/settings.ts";
import {
  notesVersion,
  onceVersion,
  revokeByFenceVersion,
  revokeVersion,
  severalVersion,
} from "../../support/versions.ts";
import { type AcquireOptions, TestMachine } from "./test-machine.ts";

export type Step =
  /**
   * Valid only as the first step. The remaining steps then run at the newest version, where some sessions
   * belong to tokens.
   */
  | { readonly kind: "raise" }
  | { readonly kind: "pass"; readonly ms: number; readonly logged: boolean }
  | { readonly kind: "term" }
  | { readonly kind: "open" | "keep" | "seen" | "close" | "kill" | "kill gone"; readonly session: number }
  | {
      readonly kind: "acquire";
      readonly session: number;
      readonly claim: number;
      /** 0 and 1 are locks; 2 is a semaphore with three permits. */
      readonly name: number;
      readonly mode: "exclusive" | "shared";
      readonly permits: number;
      readonly waitMs: number;
      readonly maxHoldMs: number | undefined;
      readonly minHoldMs: number | undefined;
      readonly owner: string | undefined;
      /** Additional resources, used only at versions that support multi-resource claims. */
      readonly also: readonly number[];
      readonly isNumbered: boolean;
      /** Used only at versions that support `latest`. */
      readonly latest: string | undefined;
      /** A claim that the same session may hold. */
      readonly beside: number | undefined;
    }
  | { readonly kind: "resize"; readonly capacity: number }
  | { readonly kind: "release"; readonly session: number; readonly claim: number }
  /** Applied only at versions that support revocation. */
  | { readonly kind: "revoke"; readonly claim: number; readonly inMs: number; readonly isGone: boolean }
  | { readonly kind: "vouch"; readonly claim: number }
  | {
      readonly kind: "note";
      readonly claim: number;
      readonly text: string;
      readonly how?: "reserve" | "key" | undefined;
    }
  | { readonly kind: "cancel"; readonly claim: number; readonly isFenced: boolean };

const session = fc.nat(4);
const claim = fc.nat(25);
/** The value 0 means a fresh ID. */
const newClaim = fc.oneof({ weight: 4, arbitrary: fc.constant(0) }, { weight: 1, arbitrary: claim });
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("pass" as const),
      // The constants make deadlines coincide, which is when the order of expiries matters.
      ms: fc.oneof(fc.nat(4_000), fc.constantFrom(0, 500, 700, 1_200, 3_000, 6_000)),
      logged: fc.constantFrom(true, false, false, false),
    }),
  },
  { weight: 1, arbitrary: fc.constant({ kind: "term" } as const) },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constantFrom(
        "open" as const,
        "open" as const,
        "keep" as const,
        "keep" as const,
        "seen" as const,
        "close" as const,
        "kill" as const,
        "kill gone" as const,
      ),
      session,
    }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant("acquire" as const),
      session,
      claim: newClaim,
      name: fc.nat(2),
      mode: fc.constantFrom("exclusive" as const, "exclusive" as const, "shared" as const),
      permits: fc.integer({ min: 1, max: 3 }),
      waitMs: fc.constantFrom(0, 500, 3_000, 6_000, 20_000),
      maxHoldMs: fc.constantFrom(undefined, undefined, 500, 3_000),
      minHoldMs: fc.constantFrom(undefined, undefined, undefined, 2_000),
      owner: fc.constantFrom(undefined, undefined, "x"),
      isNumbered: fc.boolean(),
      latest: fc.constantFrom(undefined, undefined, "web"),
      also: fc.constantFrom([], [], [0], [1], [2], [1, 2], [2, 0]),
      beside: fc.constantFrom(undefined, undefined, undefined, 1, 2, 3, 4, 5),
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("release" as const), session, claim }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("resize" as const), capacity: fc.integer({ min: 1, max: 4 }) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("cancel" as const), claim, isFenced: fc.boolean() }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("note" as const),
      claim,
      text: fc.constantFrom("", "half", "done"),
      how: fc.constantFrom(undefined, "reserve" as const, "key" as const),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("revoke" as const),
      claim,
      inMs: fc.constantFrom(0, 700, 3_000),
      isGone: fc.boolean(),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("vouch" as const), claim }) },
);

/** Plays the steps and returns their outcomes, omitting details that may depend on the sweep budget. */
export function play(
  steps: readonly Step[],
  settings: Partial<Settings>,
): { readonly machine: TestMachine; readonly outcomes: readonly string[] } {
  const machine = new TestMachine(settings);
  machine.semaphore("p", 3);
  const outcomes: string[] = [];
  let fresh = 0;
  const realms: string[] = [];
  if (steps[0]?.kind === "raise") {
    machine.raiseVersion();
    realms.push(machine.token("few", { sessionsMax: 1, claimsMax: 2 }), machine.token("many"));
  }
  // The last session belongs to a named holder, so it can be reopened repeatedly.
  const idOf = (i: number): string => (i === 4 && realms.length > 0 ? `as.${"0".repeat(40)}` : `s${i}`);
  // The fourth and fifth sessions belong to tokens that already have a session. The fifth exists only if a
  // step opens it.
  const open = (i: number): Outcome =>
    machine.open(idOf(i), { ttlMs: 6_000, lockDelayMs: (i % 2) * 700, realm: realms[i % 3] });
  for (let i = 0; i < 4; i++) open(i);
  for (const s of steps) {
    switch (s.kind) {
      case "raise":
        break;
      case "pass":
        // Finish the sweep before advancing time, as the leader does. Otherwise a lagging sweep could time
        // out a waiter or delay a grant. Those timings legitimately differ between budgets (see
        // `budget.test.ts`).
        finishSweep(machine);
        machine.time += s.ms;
        if (s.logged) machine.do({ kind: "advance-time" });
        break;
      case "term":
        machine.startTerm();
        break;
      case "open":
        outcomes.push(open(s.session).kind);
        break;
      case "keep":
        outcomes.push(...renewals(machine.keepAlive(idOf(s.session))));
        break;
      case "seen": {
        // Acknowledges the previous renewal response. Holds that ended after that response remain
        // unacknowledged, so they are still reported.
        const seen = machine.state.sessions.get(idOf(s.session))?.lastRenewal ?? 0;
        outcomes.push(...renewals(machine.keepAlive(idOf(s.session), seen)));
        break;
      }
      case "kill":
      case "kill gone":
        if (!machine.isKnown(idOf(s.session))) break;
        outcomes.push(machine.kill(idOf(s.session), s.kind === "kill gone").kind);
        break;
      case "resize":
        outcomes.push(machine.semaphore("p", s.capacity).kind);
        break;
      case "close":
        outcomes.push(machine.close(idOf(s.session)).kind);
        break;
      case "acquire": {
        const id = `c${s.claim === 0 ? ++fresh : s.claim}`;
        const isNewest = machine.state.version >= severalVersion;
        const outcome = machine.acquire(
          idOf(s.session),
          id,
          isNewest ? multiResourceOptionsOf(s) : optionsOf(s),
        );
        outcomes.push(
          outcome.kind === "claim"
            ? `claim ${machine.stateOf(id)} ${formatRejection(outcome.claim)}`
            : outcome.kind,
        );
        break;
      }
      case "release":
        outcomes.push(formatRelease(machine.release(idOf(s.session), `c${s.claim}`)));
        break;
      case "revoke":
        if (machine.state.version >= revokeVersion)
          outcomes.push(machine.revoke(`c${s.claim}`, s.inMs, s.isGone).kind);
        break;
      case "vouch":
        // Whether the claim has a fencing token yet must not depend on the sweep budget.
        finishSweep(machine);
        if (machine.state.version >= revokeByFenceVersion)
          outcomes.push(machine.endHandBack(`c${s.claim}`).kind);
        break;
      case "note": {
        const by = machine.state.claims.get(`c${s.claim}`)?.session.id ?? idOf(0);
        const how = machine.state.version >= onceVersion && s.text !== "" ? s.how : undefined;
        if (how === "reserve") outcomes.push(machine.reserve(by, `c${s.claim}`, s.text).kind);
        else if (machine.state.version >= notesVersion)
          outcomes.push(machine.note(by, `c${s.claim}`, s.text, how === "key" ? { isKey: true } : {}).kind);
        break;
      }
      case "cancel": {
        // The grant must already be applied, because a caller learns the fencing token only by seeing the
        // grant.
        if (s.isFenced) finishSweep(machine);
        const fence = machine.state.claims.get(`c${s.claim}`)?.grant?.fence;
        outcomes.push(machine.cancel(`c${s.claim}`, s.isFenced ? fence : undefined).kind);
        break;
      }
    }
  }
  // Finish the sweep. After that, each claim's outcome must be the same regardless of the budget.
  machine.do({ kind: "advance-time" });
  finishSweep(machine);
  const ends = [...machine.state.claims.values()].flatMap(({ id, end }) =>
    end ? [`${id} ${end.reason} at ${end.at}`] : [],
  );
  return { machine, outcomes: [...outcomes, ...ends.sort()] };
}

/** Applies `advance-time` entries, without advancing cluster time, until nothing is due. */
function finishSweep(machine: TestMachine): void {
  while (machine.state.deadlines.isBehind(machine.state.now)) machine.do({ kind: "advance-time" });
}

/**
 * Describes a rejection. Timeouts are omitted, because their details depend on when the sweep noticed them.
 */
function formatRejection({ end }: Claim): string {
  const rejection = end?.reason === "refused" ? end.rejection : undefined;
  return `${rejection?.reason} ${rejection?.queueLength}`;
}

function formatRelease(outcome: Outcome): string {
  if (outcome.kind !== "released" && outcome.kind !== "claim-lost") return outcome.kind;
  return `${outcome.kind} ${outcome.claim.end?.reason}`;
}

function multiResourceOptionsOf(s: Extract<Step, { readonly kind: "acquire" }>): AcquireOptions {
  const { name, also, mode, permits, beside, isNumbered, latest } = s;
  const resources = [...new Set([name, ...also])].map(
    (each, i): ResourceRequest =>
      each === 2
        ? { kind: "semaphore", name: "p", permits, capacity: undefined, ...(isNumbered && { isNumbered }) }
        : // A client that holds one lock in shared mode often needs another in exclusive mode.
          {
            kind: "lock",
            name: `l${each}`,
            mode: i === 0 ? mode : mode === "shared" ? "exclusive" : "shared",
          },
  );
  return {
    ...optionsOf(s),
    resources,
    ...(latest && { latest }),
    ...(beside === undefined ? {} : { beside: `c${beside}` }),
  };
}

function optionsOf(s: Extract<Step, { readonly kind: "acquire" }>): AcquireOptions {
  const what = s.name < 2 ? { lock: `l${s.name}`, mode: s.mode } : { semaphore: "p", permits: s.permits };
  return {
    ...what,
    waitMs: s.waitMs,
    ...(s.maxHoldMs === undefined ? {} : { maxHoldMs: s.maxHoldMs }),
    ...(s.minHoldMs === undefined ? {} : { minHoldMs: s.minHoldMs }),
    ...(s.owner === undefined ? {} : { owner: s.owner, metadata: [["task", String(s.waitMs)]] as const }),
  };
}

/**
 * Describes each renewal, including the ended holds that it reported. The holds are sorted because their
 * order depends on the sweep budget.
 */
function renewals(outcome: Outcome): readonly string[] {
  if (outcome.kind !== "keep-alive") return [outcome.kind];
  return outcome.items.map((item) =>
    item.kind === "renewed"
      ? `renewed ${item.unseenEnds
          .map(({ id, end }) => `${id}:${end?.reason}`)
          .sort()
          .join()}`
      : item.kind,
  );
}

/**
 * Up to 120 steps, with evenly distributed history lengths. With fast-check's default of about ten steps,
 * waiters would rarely reach their deadlines.
 */
export const history: fc.Arbitrary<readonly Step[]> = fc
  .tuple(fc.boolean(), fc.array(step, { minLength: 1, maxLength: 120, size: "max" }))
  .map(([isNewest, steps]) => (isNewest ? [{ kind: "raise" }, ...steps] : steps));

/**
 * Returns a state that contains every kind of record: holders, waiters, ended holds, barriers and tombstones.
 */
export function busy(): MachineState {
  const { machine } = play(
    [
      ...Array.from({ length: 12 }, (_, i) => ({
        kind: "acquire" as const,
        session: i % 4,
        claim: 0,
        name: i % 3,
        mode: "exclusive" as const,
        permits: 2,
        waitMs: 20_000,
        maxHoldMs: i === 0 ? 500 : undefined,
        minHoldMs: undefined,
        owner: undefined,
        also: [],
        isNumbered: true,
        latest: undefined,
        beside: undefined,
      })),
      { kind: "pass", ms: 700, logged: true },
      { kind: "keep", session: 0 },
      { kind: "kill", session: 1 },
    ],
    {},
  );
  return machine.state;
}

/**
 * Compares the lock machine with the naive model over 100,000 random operations from several seeds. The
 * outcome and all visible state are compared after each operation. A mismatch prints the history that caused
 * it.
 */
import fc from "fast-check";
import { expect, it } from "vitest";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import type { ModelAcquire, ModelResource } from "./model.ts";
import { Pair } from "./pair.ts";

const named = `as.${"0".repeat(40)}`;
const names = ["lock-a", "lock-a", "lock-b", "pool-a", "pool-a", "pool-b", "either"];

/** A step is described by plain numbers, so that fast-check can shrink a failing history. */
interface Step {
  readonly kind: (typeof kinds)[number];
  /** Indexes that select the session, claim and name. */
  readonly session: number;
  readonly claim: number;
  readonly name: number;
  /** General-purpose random numbers. */
  readonly n: number;
  readonly m: number;
}

const kinds = [
  ...Array<"time">(16).fill("time"),
  "term",
  "term",
  ...Array<"open">(8).fill("open"),
  ...Array<"keep">(16).fill("keep"),
  "close",
  "kill",
  ...Array<"acquire">(34).fill("acquire"),
  ...Array<"release">(10).fill("release"),
  ...Array<"shrink">(4).fill("shrink"),
  ...Array<"cancel">(3).fill("cancel"),
  ...Array<"revoke">(3).fill("revoke"),
  ...Array<"vouch">(2).fill("vouch"),
  ...Array<"note">(6).fill("note"),
  ...Array<"set">(3).fill("set"),
  "delete",
] as const;

const step: fc.Arbitrary<Step> = fc.record({
  kind: fc.constantFrom(...kinds),
  session: fc.nat(3),
  claim: fc.nat(400),
  name: fc.nat(names.length - 1),
  n: fc.nat(1_000),
  m: fc.nat(1_000),
});

/** Round numbers make deadlines coincide, which is when the order of expiries matters. */
const pauses = [0, 1, 250, 500, 500, 1_000, 1_000, 2_000];

class Play {
  readonly pair = new Pair();
  /** Number of sessions opened in each slot. An ended session is replaced by the next one. */
  readonly #opened = [0, 0, 0, 0];

  applyStep(s: Step): void {
    const { pair } = this;
    const { machine, model } = pair;
    // Usually open a session before using it.
    const current = this.#idOf(s.session);
    const isLive = model.sessions.some(({ id, end }) => id === current && end === undefined);
    if (!isLive && s.kind !== "time" && s.m % 5 > 0) return this.#open(s);
    const session = this.#idOf(s.session);
    switch (s.kind) {
      case "time":
        machine.time += at(pauses, s.n) + (s.m % 10 === 0 ? s.n : 0);
        return pair.do(
          "time",
          () => machine.do({ kind: "advance-time" }),
          () => "done",
        );
      case "term":
        return pair.term();
      case "open":
        return this.#open(s);
      case "keep": {
        const known = model.sessions.find(({ id }) => id === session);
        const seen = at([0, 0, known?.lastRenewal ?? 0, known?.lastRenewal ?? 0, model.revision + 5], s.n);
        return pair.do(
          `keep ${session} ${seen}`,
          () => machine.keepAlive(session, seen),
          () => model.keep(session, seen),
        );
      }
      case "close":
        return pair.do(
          `close ${session}`,
          () => machine.close(session),
          () => model.endSession(session, "closed"),
        );
      case "kill": {
        if (!model.sessions.some(({ id }) => id === session)) return;
        const isGone = s.n % 2 === 0;
        return pair.do(
          `kill ${session}${isGone ? ", gone" : ""}`,
          () => machine.kill(session, isGone),
          () => (isGone ? model.killGone(session) : model.endSession(session, "killed")),
        );
      }
      case "acquire":
        return this.#acquire(s, session);
      case "release": {
        const [by, id] = this.#pickClaim(s, session);
        return pair.do(
          `release ${by} ${id}`,
          () => machine.release(by, id),
          () => model.release(by, id),
        );
      }
      case "shrink": {
        const [by, id] = this.#pickClaim(s, session);
        const permits = 1 + (s.m % 3);
        const real = () => machine.shrink(by, id, permits);
        return pair.do(`shrink ${by} ${id} ${permits}`, real, () => model.shrink(by, id, permits));
      }
      case "note": {
        const writers = model.claims.filter(
          ({ state, parts }) => state === "held" && parts[0]?.mode === "exclusive",
        );
        const writer = s.session > 0 ? writers[0] : undefined;
        const [by, id] = writer === undefined ? this.#pickClaim(s, session) : [writer.session.id, writer.id];
        const known = model.claims.find((claim) => claim.id === id);
        const name = at([undefined, undefined, ...(known?.parts ?? []).map((part) => part.name)], s.n >> 3);
        const seen = at([undefined, known?.changedAt, (known?.changedAt ?? 0) - 1], s.m >> 2);
        const text = at(["", "a", "b"], s.m);
        const how = at(
          ["plain", "plain", "key", "replace", "reserve", "reserve-key", "reserve-key", "remove"],
          s.claim + (s.n >> 6),
        );
        if (how === "remove") {
          const lock = known?.parts[0]?.name ?? "a";
          return pair.do(
            `remove note ${lock}`,
            () => machine.removeNote(lock),
            () => model.removeNote(lock),
          );
        }
        if (how.startsWith("reserve") && text !== "") {
          const job = { text, isKey: how === "reserve-key", ...(name && { name }) };
          const reserve = () => machine.reserve(by, id, text, job);
          return pair.do(`reserve ${by} ${id} ${JSON.stringify(job)}`, reserve, () =>
            model.reserveNote(by, id, job),
          );
        }
        const to = {
          text,
          ...(how === "key" && text !== "" && { isKey: true }),
          ...(how === "replace" && { replaces: at(["", "a", "b"], s.n) }),
          ...(name && { name }),
          ...(seen !== undefined && { seen }),
        };
        const real = () => machine.note(by, id, to.text, to);
        return pair.do(`note ${by} ${id} ${JSON.stringify(to)}`, real, () => model.writeNote(by, id, to));
      }
      case "cancel": {
        const [, id] = this.#pickClaim(s, session);
        const fence = s.m % 2 === 0 ? undefined : machine.state.claims.get(id)?.grant?.fence;
        return pair.do(
          `cancel ${id} ${fence}`,
          () => machine.cancel(id, fence),
          () => model.cancel(id, fence),
        );
      }
      case "revoke": {
        const [, id] = this.#pickClaim(s, session);
        const inMs = at([0, 500, 3_000], s.m);
        const isGone = s.n % 3 === 0;
        const real = () => machine.revoke(id, inMs, isGone);
        return pair.do(`revoke ${id} ${inMs} ${isGone}`, real, () => model.revoke(id, inMs, isGone));
      }
      case "vouch": {
        const granted = model.claims.filter(({ fence }) => fence > 0);
        const blocking = granted.filter(({ fence }) => model.barriers.some((b) => b.fence === fence));
        if (granted.length === 0) return;
        const { id, fence } = at(blocking.length > 0 && s.m % 4 > 0 ? blocking : granted, s.n);
        return pair.do(
          `vouch ${id}`,
          () => machine.endHandBack(id),
          () => model.endHandBack(fence),
        );
      }
      case "set": {
        const name = at(names, s.name);
        const capacity = at([0, 1, 2, 3, 5], s.n);
        const real = () => machine.semaphore(name, capacity);
        return pair.do(`set ${name} ${capacity}`, real, () => model.setSemaphore(name, capacity));
      }
      case "delete": {
        const name = at(names, s.name);
        const real = () => machine.semaphore(name, undefined);
        return pair.do(`delete ${name}`, real, () => model.deleteSemaphore(name));
      }
    }
  }

  /** The last slot is a named holder, whose session ID never changes. */
  #idOf(slot: number): string {
    return slot === 3 ? named : `s${slot}.${this.#opened[slot]}`;
  }

  #open(s: Step): void {
    const { machine, model } = this.pair;
    const current = this.#idOf(s.session);
    const isEnded = model.sessions.some(({ id, end }) => id === current && end !== undefined);
    if (isEnded && s.n % 5 > 0) this.#opened[s.session] = (this.#opened[s.session] ?? 0) + 1;
    const id = this.#idOf(s.session);
    const ttlMs = 5_000 + 500 * s.session + (id === named ? 1_000 * (s.m % 3) : 0);
    const delay = s.session === 0 ? undefined : s.session * 500;
    const options = delay === undefined ? { ttlMs } : { ttlMs, lockDelayMs: delay };
    this.pair.do(
      `open ${id}`,
      () => machine.open(id, options),
      () => model.open(id, ttlMs, delay),
    );
  }

  /** Picks a session ID and a claim ID. Usually picks a live claim and the session that owns it. */
  #pickClaim(s: Step, session: string): readonly [session: string, claim: string] {
    const live = [...this.pair.machine.state.claims.values()].filter(({ state }) => state !== "ended");
    if (s.n % 4 === 0 || live.length === 0) return [session, `c${s.claim}`];
    const claim = at(live, s.claim);
    return [claim.session.id, claim.id];
  }

  #acquire(s: Step, session: string): void {
    const { model } = this.pair;
    // A third of the acquires request two or three resources.
    const count = at([1, 1, 1, 1, 2, 3], s.claim >> 3);
    const resources = new Map<string, ModelResource>();
    for (let i = 0; i < count; i++) {
      const name = at(names, s.name + 2 * i + (s.m % 2) * i);
      const isSemaphore = name.startsWith("pool") || (name === "either" && s.m % 2 === 0);
      resources.set(name, {
        name,
        mode: isSemaphore ? "permits" : (s.n >> i) % 2 === 0 ? "shared" : "exclusive",
        permits: isSemaphore ? 1 + ((s.n + i) % 3) : 1,
        capacity: isSemaphore ? at([undefined, 3, 3, 2], s.m) : undefined,
        isNumbered: isSemaphore && (s.n + s.m) % 3 > 0,
      });
    }
    const [, hold] = this.#pickClaim(s, session);
    const request: ModelAcquire = {
      session,
      claim: `c${s.claim}`,
      resources: [...resources.values()],
      beside: at([undefined, undefined, undefined, hold], s.n >> 3),
      waitMs: at([0, 500, 1_000, 3_000, 20_000], s.m),
      owner: at([undefined, undefined, "x", "y"], s.n),
      latest: at([undefined, undefined, "web", "db"], s.n >> 4),
      since: s.m % 5 === 0 ? Math.max(0, model.revision - (s.m % 50)) : undefined,
      number: at([undefined, 1, 2, 3], s.m >> 3),
      delay: at([undefined, undefined, 0, 1_500], s.m),
      maxHold: at([undefined, undefined, 500, 2_000], s.n >> 2),
    };
    this.pair.acquire(request);
  }
}

function at<T>(items: readonly T[], n: number): T {
  return items[n % items.length] as T;
}

let operations = 0;
const outcomeCounts = new Map<string, number>();

it.each(testSeeds(5))("the lock machine matches the naive model over random operations (seed %i)", (seed) => {
  const before = operations;
  const property = fc.property(fc.array(step, { minLength: 250, maxLength: 250 }), (steps) => {
    const play = new Play();
    for (const s of steps) play.applyStep(s);
    operations += play.pair.operations;
    for (const [kind, times] of play.pair.outcomeCounts)
      outcomeCounts.set(kind, (outcomeCounts.get(kind) ?? 0) + times);
  });
  fc.assert(property, { numRuns: scaled(90), seed });

  expect(operations - before).toBeGreaterThanOrEqual(scaled(20_000));
});

it("the random operations produced every kind of outcome", () => {
  const kindsSeen = [...outcomeCounts.keys()].sort();

  expect(operations).toBeGreaterThanOrEqual(scaled(100_000));
  expect(kindsSeen).toEqual([
    "already-held",
    "already-waiting",
    "capacity-conflict",
    "claim-conflict",
    "claim-ended",
    "claim-lost",
    "claim-unknown",
    "deadlock",
    "done",
    "ended",
    "exceeds-capacity",
    "hand-back-ended",
    "held",
    "in-use",
    "kind-mismatch",
    "no-hand-back",
    "not-holder",
    "not-shrinkable",
    "not-writable",
    "note-changed",
    "note-conflict",
    "note-reserved",
    "noted",
    "notes-removed",
    "released",
    "renewed",
    "revoked",
    "seen-ahead",
    "semaphore",
    "semaphore-deleted",
    "semaphore-unknown",
    "session",
    "session-closed",
    "session-ended",
    "session-killed",
    "session-unknown",
    "shrunk",
    "waiting",
  ]);
});

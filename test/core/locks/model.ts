/**
 * A naive reference model of the lock machine: plain lists, searched linearly every time, with no deadline
 * heap, counters, sweep budget or limits. Any disagreement with the real machine is a bug in one of the two.
 * The model shares no code with src/core/locks, and was written from Guarantees §1 (rules 4, 6) and §2–§5.
 */

import type { NoteOptions } from "./test-machine.ts";

interface ModelSession {
  readonly id: string;
  ttl: number;
  delay: number | undefined;
  expiresAt: number;
  budget: number;
  lastRenewal: number;
  seen: number;
  unseen: {
    readonly claim: string;
    readonly reason: string;
    readonly revision: number;
    readonly fence: number;
  }[];
  end: string | undefined;
  /**
   * Set if a named holder lost holds when its session ended. Without this field, reopening the session would
   * hide the loss from the holder's next client.
   */
  lost: "unreported" | "reported" | undefined;
}

/** One of the resources that a claim requests. */
interface ModelPart {
  readonly name: string;
  readonly mode: "exclusive" | "shared" | "permits";
  readonly requested: number;
  kept: number;
  /** Slot numbers of the permits. Undefined if slots were not requested. */
  slots: readonly number[] | undefined;
  /** The capacity that a claim for slots has named. */
  readonly slotsBelow: number | undefined;
}

interface ModelClaim {
  readonly id: string;
  readonly session: ModelSession;
  /** Empty for an ID that was cancelled before its acquire arrived. */
  readonly parts: readonly ModelPart[];
  readonly order: number;
  /** Queue position: the claim's own `order`, or the `order` of the claim that it superseded. */
  turn: number;
  readonly latest: string | undefined;
  /** The revision used to decide which request is newer when two share a `latest` key. */
  readonly since: number;
  /** The build number for `latest`. Takes precedence over `since`. */
  readonly number: number | undefined;
  /** The revision of the claim's last change. Only meaningful while the claim is live. */
  changedAt: number;
  readonly isBeside: boolean;
  readonly owner: string | undefined;
  readonly delay: number | undefined;
  readonly maxHold: number | undefined;
  readonly waitUntil: number;
  state: "waiting" | "held" | "ended";
  fence: number;
  grantedAt: number;
  grantedRevision: number;
  reason: string;
  /**
   * The time at which an operator's revocation takes effect, and whether the operator asserted that the
   * holder is gone.
   */
  revoked?: { readonly until: number; readonly isGone: boolean };
  /** The outcome of a claim that was rejected before it could queue. */
  denial?: string;
}

interface ModelBarrier {
  readonly parts: readonly Readonly<ModelPart>[];
  readonly fence: number;
  readonly delayUntil: number;
  handUntil: number;
}

interface ModelNote {
  text: string;
  fence: number;
  keys: string[];
  /** The hold that has reserved the note. */
  reservedBy?: ModelClaim;
}

export interface ModelResource {
  readonly name: string;
  readonly mode: ModelPart["mode"];
  readonly permits: number;
  readonly capacity: number | undefined;
  readonly isNumbered: boolean;
}

export interface ModelAcquire {
  readonly session: string;
  readonly claim: string;
  readonly resources: readonly ModelResource[];
  readonly beside: string | undefined;
  readonly waitMs: number;
  readonly owner: string | undefined;
  readonly latest: string | undefined;
  readonly since: number | undefined;
  readonly number: number | undefined;
  readonly delay: number | undefined;
  readonly maxHold: number | undefined;
}

const handedBack = ["session-killed", "max-hold", "revoked"];
const lostReasons = ["session-expired", ...handedBack];
const rejectedReasons = ["refused", "deadlock", "wait-timeout", "exceeds-capacity", "superseded"];

export class Model {
  readonly #graceMs: number;
  readonly #defaultDelay: number;
  readonly #minTtl: number;
  readonly sessions: ModelSession[] = [];
  readonly claims: ModelClaim[] = [];
  barriers: ModelBarrier[] = [];
  readonly semaphores = new Map<string, { capacity: number; isSet: boolean }>();
  readonly notes = new Map<string, ModelNote>();
  fence: number;
  now = 0;
  revision: number;
  termStart = 0;

  constructor(options: {
    readonly electionMaxMs: number;
    readonly lockDelayMs: number;
    readonly fence: number;
    readonly revision: number;
  }) {
    this.#graceMs = 3 * options.electionMaxMs;
    this.#minTtl = 4 * options.electionMaxMs;
    this.#defaultDelay = options.lockDelayMs;
    this.fence = options.fence;
    this.revision = options.revision;
  }

  term(): void {
    this.revision++;
    this.termStart = this.now;
  }

  /**
   * Applies an entry with timestamp `time`: handles expired deadlines, runs `command`, then grants any
   * resources that became available.
   */
  entry(time: number, command: () => string): string {
    this.revision++;
    this.now = time;
    for (let due = this.#firstDue(); due !== undefined; due = this.#firstDue()) {
      due();
      this.#grantAll();
    }
    const outcome = command();
    this.#grantAll();
    return outcome;
  }

  // ---- deadlines ------------------------------------------------------------------------------------------

  #firstDue(): (() => void) | undefined {
    const due: {
      readonly at: number;
      readonly rank: number;
      readonly id: string;
      readonly run: () => void;
    }[] = [];
    for (const s of this.sessions) {
      if (s.end === undefined)
        due.push({ at: s.expiresAt, rank: 0, id: s.id, run: () => this.#sessionDue(s) });
    }
    for (const c of this.claims) {
      if (c.state === "held") due.push({ at: maxHoldEnd(c), rank: 1, id: c.id, run: () => this.#settle(c) });
      if (c.state === "waiting") due.push({ at: c.waitUntil, rank: 3, id: c.id, run: () => this.#settle(c) });
    }
    for (const b of this.barriers) {
      const run = () => this.#drop(b);
      due.push({ at: Math.max(b.delayUntil, b.handUntil), rank: 2, id: String(b.fence), run });
    }
    const [first] = due
      .filter(({ at }) => at <= this.now)
      .sort((a, b) => a.at - b.at || a.rank - b.rank || (a.id < b.id ? -1 : 1));
    return first?.run;
  }

  #drop(barrier: ModelBarrier): void {
    this.barriers = this.barriers.filter((b) => b !== barrier);
  }

  #sessionDue(s: ModelSession): void {
    const target = this.termStart + Math.min(s.ttl, this.#graceMs);
    const more = Math.min(target - s.expiresAt, s.budget);
    if (more > 0) {
      s.expiresAt += more;
      s.budget -= more;
      if (s.expiresAt > this.now) return;
    }
    this.#endSession(s, "expired", s.expiresAt);
  }

  /**
   * Ends the claim if its own deadline or its session's deadline has passed. The earlier of the two applies.
   */
  #settle(c: ModelClaim): void {
    const own = c.state === "waiting" ? c.waitUntil : maxHoldEnd(c);
    if (c.session.expiresAt <= Math.min(own, this.now)) this.#sessionDue(c.session);
    if (c.state !== "ended" && own <= this.now) this.#endOwn(c, own);
    if (c.state !== "ended" && c.session.expiresAt <= this.now) this.#sessionDue(c.session);
  }

  #endOwn(c: ModelClaim, at: number): void {
    const reason = c.revoked?.until === at ? "revoked" : "max-hold";
    this.#end(c, c.state === "waiting" ? "wait-timeout" : reason, at);
  }

  #endSession(s: ModelSession, how: "expired" | "closed" | "killed", at: number): void {
    s.end = how;
    s.lost = isNamedHolder(s.id) && s.unseen.length > 0 && how !== "closed" ? "unreported" : undefined;
    s.unseen = [];
    for (const c of this.claims.filter((claim) => claim.session === s && claim.state !== "ended")) {
      const own = c.state === "waiting" ? c.waitUntil : maxHoldEnd(c);
      if (isNamedHolder(s.id) && c.state === "held" && how !== "closed") s.lost = "unreported";
      if (own < at || (own === at && how !== "expired")) this.#endOwn(c, own);
      else this.#end(c, `session-${how}`, at);
    }
  }

  #end(c: ModelClaim, reason: string, at: number): void {
    const wasHeld = c.state === "held";
    c.state = "ended";
    c.reason = reason;
    if (!wasHeld || !lostReasons.includes(reason)) return;
    const isReported = handedBack.includes(reason);
    const isBack = isReported && !(reason === "revoked" && c.revoked?.isGone === true);
    const delay = c.delay ?? c.session.delay ?? this.#defaultDelay;
    const isUnforeseen = reason !== "max-hold" && c.session.expiresAt > at;
    const barrier: ModelBarrier = {
      parts: c.parts.map((part) => ({ ...part })),
      fence: c.fence,
      delayUntil: at + delay,
      handUntil: isBack ? c.session.expiresAt + (isUnforeseen ? delay : 0) : 0,
    };
    if (Math.max(barrier.delayUntil, barrier.handUntil) > this.now) this.barriers.push(barrier);
    if (isReported && c.session.end === undefined) {
      c.session.unseen.push({ claim: c.id, reason, revision: this.revision, fence: c.fence });
    }
  }

  // ---- queues ---------------------------------------------------------------------------------------------

  queue(name: string): readonly ModelClaim[] {
    return this.claims
      .filter((c) => c.state === "waiting" && partOf(c, name))
      .sort((a, b) => a.turn - b.turn);
  }

  holders(name: string): readonly ModelClaim[] {
    return this.claims.filter((c) => c.state === "held" && partOf(c, name));
  }

  free(name: string): number {
    const taken = [...this.holders(name), ...this.barriers].reduce(
      (sum, one) => sum + (partOf(one, name)?.kept ?? 0),
      0,
    );
    return (this.semaphores.get(name)?.capacity ?? 0) - taken;
  }

  #kindOf(name: string): "lock" | "semaphore" | undefined {
    if (this.semaphores.has(name)) return "semaphore";
    const isUsed =
      this.claims.some((c) => c.state !== "ended" && partOf(c, name)) ||
      this.barriers.some((b) => partOf(b, name));
    return isUsed ? "lock" : undefined;
  }

  /** Returns true if no holder or barrier conflicts with this request. */
  #isAvailable({ name, mode, requested }: ModelPart): boolean {
    if (mode === "permits") return this.free(name) >= requested;
    const others = [...this.holders(name), ...this.barriers].flatMap((one) => partOf(one, name) ?? []);
    return others.every((other) => mode === "shared" && other.mode === "shared");
  }

  /**
   * Returns true if all requested resources are available and the claim would not wrongly bypass a waiter.
   */
  #canGrant(c: ModelClaim): boolean {
    return c.parts.every((part) => {
      const { name, mode } = part;
      const ahead = this.queue(name).filter((other) => other.turn < c.turn);
      const isPassing = ahead.some((other) => !(mode === "shared" && partOf(other, name)?.mode === "shared"));
      // True if the waiters ahead are blocked by a shared hold that this claim's session already had.
      const isJoined =
        c.isBeside &&
        mode === "shared" &&
        this.holders(name).some((one) => one.session === c.session && one.grantedRevision < c.order);
      return this.#isAvailable(part) && (!isPassing || isJoined);
    });
  }

  /**
   * Loops until no claim is grantable. Each iteration either ends a grantable claim that has expired, or
   * grants the oldest grantable claim.
   */
  #grantAll(): void {
    for (;;) {
      const ready = this.claims
        .filter((c) => c.state === "waiting" && this.#canGrant(c))
        .sort((a, b) => a.turn - b.turn);
      const due = ready.find((c) => c.waitUntil <= this.now || c.session.expiresAt <= this.now);
      const [oldest] = ready;
      if (due !== undefined) {
        this.#settle(due);
        // The claim may not have expired after all, because a grace period may have extended the session.
        continue;
      }
      if (oldest === undefined) break;
      oldest.state = "held";
      oldest.fence = ++this.fence;
      oldest.grantedAt = this.now;
      oldest.grantedRevision = this.revision;
      oldest.changedAt = this.revision;
      for (const part of oldest.parts) if (part.slots !== undefined) part.slots = this.#lowest(part);
      for (const other of this.#servedBy(oldest)) {
        if (other.waitUntil <= this.now) this.#settle(other);
        else {
          this.#end(other, "cancelled", this.now);
          other.denial = `already-held ${oldest.id}`;
        }
      }
    }
    for (const [name, { isSet }] of this.semaphores) {
      const isUsed = this.holders(name).length + this.queue(name).length > 0;
      if (!isSet && !isUsed && !this.barriers.some((b) => partOf(b, name))) this.semaphores.delete(name);
    }
  }

  /** Returns the named holder's waiting claims that `hold` already covers. */
  #servedBy(hold: ModelClaim): readonly ModelClaim[] {
    return this.claims.filter(
      (c) =>
        c.session === hold.session &&
        c.state === "waiting" &&
        isSharedByNamedHolder(hold) &&
        covers(hold, c.parts),
    );
  }

  /** Returns the lowest slot numbers that no holder or barrier occupies. */
  #lowest({ name, kept }: ModelPart): readonly number[] {
    const taken = [...this.holders(name), ...this.barriers].flatMap((one) => partOf(one, name)?.slots ?? []);
    const free: number[] = [];
    for (let slot = 0; free.length < kept; slot++) if (!taken.includes(slot)) free.push(slot);
    return free;
  }

  // ---- commands: each returns the outcome expected from the machine ---------------------------------------

  #live(id: string): ModelSession | string {
    const s = this.sessions.find((session) => session.id === id);
    if (s === undefined) return "session-unknown";
    return s.end === undefined ? s : "session-ended";
  }

  open(id: string, ttl: number, delay: number | undefined): string {
    const known = this.#live(id);
    const granted = Math.max(ttl, this.#minTtl);
    const former = this.sessions.find((session) => session.id === id);
    const isUsed =
      former !== undefined &&
      (former.unseen.length > 0 || this.claims.some((c) => c.session === former && c.state !== "ended"));
    if (isNamedHolder(id) && former !== undefined && !isUsed && former.lost !== "unreported") {
      Object.assign(former, { ttl: granted, delay, budget: granted, end: undefined, lost: undefined });
      former.lastRenewal = this.revision;
      former.expiresAt = Math.max(former.expiresAt, this.now + granted);
      return "session";
    }
    if (known === "session-ended") return known;
    if (typeof known !== "string") {
      if (isNamedHolder(id)) known.ttl = Math.max(known.ttl, granted);
      this.#renew(known);
      return "session";
    }
    this.sessions.push({
      id,
      ttl: granted,
      delay,
      expiresAt: this.now + granted,
      budget: granted,
      lastRenewal: this.revision,
      seen: 0,
      unseen: [],
      end: undefined,
      lost: undefined,
    });
    return "session";
  }

  #renew(s: ModelSession): void {
    s.expiresAt = Math.max(s.expiresAt, this.now + s.ttl);
    s.budget = s.ttl;
    s.lastRenewal = this.revision;
  }

  keep(id: string, seen: number): string {
    const s = this.#live(id);
    if (typeof s === "string") return s;
    if (seen > s.lastRenewal) return "seen-ahead";
    if (seen > s.seen) {
      s.seen = seen;
      // One client's acknowledgment is not enough for a named holder's revoked hold. The holder's other
      // clients may not know about the revocation.
      for (const end of s.unseen)
        if (end.revision <= seen && !(isNamedHolder(s.id) && end.reason === "revoked"))
          this.#handBack(end.fence);
      s.unseen = s.unseen.filter(({ revision }) => revision > seen);
    }
    this.#renew(s);
    return `renewed ${s.unseen.map(({ claim, reason }) => `${claim}:${reason}`).join()}`;
  }

  /** Ends the hand-back of a hold that no client considers valid anymore. */
  #handBack(fence: number): void {
    for (const b of this.barriers.filter((barrier) => barrier.fence === fence)) {
      b.handUntil = 0;
      if (b.delayUntil <= this.now) this.#drop(b);
    }
  }

  /** Kills a session whose holder is known to be gone. */
  killGone(id: string): string {
    const live = this.#live(id);
    if (typeof live !== "string") live.expiresAt = this.now;
    const outcome = this.endSession(id, "killed");
    if (outcome === "session-killed")
      for (const { fence } of this.claims.filter(({ session }) => session.id === id)) this.#handBack(fence);
    return outcome;
  }

  endSession(id: string, how: "closed" | "killed"): string {
    const s = this.#live(id);
    if (typeof s !== "string") {
      this.#endSession(s, how, this.now);
      if (how === "closed" && isNamedHolder(id)) this.#handBackAll(s);
      return `session-${how}`;
    }
    const ended = this.sessions.find((session) => session.id === id);
    if (how === "closed" && isNamedHolder(id) && ended !== undefined) this.#handBackAll(ended);
    if (ended?.end === how) return `session-${how}`;
    if (how === "closed" && isNamedHolder(id) && ended !== undefined) {
      if (ended.lost === undefined) return "session-closed";
      ended.lost = "reported";
    }
    return s;
  }

  /** Ends all hand-backs for a named holder that is no longer used by any client. */
  #handBackAll(s: ModelSession): void {
    s.seen = this.revision;
    for (const { fence } of this.claims.filter(({ session }) => session === s)) this.#handBack(fence);
  }

  acquire(a: ModelAcquire): string {
    const s = this.#live(a.session);
    if (typeof s === "string") return s;
    const known = this.claims.find((c) => c.id === a.claim);
    if (known !== undefined) {
      const isSame =
        known.session === s &&
        known.owner === a.owner &&
        known.parts.length === a.resources.length &&
        known.parts.every(({ name, mode, requested, slots }, i) => {
          const resource = a.resources[i];
          const isNumbered = slots !== undefined;
          return (
            name === resource?.name &&
            mode === resource.mode &&
            requested === resource.permits &&
            isNumbered === resource.isNumbered
          );
        });
      if (known.parts.length > 0 ? !isSame : known.session !== s) return "claim-conflict";
      return this.#retryOutcome(known);
    }
    const lost = this.claims.filter(({ id }) => s.unseen.some(({ claim }) => claim === id));
    if (
      isNamedHolder(a.session) &&
      lost.some((c) => a.resources.some(({ name }) => partOf(c, name) !== undefined))
    )
      return "claim-lost";
    if (isNamedHolder(a.session)) {
      // Of several holds that cover the request, the one that was granted first is reported.
      const namedHolds = this.claims
        .filter((c) => c.session === s && c.state === "held" && isSharedByNamedHolder(c))
        .sort((x, y) => x.fence - y.fence);
      const wanted = partsOf(a);
      const parts = wanted.map((part) => namedHolds.filter((c) => covers(c, [part])));
      const whole = parts[0]?.find((c) => covers(c, wanted));
      const isPart = (c: ModelClaim): boolean => wanted.some(({ name }) => partOf(c, name) === undefined);
      const had = whole ?? parts.flat().find(isPart);
      if (had !== undefined) return this.#deny(s, a, `already-held ${had.id}`);
    } else if (a.owner !== undefined) {
      const own = this.claims.filter((c) => c.session === s && c.owner === a.owner);
      const waiting = own.find((c) => c.state === "waiting");
      if (waiting !== undefined) return this.#deny(s, a, `already-waiting ${waiting.id}`);
      for (const { name, mode } of a.resources) {
        const held = own.find((c) => c.state === "held" && mode !== "permits" && partOf(c, name));
        const had = held && partOf(held, name)?.mode;
        if (held !== undefined && (had === "exclusive" || had === mode))
          return this.#deny(s, a, `already-held ${held.id}`);
      }
    }
    for (const { name, mode, permits, capacity: named, isNumbered } of a.resources) {
      const kind = this.#kindOf(name);
      if (kind !== undefined && kind !== (mode === "permits" ? "semaphore" : "lock"))
        return this.#deny(s, a, "kind-mismatch");
      if (mode !== "permits") continue;
      const capacity = this.semaphores.get(name)?.capacity ?? named;
      if (capacity === undefined) return this.#deny(s, a, "semaphore-unknown");
      const isOverridden =
        this.semaphores.get(name)?.isSet === true && !(isNumbered && Number(named) < capacity);
      if (named !== undefined && named !== capacity && !isOverridden)
        return this.#deny(s, a, "capacity-conflict");
      if (permits > capacity) return this.#deny(s, a, "exceeds-capacity");
      if (!this.semaphores.has(name)) this.semaphores.set(name, { capacity, isSet: false });
    }
    const claim: ModelClaim = {
      id: a.claim,
      session: s,
      parts: partsOf(a),
      order: this.revision,
      turn: this.revision,
      latest: a.latest,
      since: Math.min(a.since ?? Infinity, this.revision),
      number: a.number,
      changedAt: this.revision,
      isBeside: this.claims.some(
        ({ id, session, state }) => id === a.beside && session === s && state === "held",
      ),
      owner: a.owner,
      delay: a.delay,
      maxHold: a.maxHold,
      waitUntil: a.waitMs === 0 ? Infinity : this.now + a.waitMs,
      state: "waiting",
      fence: 0,
      grantedAt: 0,
      grantedRevision: 0,
      reason: "",
    };
    this.claims.push(claim);
    if (!this.#canGrant(claim)) {
      if (a.waitMs === 0) this.#end(claim, "refused", this.now);
      else if (this.#isDeadlock(claim)) this.#end(claim, "deadlock", this.now);
      else this.#replaceOlder(claim);
    }
    // Grant any available resources before reporting the claim's state.
    this.#grantAll();
    return describe(claim);
  }

  /**
   * Returns true if the claim is blocked by its own owner. Two conditions must hold. The claim would still
   * wait after all other owners released every hold they could. The claim would be granted if its owner also
   * released its holds.
   */
  #isDeadlock(claim: ModelClaim): boolean {
    if (claim.owner === undefined && !isNamedHolder(claim.session.id)) return false;
    const older = this.#olderOf(claim);
    if (older !== undefined && !isNewer(claim, older)) return false;
    const { barriers } = this;
    const before = this.claims.map((c) => ({ c, was: { ...c } }));
    const restore = (): void => {
      for (const { c, was } of before) Object.assign(c, was);
    };
    // Ignore barriers, because they expire eventually.
    this.barriers = [];
    const hangs = (isOwnKept: boolean): boolean => {
      if (older !== undefined) {
        claim.turn = older.turn;
        older.state = "ended";
      }
      for (let isDone = false; !isDone; ) {
        isDone = true;
        for (const c of this.claims) {
          const waits = this.claims.filter((one) => one.state === "waiting" && blocksRelease(one, c));
          const isKept = waits.length > 0 && (isOwnKept || !blocksRelease(claim, c));
          if (c.state === "held" && !isKept) c.state = "ended";
          else if (c.state === "waiting" && this.#canGrant(c)) {
            c.state = "held";
            for (const other of this.#servedBy(c)) other.state = "ended";
          } else continue;
          isDone = false;
        }
      }
      const isStill = claim.state === "waiting";
      restore();
      return isStill;
    };
    const isClosed = hangs(true) && !hangs(false);
    this.barriers = barriers;
    return isClosed;
  }

  /** Returns the waiting claim with the same resources and the same `latest` key. */
  #olderOf(claim: ModelClaim): ModelClaim | undefined {
    const requestKeyOf = (c: ModelClaim): string =>
      c.parts
        .map(({ name, mode, requested }) => `${name} ${mode} ${requested}`)
        .sort()
        .join();
    if (claim.latest === undefined) return undefined;
    return this.claims.find(
      (c) =>
        c !== claim &&
        c.state === "waiting" &&
        c.latest === claim.latest &&
        requestKeyOf(c) === requestKeyOf(claim),
    );
  }

  /**
   * Supersedes the older of two claims with the same `latest` key. The newer one takes the earlier queue
   * position.
   */
  #replaceOlder(claim: ModelClaim): void {
    const older = this.#olderOf(claim);
    if (older === undefined) return;
    if (!isNewer(claim, older)) return this.#end(claim, "superseded", this.now);
    claim.turn = older.turn;
    this.#end(older, "superseded", this.now);
  }

  /** Rejects a claim before it can queue, and remembers the rejection. */
  #deny(session: ModelSession, a: ModelAcquire, denial: string): string {
    this.#recordEnded(session, {
      id: a.claim,
      parts: partsOf(a),
      owner: a.owner,
      reason: "refused",
      denial,
    });
    return denial;
  }

  #retryOutcome(c: ModelClaim): string {
    if (c.denial !== undefined) {
      const [what, id] = c.denial.split(" ");
      if (id === undefined) return c.denial;
      // The claim cited in the original rejection may have changed state. If so, return claim-ended instead
      // of citing that claim again.
      const state = what === "already-held" ? "held" : "waiting";
      return this.claims.some((other) => other.id === id && other.state === state) ? c.denial : "claim-ended";
    }
    if (c.state !== "ended" || rejectedReasons.includes(c.reason)) return describe(c);
    return lostReasons.includes(c.reason) && c.fence > 0 ? "claim-lost" : "claim-ended";
  }

  release(session: string, claim: string): string {
    const s = this.#live(session);
    if (s === "session-unknown") return s;
    const c = this.claims.find(({ id }) => id === claim);
    if (c !== undefined && c.session.id !== session) return "not-holder";
    if (c === undefined) {
      if (typeof s === "string") return s;
      this.#noteCancelled(s, claim);
      return "released cancelled";
    }
    if (c.state === "held") this.#end(c, "released", this.now);
    else if (c.state === "waiting") this.#end(c, "cancelled", this.now);
    return lostReasons.includes(c.reason) && c.fence > 0 ? "claim-lost" : `released ${c.reason}`;
  }

  #noteCancelled(session: ModelSession, id: string): void {
    this.#recordEnded(session, {
      id,
      parts: [],
      owner: undefined,
      reason: "cancelled",
    });
  }

  /** Records a claim that ended as soon as it was created. */
  #recordEnded(
    session: ModelSession,
    fields: Pick<ModelClaim, "id" | "parts" | "owner" | "reason" | "denial">,
  ): void {
    this.claims.push({
      ...fields,
      session,
      order: this.revision,
      turn: this.revision,
      latest: undefined,
      since: this.revision,
      number: undefined,
      changedAt: this.revision,
      isBeside: false,
      delay: undefined,
      maxHold: undefined,
      waitUntil: Infinity,
      state: "ended",
      fence: 0,
      grantedAt: 0,
      grantedRevision: 0,
    });
  }

  /** Returns the session's live claim, or the error outcome. */
  #own(session: string, claim: string): ModelClaim | string {
    const s = this.#live(session);
    if (s === "session-unknown") return s;
    const c = this.claims.find(({ id }) => id === claim);
    if (c === undefined) return typeof s === "string" ? s : "claim-unknown";
    if (c.session.id !== session) return "not-holder";
    if (c.state === "ended")
      return lostReasons.includes(c.reason) && c.fence > 0 ? "claim-lost" : "claim-ended";
    return c;
  }

  /** Returns the hold and its lock's note, or the error outcome. */
  #noted(session: string, claim: string, name: string | undefined): [ModelClaim, ModelNote] | string {
    const c = this.#own(session, claim);
    if (typeof c === "string") return c;
    const part = name === undefined && c.parts.length === 1 ? c.parts[0] : partOf(c, name ?? "");
    if (c.state !== "held" || part?.mode !== "exclusive") return "not-writable";
    const note = this.notes.get(part.name) ?? { text: "", fence: 0, keys: [] };
    this.notes.set(part.name, note);
    return [c, note];
  }

  writeNote(session: string, claim: string, to: NoteOptions & { text: string }): string {
    const found = this.#noted(session, claim, to.name);
    if (typeof found === "string") return found;
    const [c, note] = found;
    if (to.isKey) {
      if (!note.keys.includes(to.text)) note.keys.push(to.text);
      return "noted";
    }
    if (to.text === note.text) {
      if (to.seen !== undefined && c.changedAt <= to.seen) c.changedAt = this.revision;
      return "noted";
    }
    if (to.replaces !== undefined && to.replaces !== note.text) return "note-changed";
    if (to.seen !== undefined && c.changedAt > to.seen) return "note-conflict";
    c.changedAt = this.revision;
    Object.assign(note, { text: to.text, fence: c.fence });
    return "noted";
  }

  reserveNote(session: string, claim: string, to: NoteOptions & { text: string }): string {
    const found = this.#noted(session, claim, to.name);
    if (typeof found === "string") return found;
    const [c, note] = found;
    if (to.isKey ? note.keys.includes(to.text) : to.text === note.text) return "note-reserved done";
    note.reservedBy = c;
    return "note-reserved due";
  }

  removeNote(name: string): string {
    Object.assign(this.notes.get(name) ?? {}, { text: "", keys: [] });
    return "notes-removed";
  }

  shrink(session: string, claim: string, permits: number): string {
    const c = this.#own(session, claim);
    if (typeof c === "string") return c;
    const [part, ...more] = c.parts;
    if (c.state !== "held" || part?.mode !== "permits" || more.length > 0 || permits > part.kept)
      return "not-shrinkable";
    if (permits < part.kept) c.changedAt = this.revision;
    part.kept = permits;
    part.slots = part.slots?.slice(0, permits);
    return "shrunk";
  }

  endHandBack(fence: number): string {
    if (!this.barriers.some((b) => b.fence === fence && b.handUntil > this.now)) return "no-hand-back";
    this.#handBack(fence);
    return "hand-back-ended";
  }

  revoke(claim: string, inMs: number, isGone: boolean): string {
    const c = this.claims.find(({ id }) => id === claim);
    if (c === undefined) return "claim-unknown";
    if (c.state === "ended") {
      if (c.reason !== "revoked")
        return this.release(c.session.id, claim).replace(/^released .*/, "claim-ended");
      if (isGone && c.fence > 0) this.#handBack(c.fence);
      return "revoked";
    }
    const until = Math.min(this.now + inMs, c.revoked?.until ?? Infinity);
    c.changedAt = this.revision;
    c.revoked = { until, isGone: isGone || c.revoked?.isGone === true };
    if (c.state === "waiting" || until <= this.now) this.#end(c, "revoked", this.now);
    return "revoked";
  }

  cancel(claim: string, fence: number | undefined): string {
    const c = this.claims.find(({ id }) => id === claim);
    const isMeant = fence === undefined ? c?.state === "waiting" : c?.state === "held" && c.fence === fence;
    if (c === undefined || !isMeant) return "done";
    this.#end(c, "cancelled", this.now);
    if (fence !== undefined && !isNamedHolder(c.session.id))
      c.session.unseen.push({ claim, reason: "cancelled", revision: this.revision, fence });
    return "done";
  }

  setSemaphore(name: string, capacity: number): string {
    if (this.#kindOf(name) === "lock") return "kind-mismatch";
    this.semaphores.set(name, { capacity, isSet: true });
    for (const c of this.queue(name))
      if ((partOf(c, name)?.requested ?? 0) > capacity) this.#end(c, "exceeds-capacity", this.now);
      else if ((partOf(c, name)?.slotsBelow ?? capacity) < capacity) this.#end(c, "cancelled", this.now);
    return "semaphore";
  }

  deleteSemaphore(name: string): string {
    const kind = this.#kindOf(name);
    const semaphore = this.semaphores.get(name);
    if (semaphore === undefined) return kind === "lock" ? "kind-mismatch" : "semaphore-unknown";
    if (this.holders(name).length + this.queue(name).length > 0) return "in-use";
    semaphore.isSet = false;
    return "semaphore-deleted";
  }
}

function partOf<P extends ModelPart>(
  { parts }: { readonly parts: readonly P[] },
  name: string,
): P | undefined {
  return parts.find((part) => part.name === name);
}

/**
 * Returns true if the claim is shared by all clients of a named holder, rather than belonging only to the
 * requesting client.
 */
function isSharedByNamedHolder({ session, owner, parts }: ModelClaim): boolean {
  return isNamedHolder(session.id) && (owner === undefined || parts.some(({ mode }) => mode !== "permits"));
}

/** Returns true if `hold` will not be released as long as the claim `waiting` is queued. */
function blocksRelease(waiting: ModelClaim, hold: ModelClaim): boolean {
  if (waiting.session !== hold.session) return false;
  return isSharedByNamedHolder(hold) || (waiting.owner !== undefined && waiting.owner === hold.owner);
}

/** Returns true if the first claim includes all of the `wanted` parts. */
function covers({ parts }: ModelClaim, wanted: readonly ModelPart[]): boolean {
  return wanted.every(({ name, mode, requested, slots }) => {
    const had = parts.find((part) => part.name === name);
    if (had === undefined) return false;
    if (mode !== "permits") return had.mode === "exclusive" || had.mode === mode;
    return (
      had.mode === "permits" && had.kept >= requested && (slots === undefined || had.slots !== undefined)
    );
  });
}

function partsOf({ resources }: ModelAcquire): readonly ModelPart[] {
  return resources.map(({ name, mode, permits, isNumbered, capacity }) => ({
    name,
    mode,
    requested: permits,
    kept: permits,
    slots: isNumbered ? [] : undefined,
    slotsBelow: isNumbered ? capacity : undefined,
  }));
}

function isNewer(claim: ModelClaim, older: ModelClaim): boolean {
  const isNumbered = claim.number !== undefined && older.number !== undefined;
  if (isNumbered && claim.number !== older.number) return Number(claim.number) > Number(older.number);
  return claim.since > older.since;
}

/** Returns the time at which the hold ends because of its max-hold or a revocation, whichever is earlier. */
function maxHoldEnd(c: ModelClaim): number {
  return Math.min(c.grantedAt + (c.maxHold ?? Infinity), c.revoked?.until ?? Infinity);
}

/** Returns true for a named holder's session, which can be reopened. */
function isNamedHolder(sessionId: string): boolean {
  return sessionId.startsWith("as.");
}

/** Formats a claim the same way for the model and the real machine. */
export function describe(c: {
  readonly id: string;
  readonly state: string;
  readonly fence: number;
  readonly parts: readonly Pick<ModelPart, "kept" | "slots">[];
  readonly reason: string;
}): string {
  if (c.state === "waiting") return `${c.id} waiting`;
  return c.state === "held"
    ? `${c.id} held #${c.fence} x${c.parts.map(({ kept, slots }) => `${kept}[${slots ?? ""}]`).join("+")}`
    : `${c.id} ended ${c.reason}`;
}

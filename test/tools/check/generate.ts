/**
 * Generates valid histories from a seed by simulating a lock service and its clients. The service's clock may
 * run slow. The clients lose responses, retry, disconnect, pause and crash. The generator uses no cluster and
 * shares no code with the checkers.
 */
import type { Acquire, ClaimTarget, History, LeaseInterval, Mode, Operation, Use } from "./history.ts";
import { type Bug, lockDelayMs, type OperationResponse, Service, ttlMs } from "./service.ts";

export interface HistoryRecipe {
  readonly seed: number;
  readonly clients: number;
  /** Clients start no new work after this many operations. */
  readonly operations: number;
  /** If true, all clients contend for one lock. Otherwise they use several locks and semaphores. */
  readonly isOneLock?: boolean;
  /** A bug to seed into the service. The history is invalid if the bug is triggered. */
  readonly bug?: Bug;
}

export function generateHistory(recipe: HistoryRecipe): History {
  return new World(recipe).run();
}

/** Returns a mulberry32 generator: small, fast and good enough for tests. */
export function createRandom(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}

const drift = 0.1;

/** `Omit`, distributed over a union. */
type Without<T, K extends string> = T extends unknown ? Omit<T, K> : never;
type OperationInput = Without<
  Operation,
  "id" | "client" | "sentAt" | "respondedAt" | "revision" | "response"
>;

interface Request {
  operation: Operation;
  isOver: boolean;
  readonly done: (response: OperationResponse | undefined) => void;
}

interface Holding {
  readonly claimId: string;
  readonly requested: ClaimTarget;
  readonly fence: number;
  readonly from: number;
  readonly until: number;
}

/** The client's view of a session. */
interface Session {
  readonly id: string;
  ref: string | undefined;
  leaseUntil: number;
  seen: number | undefined;
  isOver: boolean;
  readonly holdings: Map<string, Holding>;
}

interface Timer {
  readonly at: number;
  readonly order: number;
  readonly run: () => void;
}

class World {
  readonly #random: () => number;
  readonly #recipe: HistoryRecipe;
  readonly #capacities: ReadonlyMap<string, number> = new Map([
    ["pool/a", 2],
    ["pool/b", 3],
  ]);
  readonly #service: Service;
  readonly #operations = new Map<number, Operation>();
  readonly #leaseIntervals: LeaseInterval[] = [];
  readonly #uses: Use[] = [];
  readonly #abandoned: { readonly sessionId: string; readonly at: number }[] = [];
  readonly #marks = new Map<string, { exclusive: number; shared: number; value: number }>();
  readonly #open: { readonly client: string; readonly session: Session }[] = [];
  readonly #refs: string[] = [];
  readonly #claimIds: string[] = [];
  readonly #sequencers: { readonly claimId: string; readonly name: string; readonly fence: number }[] = [];
  readonly #rate: number;
  readonly #outage: { readonly from: number; readonly to: number } | undefined;
  readonly #lossRate: number;
  readonly #timers: Timer[] = [];
  #now = 0;
  #order = 0;
  #lastId = 0;
  #sessions = 0;
  #lastClaim = 0;

  constructor(recipe: HistoryRecipe) {
    this.#recipe = recipe;
    this.#random = createRandom(recipe.seed);
    this.#service = new Service(this.#capacities, recipe.bug);
    this.#rate = 0.94 + 0.06 * this.#random();
    this.#lossRate = 0.25 * this.#random();
    const from = 1_000 + this.#int(20_000);
    this.#outage = this.#chance(0.3) ? { from, to: from + this.#int(9_000) } : undefined;
  }

  run(): History {
    for (let i = 0; i < this.#recipe.clients; i++)
      this.#schedule(this.#int(500), () => this.#begin(`client-${i}`));
    this.#schedule(300, () => this.#tick());
    this.#schedule(this.#int(700), () => this.#observe());
    const end = 400_000;
    for (let next = this.#timers.pop(); next !== undefined && next.at < end; next = this.#timers.pop()) {
      this.#now = next.at;
      next.run();
    }
    for (const { client, session } of this.#open) this.#stopAll(client, session, Infinity);
    const until = this.#now + 1;
    const { from = until, to = until } = this.#outage ?? {};
    return {
      operations: [...this.#operations.values()],
      leaseIntervals: this.#leaseIntervals,
      uses: this.#uses,
      abandoned: this.#abandoned,
      unattended: [],
      healthy: [{ from: 0, to: Math.min(from, until) }, ...(to < until ? [{ from: to, to: until }] : [])],
      capacities: this.#capacities,
      drift,
      lockDelayMs,
    };
  }

  #int(below: number): number {
    return Math.floor(this.#random() * below);
  }

  #chance(share: number): boolean {
    return this.#random() < share;
  }

  #pick<T>(all: readonly T[]): T | undefined {
    return all[this.#int(all.length)];
  }

  get #isClosing(): boolean {
    return this.#lastId >= this.#recipe.operations;
  }

  /**
   * Schedules `run`. Timers are sorted by descending due time, so the next timer to fire is at the end of the
   * array.
   */
  #schedule(delay: number, run: () => void): void {
    const timer = { at: this.#now + delay, order: ++this.#order, run };
    let low = 0;
    let high = this.#timers.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#timers[middle]?.at ?? 0) > timer.at) low = middle + 1;
      else high = middle;
    }
    this.#timers.splice(low, 0, timer);
  }

  get #isDown(): boolean {
    return this.#outage !== undefined && this.#now >= this.#outage.from && this.#now < this.#outage.to;
  }

  get #clusterTime(): number {
    const { from = Infinity, to = Infinity } = this.#outage ?? {};
    const lost = Math.max(0, Math.min(this.#now, to) - from);
    return Math.floor((this.#now - lost) * this.#rate);
  }

  /** Advances cluster time periodically for as long as anything depends on that time. */
  #tick(): void {
    if (!this.#isDown) {
      this.#service.advanceTime(this.#clusterTime);
      this.#notifyWaiters();
    }
    if (!this.#isClosing || !this.#service.isIdle) this.#schedule(200 + this.#int(800), () => this.#tick());
  }

  // ---- requests -------------------------------------------------------------------------------------------

  #send(
    client: string,
    input: OperationInput,
    done: (response: OperationResponse | undefined) => void = () => undefined,
  ): Request {
    const common = {
      id: ++this.#lastId,
      client,
      sentAt: this.#now,
      respondedAt: undefined,
      revision: undefined,
    };
    const operation = { ...input, ...common, response: undefined } as Operation;
    const request: Request = { operation, isOver: false, done };
    this.#operations.set(operation.id, operation);
    this.#try(request, 0);
    return request;
  }

  #try(request: Request, tries: number): void {
    if (request.isOver) return;
    if (tries > 6 || (tries > 0 && this.#chance(0.1))) return this.#giveUp(request);
    if (!this.#chance(this.#lossRate)) this.#schedule(1 + this.#int(40), () => this.#serve(request));
    this.#schedule(350 + this.#int(300), () => this.#try(request, tries + 1));
  }

  /** Abandons a request that got no response. */
  #giveUp(request: Request): void {
    if (request.isOver) return;
    request.isOver = true;
    const { operation } = request;
    if (operation.kind === "acquire") {
      this.#operations.set(operation.id, { ...operation, leftAt: operation.sentAt });
      this.#schedule(this.#int(1_500), () => this.#cancel(operation.claimId));
    }
    request.done(undefined);
  }

  #cancel(claimId: string): void {
    if (this.#isDown || this.#chance(0.3)) return;
    this.#service.cancel(claimId, this.#clusterTime);
    this.#notifyWaiters();
  }

  readonly #waiting = new Set<Request>();

  #serve(request: Request): void {
    if (this.#isDown) return;
    const response = this.#service.handle(request.operation, this.#clusterTime);
    // Either hold the response until the claim stops waiting, or respond now so that the client polls again.
    if (response.kind === "waiting" && request.operation.kind === "acquire" && this.#chance(0.7))
      this.#waiting.add(request);
    else {
      this.#waiting.delete(request);
      this.#respond(request, response);
    }
    this.#notifyWaiters();
  }

  #respond(request: Request, response: OperationResponse): void {
    const { revision } = this.#service;
    if (this.#chance(this.#lossRate)) return;
    this.#schedule(1 + this.#int(40), () => this.#receive(request, { response, revision }));
  }

  #receive(
    request: Request,
    { response, revision }: { readonly response: OperationResponse; readonly revision: number },
  ): void {
    if (request.isOver) return;
    const { operation } = request;
    if (operation.kind === "acquire" && response.kind === "waiting") {
      request.operation = { ...operation, queuedAt: operation.queuedAt ?? this.#now };
      this.#operations.set(operation.id, request.operation);
      return;
    }
    request.isOver = true;
    this.#operations.set(operation.id, {
      ...request.operation,
      respondedAt: this.#now,
      revision,
      response,
    } as Operation);
    request.done(response);
  }

  /** Responds to pending acquires whose claims have stopped waiting. */
  #notifyWaiters(): void {
    for (const request of this.#waiting) {
      const { operation } = request;
      if (operation.kind !== "acquire" || this.#service.isWaiting(operation.claimId)) continue;
      this.#waiting.delete(request);
      if (!request.isOver) this.#respond(request, this.#service.handle(operation, this.#clusterTime));
    }
  }

  // ---- client behavior ------------------------------------------------------------------------------------

  #begin(client: string): void {
    if (this.#isClosing) return;
    const session: Session = {
      id: `session-${++this.#sessions}`,
      ref: undefined,
      leaseUntil: Infinity,
      seen: undefined,
      isOver: false,
      holdings: new Map(),
    };
    const sentAt = this.#now;
    this.#send(client, { kind: "open", sessionId: session.id, ttlMs }, (response) => {
      if (response?.kind !== "live") {
        if (response === undefined) this.#abandoned.push({ sessionId: session.id, at: this.#now });
        this.#schedule(this.#int(500), () => this.#begin(client));
        return;
      }
      session.ref = response.sessionRef;
      this.#refs.push(response.sessionRef);
      session.leaseUntil = sentAt + response.leaseMs;
      this.#open.push({ client, session });
      this.#watchLease(client, session);
      this.#schedule(1_500 + this.#int(500), () => this.#renew(client, session));
      for (let i = 0; i < 1 + this.#int(2); i++)
        this.#schedule(this.#int(300), () => this.#work(client, session));
    });
  }

  /** A lease that has lapsed cannot be renewed, so the client opens a new session. */
  #watchLease(client: string, session: Session): void {
    if (session.isOver) return;
    if (this.#now < session.leaseUntil) {
      this.#schedule(session.leaseUntil - this.#now, () => this.#watchLease(client, session));
      return;
    }
    this.#abandonSession(client, session);
  }

  #abandonSession(client: string, session: Session): void {
    if (session.isOver) return;
    session.isOver = true;
    this.#stopAll(client, session, this.#now);
    this.#abandoned.push({ sessionId: session.id, at: this.#now });
    this.#schedule(this.#int(2_000), () => this.#begin(client));
  }

  #stopAll(client: string, session: Session, to: number): void {
    for (const { claimId } of session.holdings.values()) this.#stop(client, session, { claimId, to });
  }

  #stop(
    client: string,
    session: Session,
    { claimId, to }: { readonly claimId: string; readonly to: number },
  ): void {
    const holding = session.holdings.get(claimId);
    if (holding === undefined) return;
    session.holdings.delete(claimId);
    const { requested, fence, from, until } = holding;
    const end = Math.min(to, until, session.leaseUntil);
    this.#leaseIntervals.push({
      client,
      sessionId: session.id,
      claimId,
      requested,
      fence,
      from,
      to: Math.max(from, end),
    });
  }

  #renew(client: string, session: Session): void {
    if (session.isOver) return;
    // The client crashes and stops renewing.
    if (this.#chance(0.08) || this.#isClosing) return this.#crash(client, session);
    const sentAt = this.#now;
    const { seen } = session;
    const input = {
      kind: "keepalive",
      sessionId: session.id,
      seen: this.#chance(0.7) ? seen : undefined,
    } as const;
    this.#send(client, input, (response) => {
      if (session.isOver) return;
      if (response?.kind === "gone") return this.#abandonSession(client, session);
      if (response?.kind === "renewed") {
        if (this.#now >= session.leaseUntil) return this.#abandonSession(client, session);
        for (const { claimId } of response.ended) this.#stop(client, session, { claimId, to: this.#now });
        session.leaseUntil = Math.max(session.leaseUntil, sentAt + response.leaseMs);
        session.seen = [...this.#operations.values()].findLast(
          (one) => one.kind === "keepalive" && one.sessionId === session.id && one.revision !== undefined,
        )?.revision;
      }
      this.#schedule(1_000 + this.#int(1_000), () => this.#renew(client, session));
    });
  }

  /** Either abandons the session, or pauses the client until after the session has expired. */
  #crash(client: string, session: Session): void {
    if (this.#isClosing || this.#chance(0.5)) return this.#abandonSession(client, session);
    session.isOver = true;
    const held = [...session.holdings.keys()];
    this.#stopAll(client, session, this.#now);
    this.#schedule(5_500 + this.#int(3_000), () => {
      this.#send(client, { kind: "keepalive", sessionId: session.id, seen: undefined });
      for (const claimId of held) this.#send(client, { kind: "release", sessionId: session.id, claimId });
      this.#begin(client);
    });
  }

  #work(client: string, session: Session): void {
    if (session.isOver || this.#isClosing) return;
    const requested = this.#randomTarget();
    const claimId = `claim-${++this.#lastClaim}`;
    this.#claimIds.push(claimId);
    const waitMs = this.#chance(0.4) ? 0 : this.#int(6_000);
    const maxHoldMs = this.#chance(0.2) ? 500 + this.#int(1_500) : undefined;
    const input = {
      kind: "acquire",
      sessionId: session.id,
      claimId,
      requested,
      capacity: this.#chance(0.5) ? this.#capacities.get(requested.name) : undefined,
      waitMs,
      maxHoldMs,
      owner: undefined,
      queuedAt: undefined,
      leftAt: undefined,
    } as const;
    const sentAt = this.#now;
    const request = this.#send(client, input, (response) => {
      if (response?.kind === "held") {
        const until = sentAt + (maxHoldMs ?? Infinity);
        this.#hold(client, session, { claimId, requested, fence: response.fence, from: this.#now, until });
        return;
      }
      // The outcome is unknown. The client may or may not release the claim.
      if (response === undefined && this.#chance(0.5) && !session.isOver)
        this.#release(client, session, claimId);
      else this.#pause(client, session);
    });
    if (waitMs > 0 && this.#chance(0.1)) this.#schedule(this.#int(3_000), () => this.#giveUp(request));
  }

  #pause(client: string, session: Session): void {
    this.#schedule(this.#int(1_200), () => this.#work(client, session));
  }

  #randomTarget(): ClaimTarget {
    const names = ["a", "b"].slice(0, this.#recipe.clients > 4 ? 2 : 1);
    const isOneLock = this.#recipe.isOneLock === true;
    const name = isOneLock ? "a" : (this.#pick(names) ?? "a");
    if (!isOneLock && this.#chance(0.4)) {
      const pool = `pool/${name}`;
      return { name: pool, mode: "permits", permits: 1 + this.#int(this.#capacities.get(pool) ?? 1) };
    }
    const mode: Mode = !isOneLock && this.#chance(0.35) ? "shared" : "exclusive";
    return { name: `lock/${name}`, mode, permits: 1 };
  }

  #hold(client: string, session: Session, holding: Holding): void {
    if (session.isOver) return;
    session.holdings.set(holding.claimId, holding);
    const { claimId, requested } = holding;
    const holdMs = this.#int(1_500);
    // A paused client may access the resource after its lease has lapsed. Fencing must handle that.
    this.#schedule(this.#int(holdMs + 1), () => this.#use(client, holding));
    if (this.#chance(0.2)) this.#schedule(this.#int(9_000), () => this.#use(client, holding));
    this.#sequencers.push({ claimId, name: requested.name, fence: holding.fence });
    if (requested.permits > 1 && this.#chance(0.5)) {
      const input = { kind: "shrink", sessionId: session.id, claimId, permits: 1 } as const;
      this.#schedule(this.#int(holdMs + 1), () => {
        if (!session.isOver) this.#send(client, input);
      });
    }
    // Some clients never release, and let the hold end through session expiry or `maxHoldMs`.
    if (this.#chance(0.1)) this.#pause(client, session);
    else this.#schedule(holdMs, () => this.#release(client, session, claimId));
  }

  #release(client: string, session: Session, claimId: string): void {
    if (session.isOver) return;
    this.#stop(client, session, { claimId, to: this.#now });
    if (this.#chance(0.06)) return this.#close(client, session);
    this.#send(client, { kind: "release", sessionId: session.id, claimId }, () =>
      this.#pause(client, session),
    );
  }

  #close(client: string, session: Session): void {
    session.isOver = true;
    this.#stopAll(client, session, this.#now);
    this.#send(client, { kind: "close", sessionId: session.id });
    this.#schedule(this.#int(1_000), () => this.#begin(client));
  }

  /** Checks the fencing token and accesses the resource atomically (Guarantees §6). */
  #use(client: string, { requested, fence }: Holding): void {
    if (requested.mode === "permits") return;
    const { name, mode } = requested;
    const marks = this.#marks.get(name) ?? { exclusive: 0, shared: 0, value: 0 };
    this.#marks.set(name, marks);
    const isExclusive = mode === "exclusive";
    const accepted = fence >= (isExclusive ? Math.max(marks.exclusive, marks.shared) : marks.exclusive);
    const read = marks.value;
    const wrote = read + 1;
    this.#uses.push({ client, name, mode, fence, at: this.#now, accepted, read, wrote });
    if (!accepted) return;
    if (isExclusive) Object.assign(marks, { exclusive: fence, value: wrote });
    else marks.shared = Math.max(marks.shared, fence);
  }

  /** Issues random reads, operator kills and retries. */
  #observe(): void {
    if (this.#isClosing) return;
    const names = ["lock/a", "pool/a", "lock/b", "pool/b"];
    const claimId = this.#pick(this.#claimIds);
    const sequencer = this.#pick(this.#sequencers);
    const ref = this.#pick(this.#refs);
    const roll = this.#random();
    if (roll < 0.5) this.#send("observer", { kind: "look-name", name: this.#pick(names) ?? "lock/a" });
    else if (roll < 0.75 && claimId !== undefined) this.#send("observer", { kind: "look-claim", claimId });
    else if (roll < 0.9 && sequencer !== undefined) this.#send("observer", { kind: "check", ...sequencer });
    else if (roll < 0.93 && ref !== undefined) this.#send("operator", { kind: "kill", sessionRef: ref });
    else this.#resendAcquire();
    this.#schedule(this.#int(1_000), () => this.#observe());
  }

  /** Resends a completed acquire, which must return the same claim. */
  #resendAcquire(): void {
    const completed = [...this.#operations.values()].filter(
      (one): one is Acquire => one.kind === "acquire" && one.response !== undefined,
    );
    const again = this.#pick(completed);
    if (again === undefined) return;
    const {
      id: _id,
      sentAt: _sentAt,
      respondedAt: _answeredAt,
      revision: _revision,
      response: _answer,
      ...input
    } = again;
    this.#send(again.client, { ...input, queuedAt: undefined, leftAt: undefined });
  }
}

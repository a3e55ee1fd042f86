/**
 * A step of a simulated pipeline. Each step is a process on its own machine. The step acquires resources as
 * the pipeline's named holder, does its work, and leaves the resources held. It releases only the permits
 * that it acquired for itself. It may give up or crash while it is waiting.
 */
import type { Prng } from "../../../src/base/prng.ts";
import { isUndecided, revisionOf } from "../check/responses.ts";
import { ClientHttp, post } from "./client-http.ts";
import type { HttpRequestSent, SimHttpResponse, SimMember } from "./member.ts";
import type { NamedHolderModel, StepHold, StepResource } from "./named-holder-model.ts";
import type { SimNetwork } from "./network.ts";
import { ClientProcess, type Routine, until } from "./process.ts";
import { type Recorder, Violation } from "./recorder.ts";
import type { Scheduler } from "./scheduler.ts";

export interface StepOptions {
  /** The pipeline's name. */
  readonly name: string;
  readonly sessionId: string;
  readonly random: Prng;
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly recorder: Recorder;
  readonly members: readonly SimMember[];
  /** Locks and semaphores that only pipelines use. */
  readonly lines: readonly string[];
  readonly pools: readonly string[];
  readonly capacity: number;
  readonly ttlMs: number;
  readonly strays: number;
  readonly known: NamedHolderModel;
}

/** Events that a step reports to its pipeline. */
export interface StepEvents {
  opened(sessionRef: string): void;
  begins(hold: StepHold, revision: number): void;
  died(): void;
}

interface StepRequest {
  /** The fields of the acquire request. */
  readonly fields: object;
  /** The owner ID, if the step requests permits for itself. */
  readonly run?: string;
}

interface ClaimBody {
  readonly claimId: string;
  readonly fence: number;
  readonly owner?: string;
  readonly maxHoldLeftMs?: number;
  readonly resources: readonly {
    readonly lock?: string;
    readonly mode?: "exclusive" | "shared";
    readonly semaphore?: string;
    readonly permits?: number;
    readonly slots?: readonly number[];
  }[];
}

interface KeepAliveBody {
  readonly ended: readonly { readonly claimId: string; readonly names: readonly string[] }[];
  readonly revokes: readonly { readonly claimId: string; readonly leftMs: number }[];
}

const attemptMs = 1_500;

export class PipelineStep {
  readonly process: ClientProcess;
  readonly #o: StepOptions;
  readonly #http: ClientHttp;
  readonly #events: StepEvents;
  readonly #number: number;
  readonly #path: string;
  #leaseUntilMs = 0;
  #renewAtMs = 0;
  #holds: readonly StepHold[] = [];
  #claims = 0;
  /** The ID of the waiting claim. */
  #waitsFor: string | undefined;

  /** `number` is the step's zero-based index. */
  constructor(options: StepOptions, number: number, clockRate: number, events: StepEvents) {
    this.#o = options;
    this.#number = number;
    this.#events = events;
    this.#path = `/v1/sessions/${options.sessionId}`;
    this.process = new ClientProcess(options.scheduler, { clock: clockRate, wall: clockRate });
    this.#http = new ClientHttp({ ...options, process: this.process });
  }

  // ---- lease validity -------------------------------------------------------------------------------------

  get isTrusted(): boolean {
    return this.#now() < this.#leaseUntilMs;
  }

  /** The holds that the step currently considers valid. */
  get holds(): readonly StepHold[] {
    return this.isTrusted ? this.#holds.filter(({ untilMs }) => this.#now() < untilMs) : [];
  }

  #now(): number {
    return this.process.sample().monotonicMs;
  }

  /** Invalidates the lease and drops all holds. */
  forget(): void {
    this.#leaseUntilMs = 0;
    this.#holds = [];
  }

  handleDeath(member: SimMember): void {
    this.#http.handleDeath(member);
  }

  /** Crashes the step's process. */
  #die(): void {
    this.#o.recorder.count("a step died while it waited");
    this.#waitsFor = undefined;
    this.forget();
    this.#http.crash();
    this.process.crash();
    this.#events.died();
  }

  // ---- requests -------------------------------------------------------------------------------------------

  *#sendWithRetry(sent: HttpRequestSent): Routine<SimHttpResponse> {
    for (;;) {
      const response = yield* until(this.#http.attempt(sent, attemptMs));
      if (response !== undefined && !isUndecided(response)) return response;
      yield* this.process.sleep(response?.status === 307 ? 1 : 20 + this.#o.random.next() * 200);
    }
  }

  #get(target: string): HttpRequestSent {
    return { method: "GET", target, headers: { "holdfast-session": this.#o.sessionId }, body: undefined };
  }

  /** Opens or joins the named holder's session. Returns false if the session is currently unusable. */
  *#open(): Routine<boolean> {
    const { random, sessionId, name } = this.#o;
    const ttlMs = this.#o.ttlMs * random.pick([1, 1, 1, 1.25]);
    const sentAtMs = this.#now();
    const opened = yield* this.#sendWithRetry(post("/v1/sessions", { sessionId, ttlMs }));
    if (opened.status === 410) yield* this.#handleSessionEnd(opened);
    // The response may also be 409 until all members support named holders.
    if (opened.status !== 200 && opened.status !== 201) return false;
    if (Number(opened.body["ttlMs"]) < ttlMs)
      throw new Violation(
        "names-ttl",
        `${name} requested a TTL of ${ttlMs} ms but got ${opened.body["ttlMs"]} ms`,
      );
    this.#events.opened(String(opened.body["sessionRef"]));
    this.#noteLease(opened, sentAtMs);
    return true;
  }

  #noteLease({ body }: SimHttpResponse, sentAtMs: number): void {
    // Holds that were acquired under a lapsed lease are not resumed.
    if (!this.isTrusted) this.forget();
    const leaseMs = Number(body["leaseMs"]);
    this.#leaseUntilMs = Math.max(this.#leaseUntilMs, sentAtMs + leaseMs);
    this.#renewAtMs = sentAtMs + leaseMs / 3;
  }

  *#renew(): Routine {
    if (this.#now() < this.#renewAtMs) return;
    const sentAtMs = this.#now();
    const response = yield* this.#sendWithRetry(post(`${this.#path}:keepalive`, {}));
    if (response.status !== 200) return this.forget();
    this.#noteLease(response, sentAtMs);
    this.#noteEnds(response, sentAtMs);
  }

  /** Moves the deadline earlier for each hold that has ended or is being revoked. */
  #noteEnds({ body }: SimHttpResponse, sentAtMs: number): void {
    const { ended, revokes } = body as unknown as KeepAliveBody;
    const ends = new Map(ended.map(({ claimId }) => [claimId, -Infinity]));
    for (const { claimId, leftMs } of revokes) ends.set(claimId, sentAtMs + leftMs);
    this.#holds = this.#holds.map((hold) => {
      const untilMs = Math.min(hold.untilMs, ends.get(hold.claimId) ?? Infinity);
      return untilMs === hold.untilMs ? hold : { ...hold, untilMs };
    });
  }

  /**
   * Handles the loss of the whole session. The step that notices the loss closes the session. This makes the
   * holder name reusable.
   */
  *#handleSessionEnd(response: SimHttpResponse): Routine {
    const { createdAt } = response.body["ended"] as { readonly createdAt: string };
    this.forget();
    this.#o.known.ended(revisionOf(response) ?? 0);
    this.#o.recorder.count("a step learned of an end");
    yield* this.#sendWithRetry({ method: "DELETE", target: this.#path, headers: {}, body: { createdAt } });
  }

  /** Acknowledges a lost hold. The server keeps reporting the loss until it is acknowledged. */
  *#acknowledge(): Routine {
    this.#o.recorder.count("a step learned of a loss");
    const sentAtMs = this.#now();
    const response = yield* this.#sendWithRetry(post(`${this.#path}:keepalive`, {}));
    // The session has ended in the meantime, which the next response will report.
    if (response.status !== 200) return;
    const { body } = response;
    const { ended } = body as unknown as KeepAliveBody;
    this.#noteEnds(response, sentAtMs);
    this.#o.known.lost(
      ended.flatMap(({ names }) => names),
      revisionOf(response) ?? 0,
    );
    yield* this.#sendWithRetry(post(`${this.#path}:keepalive`, { seen: body["revision"] }));
  }

  /** Closes the named holder's session, which releases everything. Called by the last step. */
  *closeName(): Routine {
    const found = yield* this.#sendWithRetry(this.#get(this.#path));
    const { createdAt } = (found.body["ended"] ?? found.body) as { readonly createdAt?: string };
    this.#o.known.ended(revisionOf(found) ?? 0);
    if (createdAt !== undefined)
      yield* this.#sendWithRetry({ method: "DELETE", target: this.#path, headers: {}, body: { createdAt } });
  }

  /** Acts as an operator and revokes the current hold on a random resource. */
  *revokeOther(): Routine {
    const { random, lines, pools, recorder } = this.#o;
    const target = random.chance(0.7)
      ? `/v1/locks/${random.pick(lines)}`
      : `/v1/semaphores/${random.pick(pools)}`;
    const { body } = yield* this.#sendWithRetry({ method: "GET", target, headers: {}, body: undefined });
    const [holder] = (body["holders"] ?? []) as readonly { readonly claimId: string }[];
    if (holder === undefined) return;
    const revocation = { reason: "hotfix", inMs: random.pick([0, 500, 2_000]) };
    const { status } = yield* this.#sendWithRetry(post(`/v1/claims/${holder.claimId}:revoke`, revocation));
    if (status === 200) recorder.count("revoked");
  }

  // ---- work -----------------------------------------------------------------------------------------------

  *work(): Routine {
    const { random, recorder, name } = this.#o;
    if (!(yield* this.#open())) return;
    const run = `${name}-${this.#number}-${this.#claims}`;
    const spec = this.#randomRequest(run);
    const hold = yield* this.#acquire(spec);
    if (hold === undefined) return;
    yield* this.#holdForAWhile();
    // Acquires a lock while still holding the permits.
    if (hold.isOwn && random.chance(0.3)) {
      const inner = yield* this.#acquire({ fields: { ...this.#randomLockRequest(), owner: run } });
      if (inner !== undefined) yield* this.#holdForAWhile();
    }
    this.#holds = [];
    recorder.count("a step worked");
    if (!hold.isOwn) return;
    recorder.count("a step gave its own permits back");
    yield* this.#release(hold.claimId);
  }

  /** Works for a random time, sometimes longer than a lease. */
  *#holdForAWhile(): Routine {
    const { random, ttlMs } = this.#o;
    const leaveAtMs = this.#now() + random.next() * random.pick([10, 10, 500, 3_000, 3 * ttlMs]);
    while (this.#now() < leaveAtMs) {
      yield* this.process.sleep(Math.min(200, leaveAtMs - this.#now()));
      yield* this.#renew();
    }
  }

  *#release(claimId: string): Routine {
    const { sessionId } = this.#o;
    yield* this.#sendWithRetry({
      method: "DELETE",
      target: `/v1/claims/${claimId}`,
      headers: {},
      body: { sessionId },
    });
  }

  #randomRequest(run: string): StepRequest {
    const { random, name, lines, pools, capacity } = this.#o;
    const kind = random.next();
    if (kind < 0.5) return { fields: { ...this.#randomLockRequest(), owner: name } };
    if (kind < 0.6) {
      const skipped = random.pick(lines);
      const resources = lines.filter((line) => line !== skipped).map((lock) => ({ lock }));
      return { fields: { resources, owner: name } };
    }
    const permits = { semaphore: random.pick(pools), capacity, slots: true };
    return kind < 0.75 ? { fields: permits } : { fields: { ...permits, owner: run }, run };
  }

  /** Usually picks the lock for this step's stage of the pipeline. */
  #randomLockRequest(): object {
    const { random, lines } = this.#o;
    const own = lines[this.#number % lines.length] ?? "";
    return {
      lock: random.chance(0.6) ? own : random.pick(lines),
      ...(random.chance(0.15) && { mode: "shared" }),
      ...(random.chance(0.5) && { latest: random.pick(["web", "api"]) }),
    };
  }

  /** Returns the hold, or undefined if the acquire was rejected or abandoned. */
  *#acquire(spec: StepRequest): Routine<StepHold | undefined> {
    const { random, name, sessionId, known } = this.#o;
    const claimId = `${name}-${this.#number}-${++this.#claims}`;
    const waitMs = random.pick([0, 3_000, 3_000]);
    const request = post("/v1/claims", {
      sessionId,
      claimId,
      ...spec.fields,
      onDisconnect: "cancel",
      ...(random.chance(0.3) && { maxHoldMs: random.between(100, 4_000) }),
      ...(waitMs > 0 && { waitMs, pollMs: random.pick([0, 300]) }),
      // Simulates a client that rejoins the queue after losing its position.
      ...(random.chance(0.3) && { latestSince: known.overUpTo }),
    });
    if (waitMs > 0 && random.chance(0.1)) {
      this.#waitsFor = claimId;
      this.process.after(random.next() * 1_500, () => this.#waitsFor === claimId && this.#die());
    }
    const waited = yield* this.#wait(claimId, request);
    this.#waitsFor = undefined;
    if (waited === undefined) {
      this.#o.recorder.count("a step gave its wait up");
      // Do not release the grant, because other steps may already be using it. A waiting claim ends once
      // polling stops.
      if (spec.run !== undefined) yield* this.#release(claimId);
      return undefined;
    }
    const { response, sentAtMs } = waited;
    if (response.body["code"] === "claim-lost") yield* this.#acknowledge();
    const claim = (response.body["claim"] ?? response.body) as unknown as ClaimBody;
    const isReferred = response.body["code"] === "already-held";
    if (!isReferred && (response.status !== 200 || response.body["state"] !== "held")) return undefined;
    const hold = this.#holdOf(claim, sentAtMs, spec);
    this.#holds = [...this.#holds, hold];
    this.#events.begins(hold, revisionOf(response) ?? 0);
    return hold;
  }

  /** Polls until the claim stops waiting. Returns undefined if the step gives up. */
  *#wait(
    claimId: string,
    request: HttpRequestSent,
  ): Routine<{ readonly response: SimHttpResponse; readonly sentAtMs: number } | undefined> {
    const { random, recorder } = this.#o;
    const giveUpAtMs = this.#now() + (random.chance(0.1) ? random.next() * 2_000 : Infinity);
    let sentAtMs = this.#now();
    let response = yield* this.#sendWithRetry(request);
    const hasWaited = response.status === 202;
    while (response.status === 202) {
      yield* this.#renew();
      if (this.#now() > giveUpAtMs) return undefined;
      yield* this.process.sleep(random.pick([1, 100]));
      sentAtMs = this.#now();
      const poll = this.#get(`/v1/claims/${claimId}?pollMs=${random.pick([0, 300])}`);
      response = yield* this.#sendWithRetry(random.chance(0.5) ? request : poll);
    }
    if (hasWaited && response.body["code"] === "already-held")
      recorder.count("a wait was served by another step");
    return { response, sentAtMs };
  }

  #holdOf(claim: ClaimBody, sentAtMs: number, { run }: StepRequest): StepHold {
    const { claimId, fence, owner, maxHoldLeftMs = Infinity } = claim;
    const resources = claim.resources.map(
      ({ lock = "", mode = "exclusive", semaphore, permits = 1, slots = [] }): StepResource =>
        semaphore === undefined
          ? { name: lock, mode, permits: 1, slots }
          : { name: semaphore, mode: "permits", permits, slots },
    );
    const isOwn = owner !== undefined && resources.every(({ mode }) => mode === "permits");
    if (isOwn && owner !== run)
      throw new Violation(
        "names-apart",
        `${claimId} belongs to ${owner}, but another step was referred to it`,
      );
    return { claimId, fence, resources, untilMs: sentAtMs + maxHoldLeftMs, isOwn };
  }
}

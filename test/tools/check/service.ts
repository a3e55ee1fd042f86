/**
 * The model service behind generated histories: the real lock machine, with its outcomes converted to history
 * responses. Each seeded bug misuses the machine or falsifies a response, so no locking logic is duplicated
 * here.
 */
import type { ResourceRequest } from "../../../src/core/locks/commands.ts";
import type { Outcome } from "../../../src/core/locks/outcomes.ts";
import type { Claim, Session } from "../../../src/core/locks/records.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";
import type {
  Acquire,
  GetResourceOperation,
  ObservedClaim,
  Operation,
  SessionEndedResult,
} from "./history.ts";

export type Bug =
  | "readers do not exclude writers"
  | "lock-delay is skipped"
  | "waiters are granted in LIFO order"
  | "sessions expire after half their TTL"
  | "sessions never expire"
  | "one permit too many"
  | "shared holds are not released"
  | "readers share a fencing token"
  | "ended claims are forgotten"
  | "ended sessions are granted locks"
  | "every other try-lock is rejected";

export type OperationResponse = NonNullable<Operation["response"]>;

export const ttlMs = 6_000;
export const lockDelayMs = 800;
const marginMs = 600;
/** The ID of a session that belongs to no client. */
const ghost = "ghost";

export class Service {
  readonly #machine = new TestMachine({
    electionTimeoutMaxMs: 500,
    rememberedClaimsPerSession: 1_000_000,
    sweepBudget: 1_000_000,
  });
  readonly #capacities: ReadonlyMap<string, number>;
  readonly #bug: Bug | undefined;
  /** Claims that a response has reported as held. */
  readonly #reported = new Set<string>();
  /** Maps a client's claim ID to its ID in the machine, for claims that a bug has resubmitted. */
  readonly #resubmitted = new Map<string, string>();

  constructor(capacities: ReadonlyMap<string, number>, bug: Bug | undefined) {
    this.#capacities = capacities;
    this.#bug = bug;
    this.#machine.checksEach = false;
    const surplus = bug === "one permit too many" ? 1 : 0;
    for (const [name, capacity] of capacities) this.#machine.semaphore(name, capacity + surplus);
    if (bug === "ended sessions are granted locks") this.#machine.open(ghost, { ttlMs: 1_000 * ttlMs });
  }

  get revision(): number {
    return this.#machine.state.revision;
  }

  get isIdle(): boolean {
    return this.#machine.state.heldCount + this.#machine.state.waitingCount === 0;
  }

  isWaiting(claimId: string): boolean {
    return this.#claim(claimId)?.state === "waiting";
  }

  /** Advances cluster time. */
  advanceTime(now: number): void {
    this.#machine.time = now;
    this.#machine.do({ kind: "advance-time" });
  }

  /** Handles a client disconnect: cancels the claim unless it was reported as held. */
  cancel(claimId: string, now: number): void {
    this.#machine.time = now;
    const claim = this.#claim(claimId);
    if (claim !== undefined && !this.#reported.has(claimId))
      this.#machine.cancel(claim.id, claim.grant?.fence);
  }

  handle(operation: Operation, now: number): OperationResponse {
    const machine = this.#machine;
    machine.time = now;
    switch (operation.kind) {
      case "open":
        return this.#toResponse(machine.open(operation.sessionId, this.#terms));
      case "keepalive":
        return this.#toResponse(machine.keepAlive(operation.sessionId, operation.seen));
      case "close":
        this.#transferWaiters(machine.state.sessions.get(operation.sessionId));
        return this.#toResponse(machine.close(operation.sessionId));
      case "kill": {
        const { sessionRef } = operation;
        this.#transferWaiters(machine.state.sessionsByRef.get(sessionRef));
        return this.#toResponse(machine.do({ kind: "kill-session", sessionRef, note: "" }));
      }
      case "acquire":
        return this.#acquire(operation);
      case "release": {
        const claim = this.#claim(operation.claimId);
        const isReader = claim?.state === "held" && claim.requested.some(isShared);
        if (isReader && this.#bug === "shared holds are not released")
          return { kind: "ended", reason: "released", claimRevision: this.revision };
        const outcome = machine.release(operation.sessionId, this.#idOf(operation.claimId));
        if (outcome.kind !== "released" && outcome.kind !== "claim-lost") return this.#toResponse(outcome);
        const { end, revision: claimRevision } = outcome.claim;
        const fields = { reason: end?.reason ?? "", claimRevision };
        return outcome.kind === "released" ? { kind: "ended", ...fields } : { kind: "lost", ...fields };
      }
      case "shrink":
        return this.#toResponse(
          machine.shrink(operation.sessionId, this.#idOf(operation.claimId), operation.permits),
        );
      case "look-claim": {
        const claim = this.#claim(operation.claimId);
        return claim === undefined ? { kind: "denied", code: "not-found" } : this.#observe(claim);
      }
      case "look-name":
        return this.#getResource(operation.name);
      case "check": {
        const claim = this.#claim(operation.claimId);
        const isCurrent = claim?.state === "held" && this.#fence(claim) === operation.fence;
        return { kind: "checked", status: isCurrent ? "current" : "released" };
      }
    }
  }

  get #terms(): { readonly ttlMs: number; readonly lockDelayMs: number } {
    const long = this.#bug === "sessions never expire" ? 1_000 * ttlMs : ttlMs;
    return {
      ttlMs: this.#bug === "sessions expire after half their TTL" ? ttlMs / 2 : long,
      lockDelayMs: this.#bug === "lock-delay is skipped" ? 0 : lockDelayMs,
    };
  }

  #idOf(claimId: string): string {
    return this.#resubmitted.get(claimId) ?? claimId;
  }

  #claim(claimId: string): Claim | undefined {
    return this.#machine.state.claims.get(this.#idOf(claimId));
  }

  #acquire({ sessionId, claimId, requested, waitMs, maxHoldMs }: Acquire): OperationResponse {
    const { name, mode, permits } = requested;
    const isSeparateLock = mode === "shared" && this.#bug === "readers do not exclude writers";
    const wanted: ResourceRequest =
      mode === "permits"
        ? { kind: "semaphore", name, permits, capacity: undefined }
        : { kind: "lock", name: isSeparateLock ? `${name} for readers` : name, mode };
    const isRejected = this.#bug === "every other try-lock is rejected" && this.revision % 2 === 0;
    if (waitMs === 0 && isRejected) return { kind: "refused", code: "locked", reason: "held", blockedBy: [] };
    if (this.#bug === "ended claims are forgotten" && this.#claim(claimId)?.state === "ended")
      this.#resubmitted.set(claimId, `${this.#idOf(claimId)}'`);
    const terms = { resources: [wanted], waitMs, ...(maxHoldMs && { maxHoldMs }) };
    const response = this.#toResponse(this.#machine.acquire(sessionId, this.#idOf(claimId), terms));
    if (this.#bug === "waiters are granted in LIFO order" && response.kind === "waiting") {
      const queue = Array.from(this.#machine.state.resources.get(wanted.name)?.queue ?? []);
      for (const other of queue)
        if (clientClaimIdOf(other) !== claimId) this.#resubmit(other, other.session.id);
    }
    return response;
  }

  /** Moves a waiting claim to the back of its queue, or to another session. */
  #resubmit(
    { id, session, requested, waitDeadline = 0, terms: { maxHoldMs } }: Claim,
    sessionId: string,
  ): void {
    const waitMs = waitDeadline - this.#machine.time;
    this.#machine.release(session.id, id);
    this.#machine.acquire(sessionId, `${id}'`, {
      resources: requested,
      waitMs,
      ...(maxHoldMs && { maxHoldMs }),
    });
    this.#resubmitted.set(clientClaimIdOf({ id }), `${id}'`);
  }

  #transferWaiters(dying: Session | undefined): void {
    if (this.#bug !== "ended sessions are granted locks") return;
    for (const claim of dying?.claims.busy() ?? [])
      if (claim.state === "waiting") this.#resubmit(claim, ghost);
  }

  #fence({ requested, grant }: Pick<Claim, "requested" | "grant">): number | undefined {
    const isDuplicate = this.#bug === "readers share a fencing token" && requested.some(isShared);
    return grant === undefined ? undefined : grant.fence - (isDuplicate ? 1 : 0);
  }

  #observe(claim: Claim): ObservedClaim {
    const { state, revision: claimRevision, end } = claim;
    const fence = this.#fence(claim);
    if (state === "waiting") return { kind: "waiting" };
    if (state === "ended") return { kind: "ended", reason: end?.reason ?? "", fence, claimRevision };
    return { kind: "held", claimRevision, ...this.#held(claim) };
  }

  #held(claim: Claim): { readonly fence: number; readonly permits: number } {
    const [claimed] = claim.resources;
    this.#reported.add(clientClaimIdOf(claim));
    return { fence: this.#fence(claim) ?? 0, permits: claimed?.mode === "permits" ? claimed.kept : 1 };
  }

  #getResource(name: string): NonNullable<GetResourceOperation["response"]> {
    const { holders = [], queue = [], barriers } = this.#machine.state.resources.get(name) ?? {};
    const held = [...holders];
    return {
      kind: "shown",
      state: held.length > 0 ? "held" : (barriers?.size ?? 0) > 0 ? "delayed" : "free",
      holders: held.map((claim) => ({ claimId: clientClaimIdOf(claim), ...this.#held(claim) })),
      queue: [...queue].map(clientClaimIdOf),
      capacity: this.#capacities.get(name),
    };
  }

  #toResponse(outcome: Outcome): OperationResponse {
    switch (outcome.kind) {
      case "session":
        return { kind: "live", sessionRef: outcome.session.ref, ttlMs, leaseMs: ttlMs - marginMs };
      case "session-closed":
        return { kind: "closed", endRevision: outcome.session.end?.revision ?? 0 };
      case "session-killed":
        return { kind: "killed", endRevision: outcome.session.end?.revision ?? 0 };
      case "session-ended":
        return sessionEndedResult(outcome.session);
      case "session-unknown":
        return sessionEndedResult(undefined);
      case "keep-alive": {
        const [item] = outcome.items;
        if (item === undefined || item.kind === "seen-ahead") return { kind: "denied", code: "invalid" };
        if (item.kind !== "renewed") return this.#toResponse(item);
        const ended = item.unseenEnds.map((claim) => ({
          claimId: clientClaimIdOf(claim),
          reason: claim.end?.reason ?? "",
          revision: claim.revision,
        }));
        return { kind: "renewed", ttlMs, leaseMs: ttlMs - marginMs, ended };
      }
      case "claim": {
        const { end } = outcome.claim;
        if (end === undefined) return this.#observe(outcome.claim);
        return {
          kind: "refused",
          code: end.reason === "wait-timeout" ? "wait-timeout" : "locked",
          reason: end.rejection?.reason ?? "",
          blockedBy: end.rejection?.blockedBy.map(({ claimId }) => clientClaimIdOf({ id: claimId })) ?? [],
        };
      }
      case "shrunk":
        return this.#observe(outcome.claim);
      case "claim-unknown":
        return { kind: "denied", code: "not-found" };
      case "not-shrinkable":
        return { kind: "denied", code: "invalid" };
      default:
        return { kind: "denied", code: outcome.kind };
    }
  }
}

/** Returns the client's ID for a claim. The machine's ID has one apostrophe appended per resubmission. */
function clientClaimIdOf({ id }: Pick<Claim, "id">): string {
  return id.replace(/'+$/, "");
}

function isShared(wanted: ResourceRequest): boolean {
  return wanted.kind === "lock" && wanted.mode === "shared";
}

function sessionEndedResult(session: Session | undefined): SessionEndedResult {
  return { kind: "gone", reason: session?.end?.reason ?? "unknown", endRevision: session?.end?.revision };
}

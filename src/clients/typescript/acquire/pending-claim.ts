/**
 * Sends one claim and tracks it until it is granted or denied, or its session ends. `acquire.ts` decides
 * whether to retry.
 */
import type { EndedClaimView, HeldClaimView, WaitingClaimView } from "../../../api/types.ts";
import type { ClaimFields } from "../protocol/claims.ts";
import type { ClientSession } from "../session/session.ts";
import { sleep, within } from "../transport/abort.ts";
import type { LockLostError } from "../values/errors.ts";
import { omitUndefined } from "../values/omit-undefined.ts";
import { namesIn, wantedName } from "../values/resources.ts";
import { type ClaimResponse, parseClaim, type RawResponse } from "../values/responses.ts";
import {
  type AcquireContext,
  type AcquireRequest,
  type CallProgress,
  untilCancelled,
} from "./acquire-request.ts";
import type { Denied } from "./denials.ts";
import { Hold } from "./hold.ts";
import { isRunScope } from "./hold-policy.ts";
import { Submission } from "./submission.ts";

export interface DeniedClaim {
  readonly kind: "denied";
  readonly response: Denied;
  /** The claim as it left the queue, if `response` is the rejection that was fetched to explain why. */
  readonly dequeued?: EndedClaimView;
}

type ClaimResult =
  | { readonly kind: "acquired"; readonly hold: Hold; readonly claim: HeldClaimView }
  | DeniedClaim
  | { readonly kind: "session-over" };

/**
 * If a grant takes longer than this to arrive, the claim is fetched again. The client measures
 * `maxHoldLeftMs` from when the request was sent, so a slow response would make it give up the hold too
 * early.
 */
const freshMs = 100;
/** Extra time allowed after a wait times out, for looking up the blocking claims. */
const explainedMsMax = 1_000;
const withdrawalMsMax = 1_000;

export class PendingClaim {
  readonly #context: AcquireContext;
  readonly #session: ClientSession;
  readonly #request: AcquireRequest;
  readonly #progress: CallProgress;
  readonly #claimId: string;
  readonly #submission: Submission;
  /** When the request that returned the grant was sent. */
  #sentAtMs: number;
  #isWaitReported = false;
  #isQueued = false;
  #isGranted = false;

  constructor(
    context: AcquireContext,
    session: ClientSession,
    request: AcquireRequest,
    progress: CallProgress,
  ) {
    this.#context = context;
    this.#session = session;
    this.#request = request;
    this.#progress = progress;
    this.#claimId = session.nextClaimId(isRunScope(request.scope));
    this.#sentAtMs = context.clock.now();
    this.#submission = progress.submission = new Submission(progress.place);
  }

  /** `waitMs` limits this claim, and `leftMs` the whole call. */
  async run(waitMs: number, leftMs: number): Promise<ClaimResult> {
    const untilMs = this.#session.clock.now() + leftMs;
    const fields = this.#fields(waitMs);
    const response = await untilCancelled(this.#decide(fields, untilMs), this.#request).catch(
      async (error: unknown) => {
        this.#progress.place?.recordGiveUp();
        this.#submission.isCancelled = true;
        if (!this.#submission.mayHaveApplied) {
          this.#session.restoreAcks(fields["acks"] as readonly number[] | undefined);
          throw error;
        }
        // The claim may already have been granted, or may be granted later. No caller would release it, so
        // release it here.
        const withdrawn = this.#giveUp();
        // The process may exit as soon as the call fails, which would leave the claim in the queue.
        // After a deadline, the cluster ends the wait by itself.
        if (this.#isQueued && !this.#progress.isPastDeadline && !this.#context.queueing.endsOnDisconnect)
          await within(withdrawalMsMax, withdrawn, this.#context.clock.host);
        throw error;
      },
    );
    if (response === undefined) {
      this.#submission.isCancelled = true;
      if (this.#submission.mayHaveApplied) void this.#giveUp();
      return { kind: "session-over" };
    }
    if (response.kind === "held") return this.#hold(response.claim);
    const result: DeniedClaim = response.kind === "denied" ? response : { kind: "denied", response };
    if (response.kind === "rejected" && this.#mayOutlive(response.status)) void this.#giveUp();
    else this.#session.recordFinal(result.response);
    if (response.kind === "ended" && response.claim.reason === "max-hold") this.#reportLoss("max-hold");
    return result;
  }

  /**
   * Returns true if the claim may be queued or held despite this rejection, which may never have reached the lock
   * machine. A 423 is the machine's own decision.
   */
  #mayOutlive(status: number): boolean {
    return this.#submission.hasOtherTries || ((this.#isQueued || this.#isGranted) && status !== 423);
  }

  #fields(waitMs: number): ClaimFields {
    const { wanted, maxHoldMs, minHoldMs, lockDelayMs, latest, latestNumber, beside, metadata, owner } =
      this.#request;
    const { since } = this.#progress;
    return {
      sessionId: this.#session.id,
      claimId: this.#claimId,
      waitMs,
      ...wanted,
      ...omitUndefined({ maxHoldMs, minHoldMs, lockDelayMs, latest, latestNumber, beside, metadata, owner }),
      // Have the cluster cancel a named holder's claim on disconnect. Other clients keep renewing the
      // session, so the claim would otherwise stay queued after this process is killed.
      ...(this.#session.kind === "named" && { onDisconnect: "cancel" }),
      ...(this.#request.isStandby === true && { standby: true }),
      ...(this.#request.schedule && { schedule: this.#request.schedule }),
      ...this.#session.takeAcks(),
      ...(since !== undefined && { latestSince: since }),
    };
  }

  /** Sends the claim and waits for the decision. Returns undefined if the session ends first. */
  async #decide(fields: ClaimFields, untilMs: number): Promise<ClaimResponse | DeniedClaim | undefined> {
    const { queueing, clock } = this.#context;
    const { onEvent, latest, maxHoldMs } = this.#request;
    const session = this.#session;
    const isFollowed = onEvent !== undefined || latest !== undefined;
    const { place } = this.#progress;
    const queued = (): void => {
      place?.free(true);
      this.#isQueued = this.#progress.wasQueued = true;
      if (isFollowed) this.#queued();
    };
    let first: RawResponse | undefined;
    try {
      first = await queueing.submit(session, fields, queued, untilMs, this.#submission);
    } finally {
      place?.free(first !== undefined);
    }
    if (first === undefined) return undefined;
    let response = parseClaim(first);
    this.#isGranted = response.kind === "held";
    if (response.kind === "waiting") {
      this.#isQueued = this.#progress.wasQueued = true;
      this.#reportWait(response.claim);
      const decided = await queueing.decided(session, this.#claimId, response.claim, untilMs);
      if (decided === undefined) return undefined;
      response = parseClaim(decided);
    }
    if (response.kind === "ended" && ["wait-timeout", "superseded"].includes(response.claim.reason)) {
      const rejection = await this.#explanation(fields);
      return rejection === undefined
        ? response
        : { kind: "denied", response: rejection, dequeued: response.claim };
    }
    if (response.kind !== "held" || maxHoldMs === undefined || clock.now() - this.#sentAtMs < freshMs)
      return response;
    this.#sentAtMs = clock.now();
    const fresh = await session.whileAlive(() => session.claims.get(this.#claimId));
    return fresh && parseClaim(fresh);
  }

  /**
   * Fetches the claims that block the waiting claim. This needs a separate request: the acquire request gets
   * no response until the claim is granted or denied.
   */
  #queued(): void {
    void this.#session.claims.get(this.#claimId).then(
      (raw) => {
        const response = parseClaim(raw);
        if (response.kind === "waiting") this.#reportWait(response.claim);
      },
      () => undefined,
    );
  }

  #reportWait({ revision, blockedBy = [] }: WaitingClaimView): void {
    if (this.#isWaitReported) return;
    this.#isWaitReported = true;
    const { latest, onEvent, wanted } = this.#request;
    if (latest !== undefined) this.#progress.since ??= revision;
    onEvent?.({ kind: "waiting", name: wantedName(wanted), blockedBy });
  }

  /**
   * Resends the acquire request after the wait has ended, because the resulting rejection lists the blocking
   * claims. Returns undefined if there is no such rejection.
   */
  async #explanation(fields: ClaimFields): Promise<Denied | undefined> {
    const { queueing, clock } = this.#context;
    const again =
      this.#request.latest === undefined ? fields : { ...fields, latestSince: this.#progress.since ?? 0 };
    const pending = queueing.submit(this.#session, again).then(
      (raw) => {
        // If the cluster had forgotten the claim, this request created a new one, which must be released.
        if ((raw?.status ?? 0) < 300) void this.#giveUp();
        return raw && parseClaim(raw);
      },
      () => undefined,
    );
    const response = await Promise.race([pending, sleep(explainedMsMax, undefined, clock.host)]);
    if (response?.kind !== "rejected") return undefined;
    const { status, problem } = response;
    return status === 423 || (status === 409 && problem.code !== "claim-conflict") ? response : undefined;
  }

  #hold(claim: HeldClaimView): ClaimResult {
    const session = this.#session;
    const { wanted, onEvent, scope } = this.#request;
    const name = wantedName(wanted);
    const { clock } = this.#context;
    const grantedAtMs = onEvent === undefined ? 0 : clock.now();
    const ended =
      onEvent &&
      ((error?: LockLostError): void => {
        if (error !== undefined) return onEvent({ kind: "lost", name, error });
        onEvent({ kind: "released", name, fence: claim.fence, heldMs: clock.now() - grantedAtMs });
      });
    const hold = new Hold({
      session,
      names: namesIn(wanted),
      claim,
      sentAtMs: this.#sentAtMs,
      ended,
      scope,
      isReused: false,
    });
    const loss = hold.checkLoss();
    if (loss === undefined) {
      onEvent?.({ kind: "granted", name, fence: hold.fence, waitedMs: claim.waitedMs });
      return { kind: "acquired", hold, claim };
    }
    // The hold ended before the grant response arrived, so do not return it to the caller.
    session.remove(hold);
    const released = this.#giveUp();
    if (session.isOver) return { kind: "session-over" };
    void released.then(() => session.acknowledgeSoon());
    this.#reportLoss(loss.reason);
    throw loss;
  }

  /** The caller is about to learn of the loss, so the named holder's next acquire must not fail with it again. */
  #reportLoss(reason: string): void {
    if (this.#session.kind === "named") this.#session.report({ claimId: this.#claimId }, reason);
  }

  async #giveUp(): Promise<void> {
    // Do not release a named holder's claim, because another client with the same name may already be working
    // under it. If no client received the grant, the cluster cancels it.
    const { scope } = this.#request;
    if (this.#session.kind === "named" && (scope === "named-holder" || scope === "session")) return;
    const released = this.#session.releaseWithRetry(this.#claimId);
    this.#request.trackCleanup(released);
    return released;
  }
}

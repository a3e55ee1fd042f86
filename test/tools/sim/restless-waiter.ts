/**
 * What a simulated client does beside its poll while it waits for a claim. It breaks that poll, most often when
 * the lock is being released, and reads the claim through every other route that can show its grant. It acts on
 * the first response that does, as Guarantees §3 allows. The cluster must not cancel that grant afterward.
 */
import type { Prng } from "../../../src/base/prng.ts";
import { canceledHoldRule } from "../check/exactly-once.ts";
import { post } from "./client-http.ts";
import type { HttpRequestSent, SimHttpResponse } from "./member.ts";
import type { ClientProcess, Routine } from "./process.ts";
import { Violation } from "./recorder.ts";
import type { Releases } from "./releases.ts";

export interface RestlessWaiterOptions {
  readonly process: ClientProcess;
  readonly random: Prng;
  readonly releases: Releases;
  readonly sessionId: string;
  readonly claimId: string;
  /** One of the claim's resources. */
  readonly name: string;
  /** Makes one attempt. */
  readonly send: (request: HttpRequestSent) => Routine<SimHttpResponse | undefined>;
  /** Called for the first response that shows the grant. Starts a hold, and returns a function that ends it. */
  readonly onGrant: (fence: number) => (() => void) | undefined;
}

/** Bounds the disruption, so that the acquire still completes in time. */
const disruptionsMax = 4;

export class RestlessWaiter {
  readonly #o: RestlessWaiterOptions;
  readonly #stopListening: () => void;
  /** Closes the connection of the client's latest acquire or poll. */
  #breakPoll: (() => void) | undefined;
  #disruptions = 0;
  #isStopped = false;
  #isCanceled = false;
  /** The request whose response showed the grant first. */
  #shownBy: string | undefined;
  #endHold: (() => void) | undefined;

  constructor(options: RestlessWaiterOptions) {
    this.#o = options;
    const { process, random, releases, claimId } = options;
    const { life } = process;
    const disruptWithin = (ms: number): void => process.after(random.next() * ms, () => this.#disrupt());
    this.#stopListening = releases.listen(claimId, () => process.run(life, () => disruptWithin(2)));
    disruptWithin(random.pick([50, 500, 5_000]));
  }

  /** Must be called for each acquire or poll that the client sends. */
  recordPoll(breakPoll: () => void): void {
    this.#breakPoll = breakPoll;
  }

  /** Ends the hold, if a read has started one. Later reads start none. */
  stop(): void {
    this.#isStopped = true;
    this.#stopListening();
    this.#endHold?.();
  }

  /** Must be called if the client learns that the claim was canceled. */
  recordCanceled(): void {
    this.#isCanceled = true;
    this.#check();
  }

  #disrupt(): void {
    const { process, random } = this.#o;
    if (this.#isStopped || ++this.#disruptions > disruptionsMax) return;
    if (random.chance(0.7)) this.#breakPoll?.();
    for (const request of this.#requests()) if (random.chance(0.3)) process.spawn(this.#read(request));
  }

  #requests(): readonly HttpRequestSent[] {
    const { sessionId, claimId, name } = this.#o;
    const get = (target: string): HttpRequestSent => ({
      method: "GET",
      target,
      headers: {},
      body: undefined,
    });
    const resources = name.startsWith("pool") ? "/v1/semaphores" : "/v1/locks";
    return [
      get(`/v1/claims/${claimId}?pollMs=0`),
      get(`${resources}/${name}`),
      get(`${resources}?prefix=${name}`),
      get(`/v1/sessions/${sessionId}`),
      get(`/v1/sessions/${sessionId}/claims?since=0&pollMs=0`),
      // A busy leader builds the second result later, so the batch has to buffer the first.
      post("/v1/batch", { operations: [claimId, claimId].map((id) => ({ op: "get", claimId: id })) }),
    ];
  }

  *#read(request: HttpRequestSent): Routine {
    const response = yield* this.#o.send(request);
    const fence = response?.status === 200 ? fenceOf(response.body, this.#o.claimId) : undefined;
    if (fence === undefined || this.#shownBy !== undefined) return;
    this.#shownBy = `${request.method} ${request.target}`;
    this.#check();
    if (!this.#isStopped) this.#endHold = this.#o.onGrant(fence);
  }

  #check(): void {
    if (this.#isCanceled && this.#shownBy !== undefined)
      throw new Violation(
        canceledHoldRule,
        `${this.#shownBy} showed ${this.#o.claimId} as held, but it was canceled`,
      );
  }
}

/** Returns the claim's fencing token, if the body lists the claim as held or as a holder. */
function fenceOf(body: unknown, claimId: string): number | undefined {
  if (typeof body !== "object" || body === null) return undefined;
  const fields = body as { readonly claimId?: string; readonly state?: string; readonly fence?: number };
  if (fields.claimId === claimId) return fields.state === "ended" ? undefined : fields.fence;
  for (const value of Object.values(body)) {
    const fence = fenceOf(value, claimId);
    if (fence !== undefined) return fence;
  }
  return undefined;
}

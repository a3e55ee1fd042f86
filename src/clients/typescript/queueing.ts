/** The library's strategy for waiting on a queued claim. The CLI's strategy is in `long-poll.ts`. */
import type { WaitingClaimView } from "../../api/types.ts";
import { sleep } from "./abort.ts";
import { type ClaimFields, wasQueued } from "./claims.ts";
import { HoldfastError } from "./errors.ts";
import type { RawResponse } from "./responses.ts";
import type { ClientSession } from "./session.ts";

/**
 * A strategy for sending a claim and waiting until it is granted or denied. Both methods resolve with
 * undefined if the session ends first.
 */
export interface Queueing {
  /** True if the cluster cancels a waiting claim when its connection closes. */
  readonly endsOnDisconnect: boolean;
  /**
   * Sends the claim and returns the first response. Status 202 means that the claim is waiting. The node may
   * instead defer its response until the claim leaves the queue. In that case, `queued` is called.
   */
  submit(session: ClientSession, fields: ClaimFields, queued?: () => void): Promise<RawResponse | undefined>;
  /** Waits for the response that grants or denies the claim. `first` is the claim from the first response. */
  decided(session: ClientSession, claimId: string, first: WaitingClaimView): Promise<RawResponse | undefined>;
}

/**
 * Keeps the claim queued for as long as its session is live, even across disconnects. If a request for a
 * queued claim gets no response, it is retried until the lease ends.
 */
export const persistentQueueing: Queueing = {
  endsOnDisconnect: false,
  async submit(session, fields, queued) {
    let isQueued = false;
    for (;;) {
      try {
        return await session.whileAlive(session.claims.acquire(fields, queued));
      } catch (error) {
        isQueued ||= wasQueued(error);
        if (!isQueued || !(error instanceof HoldfastError)) throw error;
        await sleep(retryMs, undefined, session.clock.host);
      }
    }
  },
  async decided(session, claimId) {
    for (;;) {
      try {
        const response = await session.whileAlive(session.claims.get(claimId, pollMs));
        if (response?.status === 404) return { status: 200, body: { state: "ended", reason: "forgotten" } };
        if (response?.status !== 202) return response;
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        await sleep(retryMs, undefined, session.clock.host);
      }
    }
  },
};

/** Shorter than the idle timeouts of proxies. */
const pollMs = 25_000;
const retryMs = 200;

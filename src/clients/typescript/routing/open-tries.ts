/**
 * The tries that one request has in flight. The send loop waits for the latest, and the failover watch may let it move
 * on while that one stays open. The first final response counts, so a resend never makes a slow request slower.
 */
import { failureFromError, needsToken, type TryResult } from "../transport/classify.ts";
import type { ApiResponse } from "../values/responses.ts";
import type { Try } from "./addresses.ts";
import { openTriesMax } from "./resends.ts";

export class OpenTries {
  /** Set once an earlier try has got a final response. */
  winner: { readonly attempt: Try; readonly response: ApiResponse } | undefined;
  #earlier = 0;
  #leaveLatest: (() => void) | undefined;

  /** Like `pending`, but resolves with a timeout as soon as the try is left or there is a winner. */
  wait(attempt: Try, pending: Promise<TryResult>): Promise<TryResult> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#leaveLatest = undefined;
        this.#earlier++;
        attempt.isAbandoned = true;
        attempt.detach?.();
        resolve({ kind: "failure", failure: failureFromError(attempt.address.url, new Error(), true) });
      };
      this.#leaveLatest = leave;
      attempt.leave = () => {
        const mayLeave = this.#leaveLatest === leave && this.#earlier + 1 < openTriesMax;
        if (mayLeave) leave();
        return mayLeave;
      };
      pending.then((result) => {
        if (this.#leaveLatest !== leave) return this.#handleEarlier(attempt, result);
        this.#leaveLatest = undefined;
        resolve(result);
      }, reject);
    });
  }

  #handleEarlier(attempt: Try, result: TryResult): void {
    this.#earlier--;
    if (result.kind !== "response" || needsToken(result)) return;
    if (attempt.request.isEnough?.(result.response) === false) return;
    this.winner ??= { attempt, response: result.response };
    this.#leaveLatest?.();
  }
}

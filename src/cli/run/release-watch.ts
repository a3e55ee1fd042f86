/**
 * Watches a hold that the command relies on but that another process will release. Session renewals do not
 * report releases, so the run polls the claim.
 */

import type { ClaimView } from "../../api/types.ts";
import { getClaim } from "../../clients/typescript/acquire/index.ts";
import type { ClaimStatus, ClientSession } from "../../clients/typescript/session/index.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import type { HttpClient } from "../http-client.ts";

export class ReleaseWatch {
  /** Undefined until the hold is known to have been released. */
  status: ClaimStatus | undefined;
  readonly #client: HttpClient;
  readonly #session: ClientSession;
  readonly #claimId: string;
  readonly #stopped = new AbortController();

  constructor(client: HttpClient, session: ClientSession, claimId: string) {
    this.#client = client;
    this.#session = session;
    this.#claimId = claimId;
  }

  /**
   * Checks the claim once. Never rejects: if no node responds, the session's lease still limits how long the
   * command runs.
   */
  async poll(timeoutMs: number): Promise<void> {
    const { signal } = this.#stopped;
    const { plain } = this.#client;
    const polled = getClaim((request) => plain.request(request), this.#claimId, { timeoutMs, signal });
    const response = await polled.catch(() => undefined);
    const claim = response && viewOf<ClaimView>(response);
    const reason =
      response?.status === 404 ? "forgotten" : claim?.state === "ended" ? claim.reason : undefined;
    if (reason === undefined) return;
    // For any other end reason, renew the session. The renewal response reports how much time the command has
    // left to stop.
    const isReleased = reason === "released" || reason === "forgotten";
    if (!isReleased && !(await this.#session.verify(timeoutMs))) return;
    // A named holder's session that was closed and then reopened reports nothing.
    const own = this.#session.statusOf(this.#claimId);
    if (!isReleased && own.kind === "over") return;
    const knownUntilMs = isReleased || own.kind === "over" ? this.#session.clock.now() : own.untilMs;
    this.status ??= { kind: "over", over: { kind: "claim-ended", reason }, knownUntilMs };
  }

  stop(): void {
    this.#stopped.abort();
  }
}

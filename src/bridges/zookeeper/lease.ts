/**
 * The Holdfast session behind a ZooKeeper session. It is renewed only by the client's own requests, so it
 * expires when the client goes silent. Its ID contains the ZooKeeper password, so only the client can resume
 * it.
 *
 * A ZooKeeper client suspends its locks after two thirds of its timeout without a response. The TTL is 7/6 of
 * that timeout, and a response is sent only while the last keepalive is younger than 2/5 of it. So the client
 * gives up before the session can expire.
 */
import { randomBytes } from "node:crypto";
import type { HeldClaimView, KeepAliveView, SessionView } from "../../api/types.ts";
import type { ApiRequest, Requests } from "../../clients/typescript/routing/index.ts";
import { type ApiResponse, expectView } from "../../clients/typescript/values/index.ts";
import { leaseLockOf } from "./paths.ts";
import type { ConnectRequest } from "./protocol.ts";

const timeoutMsMin = 4_000;
const timeoutMsMax = 60_000;
/** These are fractions of the client's timeout. */
const ttlShare = 7 / 6;
const renewAfterShare = 1 / 6;
const respondUntilShare = 2 / 5;
/** Short enough to try another node before the client gives up. */
const perTryMs = 2_000;
const passwordBytes = 16;

export class BridgeLease {
  readonly sessionId: number;
  readonly password: Buffer;
  readonly #requests: Requests;
  /** The ID of the Holdfast session. */
  readonly #id: string;
  #timeoutMs = 0;
  #leaseMs = 0;
  /** When the last successful keepalive was sent. */
  #renewedAtMs = -Infinity;
  #renewal: Promise<void> | undefined;
  #isLost = false;

  /** Without a session ID in the handshake, chooses a new ID and password. */
  constructor(requests: Requests, { sessionId, password }: ConnectRequest) {
    this.#requests = requests;
    this.sessionId = sessionId || Number(randomBytes(8).readBigUInt64BE() >> 12n) + 1;
    this.password = sessionId === 0 ? randomBytes(passwordBytes) : password;
    this.#id = `zk.${this.sessionId.toString(16)}.${this.password.toString("hex")}`;
    this.#isLost = this.password.length !== passwordBytes;
  }

  /** The negotiated session timeout. */
  get timeoutMs(): number {
    return this.#timeoutMs;
  }

  /** True if the session has ended or has lost a lock. A ZooKeeper client understands both only as expiry. */
  get isLost(): boolean {
    return this.#isLost;
  }

  get leftMs(): number {
    return this.#renewedAtMs + this.#leaseMs - performance.now();
  }

  /** Opens the session and takes its lease lock, whose end tells all bridges. Returns the fencing token. */
  async open(timeoutMs: number, label: string): Promise<number> {
    const ttlMs = Math.ceil(Math.min(timeoutMsMax, Math.max(timeoutMsMin, timeoutMs)) * ttlShare);
    const body = { sessionId: this.#id, ttlMs, lockDelayMs: 0, label };
    const sentAtMs = performance.now();
    const opened = await this.#requests.request({ method: "POST", path: "/v1/sessions", body });
    this.#record(expectView<SessionView>(opened), sentAtMs);
    const claim = { claimId: `zk.${this.sessionId.toString(16)}`, onDisconnect: "keep" };
    return expectView<HeldClaimView>(await this.acquire(leaseLockOf(this.sessionId), claim)).fence;
  }

  /** Renews the session if that is due. Resolves once it is safe to respond to the client, or it is lost. */
  async touch(): Promise<void> {
    const isOlderThan = (share: number): boolean =>
      !this.#isLost && performance.now() - this.#renewedAtMs > share * this.#timeoutMs;
    // If this renewal fails, a later call waits for another one.
    if (isOlderThan(renewAfterShare)) this.#renew().catch(() => undefined);
    while (isOlderThan(respondUntilShare)) await this.#renew();
  }

  /** Ends the session and releases its locks. The client must know that it holds none. */
  async close(): Promise<void> {
    if (this.password.length === passwordBytes)
      await this.request({ method: "DELETE", path: `/v1/sessions/${this.#id}` });
  }

  acquire(lock: string, terms: Readonly<Record<string, unknown>>): Promise<ApiResponse> {
    const path = `/v1/locks/${encodeURIComponent(lock)}:acquire`;
    return this.request({ method: "POST", path, body: { ...terms, sessionId: this.#id } });
  }

  /** Returns one page of the session's claims that have changed after the revision `since`. */
  listClaims(since: number): Promise<ApiResponse> {
    return this.request({ method: "GET", path: `/v1/sessions/${this.#id}/claims?since=${since}&pollMs=0` });
  }

  request(request: ApiRequest): Promise<ApiResponse> {
    return this.#requests.request({ ...request, sessionId: this.#id, perTryMs });
  }

  #renew(): Promise<void> {
    this.#renewal ??= this.#keepAlive().finally(() => (this.#renewal = undefined));
    return this.#renewal;
  }

  async #keepAlive(): Promise<void> {
    const sentAtMs = performance.now();
    const response = await this.request({ method: "POST", path: `/v1/sessions/${this.#id}:keepalive` });
    const hasEnded = response.status === 404 || response.status === 410;
    const view = hasEnded ? undefined : expectView<KeepAliveView>(response);
    // A lost hold is never acknowledged, so its lock stays unavailable until the client has been told.
    if (view === undefined || view.ended.length > 0) this.#isLost = true;
    else this.#record(view, sentAtMs);
  }

  #record({ ttlMs, leaseMs }: Pick<KeepAliveView, "ttlMs" | "leaseMs">, sentAtMs: number): void {
    this.#timeoutMs = Math.floor(ttlMs / ttlShare);
    this.#leaseMs = leaseMs;
    this.#renewedAtMs = sentAtMs;
  }
}

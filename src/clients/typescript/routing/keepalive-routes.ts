/**
 * Sends single tries of a client's keepalives, and keeps its rotation and connections in step with their results.
 * Any node proxies a keepalive, so none of this depends on finding the leader.
 */
import type { KeepAliveView } from "../../../api/types.ts";
import type { TryResult } from "../transport/classify.ts";
import type { ClientHost } from "../transport/host.ts";
import { viewOf } from "../values/responses.ts";
import type { Addresses } from "./addresses.ts";
import { isLessSecure } from "./request-route.ts";
import { Rotation, type Tries } from "./rotation.ts";
import type { ApiRequest } from "./try.ts";

/** The time that a try may take if nothing waits for it. Aborting it sooner would close its connection. */
export const backgroundMsMax = 5_000;

export class KeepAliveRoutes {
  readonly host: ClientHost;
  readonly #addresses: Addresses;
  readonly #rotation = new Rotation();
  /** The node that served the last other request, or that a redirect has named. */
  #preferred: string | undefined;
  #isGrowing = false;

  constructor(addresses: Addresses) {
    this.host = addresses.host;
    this.#addresses = addresses;
  }

  /** Leaves out the discovered addresses that have never been reachable, as behind a load balancer. */
  get candidates(): readonly string[] {
    const known = [...new Set([this.#preferred ?? [], this.#addresses.all].flat())];
    this.#close(this.#rotation.retain(known));
    return known.filter(
      (address) => this.#addresses.isUsable(address) || this.#rotation.hasRenewedAt(address),
    );
  }

  /** Records where other requests go. Without rotation, keepalives follow them and share their connection. */
  prefer(origin: string): void {
    if (origin === this.#preferred) return;
    this.#preferred = origin;
    if (this.#rotation.size === 1) this.#close(this.#rotation.retain([]).filter((each) => each !== origin));
  }

  pick(tries: Tries): string {
    return this.#rotation.pick(this.candidates, tries);
  }

  /** Throws the abort reason if `request.signal` is aborted. */
  async send(origin: string, request: ApiRequest, timeoutMs: number, isAwaited = true): Promise<TryResult> {
    const needsProof = isAwaited && !this.#rotation.hasRenewedAt(origin) ? undefined : false;
    const result = await this.#addresses.send(origin, request, { timeoutMs, passOn: true, needsProof });
    if (result.kind === "response" && result.response.status === 200) {
      const { keepAliveNodes } = viewOf<Partial<KeepAliveView>>(result.response) ?? {};
      this.#addresses.schemes.recordResponse(origin);
      this.#close(this.#rotation.recordRenewal(origin, result.node, keepAliveNodes));
      // The end of one session says nothing about the node.
    } else if (result.kind !== "response" || ![404, 410].includes(result.response.status))
      this.#rotation.recordFailure(
        origin,
        result.kind !== "response" && hasResponse(result) ? "responded" : "failed",
        this.nowMs(),
      );
    // A node redirects if it cannot proxy, and the leader may not have been discovered yet.
    if (result.kind === "redirect" && !isLessSecure(result.origin, origin)) this.#preferred = result.origin;
    return result;
  }

  /** Avoids an address whose response is overdue, until it arrives. */
  recordOverdue(origin: string, pendingMs: number): void {
    this.#rotation.recordFailure(origin, "failed", this.nowMs());
    this.host.discardSilent?.(this.#addresses.baseOf(origin), pendingMs);
  }

  /** Probes the addresses that are not candidates, for when no candidate renews the lease. */
  recheckOthers(): void {
    this.#addresses.recheck();
  }

  /** Repeats a successful keepalive at one more node, so that no lease has to wait for that handshake. */
  async maybeGrow(request: ApiRequest): Promise<void> {
    const origin = this.#isGrowing ? undefined : this.#rotation.grow(this.candidates, this.nowMs());
    if (origin === undefined) return;
    this.#isGrowing = true;
    await this.send(origin, request, backgroundMsMax, false).catch(() => undefined);
    this.#isGrowing = false;
  }

  nowMs(): number {
    return this.host.readClocks().monotonicMs;
  }

  #close(origins: readonly string[]): void {
    for (const origin of origins) this.host.closeKeepAlives?.(this.#addresses.baseOf(origin));
  }
}

/** Returns true if a node, or a proxy in front of one, has responded. */
export function hasResponse(result: TryResult): boolean {
  return result.kind !== "failure" || result.failure.kind === "responded";
}

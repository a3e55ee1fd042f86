/**
 * A background query fetches the members from one address, and leaves a connection to it open. Packets to an advertised
 * address may be dropped, as behind a load balancer, so no request goes there before such a query has succeeded.
 */
import type { KeepAliveView } from "../../../api/types.ts";
import { jitter } from "../transport/host.ts";
import { slowMs } from "../transport/http-types.ts";
import { type ApiResponse, viewOf } from "../values/responses.ts";
import type { Address, AddressFilter } from "./address-table.ts";
import { type Addresses, clusterQuery, type Try } from "./addresses.ts";
import { type ApiRequest, overdueMsMax } from "./try.ts";

/** This many calls through a follower make a connection to the leader worth its handshake. */
const proxiedCallsMax = 16;

export class Discovery {
  /** The number of the client's requests in flight. */
  inFlight = 0;
  /** Called when a query has opened another address. */
  onConnected: (() => void) | undefined;
  readonly #addresses: Addresses;
  readonly #queries = new Map<Address, { readonly attempt: Try; readonly ended: Promise<unknown> }>();
  /** How many calls in a row a follower has proxied. */
  #proxiedCalls = 0;

  constructor(addresses: Addresses) {
    this.#addresses = addresses;
  }

  /** Follows each served request. */
  maintain({ address, request, sentMs }: Try, response: ApiResponse): void {
    const addresses = this.#addresses;
    const { table } = addresses;
    const renewal = request.leaseLeftMs === undefined ? undefined : viewOf<Partial<KeepAliveView>>(response);
    const { configurationIndex = addresses.configurationIndex } = renewal ?? {};
    const isOutdated =
      configurationIndex !== addresses.configurationIndex || sentMs >= addresses.discoverAtMs;
    const refreshed = isOutdated ? this.refresh(address) : undefined;
    if (renewal !== undefined) {
      for (const each of table.resize(renewal.keepAliveNodes)) addresses.host.closeIdle?.(each.url);
      const grow = (): void => this.maybeGrow(table.size, { ...clusterQuery, signal: request.signal });
      // Without the members' IDs, the next address may lead to the same node.
      if (refreshed === undefined) grow();
      else void refreshed.then(grow);
    } else if (address.node === table.leader || configurationIndex === undefined) this.#proxiedCalls = 0;
    else if (++this.#proxiedCalls % proxiedCallsMax === 0 && table.isQuiet) {
      if (table.leader === undefined) void this.refresh(address);
      else this.connect(false, (each) => each.node === table.leader);
    }
  }

  /** Even a short-lived client needs the members while its claim waits, because its only node may die. */
  prepareForWait(): void {
    if (Number.isFinite(this.#addresses.discoverAtMs)) return;
    const best = this.#addresses.table.pick(false);
    if (best.state === "up") void this.refresh(best);
  }

  refresh(address: Address): Promise<unknown> {
    // This is the time for a retry. A successful query postpones the next one further.
    this.#addresses.discoverAtMs = this.#addresses.nowMs() + overdueMsMax;
    return this.#query(address, clusterQuery);
  }

  maybeGrow(wanted: number, query: ApiRequest): void {
    const { table, host } = this.#addresses;
    if (table.mayGrow(wanted, this.#addresses.nowMs(), () => jitter(host)))
      this.connect(false, () => true, query);
  }

  /** Queries the best matching address, unless the query of another unused one is in flight and not overdue. */
  connect(isUrgent: boolean, matches: AddressFilter, query: ApiRequest = clusterQuery): void {
    const [addresses, queries] = [this.#addresses, this.#queries];
    // Two of five nodes may hang, and two full waits would use up a new client's timeout.
    const share = addresses.respondedAtMs === undefined ? 0.5 : 1;
    const [nowMs, isEager] = [addresses.nowMs(), isUrgent && addresses.table.wasQuiet];
    for (const [address, { attempt }] of queries) {
      if (address.state !== "unused") continue;
      if (isEager && nowMs - attempt.sentMs >= slowMs) address.recordFailure("silent", nowMs);
      else if (!addresses.isOverdue(attempt, share)) return;
    }
    const next = addresses.table.nextToOpen(nowMs, isUrgent, (each) => !queries.has(each) && matches(each));
    if (next !== undefined) void this.#query(next, query);
  }

  /** For a lease in danger, whose queries must not wait for each other. */
  queryUntrusted(): void {
    for (const each of this.#addresses.table.all) if (!each.isTrusted) void this.#query(each, clusterQuery);
  }

  /**
   * Abandons queries without a TCP connection once no request is in flight, because they would keep the process alive.
   * A query with a signal ends with its session instead.
   */
  abandonUnreached(): void {
    if (this.inFlight > 0) return;
    for (const { attempt } of this.#queries.values())
      if (attempt.isUnreached && attempt.request.signal === undefined) attempt.giveUp?.();
  }

  #query(address: Address, query: ApiRequest): Promise<unknown> {
    const pending = this.#queries.get(address);
    if (pending !== undefined) return pending.ended;
    const attempt = this.#addresses.createTry(address, { ...query, isIdle: true }, 2 * overdueMsMax);
    attempt.unreached = () => {
      attempt.isUnreached = !address.isOpen;
      this.abandonUnreached();
    };
    const wasOpen = address.isOpen;
    const end = (): void => {
      this.#queries.delete(address);
      if (address.isOpen && !wasOpen) this.onConnected?.();
    };
    const ended = this.#addresses.send(attempt).then(end, end);
    this.#queries.set(address, { attempt, ended });
    return ended;
  }
}

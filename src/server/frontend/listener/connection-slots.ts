/**
 * The connection slots of one port. A client takes a slot with its first authorized request, and keeps the
 * slot until the connection closes. All other connections, including those in a TLS handshake, count as
 * unauthenticated and use no slot. When there are too many unauthenticated connections, the longest-idle one
 * is evicted. This order gives a new client time to present its token. When all slots are taken, a request that
 * keeps, frees or records something can still use a reserved slot, for that one request.
 */
import type { Socket } from "node:net";
import type { RequestClass } from "../../../api/routes.ts";
import { FairShare } from "./fair-share.ts";

/** Number of unauthenticated connections allowed even when all slots are taken. */
const unauthenticatedMin = 256;
const reservedMax = 1_024;

export interface AcceptedConnection {
  /** The raw TCP socket, beneath any TLS. */
  readonly socket: Socket;
  readonly slots: ConnectionSlots;
  /** The socket's `bytesRead` at its last recorded activity. */
  bytesRead: number;
  /** True if the connection needed a slot and none was available. */
  wasDenied: boolean;
}

/** Connections by socket. A TLS connection is registered under both its TCP and its TLS socket. */
const bySocket = new WeakMap<object, AcceptedConnection>();

/** Records a request on this connection. `hasRight` is true if the caller's role entitles it to a slot. */
export function recordRequestOf(socket: object, hasRight: boolean): void {
  const connection = bySocket.get(socket);
  if (connection === undefined) return;
  if (hasRight) connection.wasDenied = !connection.slots.take(connection);
  else connection.slots.recordActivity(connection);
}

/**
 * Returns true if the client was denied a slot. Such a client gets a single error response that reports the
 * denial.
 */
export function wasDeniedSlot(socket: object): boolean {
  return bySocket.get(socket)?.wasDenied === true;
}

/** Gives a connection that was denied a slot a reserved one. Returns false if the caller has used its share. */
export function takeReservedSlot(socket: object, realm: string, requestClass: RequestClass): boolean {
  const connection = bySocket.get(socket);
  return connection?.slots.takeReserved(connection, realm, requestClass) === true;
}

export class ConnectionSlots {
  readonly #max: number;
  readonly #taken = new Set<AcceptedConnection>();
  readonly #reserved = new Set<AcceptedConnection>();
  readonly #reserve = new FairShare(reservedMax);
  readonly #recordReserve = new FairShare(reservedMax / 4);
  /** Ordered from least to most recently active. */
  readonly #unauthenticated = new Set<AcceptedConnection>();
  /**
   * Connections in a TLS handshake, keyed by their local and remote addresses. Node.js does not expose which
   * TCP socket a new TLS socket wraps.
   */
  readonly #handshakes = new Map<string, AcceptedConnection>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Number of open connections. */
  get open(): number {
    return this.#taken.size + this.#reserved.size + this.#unauthenticated.size;
  }

  get isFull(): boolean {
    return this.#taken.size >= this.#max;
  }

  /** Admits a new connection, evicting the longest-idle unauthenticated one if necessary. */
  add(socket: Socket): AcceptedConnection {
    const [idle] = this.#unauthenticated;
    if (idle !== undefined && this.open - this.#reserved.size >= this.#max + unauthenticatedMin) {
      this.#unauthenticated.delete(idle);
      idle.socket.destroy();
    }
    const connection: AcceptedConnection = { socket, slots: this, bytesRead: 0, wasDenied: false };
    bySocket.set(socket, connection);
    this.#unauthenticated.add(connection);
    socket.once("close", () => {
      this.#taken.delete(connection);
      this.#unauthenticated.delete(connection);
    });
    return connection;
  }

  /** Assigns a slot. Returns false if none is left or the connection has been evicted. */
  take(connection: AcceptedConnection): boolean {
    if (this.#taken.has(connection)) return true;
    if (this.isFull || !this.#unauthenticated.delete(connection)) return false;
    this.#taken.add(connection);
    return true;
  }

  takeReserved(connection: AcceptedConnection, realm: string, requestClass: RequestClass): boolean {
    const reserve = requestClass === "record" ? this.#recordReserve : this.#reserve;
    if (!this.#unauthenticated.has(connection) || !reserve.take(realm)) return false;
    this.#unauthenticated.delete(connection);
    this.#reserved.add(connection);
    connection.socket.once("close", () => {
      this.#reserved.delete(connection);
      reserve.release(realm);
    });
    return true;
  }

  recordActivity(connection: AcceptedConnection): void {
    const { bytesRead } = connection.socket;
    if (bytesRead === connection.bytesRead || !this.#unauthenticated.delete(connection)) return;
    connection.bytesRead = bytesRead;
    this.#unauthenticated.add(connection);
  }

  beginHandshake(connection: AcceptedConnection): void {
    const ends = endsOf(connection.socket);
    this.recordActivity(connection);
    this.#handshakes.set(ends, connection);
    connection.socket.once("close", () => {
      if (this.#handshakes.get(ends) === connection) this.#handshakes.delete(ends);
    });
  }

  /** Returns the connection that this TLS socket wraps. */
  endHandshake(secured: Socket): AcceptedConnection | undefined {
    const ends = endsOf(secured);
    const connection = this.#handshakes.get(ends);
    this.#handshakes.delete(ends);
    if (connection === undefined) return undefined;
    bySocket.set(secured, connection);
    this.recordActivity(connection);
    return connection;
  }
}

function endsOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return [localAddress, localPort, remoteAddress, remotePort].join(" ");
}

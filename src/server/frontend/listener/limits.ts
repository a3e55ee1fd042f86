/**
 * This node's limits on how much clients may send and how slowly they may send it. Each name indicates its
 * unit. None of these limits applies to how long a complete request may wait for its response. Pure.
 */

/** `limit` is never chosen by a client: it is a quota's name, or the reason for an overload. */
export type OnLimit = (code: "quota" | "overloaded", limit: string, detail: string) => void;

export interface ListenerLimits {
  /**
   * A new connection is closed if it sends nothing within this time. Redis clients may connect long before
   * their first command.
   */
  readonly silentMs: number;
  /**
   * Timeout for the headers, measured from the start of the connection or from the first byte of a later
   * request.
   */
  readonly headersMs: number;
  /** Timeout for receiving the whole request. Invariant: >= headersMs. */
  readonly requestMs: number;
  /**
   * How often `headersMs` and `requestMs` are checked. A slow client is disconnected at most this long after
   * its timeout expires.
   */
  readonly checkMs: number;
  /**
   * Idle timeout. A proxy's idle timeout must be shorter than this value. Otherwise the proxy may send a
   * request just as the node closes the connection, and must then return 502. Google Cloud's load balancer
   * uses a fixed timeout of 600,000 ms.
   */
  readonly keepAliveMs: number;
  /**
   * A connection is closed after this long without traffic in either direction. A client that does not read
   * would otherwise tie up memory. Invariant: > the longest `pollMs`.
   */
  readonly stalledMs: number;
  /** Maximum size of the request line and headers combined. Leaves 8 KiB beside the largest JWT. */
  readonly headerBytes: number;
  /** Maximum length of the path and query. */
  readonly urlCharacters: number;
  /** Maximum number of pending requests per connection and class, so that pipelining is bounded. */
  readonly requestsPerConnection: number;
  /**
   * Maximum number of pending requests per WebSocket (`GET /v1/connect`) and class. On a WebSocket, each waiting claim
   * counts as a pending request.
   */
  readonly pendingFrames: number;
  /** The node stops reading from a WebSocket once this many response bytes are unread. */
  readonly unreadBytes: number;
  /**
   * Limit on a connection's unread response bytes, for all protocols. At the limit, the client gets short
   * errors instead of normal responses. Invariant: > `unreadBytes`.
   */
  readonly responseBytes: number;
  /**
   * WebSocket ping interval. The connection is closed if the previous ping was not acknowledged. Invariant: <
   * 60,000, because many proxies close a connection that has been idle for that long.
   */
  readonly pingMs: number;
  /**
   * Maximum total bytes buffered for all connections, counting unread responses and Redis clients' pending
   * requests. Above this limit, the connection with the most buffered bytes is closed. Large HTTP request
   * bodies have a separate budget of the same size.
   */
  readonly keptBytes: number;
  /** Maximum number of pending requests of one class, across all connections. */
  readonly requests: number;
  /** Maximum size of the requests of one class that wait for their turn (`request-queue.ts`). */
  readonly queuedBytes: number;
  /** How long `close` waits for in-flight writes to complete. */
  readonly closeGraceMs: number;
}

export const defaultLimits: ListenerLimits = {
  silentMs: 60_000,
  headersMs: 5_000,
  requestMs: 10_000,
  checkMs: 500,
  keepAliveMs: 620_000,
  stalledMs: 60_000,
  headerBytes: 24_576,
  urlCharacters: 4_096,
  requestsPerConnection: 64,
  pendingFrames: 10_000,
  unreadBytes: 1 << 20,
  responseBytes: 1 << 24,
  pingMs: 25_000,
  keptBytes: 1 << 28,
  requests: 1 << 17,
  queuedBytes: 1 << 27,
  closeGraceMs: 500,
};

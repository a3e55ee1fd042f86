/**
 * Types for one HTTP request and its response. They are separate from `http.ts` because applications compile
 * against them. An application may not have the Node.js type definitions installed.
 */

/** Separates prompt responses and TCP connections from slow ones. */
export const slowMs = 250;

/** A connection that has shown no sign of life for this long is not reused. Nodes ping a WebSocket within 50 s. */
export const idleMsMax = 60_000;

export interface ClientHttpRequest {
  /** If true, waiting for the response does not keep the process alive. */
  readonly isIdle?: boolean | undefined;
  /** Called if there is no TCP connection after `slowMs`. */
  readonly unreached?: (() => void) | undefined;
  /** The part of the URL before the API path: an origin, and possibly a prefix. Default: the URL's origin. */
  readonly base?: string;
  /** Set for a keepalive: the time that its lease had left when it was first sent. */
  readonly leaseLeftMs?: number | undefined;
  /** Default: `GET`. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /**
   * True if the addressed node must serve the request itself, so no WebSocket is used.
   */
  readonly isDirect?: boolean | undefined;
  /** The transport sets its functions. */
  readonly ending?: Ending;
  /**
   * Called when a node reports that it keeps the request open because the claim is queued. From then on the
   * request has no timeout, because pings detect dead connections.
   */
  readonly queued?: (() => void) | undefined;
}

/**
 * A lightweight substitute for an AbortSignal. Creating a real AbortSignal would cost more than sending the
 * request.
 */
export interface Ending {
  /** Aborts the request. */
  end?: () => void;
  /**
   * No longer keeps the process alive for the request. If it is still waiting to start a handshake, aborts it and ends
   * a slow handshake's turn.
   */
  detach?: () => void;
  /** Makes new connections to the host prefer another IP address, and not wait for this request's handshake. */
  demote?: () => void;
}

export interface ClientHttpResponse {
  readonly status: number;
  /** Header names are lowercase. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly text: string;
  /** The parsed body, if the transport has already parsed it. */
  readonly body?: Readonly<Record<string, unknown>>;
}

/** The error for a request that got no response. */
export interface HttpFailure extends Error {
  /** The system error code, such as ECONNREFUSED, or the numeric code of an abort's DOMException. */
  readonly code?: string | number;
  /** False if no connection had been established, which means that no node received the request. */
  readonly isSent?: boolean;
}

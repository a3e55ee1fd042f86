/** Constants of the `GET /v1/connect` WebSocket protocol, shared by server and client. */

/** WebSocket subprotocol name. */
export const frameProtocol = "holdfast.1";

/**
 * Status code of an interim frame: the claim is queued, and the final response follows once the claim is
 * granted or ends.
 */
export const queuedStatus = 102;

/**
 * Close code sent by a node that is no longer the leader. The close reason is the new leader's URL. Any
 * request still awaiting a response when the connection closes was not executed.
 */
export const movedCode = 4307;

/** Asks a follower to proxy a request or a WebSocket to the leader, instead of redirecting the client. */
export const passOnHeader = "holdfast-pass-on";

/** On a backup request: the caller will confirm that it has stored the backup, so the download does not count. */
export const confirmsHeader = "holdfast-confirms";

/** In a response, the node's cluster ID. In a request, the ID that the node must have to serve it. */
export const clusterHeader = "holdfast-cluster";

/** Marks a lookup that precedes a revoke or a kill, so that it is admitted like one (`admission.ts`). */
export const urgentHeader = "holdfast-urgent";

/**
 * Offered in ALPN beside `http/1.1` by a connection that is opened for a keepalive. A node never selects it, but starts
 * that handshake ahead of those of new clients.
 */
export const renewalProtocol = "holdfast-renewal";

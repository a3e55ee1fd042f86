/**
 * TLS connections from one member to another member's client port. That port's certificate is signed by the
 * cluster's CA or, if it is an `http.crt`, perhaps by one of Node.js's default CAs. The two are tried in turn.
 * One context for both would have to parse 150 certificates, which blocks the event loop just when clients
 * reconnect after a failover, and can make the new leader fail check-quorum.
 */
import type { Socket } from "node:net";
import { connect, createSecureContext, type SecureContext } from "node:tls";
import type { NodeCertificates } from "./folder.ts";

export interface ConnectionHandlers {
  /** Called once the certificate is verified. */
  connected(socket: Socket): void;
  failed(message: string): void;
}

const clusterContexts = new WeakMap<NodeCertificates, SecureContext>();
/** The members' addresses whose last connection was not verified by the usual context. */
const exceptions = new WeakMap<NodeCertificates, Set<string>>();
let defaultContext: SecureContext | undefined;

/** Returns a function that closes the connection, or cancels the attempt. */
export function connectToClientPort(
  address: { readonly host: string; readonly port: number },
  certificates: NodeCertificates,
  handlers: ConnectionHandlers,
): () => void {
  const contexts = [clusterContextOf, getDefaultContext];
  // The other member's certificate usually has the same issuer as this member's.
  if (certificates.http !== certificates.member) contexts.reverse();
  const key = `${address.host} ${address.port}`;
  const reversed = exceptions.get(certificates) ?? new Set();
  exceptions.set(certificates, reversed);
  const [usual] = contexts;
  if (reversed.has(key)) contexts.reverse();
  const messages = new Set<string>();
  let current: Socket | undefined;
  let isCanceled = false;
  const attempt = (): void => {
    const contextOf = contexts.shift();
    const socket = connect({ ...address, secureContext: contextOf?.(certificates) });
    current = socket;
    socket.once("secureConnect", () => {
      if (contextOf === usual) reversed.delete(key);
      else reversed.add(key);
      handlers.connected(socket);
    });
    socket.on("error", ({ message }) => {
      if (isCanceled) return;
      messages.add(message);
      if (socket.authorizationError && contexts.length > 0) attempt();
      else handlers.failed(socket.authorizationError ? [...messages].join("; ") : message);
    });
  };
  attempt();
  return () => {
    isCanceled = true;
    current?.destroy();
  };
}

function clusterContextOf(certificates: NodeCertificates): SecureContext {
  const context = clusterContexts.get(certificates) ?? createSecureContext({ ca: certificates.ca });
  clusterContexts.set(certificates, context);
  return context;
}

function getDefaultContext(): SecureContext {
  defaultContext ??= createSecureContext();
  return defaultContext;
}

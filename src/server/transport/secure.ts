/**
 * Mutual TLS for peer connections (docs/operations/security.md). Both sides prove their member identity by
 * certificate before any frame is accepted. Uses only TLS 1.3. Avoids Node's session, SNI and ALPN callbacks,
 * because Node's known TLS vulnerabilities were in those callbacks.
 */
import type { Socket } from "node:net";
import {
  connect,
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  type TLSSocket,
} from "node:tls";
import type { NodeCertificates } from "../certs/folder.ts";
import { type PeerVerification, verifyPeer } from "../certs/verify-peer.ts";

export interface SecureHost {
  readonly clusterName: string;
  readonly handshakeTimeoutMs: number;
  /** Called when the TLS handshake of an inbound connection completes. */
  accepted(stream: TLSSocket, verification: PeerVerification): void;
  /** Called when the TLS handshake of an inbound connection fails. `remote` is the peer's address. */
  failed(remote: string, why: string): void;
}

export class SecureLayer {
  readonly #host: SecureHost;
  /** This server never listens on a port. `accept` passes sockets to it instead. */
  readonly #server: Server;
  #context: SecureContext;
  #memberIdentity: string | undefined;

  constructor(host: SecureHost, certificates: NodeCertificates) {
    this.#host = host;
    this.#memberIdentity = certificates.memberIdentity;
    this.#context = createSecureContext(tlsOptionsOf(certificates));
    this.#server = createServer({
      ...tlsOptionsOf(certificates),
      requestCert: true,
      // If this were `true`, neither side would learn why a certificate was rejected.
      rejectUnauthorized: false,
      handshakeTimeout: host.handshakeTimeoutMs,
      sessionIdContext: "holdfast-peers",
    });
    this.#server.on("secureConnection", (stream) => host.accepted(stream, this.#verify(stream)));
    this.#server.on("tlsClientError", (error, stream) => {
      host.failed(stream.remoteAddress ?? "a peer that disconnected", error.message);
      stream.destroy();
    });
  }

  /** Switches to new certificates for future connections. */
  use(certificates: NodeCertificates): void {
    this.#memberIdentity = certificates.memberIdentity;
    this.#context = createSecureContext(tlsOptionsOf(certificates));
    this.#server.setSecureContext(tlsOptionsOf(certificates));
  }

  /** Starts the server side of the TLS handshake on an inbound socket. */
  accept(socket: Socket): void {
    this.#server.emit("connection", socket);
  }

  /**
   * Starts the client side of the TLS handshake on a connected socket. Calls `prove` once, unless the socket
   * closes first.
   */
  dial(socket: Socket, prove: (verification: PeerVerification) => void): TLSSocket {
    const stream = connect({
      socket,
      secureContext: this.#context,
      rejectUnauthorized: false,
      // Members are identified by the name in their certificate, not by their address.
      checkServerIdentity: () => undefined,
    });
    const failed = (error: Error): void =>
      prove({ kind: "refused", why: `the TLS handshake failed: ${error.message}` });
    stream.once("error", failed);
    stream.once("secureConnect", () => {
      stream.off("error", failed);
      prove(this.#verify(stream));
    });
    return stream;
  }

  #verify(stream: TLSSocket): PeerVerification {
    return verifyPeer(stream, { clusterName: this.#host.clusterName, memberIdentity: this.#memberIdentity });
  }
}

function tlsOptionsOf({ ca, member }: NodeCertificates): SecureContextOptions {
  return { ca, cert: member.certificate, key: member.key, minVersion: "TLSv1.3" };
}

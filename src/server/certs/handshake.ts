/**
 * Tests a member's certificates with a mutual TLS handshake in memory. Node.js has no other way to run OpenSSL's
 * path validation, which also enforces each CA's key usage, name constraints and path length. Never opens a socket.
 */
import { join } from "node:path";
import { Duplex } from "node:stream";
import { connect, createServer } from "node:tls";
import { CertificateError, type NodeCertificates } from "./folder.ts";

/** Returns the reason why a peer with the same `ca.crt` would reject the certificates from `folder`, if any. */
export async function handshakeErrorOf(
  folder: string,
  certificates: NodeCertificates,
): Promise<CertificateError | undefined> {
  const reason = await handshake(certificates);
  if (reason === undefined) return undefined;
  return new CertificateError(
    join(folder, certificates.member.file),
    `would be rejected by the other members (${reason})`,
    "Every CA in its chain must allow its names, the chain's length, and both server and client authentication",
  );
}

function handshake({ ca, member }: NodeCertificates): Promise<string | undefined> {
  const options = { ca, cert: member.certificate, key: member.key, minVersion: "TLSv1.3" } as const;
  const serverEnd: Duplex = createStreamTo(() => clientEnd);
  const clientEnd: Duplex = createStreamTo(() => serverEnd);
  return new Promise<string | undefined>((resolve) => {
    const fail = (error: Error): void => resolve(error.message);
    createServer({ ...options, requestCert: true, rejectUnauthorized: false }, (socket) => {
      socket.on("error", fail);
      resolve(socket.authorized ? undefined : String(socket.authorizationError));
    })
      .on("tlsClientError", fail)
      .emit("connection", serverEnd);
    connect({
      ...options,
      socket: clientEnd,
      rejectUnauthorized: true,
      checkServerIdentity: () => undefined,
    }).on("error", fail);
  }).finally(() => {
    serverEnd.destroy();
    clientEnd.destroy();
  });
}

/** One half of `stream.duplexPair`, which early releases of Node.js 20 lack. */
function createStreamTo(other: () => Duplex): Duplex {
  return new Duplex({
    read: () => {},
    write: (chunk, _encoding, done) =>
      process.nextTick(() => {
        other().push(chunk);
        done();
      }),
  });
}

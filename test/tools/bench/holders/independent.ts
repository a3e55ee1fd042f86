/** Lets many clients of the TypeScript library in one process behave like clients in separate processes. */
import { X509Certificate } from "node:crypto";
import tls from "node:tls";

let serial = 0;

/**
 * Clients with the same CA certificates share HTTPS pools, a handshake limit and the renewal thread's connections. So
 * this appends a copy of the CA, with a serial number in the last bytes of its signature.
 */
export function distinctCa(ca: string): string {
  const copy = Buffer.from(new X509Certificate(ca).raw);
  copy.writeUInt32BE(++serial, copy.length - 4);
  return `${ca}\n${new X509Certificate(copy).toString()}`;
}

/** Saves the CPU time of a new context per connection. All of the process's clients must trust the same CA. */
export function cacheSecureContext(): void {
  const create = tls.createSecureContext;
  let context: tls.SecureContext | undefined;
  const overrides = {
    // X25519 is the usual key exchange group. A system policy may prefer one that is several times slower.
    ecdhCurve: "X25519",
    // `tls.connect` sets this, and Node.js 24 then closes the context with its first socket.
    singleUse: false,
  };
  tls.createSecureContext = (options) => (context ??= create({ ...options, ...overrides }));
}

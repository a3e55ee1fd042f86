/** The TLS context for connections from one member to another member's client port. */
import { readFileSync } from "node:fs";
import * as tls from "node:tls";
import type { NodeCertificates } from "./folder.ts";

const contexts = new WeakMap<NodeCertificates, tls.SecureContext>();

/**
 * Returns a context that trusts the cluster's CA and Node.js's default CAs, because an external CA may have
 * signed `http.crt`. The context is cached, because parsing 150 CA certificates takes longer than a tick.
 */
export function clientContext(certificates: NodeCertificates): tls.SecureContext {
  const cached = contexts.get(certificates);
  if (cached !== undefined) return cached;
  const context = tls.createSecureContext({ ca: [certificates.ca, ...defaultAuthorities()] });
  contexts.set(certificates, context);
  return context;
}

/**
 * Returns the CAs that Node.js trusts by default: the bundled ones, `NODE_EXTRA_CA_CERTS`, and the system
 * store if `NODE_USE_SYSTEM_CA=1`.
 */
function defaultAuthorities(): readonly string[] {
  // Available since Node.js 22.15, the first version that can use the system's CAs.
  const { getCACertificates } = tls as { getCACertificates?: (type: "default") => string[] };
  if (getCACertificates !== undefined) return getCACertificates("default");
  const file = process.env["NODE_EXTRA_CA_CERTS"] ?? "";
  try {
    return file === "" ? tls.rootCertificates : [...tls.rootCertificates, readFileSync(file, "utf8")];
  } catch {
    // Node.js already warned about the unreadable file at startup.
    return tls.rootCertificates;
  }
}

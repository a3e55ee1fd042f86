/**
 * Authenticates a peer by its certificate. Both the accepting and the dialing side use this check, and there
 * is no other way to authenticate a member. Rejects a missing certificate, a certificate without a member
 * name, and a resumed TLS session, because none of them proves the peer's identity.
 */
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { type MemberNaming, memberIn } from "./member-name.ts";

export type PeerVerification =
  | {
      readonly kind: "member";
      readonly name: string;
      readonly certificate: X509Certificate;
      readonly expiresAt: Date;
    }
  | { readonly kind: "refused"; readonly why: string };

/** Verifies the peer of a socket that has completed its handshake. */
export function verifyPeer(socket: TLSSocket, naming: MemberNaming): PeerVerification {
  const { clusterName } = naming;
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return rejected("it presented no certificate");
  if (socket.isSessionReused()) return rejected("it resumed a TLS session instead of authenticating");
  // Node's types declare this property as an Error, but it is an OpenSSL error code.
  if (!socket.authorized)
    return rejected(describeVerifyError(String(socket.authorizationError), certificate));
  const named = memberIn(certificate, naming);
  if (named === undefined) return rejected("its certificate does not identify exactly one cluster member");
  if (named.clusterName !== clusterName)
    return rejected(
      `its certificate belongs to cluster ${named.clusterName}, but this cluster is ${clusterName}`,
    );
  return { kind: "member", name: named.id, certificate, expiresAt: new Date(certificate.validTo) };
}

function rejected(why: string): PeerVerification {
  return { kind: "refused", why };
}

/** Both sides log this message, so its wording must not depend on which side reads it. */
export const unknownAuthorityMessage =
  "its certificate is signed by a CA that is not in the rejecting node's ca.crt";

/** Translates an OpenSSL verification error code, which can be about any certificate in the chain. */
function describeVerifyError(
  code: string,
  { validFrom, validTo }: Pick<X509Certificate, "validFrom" | "validTo">,
): string {
  switch (code) {
    case "CERT_HAS_EXPIRED":
      return Date.parse(validTo) <= Date.now()
        ? `its certificate expired on ${validTo}`
        : "a CA in its certificate chain has expired";
    case "CERT_NOT_YET_VALID":
      return Date.parse(validFrom) > Date.now()
        ? `its certificate is not valid until ${validFrom}`
        : "a CA in its certificate chain is not valid yet";
    case "INVALID_PURPOSE":
      return "its certificate is not a member certificate: it must allow both server and client authentication";
    case "DEPTH_ZERO_SELF_SIGNED_CERT":
    case "SELF_SIGNED_CERT_IN_CHAIN":
    case "UNABLE_TO_GET_ISSUER_CERT":
    case "UNABLE_TO_GET_ISSUER_CERT_LOCALLY":
    case "UNABLE_TO_VERIFY_LEAF_SIGNATURE":
      return unknownAuthorityMessage;
    default:
      return `its certificate cannot be verified (${code})`;
  }
}

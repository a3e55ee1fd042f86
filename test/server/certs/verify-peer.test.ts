/** A peer is rejected unless this handshake verified its certificate, even if that names a member. */
import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { expect, it } from "vitest";
import { verifyPeer } from "../../../src/server/certs/verify-peer.ts";
import { issued } from "../../support/certificates.ts";

it.each([
  ["it resumed a TLS session", { isSessionReused: () => true }],
  [
    "its certificate cannot be verified (CERT_REVOKED)",
    { authorized: false, authorizationError: "CERT_REVOKED" },
  ],
])("a peer is rejected if %s", (why, handshake) => {
  const socket = {
    getPeerX509Certificate: () => new X509Certificate(issued("n2").certificate),
    isSessionReused: () => false,
    authorized: true,
    ...handshake,
  } as unknown as TLSSocket;

  expect(verifyPeer(socket, { clusterName: "test" })).toEqual({
    kind: "refused",
    why: expect.stringContaining(why),
  });
});

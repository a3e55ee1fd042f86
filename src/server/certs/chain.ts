/**
 * Builds a certificate's chain from an unordered bundle. This only orders the bundle and finds mistakes
 * early: OpenSSL verifies the chain again in every handshake.
 */
import type { X509Certificate } from "node:crypto";

/**
 * Returns `leaf` followed by its issuers, up to one of `roots`. If there is no such chain, returns the
 * longest partial one. Prefers issuers that are valid at `now`, because a bundle may contain both the expired
 * and the renewed certificate of one CA.
 */
export function buildChain(
  leaf: X509Certificate,
  bundle: readonly X509Certificate[],
  roots: readonly X509Certificate[],
  now: Date,
): readonly X509Certificate[] {
  const all = [...roots, ...bundle];
  const search = (candidates: readonly X509Certificate[]): readonly X509Certificate[] => {
    const unused = new Set(candidates);
    // Breadth first, with each certificate used once, so that cross-signed CAs cannot form a loop.
    const chains = [[leaf]];
    for (const chain of chains) {
      const last = chain.at(-1) ?? leaf;
      if (roots.includes(last)) return chain;
      for (const issuer of unused) {
        if (!isIssuedBy(last, issuer) || !(issuer.ca || roots.includes(issuer))) continue;
        unused.delete(issuer);
        if (roots.includes(issuer) || !isIssuedBy(last, last)) chains.push([...chain, issuer]);
      }
    }
    return chains.at(-1) ?? [leaf];
  };
  const valid = search(all.filter((one) => isValidAt(one, now)));
  return roots.includes(valid.at(-1) ?? leaf) ? valid : search(all);
}

export function isValidAt({ validFrom, validTo }: X509Certificate, now: Date): boolean {
  return new Date(validFrom) <= now && now < new Date(validTo);
}

export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Returns the name of the certificate's issuer, or undefined if `holdfast cert` created that CA. */
export function externalIssuerOf({ issuer = "" }: X509Certificate): string | undefined {
  return /^CN=Holdfast \S+ [0-9a-f]{8}$/.test(issuer) ? undefined : issuer.replaceAll("\n", ", ");
}

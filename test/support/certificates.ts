/**
 * Test certificates with arbitrary validity periods. They are generated at run time, because fixtures could
 * expire.
 */
import type { NodeCertificates } from "../../src/server/certs/folder.ts";
import {
  createAuthority,
  type IssuedCertificate,
  issueMember,
  type Validity,
  validFor,
} from "../../src/server/certs/issue.ts";

const now = new Date();
export const dayMs = 86_400_000;
export const tenDays = validFor(10, now);

export const authority = createAuthority("test", tenDays);
/** An unrelated CA with the same cluster name. */
export const foreignCa = createAuthority("test", tenDays);

export function issued(
  id: string,
  by: IssuedCertificate = authority,
  validity: Validity = tenDays,
): IssuedCertificate {
  return issueMember(by, { clusterName: "test", id, hosts: ["127.0.0.1", "localhost"] }, validity);
}

export function filesOf(
  { certificate, key }: IssuedCertificate,
  ca = authority.certificate,
): NodeCertificates {
  const pair = {
    certificate,
    key,
    file: "node.crt",
    startsAt: tenDays.from,
    expiresAt: tenDays.to,
    externalIssuer: undefined,
  };
  return {
    ca,
    authority: pair,
    memberIdentity: undefined,
    member: pair,
    http: pair,
    adminHash: undefined,
    sequencerKey: undefined,
  };
}

/** A node's certificates, which a test can replace to simulate rotation. */
export class Files {
  current: NodeCertificates;
  readonly #subscribers: ((certificates: NodeCertificates) => void)[] = [];

  constructor(pair: IssuedCertificate) {
    this.current = filesOf(pair);
  }

  follow(use: (certificates: NodeCertificates) => void): void {
    this.#subscribers.push(use);
    use(this.current);
  }

  replace(certificates: NodeCertificates): void {
    this.current = certificates;
    for (const use of this.#subscribers) use(certificates);
  }
}

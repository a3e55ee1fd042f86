/** Checks that a node's client certificate covers the names that clients use. */
import { join } from "node:path";
import { mismatchedNames, type NodeCertificates } from "./folder.ts";

export interface ClientNames {
  /** The host of the node's `http` address, to which other nodes redirect clients. */
  readonly host: string;
  /** `security.hosts`: further names, such as a load balancer's. */
  readonly hosts: readonly string[];
}

export interface NameMismatch {
  /** True if clients can still connect under one of the further names. */
  readonly isUsable: boolean;
  readonly text: string;
}

/** Returns undefined if the certificate, which was read from `folder`, covers the node's own host. */
export function nameMismatchOf(
  folder: string,
  certificates: NodeCertificates,
  { host, hosts }: ClientNames,
): NameMismatch | undefined {
  const names = mismatchedNames(certificates, host);
  if (names === undefined) return undefined;
  const covered = hosts.find((other) => mismatchedNames(certificates, other) === undefined);
  const effect =
    covered === undefined
      ? `This node is not ready until it has a certificate that also covers ${host}, or a name in security.hosts`
      : `They must connect through ${covered}`;
  const text = `${join(folder, certificates.http.file)} is valid for ${names}: clients that connect to ${host}, the address in the cluster file, will reject it. ${effect}`;
  return { isUsable: covered !== undefined, text };
}

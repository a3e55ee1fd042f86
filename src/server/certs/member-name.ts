/**
 * Decides which member a certificate identifies, by its subject alternative names. The common name and
 * wildcards never count: one wildcard certificate from a shared CA would otherwise be every member.
 */
import type { X509Certificate } from "node:crypto";

export interface MemberNaming {
  readonly clusterName: string;
  /** `security.memberIdentity`, such as `dns:{id}.locks.example`. */
  readonly memberIdentity?: string | undefined;
}

export interface NamedMember {
  readonly clusterName: string;
  readonly id: string;
}

/** Returns the member that a certificate identifies, or undefined unless it names exactly one. */
export function memberIn(
  { subjectAltName = "" }: Pick<X509Certificate, "subjectAltName">,
  { clusterName, memberIdentity }: MemberNaming,
): NamedMember | undefined {
  // Node.js quotes names that contain unusual characters, and escapes their commas. Member names contain no
  // such characters, so a quoted name never matches.
  const names = subjectAltName.split(", ");
  const uris = names.filter((name) => /holdfast:/i.test(name) && idIn(name, memberIdentity) === undefined);
  const ids = [...new Set(names.flatMap((name) => idIn(name, memberIdentity) ?? []))];
  const [id] = ids;
  if (uris.length > 1 || ids.length > 1) return undefined;
  if (uris[0] === undefined) return id === undefined ? undefined : { clusterName, id };
  const [, uriCluster, uriId] = /^URI:holdfast:\/\/([\w.-]+)\/([\w.-]+)$/.exec(uris[0]) ?? [];
  if (uriCluster === undefined || uriId === undefined || (id ?? uriId) !== uriId) return undefined;
  return { clusterName: uriCluster, id: uriId };
}

/** Returns the name that a member's certificate must have, as OpenSSL prints it. */
export function expectedName({ clusterName, memberIdentity }: MemberNaming, id: string): string {
  const pattern = memberIdentity ?? `uri:holdfast://${clusterName}/{id}`;
  return pattern.slice(0, 4).toUpperCase() + pattern.slice(4).replace("{id}", id);
}

function idIn(name: string, memberIdentity: string | undefined): string | undefined {
  if (memberIdentity === undefined) return undefined;
  const [before = "", after = ""] = expectedName({ clusterName: "", memberIdentity }, "{id}").split("{id}");
  const id = name.slice(before.length, name.length - after.length);
  const expected = before + id + after;
  const fits = name.startsWith("DNS:") ? name.toLowerCase() === expected.toLowerCase() : name === expected;
  return fits && /^[\w.-]{1,64}$/.test(id) ? id : undefined;
}

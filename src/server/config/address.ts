/**
 * Parses and validates the `host:port` addresses of the cluster file. Never resolves names or opens
 * connections.
 */
import { isIP } from "node:net";
import type { HostPort } from "../../base/host-port.ts";
import type { ClusterConfig } from "./types.ts";

/** The parsed address, or a suggested fix. */
export type AddressParseResult =
  | { readonly kind: "address"; readonly address: HostPort }
  | { readonly kind: "wrong"; readonly right: string };

const formatHint = "use host:port, such as 127.0.0.1:7400";

/**
 * Parses an address. The host is an IPv4 address, a bracketed IPv6 address or a DNS name, and the port is 1
 * to 65535.
 */
export function readAddress(text: string): AddressParseResult {
  const scheme = /^[a-z]+:\/\/([^/]*)/i.exec(text);
  if (scheme !== null) return invalid(`use ${scheme[1] === "" ? "host:port" : scheme[1]} without http://`);
  const match = /^(?:\[([^\]]*)\]|([^:]*)):([^:]*)$/.exec(text);
  if (match === null) {
    if (isIP(text) === 6) return invalid(`put an IPv6 address in brackets and quotes: "[${text}]:7400"`);
    return invalid(formatHint);
  }
  const [, bracketed, bare, portText] = match;
  if (!/^\d{1,5}$/.test(portText ?? "")) return invalid(`${formatHint}: the port must be a number`);
  const port = Number(portText);
  if (port < 1 || port > 65_535) return invalid("the port must be between 1 and 65535");
  if (bracketed !== undefined) {
    if (isIP(bracketed) !== 6) return invalid(`${formatHint}: brackets are only for IPv6 addresses`);
    return { kind: "address", address: { host: bracketed, port } };
  }
  const host = bare ?? "";
  if (!isHostName(host)) return invalid(formatHint);
  return { kind: "address", address: { host, port } };
}

function invalid(fix: string): AddressParseResult {
  return { kind: "wrong", right: fix };
}

/** Returns true for an IPv4 address or a DNS name. */
export function isHostName(host: string): boolean {
  return isIP(host) === 4 || isDnsName(host);
}

/** Rejects a numeric last label, because resolvers would read the name as a shorthand IPv4 address. */
function isDnsName(host: string): boolean {
  const labels = host.split(".");
  const isLabel = (label: string) => /^[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/.test(label);
  return host.length <= 253 && labels.every(isLabel) && !/^\d+$/.test(labels.at(-1) ?? "");
}

/**
 * Returns true for loopback addresses. Returns false for host names other than `localhost`, because they may
 * resolve to any address.
 */
export function isLoopback(host: string): boolean {
  const name = canonicalHost(host);
  if (name === "localhost" || name === "::1") return true;
  return (isIP(name) === 4 && name.startsWith("127.")) || /^::ffff:7f[0-9a-f]{2}:/.test(name);
}

/** Returns true for `0.0.0.0` and `::`, which a node can bind to but other hosts cannot dial. */
export function isWildcard(host: string): boolean {
  const name = canonicalHost(host);
  return name === "0.0.0.0" || name === "::";
}

/**
 * Returns the address to bind to, replacing `localhost` with 127.0.0.1. `localhost` may resolve to both ::1
 * and 127.0.0.1, but Node.js would listen only on whichever comes first, so clients that try the other would
 * fail to connect.
 */
export function bindAddressOf(address: HostPort): HostPort {
  return address.host.toLowerCase() === "localhost" ? { ...address, host: "127.0.0.1" } : address;
}

/** Normalizes an address, so that different spellings compare equal. */
export function canonicalAddress({ host, port }: HostPort): string {
  return `${canonicalHost(host)} ${port}`;
}

function canonicalHost(host: string): string {
  if (isIP(host) !== 6) return host.toLowerCase();
  return new URL(`http://[${host.replace(/%.*$/, "")}]`).hostname.slice(1, -1);
}

/**
 * Matches the optional suffix of a Kubernetes DNS name: the namespace, `svc` and the cluster domain. No
 * external site can have such a name.
 */
const kubernetesSuffix = /^(\.[a-z0-9-]+)?(\.svc)?(\.cluster\.local)?$/;

/**
 * Returns true if `name` is `host`, either as is or followed by a Kubernetes DNS suffix. Both must be
 * lowercase.
 */
export function isHostOrAlias(name: string, host: string): boolean {
  if (name === host) return true;
  const isLonger =
    host !== "" && name.startsWith(`${host}.`) && kubernetesSuffix.test(name.slice(host.length));
  return isLonger && /\.svc(\.cluster\.local)?$/.test(name);
}

/**
 * Returns the lowercased host names at which clients reach a node: every member's `http`, `listen.http` and
 * `security.hosts`.
 */
export function hostNamesOf(
  config: Pick<ClusterConfig, "members" | "listen" | "security">,
): ReadonlySet<string> {
  const { members, listen, security } = config;
  const bound = listen.http === undefined ? [] : [listen.http.host];
  const all = [...members.map(({ http }) => http.host), ...bound, ...security.hosts];
  return new Set(all.map((host) => host.toLowerCase()));
}

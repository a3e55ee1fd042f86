/**
 * Detects cross-origin browser requests. Any web page can make a browser send requests to localhost, and with
 * DNS rebinding the page can also read the responses. Hosts and origins are parsed and compared in full,
 * never by prefix. Pure.
 */
import type { ErrorCode } from "./errors.ts";

/** The parts of a request that identify its target host and the web page that sent it. */
export interface OriginHeaders {
  /**
   * Target host and port, taken from the request URL if it is absolute, and otherwise from the `Host` header.
   */
  readonly authority: string | undefined;
  readonly origin: string | undefined;
  /** The `Sec-Fetch-Site` header. */
  readonly fetchSite: string | undefined;
}

export interface OriginRejection {
  readonly code: Extract<ErrorCode, "unknown-host" | "foreign-origin">;
  readonly detail: string;
}

/** Cluster file key that lists additional allowed hosts. */
const hostsKey = "security.hosts";

/**
 * Returns why the request must be rejected, or undefined if it is allowed. `isKnownHost` is called only with
 * lowercase host names. IP addresses and `localhost` are always accepted, because DNS rebinding cannot
 * produce them.
 */
export function originRejectionOf(
  { authority, origin, fetchSite }: OriginHeaders,
  isKnownHost: (name: string) => boolean,
): OriginRejection | undefined {
  const target = readAuthority(authority ?? "");
  if (target === undefined || !(isAddress(target.host) || isLocal(target.host) || isKnownHost(target.host)))
    return { code: "unknown-host", detail: formatUnknownHost(authority, target) };
  if (origin !== undefined && !isOriginAt(origin, target))
    return { code: "foreign-origin", detail: "Cross-origin browser requests are not allowed." };
  if (fetchSite !== undefined && /\b(cross|same)-site\b/i.test(fetchSite))
    return { code: "foreign-origin", detail: "Cross-site browser requests are not allowed." };
  return undefined;
}

interface Authority {
  /** Lowercase, without a trailing dot. An IPv6 address keeps its brackets. */
  readonly host: string;
  readonly port: string | undefined;
}

function readAuthority(text: string): Authority | undefined {
  const match = /^(\[[0-9a-f:.]+\]|[a-z0-9_.-]+?)\.?(?::([0-9]{0,5}))?$/i.exec(text.trim());
  const [, host, port] = match ?? [];
  if (host === undefined) return undefined;
  return { host: host.toLowerCase(), port: port === "" ? undefined : port };
}

function isAddress(host: string): boolean {
  if (host.startsWith("[")) return URL.canParse(`http://${host}`);
  const parts = host.split(".");
  return parts.length === 4 && parts.every((part) => /^[0-9]{1,3}$/.test(part) && Number(part) <= 255);
}

function isLocal(host: string): boolean {
  return host === "localhost" || host.endsWith(".localhost");
}

/**
 * Returns true if the origin matches this host and port. The schemes may differ, because a proxy may
 * terminate TLS.
 */
function isOriginAt(origin: string, { host, port }: Authority): boolean {
  const [, scheme, authority] = /^(https?):\/\/(.*)$/i.exec(origin.trim()) ?? [];
  const from = readAuthority(authority ?? "");
  if (scheme === undefined || from === undefined) return false;
  const defaultPort = scheme.toLowerCase() === "https" ? "443" : "80";
  return from.host === host && (from.port ?? defaultPort) === (port ?? defaultPort);
}

function formatUnknownHost(authority: string | undefined, target: Authority | undefined): string {
  if (target === undefined && (authority ?? "") === "") return "The request has no Host header.";
  const shown = JSON.stringify((target?.host ?? authority ?? "").slice(0, 100));
  return `Host name ${shown} is not allowed. To allow it, add it to ${hostsKey} in the cluster file of each node.`;
}

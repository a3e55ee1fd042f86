/**
 * The address at which a member is dialed, and its string form `host:port` (with an IPv6 host in brackets).
 * Never resolves names or opens connections.
 */
import type { HostPort } from "../../base/host-port.ts";

/** Parses `host:port`. Returns undefined if the string is not a valid address. */
export function parseAddress(text: string): HostPort | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  const host = match?.[1] ?? match?.[2];
  return host === undefined || port < 1 || port > 65_535 ? undefined : { host, port };
}

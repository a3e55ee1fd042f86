/**
 * The address at which a member is dialed, and its string form `host:port` (with an IPv6 host in brackets).
 * Never resolves names or opens connections.
 */

export interface PeerAddress {
  readonly host: string;
  /** 1 to 65535. */
  readonly port: number;
}

/** Parses `host:port`. Returns undefined if the string is not a valid address. */
export function parseAddress(text: string): PeerAddress | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  const host = match?.[1] ?? match?.[2];
  return host === undefined || port < 1 || port > 65_535 ? undefined : { host, port };
}

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Formats `host:port`, with an IPv6 address in brackets. */
export function formatAddress({ host, port }: HostPort): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/**
 * Detects a node that listens on a loopback address only because its own host name resolves to one. Debian and
 * Ubuntu map a host's name to 127.0.1.1 in /etc/hosts, where no other host can reach the node.
 */
import { lookup } from "node:dns/promises";
import { isLoopback } from "./config/address.ts";
import type { ClusterConfig, MemberConfig } from "./config/types.ts";

class LoopbackError extends Error {
  override readonly name = "LoopbackError";
  readonly code = "loopback";
  readonly exitCode = 78;
}

type PortName = "peer" | "http";

/**
 * Throws LoopbackError if this node's name for `port` resolved to the loopback address `boundHost`, whereas
 * another member's does not. An address in `listen`, or a literal loopback address, is taken as intended.
 */
export async function checkNotLoopback(
  { members, listen }: Pick<ClusterConfig, "members" | "listen">,
  self: MemberConfig,
  { port, boundHost }: { readonly port: PortName; readonly boundHost: string },
): Promise<void> {
  const own = self[port];
  if (listen[port] !== undefined || isLoopback(own.host) || !isLoopback(boundHost)) return;
  const others = members.filter(({ id }) => id !== self.id).map((member) => member[port].host);
  const resolved = await Promise.all(others.map(resolve));
  const remote = resolved.findIndex((address) => address !== undefined && !isLoopback(address));
  if (remote < 0) return;
  throw new LoopbackError(
    `${own.host} resolves to the loopback address ${boundHost} on this host, so other hosts such as ${others[remote]} could not reach this node. ` +
      `Correct the line for ${own.host} in /etc/hosts, or set listen.${port} in the cluster file, for example to 0.0.0.0:${own.port}.`,
  );
}

/** Returns undefined if the name does not resolve, which proves nothing: the member may not exist yet. */
function resolve(host: string): Promise<string | undefined> {
  return lookup(host).then(
    ({ address }) => address,
    () => undefined,
  );
}

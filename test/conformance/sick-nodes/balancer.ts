/**
 * A TCP load balancer for one client, without health checks. It passes each connection to the next backend in turn,
 * and closes it if that backend refuses.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { present } from "../../../src/base/assert.ts";

export interface Balancer {
  /** On 127.0.0.1. */
  readonly port: number;
  close(): void;
}

export async function startBalancer(
  backends: readonly { readonly host: string; readonly port: number }[],
): Promise<Balancer> {
  const sockets = new Set<Socket>();
  let accepted = 0;
  const server = createServer({ noDelay: true }, (client) => {
    const { host, port } = present(backends[accepted++ % backends.length], "a backend");
    const node = connect({ host, port, noDelay: true });
    for (const [from, to] of [
      [client, node],
      [node, client],
    ] as const) {
      sockets.add(from);
      from.on("error", () => to.destroy()).on("close", () => sockets.delete(from));
      from.pipe(to);
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

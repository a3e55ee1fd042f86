/**
 * Runs the proxy link through lost connections, congestion and leader changes. Every request must get a response or
 * a close, and every open connection must reach the leader afterward.
 */
import type { Prng } from "../../../src/base/prng.ts";
import { clientKinds, ProxyClient } from "./proxy-client.ts";
import { ProxyCluster } from "./proxy-cluster.ts";
import { Violation } from "./recorder.ts";

export function runProxyLink(random: Prng, log?: (text: string) => void): void {
  const cluster = new ProxyCluster(random, log);
  const { nodes } = cluster;
  const clients: ProxyClient[] = [];
  // A leader change replaces every link, which would hide a request that is stuck on one.
  const electionChance = random.pick([0, 0.1]);
  for (let step = 0; step < 24; step++) {
    if (step === 0 || random.chance(0.4))
      clients.push(new ProxyClient(cluster, random.pick(nodes), random.pick(clientKinds)));
    const client = random.pick(clients);
    if (client.isOpen)
      client.request(client.kind === "keepalives" || random.chance(0.5) ? "keepalive" : "write");
    if (random.chance(0.3)) cluster.breakConnection();
    if (random.chance(electionChance)) cluster.elect(random.pick(nodes), random.pick([50, 700, 4_000]));
    for (const node of nodes) node.isCongested = random.chance(0.1);
    cluster.advance(random.pick([0, 10, 60, 300, 600]));
  }
  for (const node of nodes) node.isCongested = false;
  cluster.advance(10_000);
  checkRecovered(
    cluster,
    clients.filter(({ isOpen }) => isOpen),
  );
}

function checkRecovered(cluster: ProxyCluster, clients: readonly ProxyClient[]): void {
  for (const { kind, pending } of clients)
    if (pending.size > 0)
      throw new Violation("proxy-responds", `a request (${kind}) got neither a response nor a close`);
  for (const client of clients) client.request("keepalive");
  cluster.advance(3_000);
  for (const { kind, pending, codes } of clients)
    if (pending.size > 0 || codes.at(-1) !== "not-found")
      throw new Violation("proxy-responds", `a client (${kind}) does not reach the leader after the faults`);
  for (const { name, context } of cluster.nodes)
    if (context.inFlight.size > 0) throw new Violation("proxy-responds", `${name} has leaked a request`);
}

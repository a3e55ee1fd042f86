/** What a bridge reports about itself: ZooKeeper's four-letter commands, and metrics. */
import type { Metric } from "../common/monitor.ts";
import type { BridgeContext } from "./context.ts";

/** Clients parse the leading number, which is that of the ZooKeeper release whose behavior the bridge has. */
const version = "3.8.0-holdfast";

/** Returns undefined for the start of a handshake, whose first bytes are zero. */
export function commandIn(chunk: Buffer): string | undefined {
  return /^([a-z]{4})\s*$/.exec(chunk.toString("latin1"))?.[1];
}

export async function runCommand(bridge: BridgeContext, command: string): Promise<string> {
  if (command === "ruok") return "imok";
  if (command === "envi") return `Environment:\nzookeeper.version=${version}\n`;
  if (command !== "srvr") return `${command} is not supported. Use ruok, srvr or envi.\n`;
  // Health checks look for this sentence, or for the mode.
  if ((await bridge.readiness()) !== undefined)
    return "This ZooKeeper instance is not currently serving requests\n";
  const { tree, committer, connections } = bridge;
  return [
    `Zookeeper version: ${version}`,
    `Connections: ${connections.size}`,
    `Outstanding: ${committer.queueLength}`,
    `Zxid: 0x${tree.zxid.toString(16)}`,
    "Mode: follower",
    `Node count: ${tree.nodes.size}\n`,
  ].join("\n");
}

export function metricsOf({
  tree,
  committer,
  connections,
  watches,
  counts,
}: BridgeContext): readonly Metric[] {
  return [
    { name: "connections", help: "Clients connected to this bridge.", value: connections.size },
    { name: "sessions", help: "Sessions of all bridges.", value: tree.sessions.size },
    { name: "nodes", help: "Nodes of all bridges.", value: tree.nodes.size },
    { name: "watches", help: "Watches on this bridge.", value: watches.size },
    { name: "queued_writes", help: "Writes that wait for a commit.", value: committer.queueLength },
    {
      name: "rejections_total",
      help: "Connections and requests rejected because of a limit, a permission or a missing feature.",
      value: counts.rejections,
    },
  ];
}

/** Declares `holdfast bridge`. */
import type { CommandTable } from "../declare.ts";

export const bridgeCommands: CommandTable = {
  bridge: {
    summary: "serve clients of another system from this cluster",
    examples: { "holdfast bridge zookeeper": "accept ZooKeeper clients on 127.0.0.1:2181" },
  },
  "bridge zookeeper [address]": {
    summary: "serve ZooKeeper clients, such as kazoo and Curator",
    details: "Clients are not authenticated: anyone who can reach the address acts with the bridge's token.",
    operands: { address: "[HOST:]PORT to listen on (default: 127.0.0.1:2181)" },
    examples: { "holdfast bridge zookeeper 2182": "listen on another loopback port" },
    load: async () => (await import("./bridge.ts")).zookeeper,
  },
};

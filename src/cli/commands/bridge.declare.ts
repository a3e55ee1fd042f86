/** Declares `holdfast bridge`. */
import type { CommandTable } from "../declare.ts";
import { integerRange } from "../options.ts";

export const bridgeCommands: CommandTable = {
  bridge: {
    summary: "serve clients of another system from this cluster",
    examples: { "holdfast bridge zookeeper": "accept ZooKeeper clients on 127.0.0.1:2181" },
  },
  "bridge opentofu <dir>": {
    summary: "serve as the http state backend of OpenTofu and Terraform",
    details: "Stores each state as a file, and accepts it only from the run that holds its lock.",
    operands: { dir: "existing directory for the states" },
    options: {
      "--port <port>": ["port on 127.0.0.1", integerRange(1, 65535), (option) => option.default(6811)],
    },
    examples: { "holdfast bridge opentofu /var/lib/states": "serve the states at http://127.0.0.1:6811" },
    load: async () => (await import("./bridge.ts")).opentofu,
  },
  "bridge zookeeper [address]": {
    summary: "serve ZooKeeper clients, such as kazoo and Curator",
    details: "Clients are not authenticated: anyone who can reach the address acts with the bridge's token.",
    operands: { address: "[HOST:]PORT to listen on (default: 127.0.0.1:2181)" },
    examples: { "holdfast bridge zookeeper 2182": "listen on another loopback port" },
    load: async () => (await import("./bridge.ts")).zookeeper,
  },
};

/** Declares `holdfast bridge`. */
import type { CommandTable } from "../declare.ts";
import { integerRange, type Options } from "../options.ts";

const monitor: Options = { "--monitor <address>": "serve /readyz and /metrics on this [HOST:]PORT" };

function limit(description: string, byDefault: number): Options[string] {
  return [description, integerRange(1, 100_000_000), (option) => option.default(byDefault)];
}

export const bridgeCommands: CommandTable = {
  bridge: {
    summary: "run a protocol bridge for ZooKeeper or OpenTofu clients",
    examples: { "holdfast bridge zookeeper": "accept ZooKeeper clients on 127.0.0.1:2181" },
  },
  "bridge opentofu <dir>": {
    summary: "run an HTTP state backend for OpenTofu and Terraform",
    details: [
      "Stores each state in a file, and keeps its previous version. Only the holder of the state lock can write to it. Clients set",
      "TF_HTTP_USERNAME to holdfast, and TF_HTTP_PASSWORD to the contents of the file `password`, which the bridge creates in the directory.",
    ],
    operands: { dir: "existing directory for the state files" },
    options: {
      "--port <port>": ["port on 127.0.0.1", integerRange(1, 65535), (option) => option.default(6811)],
      ...monitor,
    },
    examples: { "holdfast bridge opentofu /var/lib/states": "serve the backend at http://127.0.0.1:6811" },
    load: async () => (await import("./bridge.ts")).opentofu,
  },
  "bridge zookeeper [address]": {
    summary: "serve ZooKeeper clients, such as kazoo and Curator",
    details: "Clients are not authenticated: anyone who can connect gets the bridge token's permissions.",
    operands: { address: "[HOST:]PORT to listen on (default: 127.0.0.1:2181)" },
    options: {
      "--nodes-max <n>": limit("reject creates at this many nodes", 100_000),
      "--watches-max <n>": limit("watches on this bridge", 200_000),
      "--connections-per-address-max <n>": limit("connections from one IP address", 1_000),
      ...monitor,
    },
    examples: { "holdfast bridge zookeeper 2182": "listen on another loopback port" },
    load: async () => (await import("./bridge.ts")).zookeeper,
  },
};

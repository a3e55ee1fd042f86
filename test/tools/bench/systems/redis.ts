/** Redis: one node that syncs every write. */
import { mkdirSync } from "node:fs";
import { run } from "../testbed/programs.ts";
import { tcpProbe } from "./probes.ts";
import type { System } from "./system.ts";

export const redis: System = {
  requirements: { "redis-server": "redis-server" },
  describe: () =>
    `Redis ${/v=(\S+)/.exec(run(["redis-server", "--version"]))?.[1]}: one node, not replicated, every write synced`,
  configure({ host, port, data }) {
    mkdirSync(data);
    const persistence = ["--appendonly", "yes", "--appendfsync", "always", "--save", "", "--dir", data];
    // Protected mode would reject the clients on the private network.
    return ["redis-server", "--bind", host, "--port", `${port}`, "--protected-mode", "no", ...persistence];
  },
  statusOf: async (member) => ({
    isLeader: (await tcpProbe(member, "PING\r\nQUIT\r\n")).startsWith("+PONG"),
    term: 0,
  }),
};

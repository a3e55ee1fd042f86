/**
 * Redis: one node that syncs every write. The load is the same as for Holdfast's Redis listener
 * (../load/redis.ts).
 */
import { mkdirSync } from "node:fs";
import type { CyclesSpec, LoadSpec } from "../spec.ts";
import { tcpProbe } from "./probes.ts";
import { nodeLoad, run } from "./programs.ts";
import type { Command, Member, System } from "./system.ts";

type RedisVia = "redis" | "redis-shared";

/** With `redis`, each client has its own connection. With `redis-shared`, all clients share one. */
export function createRedis(via: RedisVia): System {
  const connections = via === "redis" ? "a connection for each client" : "one connection for all clients";
  return {
    description: `one node, not replicated, append-only file synced always, ${connections}`,
    nodes: 1,
    workloads: ["W1a", "W2", "W3"],
    requirements: { "redis-server": "redis-server" },
    load: nodeLoad,
    translate: (spec) => translate(spec, via),
    version: () => /v=(\S+)/.exec(run(["redis-server", "--version"]))?.[1] ?? "",
    configure,
    roleOf: async (member) =>
      (await tcpProbe(member, "PING\r\nQUIT\r\n")).startsWith("+PONG") ? "leader" : undefined,
  };
}

function translate(
  { endpoints: [endpoint = ""], isContended, ...rest }: CyclesSpec,
  via: RedisVia,
): LoadSpec {
  if (!isContended) return { ...rest, work: "pairs", via, endpoint, library: "" };
  const library = new URL("../load/redis-locks.js", import.meta.url).href;
  return { ...rest, work: "contended", connections: via === "redis" ? "each" : "one", endpoint, library };
}

function configure({ host, port, data }: Member): Command {
  mkdirSync(data);
  const persistence = ["--appendonly", "yes", "--appendfsync", "always", "--save", "", "--dir", data];
  return ["redis-server", "--bind", host, "--port", `${port}`, ...persistence];
}

/** Holdfast's nodes, from any built checkout. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Settings } from "../settings.ts";
import { type CommandLine, run } from "../testbed/programs.ts";
import { relayAddressOf, startRelay } from "../testbed/relay.ts";
import { endpointOf, httpProbe, probeTimeoutMs, scanTimeoutMs } from "./probes.ts";
import type { Server, ServerStatus, System } from "./system.ts";

const sessionId = "probe".padEnd(32, "-");

export const holdfast: System = {
  requirements: {},
  describe,
  configure,
  statusOf,
  createToken,
  countClaims,
  prepare: (leader) => httpProbe(leader, "/v1/sessions", { sessionId, ttlMs: 600_000 }),
  commit: (member) => httpProbe(member, `/v1/sessions/${sessionId}:keepalive`, {}),
};

export function cliOf(checkout: string): CommandLine {
  return [process.execPath, join(checkout, "bin/holdfast.js")];
}

function describe({ build }: Settings): string {
  const version = run([...cliOf(build), "--version"]).trim();
  if (!existsSync(join(build, ".git"))) return `Holdfast ${version}, on Node.js ${process.version}`;
  const git = (...args: string[]): string => run(["git", "-C", build, ...args]).trim();
  const changes = git("status", "--porcelain", "src") === "" ? "" : " with uncommitted changes";
  return `Holdfast: commit ${git("rev-parse", "--short=12", "HEAD")}${changes}, on Node.js ${process.version}`;
}

function configure(member: Server, members: readonly Server[], settings: Settings): CommandLine {
  const isRelayed = settings.roundTrip > 0;
  if (isRelayed) startRelay(member, settings.roundTrip);
  const file = writeClusterFile(member, members, {
    ...(isRelayed && {
      members: members.map((each) => ({
        id: each.id,
        http: endpointOf(each),
        peer: relayAddressOf(each).join(":"),
      })),
      listen: { peer: `${member.host}:${member.peerPorts[0]}` },
    }),
    // The addresses of the private network are not loopback addresses, which otherwise require TLS.
    security: { open: true, ...(settings.tls && { tls: "tls", plain: true, anonymous: "admin" }) },
    node: { connections: settings.connections, ...(!settings.history && { historyBytes: 0 }) },
  });
  const options = ["--config", file, "--id", member.id, "--data", member.data];
  run([...cliOf(settings.build), "init", ...options]);
  return [...cliOf(settings.build), "server", ...options];
}

/** Returns the file's path. */
export function writeClusterFile(member: Server, all: readonly Server[], sections: object): string {
  const file = `${member.data}.yaml`;
  const members = all.map((each) => ({
    id: each.id,
    http: endpointOf(each),
    peer: `${each.host}:${each.peerPorts[0]}`,
  }));
  writeFileSync(file, JSON.stringify({ clusterName: "bench", members, ...sections }));
  return file;
}

async function statusOf(member: Server): Promise<ServerStatus> {
  await httpProbe(member, "/readyz");
  const { leader, term } = JSON.parse(await httpProbe(member, "/v1/cluster")) as {
    leader?: string;
    term: number;
  };
  return { isLeader: leader === member.id, term };
}

async function createToken(leader: Server): Promise<string> {
  const grants = [{ role: "acquire", names: "*" }];
  const body = await httpProbe(leader, "/v1/tokens/bench", { grants }, probeTimeoutMs, "PUT");
  return (JSON.parse(body) as { token: string }).token;
}

interface LockPage {
  readonly items: readonly { readonly holders: readonly unknown[]; readonly queueLength: number }[];
  readonly cursor?: string;
}

async function countClaims(leader: Server, prefix: string): Promise<number> {
  const query = new URLSearchParams({ prefix, limit: "1000" });
  for (let count = 0; ; ) {
    const page = JSON.parse(
      await httpProbe(leader, `/v1/locks?${query}`, undefined, scanTimeoutMs),
    ) as LockPage;
    for (const { holders, queueLength } of page.items) count += holders.length + queueLength;
    if (page.cursor === undefined) return count;
    query.set("cursor", page.cursor);
  }
}

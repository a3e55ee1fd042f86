/**
 * Holdfast as a driver's system: three nodes with default settings, under load from the TypeScript library.
 * Used only for W4, so that the same code injects the faults into every system and measures their effect.
 */
import { writeFileSync } from "node:fs";
import { program } from "../../../support/root.ts";
import { endpointOf, httpProbe } from "./probes.ts";
import { nodeLoad, run } from "./programs.ts";
import type { Command, Member, Role, System } from "./system.ts";

export const holdfast: System = {
  description: "3 nodes, default settings; TypeScript library",
  nodes: 3,
  workloads: ["W4"],
  requirements: {},
  load: nodeLoad,
  version: () => run([process.execPath, program, "--version"]).trim(),
  configure,
  roleOf,
};

function configure(member: Member, members: readonly Member[]): Command {
  // The addresses of the private network are not loopback addresses, which otherwise require TLS.
  const file = writeClusterFile(member, members, { security: { open: member.host !== "127.0.0.1" } });
  return initialize(program, member, file);
}

/** Returns the file's path. */
export function writeClusterFile(member: Member, members: readonly Member[], settings: object): string {
  const file = `${member.data}.yaml`;
  const config = {
    clusterName: "bench",
    members: members.map((each) => ({
      id: each.id,
      http: endpointOf(each),
      peer: `${each.host}:${each.peerPorts[0]}`,
    })),
    ...settings,
  };
  writeFileSync(file, JSON.stringify(config));
  return file;
}

/** Creates the member's data directory, and returns the command that starts the member. */
export function initialize(cli: string, member: Member, clusterFile: string): Command {
  const options = ["--config", clusterFile, "--id", member.id, "--data", member.data];
  run([process.execPath, cli, "init", ...options]);
  return [process.execPath, cli, "server", ...options];
}

async function roleOf(member: Member): Promise<Role> {
  await httpProbe(member, "/readyz");
  const { leader } = JSON.parse(await httpProbe(member, "/v1/cluster")) as { readonly leader?: string };
  return leader === member.id ? "leader" : "follower";
}

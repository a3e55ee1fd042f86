/** Determines which node this host runs, from the cluster file and from the files that are on the host. */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { loadClusterFile } from "../../server/config/cluster-file.ts";
import type { ClusterConfig, MemberConfig } from "../../server/config/types.ts";
import { exitCodes } from "../exit-codes.ts";
import type { Output } from "../output.ts";
import { configDirectory, configPath, dataPathOf } from "./layout.ts";
import { rejection } from "./step.ts";

export interface Target {
  readonly config: ClusterConfig;
  /** The cluster file to install, which may be the installed one. */
  readonly configSource: string;
  readonly self: MemberConfig;
  /** Where the installed node reads its certificates. Undefined without TLS. */
  readonly certificatesPath: string | undefined;
  /** The directory next to the cluster file in which the operator may have put new certificates. */
  readonly deliveryPath: string;
}

export function findTarget(
  options: { readonly config?: string; readonly id?: string },
  output: Output,
): Target {
  if (options.config === undefined && !existsSync(configPath))
    throw rejection(
      `${configPath} does not exist yet`,
      "Pass the cluster file with --config.",
      exitCodes.usage,
    );
  const configSource = resolve(options.config ?? configPath);
  // The service does not inherit this shell's HOLDFAST_… variables, so they must not affect the plan.
  const { config, values, warnings } = loadClusterFile(configSource, { environment: {}, flags: new Map() });
  for (const warning of warnings) output.note("warning", `warning: ${warning}`);
  const self = findSelf(config, options.id, dirname(configSource));
  const tls = values.get("security.tls");
  const certificatesPath = typeof tls === "string" ? resolve(configDirectory, tls, self.id) : undefined;
  return { config, configSource, self, certificatesPath, deliveryPath: join(dirname(configSource), self.id) };
}

function findSelf({ members }: ClusterConfig, given: string | undefined, directory: string): MemberConfig {
  const isHere = (id: string): boolean =>
    [join(directory, id, "node.key"), join(configDirectory, "tls", id), dataPathOf(id)].some(existsSync);
  const [self, other] = members.filter(({ id }) => (given === undefined ? isHere(id) : id === given));
  if (self !== undefined && other === undefined) return self;
  const choice = `one of ${members.map(({ id }) => id).join(", ")} with --id`;
  if (given !== undefined) throw rejection(`${given} is not in the cluster file`, `Pass ${choice}.`);
  if (self !== undefined)
    throw rejection("this host has files of several members", `Pass ${choice}.`, exitCodes.usage);
  const remedy = `Copy the node's certificate directory into ${directory}, or pass ${choice}.`;
  throw rejection("cannot tell which member this host is", remedy, exitCodes.usage);
}

/** `holdfast uninstall`: stops this host's nodes and backups, and removes what `holdfast install` created. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { loadClusterFile } from "../../server/config/cluster-file.ts";
import type { ClusterConfig } from "../../server/config/types.ts";
import type { Invocation } from "../declare.ts";
import { exitCodes } from "../exit-codes.ts";
import { backupTimerFile, configPath, nodeUnitOf } from "../install/layout.ts";
import { probeAll } from "../install/probe.ts";
import { planRemoval, type RemovalOptions } from "../install/removal.ts";
import { perform, rejection } from "../install/step.ts";
import { checkHost, isActive } from "../install/system.ts";

export interface UninstallOptions extends RemovalOptions {
  readonly force?: boolean;
  readonly dryRun?: boolean;
}

export async function uninstall({ options, output }: Invocation<UninstallOptions>): Promise<void> {
  checkHost();
  const { force = false, dryRun = false } = options;
  const config = loadInstalledConfig(force);
  if (config !== undefined && !force) await checkStoppable(config);
  const tls = config?.security.tls;
  const certificatesPaths =
    config?.members.flatMap(({ id }) => (tls === undefined ? [] : [join(tls, id)])) ?? [];
  const { steps, kept } = planRemoval({ clusterName: config?.clusterName, certificatesPaths }, options);
  if (isActive(backupTimerFile))
    output.note(
      "warning",
      "warning: this ends the host's scheduled backups. Run `holdfast install --backups` on another host, or after reinstalling.",
    );
  if (!dryRun) for (const step of steps) await perform(step, output);
  const descriptions = steps.map(({ text }) => text);
  const done = dryRun ? descriptions.map((one) => `would ${one}`) : ["Holdfast is uninstalled."];
  const lines = [
    ...(steps.length === 0 ? ["Holdfast is not installed; nothing was changed."] : done),
    ...(kept.length === 0 ? [] : [`Files remain in ${kept.join(", ")}.`]),
  ];
  output.line({ dryRun, steps: descriptions, kept }, lines.join("\n"));
}

/** An invalid file matters only while a node is running, because the quorum then cannot be checked. */
function loadInstalledConfig(isForced: boolean): ClusterConfig | undefined {
  try {
    return loadClusterFile(configPath, { environment: {}, flags: new Map() }).config;
  } catch {
    if (isForced || !isActive(nodeUnitOf("*"))) return undefined;
    throw rejection(
      `a node is running, and ${configPath} is ${existsSync(configPath) ? "invalid" : "missing"}`,
      "Check with `holdfast cluster status` that the other members form a quorum without it. Then stop the node, or pass --force.",
    );
  }
}

async function checkStoppable({ members }: ClusterConfig): Promise<void> {
  const ready = [...(await probeAll(members))].flatMap(([id, health]) => (health === "ready" ? [id] : []));
  const local = members.map(({ id }) => id).filter((id) => isActive(nodeUnitOf(id)));
  if (local.length === 0 || ready.filter((id) => !local.includes(id)).length > members.length / 2) return;
  throw rejection(
    `without ${local.join(", ")}, the cluster would have no quorum`,
    "Remove or replace the member first. To shut the whole cluster down, pass --force.",
    exitCodes.unavailable,
  );
}

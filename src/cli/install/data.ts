/** Plans the node's data directory. Never overwrites or deletes one: a restore moves the old directory aside. */
import { existsSync, lstatSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import type { Identity } from "../../base/identity.ts";
import { dataNamesIn, initDataDirectory, type Seed } from "../../server/storage/data-directory.ts";
import { replaceFile } from "../../server/storage/files.ts";
import { identityFileName, readIdentity } from "../../server/storage/identity.ts";
import { exitCodes } from "../exit-codes.ts";
import { dataPathOf, nodeUnitOf, serviceUser, stateDirectory } from "./layout.ts";
import { rejection, type Step } from "./step.ts";
import { asServiceUser, createServiceDirectory, hasContent, isMountPoint, runCommand } from "./system.ts";
import type { Target } from "./target.ts";

/** How the node gets its first state. */
export type DataOrigin =
  | { readonly kind: "bootstrap" }
  | { readonly kind: "join" }
  | ({ readonly kind: "restore"; readonly path: string } & Seed);

export interface Running {
  /** True if this node's unit is active. */
  readonly isActive: boolean;
  /** The other members that are running and belong to a cluster. */
  readonly established: readonly string[];
}

export function planData(target: Target, origin: DataOrigin, running: Running): readonly Step[] {
  const path = dataPathOf(target.self.id);
  const hasData = existsSync(path) && dataNamesIn(path).length > 0;
  if (origin.kind === "restore") {
    if (hasData && isRestoredFrom(path, origin.sha256)) return [];
    checkStopped(target, running);
    return [...(hasData ? [moveAsideStep(target.self.id)] : []), restoreStep(target, origin)];
  }
  if (hasData) {
    checkUsable(target, origin);
    return [];
  }
  if (origin.kind === "bootstrap" && running.established.length > 0)
    throw rejection(
      `the cluster already exists on ${running.established.join(", ")}, and this host has no data`,
      "Pass --join to join it.",
    );
  const joins = origin.kind === "join";
  const run = (): void => {
    prepareDirectory(path);
    asServiceUser(() => initDataDirectory({ ...directoryOf(target), joins }));
  };
  return [{ text: `initialize ${path} to ${origin.kind} the cluster`, run }];
}

function directoryOf({ config: { clusterName }, self: { id } }: Target) {
  return { path: dataPathOf(id), clusterName, name: id };
}

function checkUsable({ config, self: { id } }: Target, origin: DataOrigin): void {
  const path = dataPathOf(id);
  const reject = (problem: string, remedy: string): never => {
    throw rejection(`${path} ${problem}`, remedy, exitCodes.cannotCreate);
  };
  const rejoin = `To join with empty data, stop ${nodeUnitOf(id)}, move the directory's contents elsewhere, and run this with --join.`;
  let identity: Identity | undefined;
  try {
    identity = readIdentity(path);
  } catch (error) {
    return reject(`cannot be used: ${errorMessageOf(error)}`, `Inspect it with \`holdfast doctor ${path}\`.`);
  }
  if (identity === undefined) return reject("is not empty, and is not a data directory", "Move it aside.");
  if (identity.clusterName !== config.clusterName || identity.name !== id)
    reject(
      `belongs to ${identity.name} of cluster ${identity.clusterName}`,
      "Pass that cluster's file. Move the directory aside only if its node is stopped and that cluster no longer needs it.",
    );
  if (identity.state === "removed") reject("belongs to a member that was removed from the cluster", rejoin);
  if (identity.state === "new" && origin.kind === "join")
    reject("was initialized to bootstrap a cluster", rejoin);
}

/** A node of the old cluster could still grant locks, and would reject the restored nodes. */
function checkStopped({ self }: Target, { isActive, established }: Running): void {
  const ids = [...(isActive ? [self.id] : []), ...established];
  if (ids.length === 0) return;
  throw rejection(
    `the old cluster is still running on ${ids.join(", ")}`,
    "A restore discards every change since the backup. If the cluster still has a quorum, repair a damaged node by replacing it " +
      "(docs/operations/membership.md#replace-a-node). To restore the whole cluster, stop every node with `systemctl stop holdfast@ID`, then restore on each host.",
  );
}

/** The identity names its backup only until the cluster bootstraps, so a receipt next to the directory does. */
function isRestoredFrom(path: string, sha256: string): boolean {
  try {
    const identity = readIdentity(path);
    return identity !== undefined && hasContent(`${path}.restored`, receiptOf(identity, sha256));
  } catch {
    // A damaged directory is moved aside like any other.
    return false;
  }
}

function receiptOf({ incarnation }: Identity, sha256: string): Uint8Array {
  return Buffer.from(`incarnation ${incarnation}\nbackup ${sha256}\n`);
}

/** The root of a freshly mounted data disk belongs to root. */
function prepareDirectory(path: string): void {
  createServiceDirectory(stateDirectory);
  if (existsSync(path)) runCommand("chown", "--no-dereference", `${serviceUser}:${serviceUser}`, path);
}

function moveAsideStep(id: string): Step {
  const path = dataPathOf(id);
  // A mount point cannot be renamed, and renaming a link would take the node off its data disk.
  const isOwnDisk = isMountPoint(path) || lstatSync(path).isSymbolicLink();
  const prefix = `${path}${isOwnDisk ? "/" : "."}before-restore-`;
  let number = 1;
  while (existsSync(`${prefix}${number}`)) number++;
  const aside = `${prefix}${number}`;
  const run = (): void => {
    // A crashed node is not active, but systemd may be about to restart it.
    runCommand("systemctl", "stop", nodeUnitOf(id));
    prepareDirectory(path);
    asServiceUser(() => (isOwnDisk ? moveContents(path, aside) : renameSync(path, aside)));
  };
  return { text: `move ${isOwnDisk ? "the contents of " : ""}${path} to ${aside}`, run };
}

/** Resumes after an interruption. The identity moves first, so that no node starts on a part of its data. */
function moveContents(path: string, aside: string): void {
  const staging = `${aside}.part`;
  mkdirSync(staging, { recursive: true, mode: 0o700 });
  const move = (name: string): void => renameSync(join(path, name), join(staging, name));
  if (existsSync(join(path, identityFileName))) move(identityFileName);
  for (const name of dataNamesIn(path)) if (join(path, name) !== staging) move(name);
  renameSync(staging, aside);
}

function restoreStep(target: Target, backup: Extract<DataOrigin, { kind: "restore" }>): Step {
  const directory = directoryOf(target);
  const run = (): void => {
    prepareDirectory(directory.path);
    asServiceUser(() => {
      const identity = initDataDirectory({ ...directory, backup });
      replaceFile(`${directory.path}.restored`, receiptOf(identity, backup.sha256));
    });
  };
  return { text: `restore ${directory.path} from ${backup.path === "-" ? "stdin" : backup.path}`, run };
}

/**
 * Plans the removal of what `holdfast install` created. Data, keys and backups are deleted only on request.
 * Never follows a link, and leaves mount points in place.
 */
import { existsSync, lstatSync, readdirSync, readlinkSync, rmdirSync, rmSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { listBackups } from "../backup/retention.ts";
import { isProgramCopy } from "./archive.ts";
import {
  backupDirectory,
  backupServiceFile,
  backupTimerFile,
  commandPath,
  configDirectory,
  installedProgramPattern,
  nodeUnitFile,
  previousCommandPath,
  programsPath,
  serviceUser,
  stateDirectory,
  unitPathOf,
} from "./layout.ts";
import type { Step } from "./step.ts";
import { isMountPoint, isSuccessful, runCommand, systemctlStep } from "./system.ts";

export interface RemovalOptions {
  readonly deleteData?: boolean;
  readonly deleteKeys?: boolean;
  readonly deleteBackups?: boolean;
}

/** What the installed cluster file says, if it can still be read. */
export interface Installation {
  readonly clusterName: string | undefined;
  readonly certificatesPaths: readonly string[];
}

export interface Removal {
  readonly steps: readonly Step[];
  /** The directories that still contain files afterwards. */
  readonly kept: readonly string[];
}

export function planRemoval(
  { clusterName, certificatesPaths }: Installation,
  options: RemovalOptions,
): Removal {
  const backups = new Set(
    clusterName !== undefined && existsSync(backupDirectory)
      ? listBackups({ directory: backupDirectory, clusterName })
      : [],
  );
  const contents = [
    // Other clusters may share this directory.
    planDirectory(backupDirectory, "backups", (path) => options.deleteBackups === true && backups.has(path)),
    planDirectory(stateDirectory, "data", () => options.deleteData === true),
    planDirectory(configDirectory, "keys and configuration", () => options.deleteKeys === true),
  ];
  const elsewhere = certificatesPaths.filter((path) => !path.startsWith(`${configDirectory}/`));
  const kept = [...contents.flatMap((one) => one.kept), ...elsewhere.filter(existsSync)];
  // A later user with the same ID could read the remaining files.
  const deletesUser = kept.length === 0 && isSuccessful("id", serviceUser);
  const user = { text: `delete user ${serviceUser}`, run: () => runCommand("userdel", serviceUser) };
  return {
    // The program goes last, so that an interrupted run can be repeated.
    steps: [
      ...planUnits(),
      ...contents.flatMap((one) => one.steps),
      ...(deletesUser ? [user] : []),
      ...planPrograms(),
    ],
    kept,
  };
}

function planUnits(): readonly Step[] {
  const units = [backupTimerFile, backupServiceFile, nodeUnitFile].filter((file) =>
    existsSync(unitPathOf(file)),
  );
  if (units.length === 0) return [];
  const patterns = units.map((file) => file.replace("@", "@*"));
  const forget = (): void => {
    runCommand("systemctl", "daemon-reload");
    runCommand("systemctl", "reset-failed", "holdfast@*", "holdfast-backup.*");
  };
  return [
    systemctlStep("stop", ...patterns),
    systemctlStep("disable", ...units),
    ...planDeletions([
      `/var/lib/systemd/timers/stamp-${backupTimerFile}`,
      // A later installation would take this file to mean that the timer is enabled.
      ...[`${configDirectory}/backup.env`, ...units.map(unitPathOf)].flatMap((path) => [
        `${path}.previous`,
        path,
      ]),
    ]),
    { text: "unload the units", run: forget },
  ];
}

function planPrograms(): readonly Step[] {
  const programs = (existsSync(programsPath) ? readdirSync(programsPath) : [])
    .map((name) => join(programsPath, name))
    .filter((path) => installedProgramPattern.test(path.replace(/\.part$/, "")));
  const isLinked =
    lstatSync(commandPath, { throwIfNoEntry: false })?.isSymbolicLink() === true &&
    programs.some((path) => readlinkSync(commandPath).startsWith(`${path}/`));
  return planDeletions([
    previousCommandPath,
    ...(isLinked ? [commandPath] : []),
    ...programs.filter(isProgramCopy),
  ]);
}

function planDeletions(paths: readonly string[]): readonly Step[] {
  return paths
    .filter((path) => lstatSync(path, { throwIfNoEntry: false }) !== undefined)
    .map((path) => ({ text: `delete ${path}`, run: () => rmSync(path, { recursive: true, force: true }) }));
}

function planDirectory(directory: string, what: string, isSelected: (file: string) => boolean): Removal {
  if (!existsSync(directory)) return { steps: [], kept: [] };
  // A link to a directory stays, because deleting it would only hide the files.
  const isDeleted = (path: string): boolean =>
    isSelected(path) && statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true;
  const files = filesBelow(directory);
  const step = { text: `delete the ${what} in ${directory}`, run: () => deleteBelow(directory, isDeleted) };
  return { steps: files.some(isDeleted) ? [step] : [], kept: files.every(isDeleted) ? [] : [directory] };
}

function filesBelow(path: string): readonly string[] {
  return childrenOf(path)?.flatMap(filesBelow) ?? [path];
}

function deleteBelow(path: string, isDeleted: (file: string) => boolean): void {
  const children = childrenOf(path);
  if (children === undefined) return isDeleted(path) ? rmSync(path, { force: true }) : undefined;
  for (const child of children) deleteBelow(child, isDeleted);
  if (readdirSync(path).length === 0 && !isMountPoint(path)) rmdirSync(path);
}

/** Returns undefined unless `path` itself is a directory. */
function childrenOf(path: string): readonly string[] | undefined {
  if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) return undefined;
  return readdirSync(path)
    .map((name) => join(path, name))
    .filter((child) => basename(child) !== "lost+found");
}

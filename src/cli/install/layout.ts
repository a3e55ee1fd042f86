/** Where a node's files live on a host. The units in docs/deploy/systemd use the same paths. */

export const serviceUser = "holdfast";
export const programsPath = "/opt";
export const commandPath = "/usr/bin/holdfast";
/** A link to the launcher that `commandPath` pointed to before the last upgrade. */
export const previousCommandPath = `${programsPath}/holdfast.previous`;
export const installedProgramPattern = new RegExp(`^${programsPath}/holdfast-[^/]+-[0-9a-f]{8}$`);
export const configDirectory = "/etc/holdfast";
export const configPath = `${configDirectory}/cluster.yaml`;
export const stateDirectory = "/var/lib/holdfast";
export const backupDirectory = "/var/lib/holdfast-backup";
export const backupServiceFile = "holdfast-backup.service";
export const backupTimerFile = "holdfast-backup.timer";
export const nodeUnitFile = "holdfast@.service";

export function dataPathOf(id: string): string {
  return `${stateDirectory}/${id}`;
}

export function nodeUnitOf(id: string): string {
  return `holdfast@${id}`;
}

export function unitPathOf(file: string): string {
  return `/etc/systemd/system/${file}`;
}

/** Installs the systemd timer for daily backups, and keeps an installed one in step with the cluster file. */
import { existsSync, readFileSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { isToken } from "../../api/tokens.ts";
import { formatAddress } from "../../base/host-port.ts";
import { replaceFile } from "../../server/storage/files.ts";
import { exitCodes } from "../exit-codes.ts";
import { planUnit } from "./archive.ts";
import {
  backupServiceFile,
  backupTimerFile,
  commandPath,
  configDirectory,
  serviceUser,
  unitPathOf,
} from "./layout.ts";
import { rejection, type Step } from "./step.ts";
import { hasContent, isActive, isSuccessful, planFile, runCommand, systemctlStep } from "./system.ts";
import type { Target } from "./target.ts";

const environmentPath = `${configDirectory}/backup.env`;
const tokenPath = `${configDirectory}/backup.token`;

/** `requested` is the value of `--backups`: the token file, or true if it has none. */
export function planBackups(target: Target, requested: string | true | undefined): readonly Step[] {
  if (requested === undefined && !existsSync(environmentPath)) return [];
  const token = typeof requested === "string" ? planToken(requested) : [];
  const hasToken = token.length > 0 || existsSync(tokenPath);
  if (requested === true && !hasToken && target.certificatesPath !== undefined)
    throw rejection(
      "backups of a secured cluster need a token",
      "Create one with `holdfast token set daily-backup backup --to backup.token`, and pass --backups backup.token.",
      exitCodes.usage,
    );
  const units = [...planUnit(backupServiceFile), ...planUnit(backupTimerFile)];
  const files = [
    ...token,
    ...planFile(environmentPath, Buffer.from(environmentOf(target, hasToken))),
    ...units,
    ...(units.length === 0 ? [] : [systemctlStep("daemon-reload")]),
  ];
  const isWorking = isActive(backupTimerFile) && !isSuccessful("systemctl", "is-failed", backupServiceFile);
  if (requested === undefined || (files.length === 0 && isWorking)) return files;
  // The first backup runs now, so that a wrong token is noticed by the operator who supplied it.
  return [
    ...files,
    systemctlStep("start", backupServiceFile),
    systemctlStep("enable", "--now", backupTimerFile),
  ];
}

/** Keeps the backups on `launcher` after a rollback, because the earlier release may lack the unit's options. */
export function planBackupProgram(launcher: string): readonly Step[] {
  const path = unitPathOf(backupServiceFile);
  if (!existsSync(path)) return [];
  const unit = readFileSync(path, "utf8").replace(`ExecStart=${commandPath} `, `ExecStart=${launcher} `);
  return planFile(path, Buffer.from(unit));
}

function planToken(source: string): readonly Step[] {
  const token =
    statSync(source, { throwIfNoEntry: false })?.isFile() === true ? readFileSync(source, "utf8").trim() : "";
  if (!isToken(token))
    throw rejection(
      `${source} does not contain a token`,
      "Pass a file written by `holdfast token set daily-backup backup --to FILE`.",
      exitCodes.usage,
    );
  const content = Buffer.from(`${token}\n`);
  if (hasContent(tokenPath, content)) return [];
  const run = (): void => {
    const staged = `${tokenPath}.new`;
    replaceFile(staged, content);
    runCommand("chown", serviceUser, staged);
    renameSync(staged, tokenPath);
  };
  return [{ text: `write ${tokenPath}`, run }];
}

function environmentOf({ config, certificatesPath, deliveryPath }: Target, hasToken: boolean): string {
  const scheme = certificatesPath === undefined ? "http" : "https";
  const endpoints = config.members.map(({ http }) => `${scheme}://${formatAddress(http)}`);
  // A certificate in http.crt is not signed by the cluster's CA.
  const usesOwnCa =
    certificatesPath !== undefined &&
    ![certificatesPath, deliveryPath].some((path) => existsSync(join(path, "http.crt")));
  return [
    "# Written by `holdfast install`. Put your own settings in backup.local.env, which takes precedence.",
    `HOLDFAST_ENDPOINTS=${endpoints.join(",")}`,
    ...(usesOwnCa ? [`HOLDFAST_CA=${join(certificatesPath, "ca.crt")}`] : []),
    ...(hasToken ? [`HOLDFAST_TOKEN_FILE=${tokenPath}`] : []),
    "",
  ].join("\n");
}

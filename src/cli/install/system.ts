/** The installer's access to the host: system commands, the service user, and durable file writes. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { replaceFile, syncDirectory } from "../../server/storage/files.ts";
import { exitCodes } from "../exit-codes.ts";
import { serviceUser } from "./layout.ts";
import { rejection, type Step } from "./step.ts";

/** `su` without a login shell leaves the sbin directories off the PATH. */
const environment = { ...process.env, PATH: `${process.env["PATH"] ?? "/usr/bin"}:/usr/sbin:/sbin` };

export function checkHost(): void {
  if (process.geteuid?.() !== 0)
    throw rejection("this command needs root", "Run it with sudo.", exitCodes.notAllowed);
  if (!isSuccessful("systemctl", "show", "--property=Version"))
    throw rejection(
      "systemd is not running on this host",
      "Use `holdfast init`, and run `holdfast server` under your service manager.",
    );
}

/** Runs a command. Throws, with the command's own message, unless it exits with 0. */
export function runCommand(program: string, ...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(program, args, { env: environment, encoding: "utf8" });
  if (status !== 0)
    throw new Error(`${program}: ${error?.message ?? (stderr.trim() || `exit code ${status}`)}`);
}

export function isSuccessful(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { env: environment, stdio: "ignore" }).status === 0;
}

export function isActive(unit: string): boolean {
  return isSuccessful("systemctl", "is-active", unit);
}

export function isMountPoint(path: string): boolean {
  return isSuccessful("mountpoint", "-q", path);
}

/** Restarts a unit, and waits for its start. After a timeout, the start continues. */
export function restartUnit(unit: string, timeoutMs: number): "started" | "failed" | "late" {
  const options = { env: environment, stdio: "ignore", timeout: Math.max(1_000, timeoutMs) } as const;
  const { status, signal } = spawnSync("systemctl", ["restart", unit], options);
  return status === 0 ? "started" : signal === null ? "failed" : "late";
}

export function systemctlStep(...args: readonly string[]): Step {
  return { text: `run systemctl ${args.join(" ")}`, run: () => runCommand("systemctl", ...args) };
}

export function planUser(home: string): readonly Step[] {
  if (isSuccessful("id", serviceUser)) return [];
  const group = isSuccessful("getent", "group", serviceUser) ? ["--gid", serviceUser] : ["--user-group"];
  const options = ["--system", ...group, "--home-dir", home, "--shell", "/usr/sbin/nologin"];
  return [{ text: `create user ${serviceUser}`, run: () => runCommand("useradd", ...options, serviceUser) }];
}

/** Creates a directory that only the service user can access. Its parent must not be writable by that user. */
export function createServiceDirectory(path: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  runCommand("install", "-d", "-o", serviceUser, "-g", serviceUser, "-m", "700", path);
}

/**
 * Runs synchronous `work` as the service user. All writes to that user's directories use it: as root, they
 * would follow a symlink that a compromised node had left there.
 */
export function asServiceUser<Result>(work: () => Result): Result {
  process.setegid?.(serviceUser);
  process.seteuid?.(serviceUser);
  try {
    return work();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(0);
  }
}

export function replaceLink(path: string, target: string): void {
  const temporary = `${path}.tmp`;
  rmSync(temporary, { force: true });
  symlinkSync(target, temporary);
  renameSync(temporary, path);
  syncDirectory(dirname(path));
}

export function hasContent(path: string, content: Uint8Array): boolean {
  return existsSync(path) && readFileSync(path).equals(content);
}

/** Plans a root-owned, world-readable file. An operator may have edited the old one, so a copy is kept. */
export function planFile(path: string, content: Uint8Array): readonly Step[] {
  if (hasContent(path, content)) return [];
  const previous = existsSync(path) ? readFileSync(path) : undefined;
  const run = (): void => {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    if (previous !== undefined) replaceFile(`${path}.previous`, previous);
    replaceFile(path, content, 0o644);
  };
  return [{ text: `write ${path}${previous === undefined ? "" : `, keeping ${path}.previous`}`, run }];
}

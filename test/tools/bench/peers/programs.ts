/** Finds, runs and compiles the external programs that the built-in drivers need. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, statSync } from "node:fs";
import { delimiter, dirname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "../../../support/root.ts";
import type { Command } from "./system.ts";

export const sources = join(root, "test/tools/bench/peers");
export const artifacts = join(root, "test/.artifacts/bench-peers");

/** The benchmark's own load process. */
export const nodeLoad: Command = [
  process.execPath,
  fileURLToPath(new URL("../load/main.js", import.meta.url)),
];

/** `ip` is in a directory that is usually only on root's path. */
const searchPath = [process.env["PATH"] ?? "/usr/bin", "/usr/sbin", "/sbin"];

/** Nothing else is inherited, because variables such as `ETCD_*` or `HTTPS_PROXY` would change the setup. */
export const environment: NodeJS.ProcessEnv = { PATH: searchPath.join(delimiter) };

export function isInstalled(programOrPath: string): boolean {
  if (isAbsolute(programOrPath)) return existsSync(programOrPath);
  return searchPath
    .flatMap((folders) => folders.split(delimiter))
    .some((folder) => existsSync(join(folder, programOrPath)));
}

/** Returns the command's stdout. Throws if the command fails. */
export function run([program, ...args]: Command, env: NodeJS.ProcessEnv = environment): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { env, encoding: "utf8" });
  if (status === 0) return stdout;
  throw new Error(`${[program, ...args].join(" ")} failed: ${error?.message ?? stderr}`, { cause: error });
}

/** Calls `compile` if `output` is missing or older than `source`. */
export function compileIfStale(source: string, output: string, compile: () => void): void {
  if (existsSync(output) && statSync(output).mtimeMs >= statSync(source).mtimeMs) return;
  mkdirSync(dirname(output), { recursive: true });
  compile();
}

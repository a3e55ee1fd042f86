/** Finds and runs the external programs that the benchmark needs. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, isAbsolute, join } from "node:path";

export type CommandLine = readonly [program: string, ...args: string[]];

/** Without this option, a killed JVM leaves a file in the temporary directory. */
export const java = ["java", "-XX:-UsePerfData"] as const;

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
export function run([program, ...args]: CommandLine, env: NodeJS.ProcessEnv = environment): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { env, encoding: "utf8" });
  if (status === 0) return stdout;
  throw new Error(`${[program, ...args].join(" ")} failed: ${error?.message ?? stderr}`, { cause: error });
}

/** Compiles one of the tools under `test`, and exits if compilation fails. */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));
const tsc = fileURLToPath(new URL("../../node_modules/typescript/bin/tsc", import.meta.url));

/** `project` is the path of the tool's tsconfig, relative to the repository root. */
export function compile(project) {
  const built = spawnSync(process.execPath, [tsc, "-p", project], {
    cwd: root,
    stdio: ["ignore", "inherit", "inherit"],
  });
  if (built.status !== 0) process.exit(built.status ?? 1);
}

/**
 * Runs a script with this process's arguments and exits with its exit code. `args` are any Node.js options
 * followed by the script's path.
 */
export function run(...args) {
  const result = spawnSync(process.execPath, [...args, ...process.argv.slice(2)], {
    cwd: root,
    stdio: "inherit",
  });
  process.exit(result.status ?? 1);
}

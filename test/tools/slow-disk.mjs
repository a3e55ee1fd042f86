// Runs programs with slow syncs (slow-disk.c). Needs Linux 5.19 and a C compiler.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { root } from "./compile.mjs";

/** Returns the words to put before a command. */
export function slowDiskLauncher(delayMs) {
  const program = join(root, "test/.artifacts/slow-disk");
  mkdirSync(join(root, "test/.artifacts"), { recursive: true });
  const flags = ["-O2", "-Wall", "-Wextra", "-Werror", "-pthread"];
  execFileSync("cc", [...flags, "-o", `${program}.${process.pid}`, join(root, "test/tools/slow-disk.c")]);
  renameSync(`${program}.${process.pid}`, program);
  return [program, String(Math.round(1_000 * delayMs))];
}

/** With `--sync-delay MS`, runs this script again under that delay, and exits. Every system that it starts inherits it. */
export function maybeDelaySyncs() {
  const given = parseArgs({ strict: false, options: { "sync-delay": { type: "string" } } }).values[
    "sync-delay"
  ];
  if (given === undefined || process.env.BENCH_SYNCS_DELAYED) return;
  if (typeof given !== "string" || !(Number(given) > 0)) {
    console.error("--sync-delay must be a positive number of milliseconds");
    process.exit(64);
  }
  const [program, micros] = slowDiskLauncher(Number(given));
  const env = { ...process.env, BENCH_SYNCS_DELAYED: "yes" };
  process.exit(spawnSync(program, [micros, ...process.argv], { stdio: "inherit", env }).status ?? 1);
}

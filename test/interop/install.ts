/**
 * Installs missing programs, but only when running as root in CI. Elsewhere, the tests that need them are
 * skipped.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { condaForge, debian, type ExternalProgram, find } from "./programs.ts";

const isAllowed = process.env["CI"] !== undefined && process.getuid?.() === 0;

export function setup(): (() => void) | undefined {
  const fromDebian = missingOf(debian);
  if (fromDebian.length > 0) installFromDebian(fromDebian);
  const fromCondaForge = missingOf(condaForge);
  return fromCondaForge.length > 0 ? installFromCondaForge(fromCondaForge) : undefined;
}

/** Returns the packages that provide the missing programs. */
function missingOf(packages: Partial<Record<ExternalProgram, string>>): readonly string[] {
  const missing = Object.entries(packages).filter(
    ([program]) => find(program as ExternalProgram) === undefined,
  );
  return missing.flatMap(([, names]) => names.split(" "));
}

function installFromDebian(packages: readonly string[]): void {
  if (!isAllowed)
    return console.warn(`Some tests will be skipped. To run them: \`apt-get install ${packages.join(" ")}\``);
  // At this run level, Debian does not start a package's services.
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive", RUNLEVEL: "1" };
  for (const args of [["update"], ["install", "-y", "--no-install-recommends", ...packages]]) {
    const { status, stderr } = spawnSync("apt-get", args, { env, encoding: "utf8" });
    if (status !== 0) console.warn(`apt-get ${args.join(" ")} failed: ${stderr ?? "apt-get was not found"}`);
  }
}

/** Installs the programs and adds them to `PATH`. Returns a function that removes them. */
function installFromCondaForge(packages: readonly string[]): (() => void) | undefined {
  const names = packages.join(" ");
  if (!isAllowed)
    return void console.warn(`Skipping the tests that need these conda-forge packages: ${names}`);
  const prefix = mkdtempSync(join(tmpdir(), "holdfast-clients-"));
  const args = ["create", "-y", "-p", prefix, "-c", "conda-forge", "--override-channels", ...packages];
  const { status, stderr } = spawnSync("micromamba", args, { encoding: "utf8", timeout: 120_000 });
  if (status !== 0) console.warn(`Failed to install ${names}. ${stderr ?? "micromamba was not found"}`);
  process.env["PATH"] += delimiter + join(prefix, "bin");
  return () => rmSync(prefix, { recursive: true });
}

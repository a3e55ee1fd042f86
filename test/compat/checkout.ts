/**
 * Extracts the sources of a release from git into a temporary directory. The extracted sources share this
 * checkout's `node_modules`.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, realpathSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "../support/root.ts";

/** Returns false in a shallow clone, in a source archive, or if git is not installed. */
export function hasCommit(commit: string): boolean {
  return spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: root }).status === 0;
}

/** Returns the temporary directory, which the caller must remove. */
export function checkOut(commit: string): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), `holdfast-${commit}-`)));
  const archive = execFileSync("git", ["archive", commit], { cwd: root, maxBuffer: Infinity });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  return folder;
}

/**
 * Lists the files that a commit changes. Runs git instead of reading the index directly, because
 * `git commit FILE` uses a temporary index. Git passes that index to its hooks through the environment.
 */
import { spawnSync } from "node:child_process";

export interface Staged {
  readonly root: string;
  /** Relative to the root and separated by `/`. A renamed file appears under both names. */
  readonly paths: readonly string[];
}

/** Returns undefined if git fails. */
export function stagedFiles(): Staged | undefined {
  const root = git("rev-parse", "--show-toplevel")?.replace(/\r?\n$/, "");
  const changed = changedFrom();
  if (root === undefined || changed === undefined) return undefined;
  // In a merge commit, a file that differs from only one parent was changed and already committed on the
  // other branch.
  const other = changedFrom("MERGE_HEAD");
  if (other === undefined) return { root, paths: changed };
  const names = new Set(other);
  return { root, paths: changed.filter((path) => names.has(path)) };
}

function changedFrom(...commit: readonly string[]): readonly string[] | undefined {
  const names = ["diff", "--cached", "--name-only", "--no-renames", "--no-ext-diff", "-z", ...commit, "--"];
  return git("-c", "diff.relative=false", ...names)
    ?.split("\0")
    .filter(Boolean);
}

/** Runs git and returns its stdout, or undefined if it fails. */
function git(...words: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync("git", words, {
    encoding: "utf8",
    maxBuffer: 2 ** 30,
    stdio: ["ignore", "pipe", "ignore"],
  });
  return status === 0 ? stdout : undefined;
}

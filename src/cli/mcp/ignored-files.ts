/**
 * Each clone has its own locks for git-ignored files, such as `.env`, because those files are never merged.
 */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { dirname, relative } from "node:path";
import type { AgentResource } from "./lock-names.ts";
import { cloneName, repositoryRootOf } from "./repository.ts";

/**
 * Scopes the locks of git-ignored files to their clone. `files` maps absolute paths to locks. A clone-scoped
 * lock is nested under the file's usual lock, so an explicit lock on the file or a parent directory still
 * blocks the edit. If git is unavailable, or takes longer than `leftMs()`, the locks are left unchanged.
 */
export function narrowIgnored(
  files: ReadonlyMap<string, AgentResource>,
  leftMs: () => number,
): readonly AgentResource[] {
  const topOfFile = new Map([...files.keys()].map((path) => [path, repositoryRootOf(dirname(path))]));
  const narrowed = new Map(files);
  for (const top of new Set(topOfFile.values())) {
    if (top === undefined) continue;
    const inside = [...files].filter(([path]) => topOfFile.get(path) === top);
    // The leading `./` keeps git from reading a colon as pathspec magic.
    const pathspecOf = (path: string): string => `./${relative(top, path)}`;
    const ignored = ignoredIn(
      top,
      inside.map(([path]) => pathspecOf(path)),
      leftMs(),
    );
    const clone = createHash("sha256").update(cloneName(top)).digest("hex").slice(0, 8);
    for (const [path, { shown, lock, above }] of inside) {
      if (ignored.has(pathspecOf(path)))
        narrowed.set(path, { shown, lock: `${lock}/@${clone}`, above: [...above, lock] });
    }
  }
  return [...narrowed.values()];
}

function ignoredIn(cwd: string, pathspecs: readonly string[], timeoutMs: number): ReadonlySet<string> {
  const { status, stdout } = spawnSync("git", ["check-ignore", "-z", "--stdin"], {
    cwd,
    input: pathspecs.join("\0"),
    encoding: "utf8",
    timeout: timeoutMs,
    killSignal: "SIGKILL",
    stdio: ["pipe", "pipe", "ignore"],
  });
  return new Set(status === 0 ? stdout.split("\0") : []);
}

/**
 * Reads the memory limit that the kernel enforces on this process. `process.constrainedMemory()` does not fit: it
 * also returns soft limits, and misses a limit on a parent, such as a systemd slice.
 */
import { readFileSync } from "node:fs";
import { posix } from "node:path";

/** Returns a file's content, or "" if it cannot be read. */
type ReadFile = (path: string) => string;

/** Returns the lowest hard limit of the process's cgroup and its ancestors. Without one, exceeds any host's memory. */
export function cgroupLimitBytes(read: ReadFile = readOrEmpty): number {
  const groups = read("/proc/self/cgroup");
  // A host with both versions has the memory controller in only one.
  const v1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(groups)?.[1];
  const group = v1 ?? /^0::(.*)$/m.exec(groups)?.[1];
  if (group === undefined) return Infinity;
  const type = v1 === undefined ? / - cgroup2 / : / - cgroup \S+ \S*\bmemory\b/;
  const limits = read("/proc/self/mountinfo")
    .split("\n")
    .filter((mount) => type.test(mount))
    .flatMap((mount) => directoriesOf(group, mount))
    .flatMap((directory) =>
      v1 === undefined ? [read(`${directory}/memory.max`)] : v1Limits(directory, read),
    );
  return Math.min(...limits.map((limit) => Number(limit) || Infinity));
}

/** Returns the directories of a cgroup and of its ancestors. A container's mount shows only a subtree. */
function directoriesOf(group: string, mount: string): readonly string[] {
  const [root = "/", mountPoint = "/"] = mount.split(" ").slice(3, 5).map(unescapePath);
  const names = posix.relative(root, group).split("/");
  if (names[0] === "..") return [];
  return [mountPoint, ...names.map((_, i) => posix.join(mountPoint, ...names.slice(0, i + 1)))];
}

function unescapePath(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

/** `memory.stat` also covers the ancestors that the mount hides. */
function v1Limits(directory: string, read: ReadFile): readonly string[] {
  const inherited = /^hierarchical_memory_limit (\d+)/m.exec(read(`${directory}/memory.stat`))?.[1];
  return [read(`${directory}/memory.limit_in_bytes`), inherited ?? ""];
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/**
 * Reads the memory limit and the CPU quota that the kernel enforces on this process, and its throttling.
 * `process.constrainedMemory()`
 * does not fit: it also returns soft limits, and misses a limit on a parent, such as a systemd slice.
 */
import { readFileSync } from "node:fs";
import { posix } from "node:path";

/** Returns a file's content, or "" if it cannot be read. */
type ReadFile = (path: string) => string;

/** Returns the lowest hard limit of the process's cgroup and its ancestors. Without one, exceeds any host's memory. */
export function cgroupLimitBytes(read: ReadFile = readOrEmpty): number {
  const { isV1, directories } = cgroupOf("memory", read);
  const limits = directories.flatMap((directory) =>
    isV1 ? v1Limits(directory, read) : [read(`${directory}/memory.max`)],
  );
  return Math.min(...limits.map((limit) => Number(limit) || Infinity));
}

/** Returns the lowest CPU quota of the process's cgroup and its ancestors, or Infinity. */
export function cgroupQuotaMillicores(read: ReadFile = readOrEmpty): number {
  const { isV1, directories } = cgroupOf("cpu", read);
  const quotas = directories.map((directory) => {
    const [quota, period] = isV1
      ? [read(`${directory}/cpu.cfs_quota_us`), read(`${directory}/cpu.cfs_period_us`)]
      : read(`${directory}/cpu.max`).split(" ");
    return (1_000 * Number(quota)) / Number(period);
  });
  // No quota is -1 in v1, and "max" in v2.
  return Math.min(...quotas.filter((quota) => quota > 0));
}

/**
 * Returns a reader of the total time for which CPU quotas have throttled the process's cgroup, summed over CPUs. Only
 * `cpu.stat.local` (Linux 6.6) covers the ancestors that the mount hides, and leaves out the neighbors' time.
 */
export function cgroupThrottledMs(read: ReadFile = readOrEmpty): () => number {
  const { directories } = cgroupOf("cpu", read);
  const msIn = (path: string): number | undefined => {
    const [, unit, value] = /^throttled_(time|usec) (\d+)/m.exec(read(path)) ?? [];
    return value === undefined ? undefined : Number(value) / (unit === "usec" ? 1e3 : 1e6);
  };
  // In v2, a cgroup without the controller has no counter, and is scheduled as its parent.
  const local = directories
    .map((one) => `${one}/cpu.stat.local`)
    .findLast((path) => msIn(path) !== undefined);
  const paths = local === undefined ? directories.map((one) => `${one}/cpu.stat`) : [local];
  return () => paths.reduce((sum, path) => sum + (msIn(path) ?? 0), 0);
}

function cgroupOf(
  controller: "memory" | "cpu",
  read: ReadFile,
): { readonly isV1: boolean; readonly directories: readonly string[] } {
  const groups = read("/proc/self/cgroup");
  // A host with both versions has each controller in only one.
  const v1 = new RegExp(`^\\d+:(?:[^:\\n]*,)?${controller}(?:,[^:\\n]*)?:(.*)$`, "m").exec(groups)?.[1];
  const group = v1 ?? /^0::(.*)$/m.exec(groups)?.[1];
  if (group === undefined) return { isV1: false, directories: [] };
  const type = v1 === undefined ? / - cgroup2 / : new RegExp(` - cgroup \\S+ \\S*\\b${controller}\\b`);
  const directories = read("/proc/self/mountinfo")
    .split("\n")
    .filter((mount) => type.test(mount))
    .flatMap((mount) => directoriesOf(group, mount));
  return { isV1: v1 !== undefined, directories };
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

import { expect, it } from "vitest";
import { cgroupLimitBytes, cgroupQuotaMillicores, cgroupThrottledMs } from "../../src/server/cgroup-limit.ts";
import { memoryBudgetsOf } from "../../src/server/memory-budgets.ts";

const mib = 2 ** 20;

it.each([
  { configured: 0, cgroup: 1_024, heap: 4_096, state: 176, source: "cgroup" },
  { configured: 512, cgroup: 1_024, heap: 4_096, state: 48, source: "node.memoryBytes" },
  { configured: 240, cgroup: Infinity, heap: 4_096, state: 20, source: "node.memoryBytes" },
  { configured: 0, cgroup: Infinity, heap: 256, state: 128, source: "heap" },
])("the state's budget in MiB follows from %j", ({ configured, cgroup, heap, state, source }) => {
  expect(memoryBudgetsOf(configured * mib, heap * mib, cgroup * mib)).toMatchObject({
    stateBytes: state * mib,
    source,
  });
});

const v1 = (root: string) => `40 36 0:36 ${root} /v1 rw shared:9 - cgroup cgroup rw,memory\n`;
const v2 = "46 36 0:42 / /v2 rw - cgroup2 cgroup2 rw\n";

it.each<[string, string, string, Record<string, string>, number]>([
  ["a v2 slice", "0::/a/b", v2, { "/v2/a/b/memory.max": "max\n", "/v2/a/memory.max": "500\n" }, 500],
  ["a v2 service", "0::/a/b", v2, { "/v2/a/b/memory.max": "400", "/v2/a/memory.max": "500" }, 400],
  ["a v2 container", "0::/", v2, { "/v2/memory.max": "500", "/v2/memory.high": "100" }, 500],
  ["a hybrid host", "4:memory:/a/b\n0::/", v2 + v1("/"), { "/v1/a/memory.limit_in_bytes": "500" }, 500],
  ["a v1 container", "4:memory:/a b", v1("/a\\040b"), { "/v1/memory.limit_in_bytes": "500" }, 500],
  ["a v1 reservation", "4:memory:/", v1("/"), { "/v1/memory.soft_limit_in_bytes": "100" }, Infinity],
  ["a hidden parent", "4:memory:/a", v1("/a"), { "/v1/memory.stat": "hierarchical_memory_limit 5" }, 5],
  ["an unrelated mount", "4:memory:/a", v1("/b"), { "/v1/memory.limit_in_bytes": "500" }, Infinity],
  ["no cgroups", "", "", {}, Infinity],
])("the cgroup limit is the lowest hard limit, with %s", (_, groups, mounts, limits, expected) => {
  const files: Record<string, string> = {
    ...limits,
    "/proc/self/cgroup": groups,
    "/proc/self/mountinfo": mounts,
  };

  expect(cgroupLimitBytes((path) => files[path] ?? "")).toBe(expected);
});

const v1Cpu = "40 36 0:36 / /v1 rw - cgroup cgroup rw,cpu,cpuacct\n";
const v1Quota = (micros: string) => ({
  "/v1/a/cpu.cfs_quota_us": micros,
  "/v1/a/cpu.cfs_period_us": "50000\n",
});

it.each<[string, string, string, Record<string, string>, number]>([
  ["a v2 container", "0::/", v2, { "/v2/cpu.max": "25000 100000\n" }, 250],
  [
    "a v2 slice",
    "0::/a/b",
    v2,
    { "/v2/a/b/cpu.max": "max 100000\n", "/v2/a/cpu.max": "50000 100000\n" },
    500,
  ],
  ["a v1 quota", "3:cpuset:/b\n2:cpu,cpuacct:/a\n0::/", v2 + v1Cpu, v1Quota("25000\n"), 500],
  ["no v1 quota", "2:cpu,cpuacct:/a", v1Cpu, v1Quota("-1\n"), Infinity],
  ["no cgroups", "", "", {}, Infinity],
])("the CPU quota is the lowest one, with %s", (_, groups, mounts, quotas, expected) => {
  const files: Record<string, string> = {
    ...quotas,
    "/proc/self/cgroup": groups,
    "/proc/self/mountinfo": mounts,
  };

  expect(cgroupQuotaMillicores((path) => files[path] ?? "")).toBe(expected);
});

it.each<[string, string, string, Record<string, string>, number]>([
  [
    "the cgroup's own counter",
    "0::/a/b",
    v2,
    { "/v2/a/b/cpu.stat.local": "throttled_usec 7000\n", "/v2/a/cpu.stat": "throttled_usec 90000\n" },
    7,
  ],
  [
    "its parent's, without the controller",
    "0::/a/b",
    v2,
    { "/v2/a/cpu.stat.local": "throttled_usec 7000\n" },
    7,
  ],
  [
    "an ancestor's, on an older kernel",
    "0::/a/b",
    v2,
    { "/v2/a/cpu.stat": "nr_throttled 3\nthrottled_usec 7000\n" },
    7,
  ],
  [
    "a v1 counter",
    "2:cpu,cpuacct:/a",
    v1Cpu,
    { "/v1/a/cpu.stat": "nr_periods 9\nthrottled_time 7000000\n" },
    7,
  ],
  ["no counter", "", "", {}, 0],
])("the throttled time comes from %s", (_, groups, mounts, counters, expected) => {
  const files: Record<string, string> = {
    ...counters,
    "/proc/self/cgroup": groups,
    "/proc/self/mountinfo": mounts,
  };

  expect(cgroupThrottledMs((path) => files[path] ?? "")()).toBe(expected);
});

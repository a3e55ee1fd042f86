/** A CPU quota, as Kubernetes sets for a container's limit. Changes only a cgroup that it has created. */
import { mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The kernel's default. */
const periodMicros = 100_000;

export class Quota {
  readonly #group: string;
  readonly #isV1: boolean;

  constructor() {
    const own = /:cpu(?:,cpuacct)?:(.*)/.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    this.#isV1 = own !== undefined;
    // In v2, a cgroup that has processes cannot pass controllers to its children, unless it is the root.
    this.#group = mkdtempSync(join("/sys/fs/cgroup", this.#isV1 ? `cpu${own}` : "", "holdfast-bench-"));
  }

  apply(pid: number, millicores: number): void {
    this.#setLimit(String((periodMicros * millicores) / 1_000));
    writeFileSync(join(this.#group, "cgroup.procs"), String(pid));
  }

  /** Sets the group's share of a saturated host, as a multiple of the default. */
  setWeight(factor: number): void {
    const [file, unit] = this.#isV1 ? ["cpu.shares", 1_024] : ["cpu.weight", 100];
    writeFileSync(join(this.#group, file), String(factor * unit));
  }

  lift(): void {
    this.#setLimit(this.#isV1 ? "-1" : "max");
  }

  /** Returns false while the cgroup still has a process. */
  maybeRemove(): boolean {
    if (readFileSync(join(this.#group, "cgroup.procs"), "utf8") !== "") return false;
    rmdirSync(this.#group);
    return true;
  }

  #setLimit(micros: string): void {
    writeFileSync(join(this.#group, this.#isV1 ? "cpu.cfs_quota_us" : "cpu.max"), micros);
  }
}

export function canSetQuotas(): boolean {
  try {
    const quota = new Quota();
    try {
      quota.lift();
    } finally {
      quota.maybeRemove();
    }
    return true;
  } catch {
    return false;
  }
}

/** A hard memory limit for a process. Changes only cgroups that it creates. */
import { mkdirSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "./wait.ts";

export class MemoryCgroup {
  readonly #slice: string;
  readonly #service: string;
  readonly #isV1: boolean;

  constructor(limitBytes: number) {
    const own = /:memory:(.*)/.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    this.#isV1 = own !== undefined;
    // In v2, a cgroup that has processes cannot pass controllers to its children, unless it is the root.
    this.#slice = mkdtempSync(join("/sys/fs/cgroup", this.#isV1 ? `memory${own}` : "", "holdfast-test-"));
    this.#service = join(this.#slice, "service");
    writeFileSync(join(this.#slice, this.#isV1 ? "memory.limit_in_bytes" : "memory.max"), String(limitBytes));
    mkdirSync(this.#service);
  }

  /** With `isNested`, the limit is on the parent of the process's cgroup, where Node.js itself does not find it. */
  launcher({ isNested }: { readonly isNested: boolean }): readonly string[] {
    return ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', isNested ? this.#service : this.#slice];
  }

  /** The number of processes that the kernel has killed for lack of memory. */
  get kills(): number {
    const files = this.#isV1 ? ["memory.oom_control", "service/memory.oom_control"] : ["memory.events"];
    const counts = files.map(
      (file) => /^oom_kill (\d+)/m.exec(readFileSync(join(this.#slice, file), "utf8"))?.[1],
    );
    return counts.reduce((sum, count) => sum + Number(count), 0);
  }

  async remove(): Promise<void> {
    for (const group of [this.#service, this.#slice]) {
      await until(() => readFileSync(join(group, "cgroup.procs"), "utf8") === "");
      rmdirSync(group);
    }
  }
}

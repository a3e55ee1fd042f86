/** A hard memory limit for a process. Changes only cgroups that it creates. */
import { mkdirSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { until } from "./wait.ts";

export class MemoryCgroup {
  readonly #slice: string;
  readonly #service: string;
  readonly #isV1: boolean;

  /** Returns undefined if this process may not create one. The cgroup is removed when the test ends. */
  static create(limitBytes: number): MemoryCgroup | undefined {
    try {
      return new MemoryCgroup(limitBytes);
    } catch (error) {
      if (["EACCES", "EPERM", "EROFS", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? ""))
        return undefined;
      throw error;
    }
  }

  private constructor(limitBytes: number) {
    const own = /:memory:(.*)/.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    this.#isV1 = own !== undefined;
    // In v2, a cgroup that has processes cannot pass controllers to its children, unless it is the root.
    this.#slice = mkdtempSync(join("/sys/fs/cgroup", this.#isV1 ? `memory${own}` : "", "holdfast-test-"));
    onTestFinished(() => removeGroup(this.#slice));
    this.#service = join(this.#slice, "service");
    writeFileSync(join(this.#slice, this.#isV1 ? "memory.limit_in_bytes" : "memory.max"), String(limitBytes));
    mkdirSync(this.#service);
    // These hooks run in reverse order.
    onTestFinished(() => removeGroup(this.#service));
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
}

async function removeGroup(group: string): Promise<void> {
  await until(() => readFileSync(join(group, "cgroup.procs"), "utf8") === "");
  rmdirSync(group);
}

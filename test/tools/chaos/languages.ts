/**
 * Runs applications that use the Python, Go and Java clients. The applications contend for the same locks while
 * nodes fail. Each communicates with the controller in JSON lines, as described in `drivers/driver.py`.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { hasPython, pythonSkipReason } from "../../clients/python/python-program.ts";
import { createGoProject, goEnvironment, goSkipReason } from "../../interop/go/go.ts";
import { compileDriver, javaSkipReason, quickStart } from "../../interop/java/java.ts";
import { root } from "../../support/root.ts";
import type { LeaseInterval } from "../check/history.ts";
import type { FencedAccess, Resource } from "../check/resource.ts";
import type { WorkloadReport, WorkloadSpec } from "./messages.ts";

type Held = Omit<FencedAccess, "client">;

interface Line {
  /** `read` is null for a read, and the previously read value for a write. */
  readonly use?: Held & { readonly read: number | null };
  readonly held?: Held & Pick<LeaseInterval, "from" | "to">;
}

const drivers = join(root, "test/tools/chaos/drivers");

/** Returns the reason for each language that cannot take part on this machine. */
export function missingLanguages(): readonly string[] {
  return [javaSkipReason(), pythonSkipReason, goSkipReason].flatMap((reason) => reason ?? []);
}

export class Languages {
  readonly #holds: LeaseInterval[] = [];
  readonly #complaints: string[] = [];
  readonly #resource: Resource;
  readonly #directory = mkdtempSync(join(tmpdir(), "holdfast-languages-"));
  readonly #running = new Map<ChildProcess, Promise<void>>();

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  /** Leaves out the languages that are not installed. */
  async start(spec: Pick<WorkloadSpec, "urls" | "ttlMs" | "commonLocks">): Promise<void> {
    // First, because compiling blocks the event loop that serves the running applications.
    if (javaSkipReason() === undefined) {
      const classPath = compileDriver(join(drivers, "ChaosDriver.java"));
      this.#run("java", ["java", ...quickStart, "-cp", classPath, "ChaosDriver"], spec);
    }
    if (hasPython) this.#run("python", ["python3", join(drivers, "driver.py")], spec);
    if (goSkipReason !== undefined) return;
    createGoProject(this.#directory);
    copyFileSync(join(drivers, "driver.go"), join(this.#directory, "main.go"));
    const env = { ...process.env, ...goEnvironment };
    await promisify(execFile)("go", ["build", "-o", "driver", "."], { cwd: this.#directory, env });
    this.#run("go", [join(this.#directory, "driver")], spec);
  }

  #run(
    language: string,
    [command = "", ...args]: readonly string[],
    { urls, ttlMs, commonLocks }: Pick<WorkloadSpec, "urls" | "ttlMs" | "commonLocks">,
  ): void {
    for (const client of [`${language}-1`, `${language}-2`]) {
      const child = spawn(command, [...args, String(ttlMs), ...commonLocks], {
        env: {
          ...process.env,
          HOLDFAST_ENDPOINTS: urls.join(","),
          PYTHONPATH: join(root, "src/clients/python"),
          PYTHONDONTWRITEBYTECODE: "1",
          PYTHONFAULTHANDLER: "1",
        },
      });
      let stderr = "";
      child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
      child.stdin.on("error", () => undefined);
      createInterface({ input: child.stdout }).on("line", (line) => {
        const response = this.#handleLine(client, JSON.parse(line) as Line);
        if (response !== undefined) child.stdin.write(`${JSON.stringify(response)}\n`);
      });
      const ended = new Promise<void>((resolve) => {
        child.on("close", (code, signal) => {
          if (code !== 0) this.#complaints.push(`${client} exited with ${code ?? signal}: ${stderr}`);
          resolve();
        });
      });
      this.#running.set(child, ended);
    }
  }

  #handleLine(client: string, { use, held }: Line): object | undefined {
    if (use !== undefined)
      return { value: this.#resource.use({ ...use, client }, use.read ?? undefined) ?? null };
    if (held === undefined) return undefined;
    const { name, mode, fence, from, to } = held;
    const claimId = `${client} ${fence}`;
    const requested = { name, mode, permits: 1 };
    this.#holds.push({ client, sessionId: client, claimId, requested, fence, from, to });
    return undefined;
  }

  /** Contains only the holds, because these clients' requests are not recorded. */
  get report(): WorkloadReport {
    return { operations: [], leaseIntervals: this.#holds, abandoned: [], complaints: this.#complaints };
  }

  /**
   * Lets all processes finish their current work. A process that takes longer than `limitMs` is aborted and
   * reported as a failure.
   */
  async end(limitMs = 0): Promise<void> {
    for (const child of this.#running.keys()) child.stdin?.end();
    const timeout = setTimeout(() => {
      for (const child of this.#running.keys()) child.kill("SIGABRT");
    }, limitMs);
    await Promise.all(this.#running.values());
    clearTimeout(timeout);
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

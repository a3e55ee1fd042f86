/**
 * Assigns test files to suites by their path alone. The vitest configurations read this table, and
 * test/repo/suites.test.ts checks that every test file is in exactly one suite.
 */
interface Suite {
  readonly include: string[];
  readonly exclude: string[];
}

const slow = ["test/e2e/**/*.test.ts", "test/**/*.slow.test.ts"];
const alone = ["test/**/*.alone.test.ts"];
const clients = ["test/interop/**/*.test.ts"];
const full = ["test/interop/**/*.full.test.ts"];
const conformance = ["test/conformance/**/*.test.ts"];
const elsewhere = [...clients, ...conformance, "test/.artifacts/**"];

export const suites = {
  /** `npm test`. */
  quick: { include: ["test/**/*.test.ts"], exclude: [...slow, ...alone, ...elsewhere] },
  /** `npm run test:slow`. */
  slow: { include: slow, exclude: [...alone, ...elsewhere] },
  /** The end of `npm run test:slow`: tests that need all CPUs to themselves. */
  alone: { include: alone, exclude: elsewhere },
  /** `npm run clients`. */
  clients: { include: clients, exclude: full },
  /** `npm run test:full`, which only `.ci/run --full` runs. */
  full: { include: full, exclude: [] },
  /** `npm run conformance`. */
  conformance: { include: conformance, exclude: [] },
} satisfies Readonly<Record<string, Suite>>;

/** The files of which CI runs a sample (`sample.ts`), roughly longest first. All other files are in every run. */
export const longFiles: Readonly<Partial<Record<keyof typeof suites, readonly string[]>>> = {
  slow: [
    "test/server/frontend/http/million-locks.slow.test.ts",
    "test/tools/sim/seeds.slow.test.ts",
    "test/server/storage/damage.slow.test.ts",
    "test/server/heap.slow.test.ts",
    "test/server/history/capacity.slow.test.ts",
    "test/e2e/limits.test.ts",
    "test/e2e/memory-limits.test.ts",
    "test/e2e/agent-edits.test.ts",
    "test/server/schedules/year.slow.test.ts",
    "test/e2e/scheduled.test.ts",
    "test/e2e/elect.test.ts",
    "test/server/storage/level-log.slow.test.ts",
    "test/e2e/page.test.ts",
    "test/core/locks/memory-usage.slow.test.ts",
    "test/e2e/recipes.test.ts",
    "test/e2e/library.test.ts",
    "test/e2e/operator-mistakes.test.ts",
    "test/e2e/languages.test.ts",
    "test/e2e/run-lost.test.ts",
    "test/cli/mcp/agents.slow.test.ts",
    "test/clients/typescript/integration/rounds.slow.test.ts",
    "test/e2e/run-processes.test.ts",
    "test/clients/typescript/integration/failures.slow.test.ts",
    "test/e2e/redis.test.ts",
    "test/tools/explore/driver.slow.test.ts",
    "test/e2e/package.test.ts",
    "test/cli/containers.slow.test.ts",
    "test/cli/dev.slow.test.ts",
    "test/e2e/members.test.ts",
    "test/e2e/external-ca.test.ts",
    "test/e2e/history.test.ts",
    "test/e2e/secure.test.ts",
    "test/e2e/change-over.test.ts",
    "test/tools/explore/explore.slow.test.ts",
    "test/e2e/memory.test.ts",
    "test/e2e/backup.test.ts",
    "test/e2e/overloaded-records.test.ts",
    "test/e2e/after-restore.test.ts",
    "test/tools/sim/memory-pressure.slow.test.ts",
    "test/e2e/clock-offset.test.ts",
    "test/e2e/pipelines.test.ts",
    "test/e2e/snapshot-process.test.ts",
    "test/server/frontend/http/batch-bounds.slow.test.ts",
    "test/cli/backup.slow.test.ts",
  ],
  clients: [
    "test/interop/deploy.test.ts",
    "test/interop/zookeeper/recipes.test.ts",
    "test/interop/upgrade/clients.test.ts",
    "test/interop/python/package.test.ts",
    "test/interop/opentofu.test.ts",
    "test/interop/kubernetes/chart.test.ts",
    "test/interop/zookeeper/migrating.test.ts",
    "test/interop/cron.test.ts",
    "test/interop/job-alerts.test.ts",
    "test/interop/memory-alert.test.ts",
    "test/interop/java/hosts.test.ts",
    "test/interop/kubernetes/names.test.ts",
    "test/interop/others.test.ts",
    "test/interop/redis.test.ts",
    "test/interop/upgrade/attempts.test.ts",
    "test/interop/upgrade/jobs.test.ts",
    "test/interop/identity/oidc-provider.test.ts",
  ],
  alone: ["test/server/heap-budget.alone.test.ts", "test/server/frontend/listener/fuzz.alone.test.ts"],
};

import { execFileSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { defineConfig, type Plugin } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

const root = fileURLToPath(new URL(".", import.meta.url));

execFileSync(process.execPath, ["build.mjs"], { cwd: root, stdio: "inherit" });

/**
 * Redirects imports from `src/` to the freshly built modules in `dist/`, the same code that the CLI runs.
 * Node loads them natively, because transforming each module and calling between transformed modules took a
 * third of the unit test time.
 */
const built: Plugin = {
  name: "built",
  enforce: "pre",
  resolveId(source, importer) {
    if (!source.endsWith(".ts") || importer === undefined) return undefined;
    const path = relative(join(root, "src"), resolve(dirname(importer), source));
    return path.startsWith("..") ? undefined : join(root, "dist", path.replace(/\.ts$/, ".js"));
  },
};

/**
 * Settings shared by all projects. Workers keep their module cache between files, so a test must clean up any
 * module state that it changes.
 */
const shared = {
  isolate: false,
  server: { deps: { external: [/\/dist\//] } },
  setupFiles: ["./test/support/seed.ts"],
  // Node.js 20 parses these certificates at startup, which can double the startup time of every process that
  // a test spawns. The tests connect only to loopback addresses, with their own CAs.
  env: { NODE_EXTRA_CA_CERTS: "" },
  // On a busy machine, a polled condition may take long to become true.
  expect: { poll: { timeout: 60_000 } },
};

/** The CPU-bound tests, which make up the `unit` project. */
const calculating = [
  "test/{base,api,core,repo,tools/{explore,sim,check,bench},server/{config,metrics,frontend/redis}}/**/*.test.ts",
  "test/compat/released/offer.test.ts",
  "test/clients/typescript/*.test.ts",
];

/**
 * Needs all CPUs to itself: it checks that other clients' locks make progress, which is impossible while the
 * nodes are starved of CPU.
 */
const alone = "test/server/frontend/listener/fuzz.test.ts";

/** The slowest files start first, so that the run does not end up waiting for a single one. */
const longest = [
  "sim/scenarios",
  "e2e/library",
  "cli/dev",
  "cli/doctor",
  "e2e/operator-mistakes",
  "e2e/run-lost",
  "e2e/run-claim",
  "e2e/run-child",
  "e2e/languages",
  "e2e/package",
  "e2e/page",
  "mcp/agents",
  "e2e/recipes",
  "e2e/backup",
  "e2e/founding",
  "e2e/members",
  "e2e/kill",
  "integration/holdfast",
  "http/doc-client",
];

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const at = longest.findIndex((name) => moduleId.endsWith(`${name}.test.ts`));
      return at < 0 ? longest.length : at;
    };
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

/** For docs/examples, which import the package by name, as users do. */
const alias = {
  "holdfast/fencing": join(root, "dist/fencing.js"),
  "holdfast/testing": join(root, "dist/testing.js"),
  holdfast: join(root, "dist/index.js"),
};

/**
 * Three projects: `unit` runs in threads and does no I/O, `system` uses files, sockets and processes, and
 * `alone` runs after both. Each worker serves one project and starts cold, so every additional project would
 * cost seconds. The timeouts only detect hangs and are not performance checks, because a shared machine can
 * be several times slower than usual.
 */
export default defineConfig({
  test: {
    reporters: ["default", "./test/support/reporter.ts"],
    // Most tests spend most of their time waiting for a lease, an election or a process.
    maxWorkers: 2 * availableParallelism(),
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        plugins: [built],
        test: {
          ...shared,
          name: "unit",
          include: [...calculating],
          pool: "threads",
          // These tests are CPU-bound, so more workers would not help.
          maxWorkers: availableParallelism(),
          testTimeout: 600_000,
          hookTimeout: 180_000,
        },
      },
      {
        plugins: [built],
        resolve: { alias },
        test: {
          ...shared,
          name: "system",
          // Everything else, so that no test file is missed.
          include: ["test/**/*.test.ts"],
          exclude: [...calculating, alone, "test/.artifacts/**", "test/interop/**", "test/conformance/**"],
          pool: "forks",
          // Runs after the CPU-bound tests, because some of these tests are timing-sensitive.
          sequence: { groupOrder: 1 },
          testTimeout: 600_000,
          hookTimeout: 180_000,
        },
      },
      {
        plugins: [built],
        test: {
          ...shared,
          name: "alone",
          include: [alone],
          pool: "forks",
          sequence: { groupOrder: 2 },
          testTimeout: 600_000,
          hookTimeout: 180_000,
        },
      },
    ],
  },
});

import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { projectOf } from "./test/support/project.ts";

/** The slowest files start first, so that the run does not end up waiting for a single one. */
const longest = [
  "sim/seeds",
  "integration/rounds",
  "storage/damage",
  "sim/scenarios",
  "released/data",
  "e2e/recipes",
  "e2e/operator-mistakes",
  "e2e/kill",
  "e2e/members",
  "e2e/package",
  "e2e/library",
  "e2e/agent-edits",
  "e2e/page",
  "e2e/run-lost",
  "mcp/agents",
  "cli/dev",
  "cli/doctor",
  "e2e/run-claim",
  "integration/holdfast",
];

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const at = longest.findIndex((name) => moduleId.includes(`/${name}.`));
      return at < 0 ? longest.length : at;
    };
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

const cores = availableParallelism();

export default defineConfig({
  test: {
    reporters: ["default", "./test/support/reporter.ts"],
    sequence: { sequencer: LongestFirst },
    coverage: {
      provider: "custom",
      customProviderModule: "./test/tools/coverage-provider.mjs",
      // The tests run the built modules, whose source maps lead back to src/.
      include: ["dist/**/*.js"],
      reporter: ["html", "json", "json-summary"],
      reportOnFailure: true,
    },
    projects: [
      // Mostly CPU-bound. The extra worker fills the time that some tests spend waiting for I/O.
      projectOf("quick", { maxWorkers: cores + 1 }),
      // These spend most of their time waiting for a lease, an election or a process.
      projectOf("slow", { maxWorkers: 2 * cores, sequence: { groupOrder: 1 } }),
      projectOf("alone", { maxWorkers: 1, sequence: { groupOrder: 2 } }),
    ],
  },
});

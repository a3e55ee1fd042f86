/**
 * Ends a run with a command that replays each failed file, and the line `N passed, N failed, N skipped`. In
 * CI it also names each failed test, for `.ci/run` to repeat at its end, and each skipped test, for it to
 * compare with `.ci/allowed-skips`.
 */
import { relative } from "node:path";
import type { Reporter, TestModule } from "vitest/node";
import { root } from "./root.ts";

export default class SummaryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const counts = { passed: 0, failed: 0, skipped: 0 };
    const lines: string[] = [];
    for (const module of modules) {
      for (const test of module.children.allTests()) {
        const result = test.result();
        if (result.state === "failed" && process.env["CI"])
          lines.push(`failed: ${test.fullName}: ${result.errors[0]?.message.split("\n")[0]?.slice(0, 300)}`);
        if (result.state === "passed" || result.state === "failed") counts[result.state]++;
        else {
          counts.skipped++;
          const note = result.state === "skipped" && result.note ? ` (${result.note})` : "";
          if (process.env["CI"]) lines.push(`skipped: ${pathOf(module)} > ${test.fullName}${note}`);
        }
      }
      if (module.state() !== "failed") continue;
      if (module.errors().length > 0) counts.failed++;
      lines.push(`replay: ${replayCommand(module)}`);
    }
    lines.push(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
    process.stdout.write(`${lines.join("\n")}\n`);
  }
}

function pathOf({ moduleId }: TestModule): string {
  return relative(root, moduleId);
}

/** Replays the whole file, because its tests may share a cluster or a random number generator. */
function replayCommand(module: TestModule): string {
  const variables = ["TEST_SEED", "TEST_SCALE"].flatMap((name) =>
    process.env[name] === undefined ? [] : [`${name}=${process.env[name]}`],
  );
  const config = relative(root, module.project.vitest.vite.config.configFile ?? "");
  const options = config === "vitest.config.ts" ? [] : ["--config", config];
  return [...variables, "npx vitest run", ...options, pathOf(module)].join(" ");
}

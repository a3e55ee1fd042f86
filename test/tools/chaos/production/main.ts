/** The entry point of `npm run chaos -- --profile production`: checks the prerequisites and prints the verdict. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { hasCommit } from "../../../compat/checkout.ts";
import { find } from "../../../interop/programs.ts";
import { root } from "../../../support/root.ts";
import { canSetQuotas } from "../../bench/testbed/quota.ts";
import { missingLanguages } from "../languages.ts";
import type { ChaosOptions } from "../options.ts";
import { previousCommit } from "./releases.ts";
import { runProfile, type Verdict } from "./run.ts";
import { eventNames } from "./schedule.ts";
import { Workspace } from "./workspace.ts";

const shownMax = 5;

/** Exits the process, because the events of a run that ends early cannot be canceled. */
export async function runProduction({
  seed,
  minutes = 3,
  release,
  events = eventNames,
  isKept,
}: ChaosOptions): Promise<never> {
  const unknown = events.find((name) => !eventNames.includes(name));
  if (unknown !== undefined)
    return exit(64, [`--events must be among ${eventNames.join(", ")}, not ${unknown}`]);
  const [missing] = missingPrerequisites();
  if (missing !== undefined) return exit(0, [`skipped: ${missing}`, "0 passed, 0 failed, 1 skipped"]);
  const workspace = new Workspace(join(root, "test/.artifacts/chaos", `production-${seed}`));
  const progress = (text: string): void =>
    void process.stderr.write(`chaos: seed ${seed}, ${Math.round(process.uptime())} s: ${text}\n`);
  const interrupted = new Promise<never>((_, reject) => {
    for (const event of ["SIGINT", "SIGTERM", "uncaughtException"]) process.on(event, reject);
  });
  const verdict = await Promise.race([
    runProfile({ seed, minutes, release, events, workspace, progress }),
    interrupted,
  ]).catch((error): Verdict => ({ "the run completes": [inspect(error)] }));
  await workspace.close();

  const checks = Object.entries(verdict);
  const failed = checks.filter(([, violations]) => violations.length > 0).length;
  const lines = checks.flatMap(([name, violations]) => [
    violations.length === 0 ? `ok: ${name}` : `FAILED: ${name} (${violations.length})`,
    ...violations.slice(0, shownMax).map((text) => `  ${text}`),
  ]);
  if (failed > 0 || isKept) {
    writeFileSync(join(workspace.artifacts, "verdict.json"), JSON.stringify(verdict, undefined, 2));
    lines.push(`artifacts saved in ${workspace.artifacts}`);
  } else rmSync(workspace.artifacts, { recursive: true });
  const options = [`--seed ${seed} --minutes ${minutes}`];
  if (release !== undefined) options.push(`--release ${release}`);
  if (events !== eventNames) options.push(`--events ${events.join()}`);
  if (failed > 0) lines.push(`replay: npm run chaos -- --profile production ${options.join(" ")}`);
  const skips = canSetQuotas() ? [] : ["skipped: CPU quotas (it needs to create cgroups)"];
  return exit(Math.min(failed, 1), [
    ...lines,
    ...skips,
    `${checks.length - failed} passed, ${failed} failed, ${skips.length} skipped`,
  ]);
}

function missingPrerequisites(): readonly string[] {
  return [
    ...(process.platform === "linux" ? [] : ["it needs Linux"]),
    ...missingLanguages(),
    ...(["haproxy", "nginx", "prometheus"] as const).flatMap((name) =>
      find(name) ? [] : `\`${name}\` is not installed`,
    ),
    ...(find("python3") ? [] : ["the system's Python lacks kazoo, redis or tooz"]),
    ...(hasCommit(previousCommit) ? [] : ["the previous release is not in the git history"]),
  ];
}

function exit(code: number, lines: readonly string[]): Promise<never> {
  return new Promise(() => process.stdout.write(`${lines.join("\n")}\n`, () => process.exit(code)));
}

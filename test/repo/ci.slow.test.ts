/** Runs the real `.ci/run` with a stand-in for npm, to check which stages it runs and how it counts them. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const npm = `#!/bin/sh
echo "$TEST_SAMPLE: $*" >> test/calls
case "$*" in *"$FAILING"*) echo "0 passed, 1 failed, 0 skipped"; exit 1 ;; esac
echo "1 passed, 0 failed, 0 skipped"
`;

function createCheckout() {
  const temporary = temporaryDirectory();
  onTestFinished(() => temporary.remove());
  const cwd = temporary.path;
  const write = (file: string, text: string) => {
    mkdirSync(dirname(join(cwd, file)), { recursive: true });
    writeFileSync(join(cwd, file), text, { mode: 0o755 });
  };
  cpSync(join(root, ".ci"), join(cwd, ".ci"), { recursive: true });
  for (const file of [".ci/install", "tools/node/node_modules/.bin/node"]) write(file, "#!/bin/sh\n");
  for (const file of ["tools/first/npm", "tools/first/npx"]) write(file, npm);
  write("test/tools/chaos/cli.mjs", 'console.log("1 passed, 0 failed, 0 skipped");');
  write("test/tools/bench/cost/budget.json", "{}");
  write("src/a.ts", "");
  write(".gitignore", "test/calls\ntest/.artifacts\n");
  const run = (args: string[], variables = {}) => {
    write("test/calls", "");
    const env = { PATH: process.env["PATH"], CI_TOOLS: join(cwd, "tools"), FAILING: "nothing", ...variables };
    const { status, stdout } = spawnSync(".ci/run", args, { cwd, env, encoding: "utf8" });
    const stages = [...stdout.matchAll(/^== (?!install)([\w-]+)$/gm)].map(([, name]) => name);
    const calls = readFileSync(join(cwd, "test/calls"), "utf8");
    return { status, stages, calls, summary: stdout.trim().split("\n").at(-1) };
  };
  return { write, run };
}

it("an ordinary run samples, and alternates between chaos and production", () => {
  const { run } = createCheckout();

  const [even, odd] = [run([], { TEST_SEED: "2" }), run([], { TEST_SEED: "3" })];

  for (const { stages, calls } of [even, odd]) {
    expect(stages).toEqual(expect.arrayContaining(["test", "slow", "clients", "sim", "conformance"]));
    expect(calls).toContain("3: run --silent conformance");
  }
  expect(even.stages.filter((name) => !odd.stages.includes(name))).toEqual(["production"]);
  expect(odd.stages.filter((name) => !even.stages.includes(name))).toEqual(["chaos"]);
  expect(run(["chaos"], { TEST_SEED: "2" }).stages).toEqual(["chaos"]);
});

it("--full samples nothing, and --resume reruns the quick stages and the failed one after a test is fixed", () => {
  const { run, write } = createCheckout();

  const first = run(["--full"], { FAILING: "test:slow", TEST_SAMPLE: "3" });
  write("test/fixed.test.ts", "");
  const second = run(["--full", "--resume"]);

  expect(first).toMatchObject({ status: 1, summary: "14 passed, 1 failed, 0 skipped" });
  expect(first.calls).not.toMatch(/^3: /m);
  expect(second).toMatchObject({
    status: 0,
    stages: ["check", "test", "slow"],
    summary: "15 passed, 0 failed, 0 skipped",
  });
});

it("--resume keeps no result of another depth, seed or product, or of a stage that has failed since", () => {
  const { run, write } = createCheckout();
  const resumed = (variables = {}) => run(["--full", "--resume", "sim"], variables).stages;

  run(["sim"], { TEST_SAMPLE: "1" });
  expect(resumed()).toEqual(["sim"]);
  expect(resumed()).toEqual([]);
  expect(resumed({ TEST_SEED: "7" })).toEqual(["sim"]);
  write("docs/deploy/helm/values.yaml", "");
  expect(resumed()).toEqual(["sim"]);
  run(["--full", "sim"], { FAILING: "sim" });
  expect(resumed()).toEqual(["sim"]);
});

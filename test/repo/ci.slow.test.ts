/** Runs the real `.ci/run` with a stand-in for npm, to check which stages it runs and how it counts them. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { globSync } from "tinyglobby";
import { expect, it, onTestFinished } from "vitest";
import { root } from "../support/root.ts";
import { suites } from "../support/suites.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const npm = `#!/bin/sh
echo "$TEST_SEED: $*" >> test/calls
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
  write(".ci/install", '#!/bin/sh\necho "$2" > test/.artifacts/installed\n[ "$FAILING" != tools ]\n');
  for (const folder of ["node", "shipped-node"])
    write(`tools/${folder}/node_modules/.bin/node`, "#!/bin/sh\n");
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
    const seed = /^== seed (\d+)$/m.exec(stdout)?.[1];
    return { status, stages, calls, seed, stdout, summary: stdout.trim().split("\n").at(-1) };
  };
  return { write, run, installed: () => readFileSync(join(cwd, "test/.artifacts/installed"), "utf8").trim() };
}

it("the gate runs the same commands with the same seed after a change, and installs only its own tools", () => {
  const { run, write, installed } = createCheckout();

  const before = run([]);
  write("src/a.ts", "// changed");

  expect(before).toMatchObject({
    status: 0,
    stages: ["check", "test", "libraries", "processes", "shipped-node", "scenarios", "hung-follower"],
    summary: "7 passed, 0 failed, 0 skipped",
  });
  expect(run([]).calls).toBe(before.calls);
  expect(installed()).toBe("--gate");
});

it.each([
  ["build", [], 0],
  ["check", ["check"], 0],
  ["tools", ["check", "test"], 2],
  ["clients", ["check", "test", "libraries"], 2],
])("the gate stops at a failure of %s, and ends with the counts", (failing, stages, passed) => {
  const result = createCheckout().run([], { FAILING: failing });

  expect(result).toMatchObject({ status: 1, stages, summary: `${passed} passed, 1 failed, 0 skipped` });
});

it.each([
  ["libraries", suites.clients],
  ["processes", suites.slow],
])("each path of the stage %s selects a test file", (stage, { include, exclude }) => {
  const files = globSync(include, { cwd: root, ignore: exclude });

  const prefixes = createCheckout()
    .run([stage])
    .calls.match(/test\/\S+/g);

  expect(prefixes?.filter((prefix) => !files.some((file) => file.startsWith(prefix)))).toEqual([]);
});

it("--full runs every suite without a filter, and every stage that is not in the gate", () => {
  const scripts: Record<keyof typeof suites, string> = {
    quick: "test",
    slow: "test:slow",
    alone: "test:slow",
    clients: "clients",
    full: "test:full",
    conformance: "conformance",
  };
  const defined = readFileSync(join(root, ".ci/run"), "utf8").match(/(?<=^stage_)[\w-]+/gm);
  const { run } = createCheckout();

  const { calls, stages } = run(["--full"]);

  for (const script of [...Object.values(scripts), "test:deep", "mutants", "sick-nodes"])
    expect(calls).toMatch(new RegExp(`: (run --silent )?${script}$`, "m"));
  expect(new Set([...stages, ...run([]).stages])).toEqual(new Set(defined));
});

it("--full picks a new seed, and prints the command that replays a failure", () => {
  const { run } = createCheckout();

  const { seed, calls, stdout } = run(["--full", "sim"], { FAILING: "sim" });

  expect(stdout).toContain(`replay: TEST_SEED=${seed} .ci/run --full sim`);
  expect(run(["--full", "sim"], { TEST_SEED: seed }).calls).toBe(calls);
  expect(run(["--full", "sim"]).calls).not.toBe(calls);
});

it("--full continues after a failure, and --resume reruns the quick stages and the failed one after a test is fixed", () => {
  const { run, write } = createCheckout();

  const first = run(["--full"], { FAILING: "test:slow" });
  write("test/fixed.test.ts", "");
  const second = run(["--full", "--resume"]);

  expect(first).toMatchObject({ status: 1, summary: "16 passed, 1 failed, 0 skipped" });
  expect(second).toMatchObject({
    status: 0,
    stages: ["check", "test", "slow"],
    summary: "17 passed, 0 failed, 0 skipped",
  });
});

it("--resume keeps no result of another depth, seed or product, or of a stage that has failed since", () => {
  const { run, write } = createCheckout();
  const resumed = (variables = {}) => run(["--full", "--resume", "sim"], variables).stages;

  run(["sim"]);
  expect(resumed({ TEST_SEED: "1" })).toEqual(["sim"]);
  expect(resumed()).toEqual([]);
  expect(resumed({ TEST_SEED: "7" })).toEqual(["sim"]);
  write("docs/deploy/helm/values.yaml", "");
  expect(resumed()).toEqual(["sim"]);
  run(["--full", "sim"], { FAILING: "sim", TEST_SEED: "7" });
  expect(resumed()).toEqual(["sim"]);
});

it("the gate installs the version of Node.js that the release workflow ships", () => {
  const read = (path: string) => readFileSync(join(root, path), "utf8");
  const version = /node-version: (\d+)/.exec(read(".github/workflows/release.yml"))?.[1];

  expect(read(".ci/install")).toContain(`install_shipped_node ${version}\n`);
});

/**
 * Runs "One lock for a whole pipeline" from docs/guides/ci-and-deploys.md as GitHub Actions, GitLab CI and
 * Jenkins would. Parses each system's configuration file and runs the commands with that system's ordering,
 * variables and signals. The cluster and the CLI are real.
 */

import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { commandLine, endAll, type RunningProcess, startFile } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { readManual } from "../support/manual.ts";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/wait.ts";
import { createTools, startShortCluster } from "./run-harness.ts";

const page = readManual("guides/ci-and-deploys.md", "guides/semaphores.md");
let cluster: Cluster;
let directory: ReturnType<typeof temporaryDirectory>;
const { lock, hold, clean } = createTools(() => cluster);

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
});
afterAll(() => cluster.destroy());

/**
 * Stand-in for a pipeline's commands. Logs its progress to `log`, runs while the file `hold-PIPELINE` exists,
 * and takes a second to stop.
 */
const work = `#!/bin/sh
say() { echo "$1 $WHO \${0#./} $HOLDFAST_LOCK" >> log; }
trap 'sleep 1; say stopped; exit 1' INT TERM
say begin
while [ -e "hold-$WHO" ]; do sleep 0.05; done
if [ -e "fail-$WHO" ]; then say failed; exit 1; fi
say end
`;

beforeEach(() => {
  directory = temporaryDirectory();
  mkdirSync(join(directory.path, "bin"));
  const files = { migrate: work, deploy: work, "bin/holdfast": `#!/bin/sh\nexec ${commandLine([])} "$@"\n` };
  for (const [file, text] of Object.entries(files)) {
    writeFileSync(join(directory.path, file), text);
    chmodSync(join(directory.path, file), 0o755);
  }
});
afterEach(async () => {
  for (const file of readdirSync(directory.path)) if (file.startsWith("hold-")) unmark(file);
  await endAll();
  await clean();
  directory.remove();
});

const log = (): readonly string[] => {
  const file = join(directory.path, "log");
  return existsSync(file) ? readFileSync(file, "utf8").trim().split("\n") : [];
};
const untilLogged = (line: string): Promise<void> => until(() => log().includes(line));
const mark = (file: string): void => writeFileSync(join(directory.path, file), "");
const unmark = (file: string): void => rmSync(join(directory.path, file));

type Variables = Readonly<Record<string, string>>;
type Result = "success" | "failed" | "canceled" | "skipped";

/** Returns the contents of a file that the page links to or embeds. */
function blockOf(file: string): string {
  const example = `examples/${file.replace(/^\.(?=\w+-)/, "")}`;
  if (page.includes(`(../${example})`)) return readFileSync(join(root, "docs", example), "utf8");
  const [, text = ""] = page.split(`file: ${file}\n`);
  return text.slice(0, text.indexOf("```"));
}

let scripts = 0;

/**
 * One run of a pipeline. `who` identifies it in the log. A retry keeps the results of the earlier attempt.
 */
abstract class Pipeline {
  readonly results = new Map<string, Result>();
  readonly who: string;
  isCancelled = false;
  readonly #shells = new Set<RunningProcess>();

  constructor(who: string) {
    this.who = who;
  }

  /** Runs the jobs that have no result yet. */
  abstract run(): Promise<void>;
  /** Sends the signal that the CI system sends to a running step on cancellation. */
  protected abstract stop(shell: RunningProcess): void;
  /** The event that marks a step as finished: its shell exiting, or all writers closing its output. */
  protected readonly stepEnd: "exit" | "close" = "exit";

  cancel(): void {
    this.isCancelled = true;
    for (const shell of this.#shells) this.stop(shell);
  }

  /** Runs one step. Returns true if it succeeded. */
  async shell(command: string, variables: Variables = {}): Promise<boolean> {
    const file = join(directory.path, `step-${++scripts}`);
    writeFileSync(file, `${command}\n`);
    const shell = startFile("setsid", ["bash", "-e", file], {
      cwd: directory.path,
      environment: {
        PATH: [join(directory.path, "bin"), process.env["PATH"]].join(delimiter),
        HOLDFAST_ENDPOINTS: cluster.urls.join(","),
        WHO: this.who,
        ...variables,
      },
    });
    shell.child.stdin?.end();
    this.#shells.add(shell);
    const [code] = (await once(shell.child, this.stepEnd)) as [number | null];
    this.#shells.delete(shell);
    return code === 0;
  }

  protected resultOf(isDone: boolean): Result {
    if (isDone) return "success";
    return this.isCancelled ? "canceled" : "failed";
  }
}

class GitHub extends Pipeline {
  readonly #runId: string;
  readonly #file = parse(blockOf(".github/workflows/release.yaml")) as {
    readonly env: Variables;
    readonly jobs: Readonly<
      Record<
        string,
        { readonly needs?: string | string[]; readonly if?: string; readonly steps: { run: string }[] }
      >
    >;
  };

  constructor(who: string) {
    super(who);
    this.#runId = `1987654321${who}`;
  }

  async run(): Promise<void> {
    const context: Variables = {
      "vars.HOLDFAST_ENDPOINTS": cluster.urls.join(","),
      "github.repository": "shop-team/Web.Shop",
      "github.run_id": this.#runId,
    };
    const variables = Object.fromEntries(
      Object.entries(this.#file.env).map(([name, text]) => [
        name,
        text.replace(
          /\$\{\{ (\S+) \}\}/g,
          (_, key: string) => context[key] ?? expect.fail(`unknown: ${key}`),
        ),
      ]),
    );
    // The example lists its jobs in dependency order.
    for (const [name, { needs = [], if: condition, steps }] of Object.entries(this.#file.jobs)) {
      if (this.results.has(name)) continue;
      const isReady = [needs].flat().every((job) => this.results.get(job) === "success") && !this.isCancelled;
      if (!isReady && condition !== "always()") {
        this.results.set(name, "skipped");
        continue;
      }
      let isDone = true;
      for (const { run } of steps) isDone &&= await this.shell(run, variables);
      this.results.set(name, this.resultOf(isDone));
    }
  }

  /** Simulates "Re-run failed jobs", which also reruns the jobs that depend on them. */
  async again(): Promise<void> {
    this.isCancelled = false;
    for (const [name, { needs = [] }] of Object.entries(this.#file.jobs))
      if (this.results.get(name) !== "success" || [needs].flat().some((job) => !this.results.has(job)))
        this.results.delete(name);
    await this.run();
  }

  /** GitHub signals only the shell. */
  protected stop({ pid }: RunningProcess): void {
    process.kill(pid, "SIGINT");
  }
}

class GitLab extends Pipeline {
  readonly url: string;
  protected override readonly stepEnd = "close";
  readonly #file = parse(blockOf(".gitlab-ci.yml")) as Readonly<
    Record<
      string,
      { readonly stage: string; readonly script: string; readonly after_script: readonly string[] }
    >
  > & { readonly stages: readonly string[] };

  constructor(who: string) {
    super(who);
    this.url = `https://gitlab.example.com/${"a-long-group/".repeat(12)}shop/-/pipelines/${who}`;
  }

  async run(): Promise<void> {
    const { stages, ...jobs } = this.#file;
    for (const stage of stages)
      for (const [name, { script, after_script: after }] of Object.entries(jobs).filter(
        ([, job]) => job.stage === stage,
      )) {
        if (this.results.has(name)) continue;
        if (this.isCancelled || [...this.results.values()].some((result) => result !== "success")) {
          this.results.set(name, this.isCancelled ? "canceled" : "skipped");
          continue;
        }
        const variables = { CI_PIPELINE_URL: this.url };
        const result = this.resultOf(await this.shell(script, variables));
        for (const command of after) await this.shell(command, { ...variables, CI_JOB_STATUS: result });
        this.results.set(name, result);
      }
  }

  /**
   * Simulates the pipeline's "Retry" action. Jobs that succeeded are not rerun, even if an earlier job is
   * rerun.
   */
  async again(): Promise<void> {
    this.isCancelled = false;
    for (const [name, result] of this.results) if (result !== "success") this.results.delete(name);
    await this.run();
  }

  /** GitLab signals the whole process group. */
  protected stop({ pid }: RunningProcess): void {
    process.kill(-pid, "SIGTERM");
  }
}

class Jenkins extends Pipeline {
  #build: number;
  readonly #text = blockOf("Jenkinsfile");

  constructor(who: string) {
    super(who);
    this.#build = Number(who) * 10;
  }

  async run(): Promise<void> {
    const [, values = ""] = /values (.*)/.exec(this.#text) ?? [];
    const cells = [...values.matchAll(/'(\w+)'/g)].map(([, region = ""]) => this.#cell(region));
    expect(cells).toHaveLength(2);
    await Promise.all(cells);
  }

  async #cell(region: string): Promise<void> {
    const variables = {
      JOB_NAME: `Shop Team/web/feature%2F${"long-".repeat(30)}branch`,
      BUILD_NUMBER: String(this.#build),
      REGION: region,
      JENKINS_SERVER_COOKIE: this.#cookie,
    };
    let isDone = true;
    for (const [, stage = "", command = ""] of this.#text.matchAll(
      /stage\('(\w+)'\) \{ steps \{ sh '([^']+)'/g,
    )) {
      isDone &&= !this.isCancelled && (await this.shell(command, variables));
      this.results.set(`${stage} ${region}`, this.resultOf(isDone));
    }
    const [, always = ""] = /post \{ always \{ sh '([^']+)'/.exec(this.#text) ?? [];
    this.results.set(`post ${region}`, (await this.shell(always, variables)) ? "success" : "failed");
  }

  /** Simulates "Restart from Stage", which starts a new build. */
  async again(): Promise<void> {
    this.isCancelled = false;
    this.results.clear();
    this.#build++;
    await this.run();
  }

  get #cookie(): string {
    return `${directory.path}-${this.#build}`;
  }

  /** Jenkins signals every process that has the build's cookie in its environment. */
  protected stop(): void {
    for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name)))
      try {
        const isOurs = readFileSync(`/proc/${pid}/environ`, "utf8").includes(`COOKIE=${this.#cookie}\0`);
        if (isOurs) process.kill(Number(pid), "SIGTERM");
      } catch {
        // The process has exited or belongs to another user.
      }
  }
}

const systems = [
  { System: GitHub, locks: ["deploy/prod"] },
  { System: GitLab, locks: ["deploy/prod"] },
  { System: Jenkins, locks: ["deploy/eu", "deploy/us"] },
];

const waitersOf = async (name: string): Promise<unknown> => (await lock(name))["queueLength"];
const isFree = async (name: string): Promise<boolean> => (await lock(name))["state"] === "free";

describe.each(systems)("$System.name", ({ System, locks }) => {
  /** Returns the log lines for one lock. */
  const logOf = (name: string): readonly string[] =>
    log().flatMap((line) => (line.endsWith(` ${name}`) ? [line.slice(0, -name.length - 1)] : []));
  const untilFree = async (): Promise<void> => {
    for (const name of locks) await until(() => isFree(name));
  };
  const untilQueued = async (count: number): Promise<void> => {
    for (const name of locks) await until(async () => (await waitersOf(name)) === count);
  };
  const untilBegun = (who: string, step: string): Promise<unknown> =>
    Promise.all(locks.map((name) => untilLogged(`begin ${who} ${step} ${name}`)));

  test("holds a pipeline's locks across steps, and releases them when the pipeline succeeds, fails or is cancelled", async () => {
    const [first, second] = [new System("1"), new System("2")];
    mark("hold-1");
    mark("hold-2");
    const cancelled = first.run();
    await untilBegun("1", "migrate");
    const other = second.run();
    await untilQueued(1);
    first.cancel();
    await cancelled;
    await untilBegun("2", "migrate");
    unmark("hold-1");
    mark("fail-1");
    const failed = first.again();
    await untilQueued(1);
    unmark("hold-2");
    await Promise.all([other, failed]);
    await untilFree();
    unmark("fail-1");
    await first.again();
    await untilFree();

    for (const name of locks)
      expect(logOf(name).join(", ")).toBe(
        [
          "begin 1 migrate, stopped 1 migrate",
          "begin 2 migrate, end 2 migrate, begin 2 deploy, end 2 deploy",
          "begin 1 migrate, failed 1 migrate",
          "begin 1 migrate, end 1 migrate, begin 1 deploy, end 1 deploy",
        ].join(", "),
      );
    expect(new Set([...first.results.values(), ...second.results.values()])).toEqual(new Set(["success"]));
  });
});

test("a Jenkins pipeline deploys one region while another region is frozen", async () => {
  const frozen = await hold("deploy%2Feu");
  const run = new Jenkins("1").run();
  await untilLogged("end 1 deploy deploy/us");
  expect(log()).not.toContain("begin 1 migrate deploy/eu");
  await frozen.release();
  await run;

  expect(log()).toContain("end 1 deploy deploy/eu");
});

test("the documented manual command releases the lock of a GitLab pipeline cancelled between jobs", async () => {
  const pipeline = new GitLab("1");
  mark("hold-1");
  const run = pipeline.run();
  await untilLogged("begin 1 migrate deploy/prod");
  // The running job finishes normally.
  pipeline.isCancelled = true;
  unmark("hold-1");
  await run;
  const [, line = ""] = /Run\s+`(holdfast release --as URL)`/.exec(page) ?? [];
  const before = await isFree("deploy/prod");
  await pipeline.shell(line.replace("URL", pipeline.url));

  expect([before, await isFree("deploy/prod")]).toEqual([false, true]);
});

test("`release --as` terminates a pipeline's command that is still running, regardless of the TTL", async () => {
  const pipeline = new GitLab("1");
  mark("hold-1");
  const run = pipeline.shell("exec holdfast run deploy/prod --as late --ttl 30m -- ./migrate");
  await untilLogged("begin 1 migrate deploy/prod");
  await pipeline.shell("holdfast release --as late");

  expect(await run).toBe(false);
  expect(log()).toContain("stopped 1 migrate deploy/prod");
});

test("all steps of a pipeline share one semaphore slot, and other jobs get a different one", async () => {
  const pipeline = new GitLab("1");
  const [, acquire = "", option = ""] =
    /for a whole pipeline, start with\s+`([^`]+)`,\s+and\s+add\s+`([^`]+)`/.exec(page) ?? [];
  const run = (more: string): Promise<boolean> =>
    pipeline.shell(`holdfast run phones --slots 1 --capacity 5 ${more} -c 'echo $HOLDFAST_SLOT >> log'`, {
      PIPELINE: "1",
    });
  const done = [
    await pipeline.shell(acquire, { PIPELINE: "1" }),
    await run(option),
    await run(""),
    await run(option),
  ];

  expect(done).toEqual([true, true, true, true]);
  expect(log()).toEqual(["0", "1", "0"]);
});

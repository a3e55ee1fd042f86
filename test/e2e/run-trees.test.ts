/**
 * A property of `holdfast run` over real processes. Each seed builds a process tree from what scripts really do,
 * and ends the run by exit (with or without terminating leftovers), signal, revoke or KILL. Workers append to
 * one log. It must show that none of the run's workers wrote after the next holder started, and that no other
 * process was signaled.
 *
 * `RUN_TREE_SEED=N` runs one seed. `RUN_TREE_CLI=PATH` tests another build's `bin/holdfast.js`.
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { startFile } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { program } from "../support/root.ts";
import { scaled } from "../support/scale.ts";
import { testSeeds } from "../support/seed.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { pause, until } from "../support/wait.ts";
import { createTools, isRunning, startShortCluster } from "./run-harness.ts";
import { createScenario, type Scenario } from "./run-trees.ts";

const { RUN_TREE_SEED: chosen, RUN_TREE_CLI: cli = program } = process.env;
const seeds = chosen === undefined ? testSeeds(scaled(100, 6)) : [Number(chosen)];
const hasTools = ["script", "setsid", "timeout", "make", "bash"].every(
  (name) => spawnSync(name, ["--version"]).status === 0,
);

let cluster: Cluster;
const { request, session } = createTools(() => cluster);

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1 });
});

afterAll(() => cluster.destroy());

it.skipIf(!hasTools).concurrent.for(seeds)(
  "a run controls exactly its own processes (seed %i)",
  async (seed, { expect: ownExpect }) => {
    const scenario = createScenario(seed);
    const { path, remove } = temporaryDirectory();
    const trial = new Trial(scenario, path);
    try {
      await trial.play();
    } catch (error) {
      const scripts = Object.entries(scenario.files).map(([name, text]) => `--- ${name}\n${text}`);
      const about = `RUN_TREE_SEED=${seed}: ${scenario.place}, ended by ${scenario.ending}`;
      ownExpect.unreachable([String(error), about, ...scripts, trial.output()].join("\n"));
    } finally {
      await trial.end();
      remove();
    }
  },
);

/** Only detects hangs. */
const stepMsMax = 60_000;

class Trial {
  readonly #scenario: Scenario;
  readonly #directory: string;
  readonly #shell: ReturnType<typeof startFile>;

  constructor(scenario: Scenario, directory: string) {
    this.#scenario = scenario;
    this.#directory = directory;
    const holdfast = `#!/bin/sh\nexec '${process.execPath}' '${cli}' "$@"\n`;
    for (const [name, text] of Object.entries({ ...scenario.files, holdfast, log: "" }))
      writeFileSync(join(directory, name), text, { mode: 0o755 });
    // Some workers run as another user.
    chmodSync(directory, 0o755);
    chmodSync(join(directory, "log"), 0o666);
    const [file = "", ...args] = scenario.command;
    this.#shell = startFile(file, args, {
      cwd: directory,
      environment: { HOLDFAST_ENDPOINTS: cluster.urls.join() },
    });
  }

  async play(): Promise<void> {
    const { lock, workers, bystanders } = this.#scenario;
    await this.#until("the workers start", () =>
      [...workers, ...bystanders].every((id) => this.#hasWorked(id)),
    );
    const sessionId = await session(600_000);
    const claim = { sessionId, claimId: `next-${lock}`, waitMs: 600_000, pollMs: 0, onDisconnect: "keep" };
    expect((await request("POST", `/v1/locks/${lock}:acquire`, claim)).status).toBe(202);

    const ending = this.#endRun();
    ending.catch(() => undefined);
    await this.#until("the next holder gets the lock", async () => {
      const { body } = await request("GET", `/v1/claims/${claim.claimId}?pollMs=1000`);
      return body["state"] === "held";
    });
    appendFileSync(join(this.#directory, "log"), "next holder\n");
    const survivors = workers.filter((id) => isRunning(this.#pidOf(id)));
    await ending;

    expect(survivors, "workers that outlived the lock").toEqual([]);
    const since = (): readonly string[] => this.#log().slice(this.#log().indexOf("next holder"));
    const isSettled = (id: string) => since().includes(`${id} works`) || !isRunning(this.#pidOf(id));
    await this.#until("the bystanders work", () => bystanders.every(isSettled));
    expect(
      workers.filter((id) => since().includes(`${id} works`)),
      "workers beside the next holder",
    ).toEqual([]);
    const isHarmed = (id: string) => this.#log().includes(`${id} signaled`) || !isRunning(this.#pidOf(id));
    expect(bystanders.filter(isHarmed), "bystanders that were signaled").toEqual([]);
  }

  async #endRun(): Promise<void> {
    const { lock, ending, workers } = this.#scenario;
    const run = this.#pidOf("run");
    if (ending === "revoke") {
      const { body } = await request("GET", `/v1/locks/${lock}`);
      const [holder] = body["holders"] as [{ readonly claimId: string }];
      expect((await request("POST", `/v1/claims/${holder.claimId}:revoke`, { reason: "test" })).status).toBe(
        200,
      );
    } else if (ending === "exit") {
      // The command exits first, then its workers one by one, so that each must hold the lock.
      for (const id of ["command", ...workers]) {
        writeFileSync(join(this.#directory, `stop-${id}`), "");
        await pause(150);
      }
    } else if (ending === "leftovers") writeFileSync(join(this.#directory, "stop-command"), "");
    else process.kill(run, ending === "signal" ? "SIGTERM" : "SIGKILL");
    // The lock of a killed nested run is held until the outer run has ended and its session expires.
    if (ending === "KILL") writeFileSync(join(this.#directory, "stop-outer"), "");
  }

  #log(): readonly string[] {
    return readFileSync(join(this.#directory, "log"), "utf8").split("\n");
  }

  #hasWorked(id: string): boolean {
    return this.#log().includes(`${id} works`);
  }

  #pidOf(id: string): number {
    return Number(
      this.#log()
        .find((line) => line.startsWith(`${id} pid `))
        ?.split(" ")[2],
    );
  }

  async #until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const untilMs = performance.now() + stepMsMax;
    await until(() => {
      if (performance.now() > untilMs) throw new Error(`timed out before ${what}`);
      return condition();
    });
  }

  output(): string {
    const events = this.#log().filter((line) => !line.endsWith(" works"));
    return ["--- log", ...events, "--- output", this.#shell.stdout(), this.#shell.stderr()].join("\n");
  }

  /** Every script exits by itself once the file `stop` exists. */
  async end(): Promise<void> {
    writeFileSync(join(this.#directory, "stop"), "");
    const { workers, bystanders } = this.#scenario;
    await until(() => [...workers, ...bystanders].every((id) => !isRunning(this.#pidOf(id))));
    await this.#shell.ended;
  }
}

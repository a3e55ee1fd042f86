/**
 * Deploys each example application ten times. Each SIGTERM arrives in the middle of a job, while requests are
 * queued for a lock. The first instance is older than its TTL, and it also goes through a failover under that load.
 */
import { existsSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import type { ChangesView } from "../../../src/api/types.ts";
import { Operator } from "../../conformance/operator.ts";
import { Cluster } from "../../support/cluster.ts";
import { pause, until } from "../../support/wait.ts";
import { type Application, applications, frameworks } from "./applications.ts";
import { Backend } from "./backend.ts";
import { type Instance, prepareDeployment } from "./deployment.ts";

const deploys = 10;
const customers = 10;
/** More than FastAPI's 40 threads. */
const burst = 60;
const defaultTtlMs = 15_000;
/** Lets a shutdown do its damage. A slower machine makes the test more lenient, but does not fail it. */
const reactionMs = 700;

class Rollout {
  readonly backend = new Backend();
  readonly operator: Operator;
  readonly orders: readonly string[];
  readonly #application: Application;

  constructor(application: Application, cluster: Cluster) {
    const ended = new AbortController();
    this.#application = application;
    this.operator = new Operator(cluster, ended.signal);
    this.orders = Array(application.concurrency === 0 ? 0 : burst).fill("orders/7");
    onTestFinished(() => {
      ended.abort();
      this.backend.close();
    });
  }

  /** Resolves once the instance has accepted its work, and is stuck in the backend. */
  async load(instance: Instance, day: string) {
    const { backend, operator } = this;
    backend.stalled = ["orders", "invoices"];
    backend.day = day;
    const failures = instance.submit([...this.#jobOf(day), ...this.orders]);
    await until(() => backend.writesUnder(`invoices/${day}/`).length > 0);
    const waiters = Math.min(burst, this.#application.concurrency) - 1;
    await until(async () => (await operator.lock("orders/7")).queueLength >= waiters);
    return { failures };
  }

  /** The job outlasts the requests, so that the client's shutdown finds it running. */
  async terminate(instance: Instance): Promise<void> {
    instance.child.kill("SIGTERM");
    await pause(reactionMs);
    this.backend.stalled = ["invoices"];
    await until(async () => (await this.operator.heldUnder("orders/")).length === 0);
    await pause(reactionMs);
    this.backend.stalled = [];
    const { code, signal, stderr } = await instance.ended;
    expect([0, 143, "SIGTERM"], stderr).toContain(code ?? signal);
    // Celery's retry would hide a failure.
    expect(stderr).not.toMatch(/Retry in|Traceback/);
  }

  /** Gives the successor the same job, and warms its pools with a burst. */
  async expectDoneOnce(successor: Instance, day: string): Promise<void> {
    const { backend } = this;
    const { isScheduled, interruptedAfter = 0 } = this.#application;
    const { reads } = backend;
    expect(await successor.submit([...this.#jobOf(day), ...this.orders])).toEqual([]);
    if (isScheduled) await until(() => backend.reads >= reads + 2);
    const invoices = backend.writesUnder(`invoices/${day}/`);
    const { items } = await this.operator.request("GET", "history?name=invoices");
    expect(items).toContainEqual(expect.objectContaining({ outcome: "succeeded", jobKey: day }));
    expect(new Set(invoices).size, "an unfinished job was recorded").toBe(customers);
    expect([customers, customers + interruptedAfter], "a job repeated").toContain(invoices.length);
  }

  /** Returns the distinct reasons for which holds have ended. */
  async endReasons(): Promise<readonly unknown[]> {
    const reasons = new Set();
    for (let since = 0; ; ) {
      const page = await this.operator.request<ChangesView>("GET", `changes?since=${since}`);
      expect(page.forgotten).toBeUndefined();
      for (const { state, fence, reason } of page.changes)
        if (state === "ended" && fence !== undefined) reasons.add(reason);
      if (page.more !== true) return [...reasons];
      since = page.revision;
    }
  }

  #jobOf(day: string): readonly string[] {
    return this.#application.isScheduled ? [] : [`invoices/${day}`];
  }
}

describe.skipIf(!existsSync(frameworks))("the example application", () => {
  it.each(applications)("for $name survives ten deploys under load", async (application) => {
    const cluster = await Cluster.start({ size: 3 });
    onTestFinished(() => cluster.destroy());
    const rollout = new Rollout(application, cluster);
    const { backend, operator, orders } = rollout;
    const start = await prepareDeployment(application, cluster, await backend.listen());
    let current = await start();
    await pause(defaultTtlMs);
    expect(await current.submit(orders)).toEqual([]);

    for (let deploy = 1; deploy <= deploys; deploy++) {
      const { failures } = await rollout.load(current, `day-${deploy}`);
      if (deploy === 1) await (await cluster.leaderToKill()).kill();
      const successor = await start();
      await rollout.terminate(current);
      expect(await failures).toEqual([]);
      await rollout.expectDoneOnce(successor, `day-${deploy}`);
      current = successor;
    }
    await rollout.terminate(current);

    expect(backend.conflicts).toEqual([]);
    expect(backend.writesUnder("orders/")).toHaveLength((2 * deploys + 1) * orders.length);
    expect(await operator.heldUnder("")).toEqual([]);
    expect(await rollout.endReasons(), "a lock waited for its TTL").toEqual(["released"]);
  });
});

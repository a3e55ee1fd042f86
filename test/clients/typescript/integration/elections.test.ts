/** Tests elections, retries after a lost lock, hooks and health checks on a cluster in virtual time. */
import { beforeEach, describe, expect, it, vi } from "vitest";
import { lockNameErrorOf } from "../../../../src/api/names.ts";
import { createHoldfastOn } from "../../../../src/clients/typescript/holdfast.ts";
import {
  type Holdfast,
  type HoldfastOptions,
  type LockEvent,
  nameOf,
  type Term,
} from "../../../../src/index.ts";
import { createTestCluster, type TestCluster } from "../../../../src/testing.ts";
import { createWorld } from "../../../support/virtual/world.ts";

let cluster: TestCluster;

beforeEach(async () => {
  cluster = await createTestCluster();
});

function connect(label: string, options: HoldfastOptions = {}): Holdfast {
  return cluster.connect({ label, ttlMs: 10_000, lockDelayMs: 0, ...options });
}

const untilAborted = (term: Term): Promise<unknown> =>
  new Promise((resolve) => term.signal.addEventListener("abort", resolve));

describe("an election", () => {
  it("has one leader at a time and fails over when the leader is partitioned", async () => {
    const log: string[] = [];
    const stop = new AbortController();
    const instance = (name: string): readonly [Holdfast, Promise<unknown>] => {
      const holdfast = connect(name);
      const serving = holdfast.elect("mailer", { value: `${name}:80`, signal: stop.signal }, async (term) => {
        log.push(`${name} leads`);
        await untilAborted(term);
        log.push(`${name} stops`);
      });
      return [holdfast, serving];
    };
    const [first, one] = instance("a");
    await cluster.advance(100);
    const [, two] = instance("b");
    await cluster.advance(1_000);
    expect(log).toEqual(["a leads"]);

    cluster.partition(first);
    await cluster.advance(30_000);
    expect(log).toEqual(["a leads", "a stops", "b leads"]);

    cluster.heal(first);
    await cluster.advance(5_000);
    stop.abort();
    await cluster.until(Promise.all([one, two]));
    expect(log).toEqual(["a leads", "a stops", "b leads", "b stops"]);
  });

  it("resolves with the callback's result, or rejects with the callback's error", async () => {
    const holdfast = connect("a");

    expect(await holdfast.elect("x", ({ fence }) => fence > 0)).toBe(true);
    const failing = holdfast.elect("x", () => Promise.reject(new Error("no mail today")));
    await expect(failing).rejects.toThrow("no mail today");
  });

  it("keeps retrying and emits a warning when no node is reachable, in both elect() and observe()", async () => {
    const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    // Each distinct warning is emitted only once per process. The warning includes the endpoints, so use
    // one that no other test has.
    const world = await createWorld();
    const host = Object.assign(world.createHost(), { isPartitioned: true });
    const lost = createHoldfastOn(host, { endpoints: ["http://election-warning"], maxStallMs: 0 });
    const stop = new AbortController();
    const { signal } = stop;
    const campaign = lost.elect("mailer", { signal }, () => undefined);
    const watch = lost.observe("mailer", { signal })[Symbol.asyncIterator]().next();
    await world.advance(15_000);
    stop.abort();
    await world.until(Promise.all([campaign, watch]));

    const warnings = warned.mock.calls.map(([text]) => String(text)).sort();
    warned.mockRestore();
    expect(warnings).toEqual([
      expect.stringMatching(/^elect failed, retrying: .*no node is responding/),
      expect.stringMatching(/^observe failed, retrying: .*no node is responding/),
    ]);
  });

  it("reports each leader's label and value to observers", async () => {
    const [one, two, other] = [connect("a"), connect("b"), connect("c")];
    const stops = [new AbortController(), new AbortController(), new AbortController()] as const;
    const seen: (string | undefined)[] = [];
    const watching = (async () => {
      for await (const leader of other.observe("mailer", { signal: stops[2].signal }))
        seen.push(leader && `${leader.label} at ${leader.value}`);
    })();
    // The observer starts while no node is reachable, and yields nothing until it knows the state.
    cluster.partition(other);
    await cluster.advance(15_000);
    expect(seen).toEqual([]);
    cluster.heal(other);
    await cluster.advance(15_000);
    const leading = [one, two].map((each, i) =>
      each.elect("mailer", { value: `host-${i}`, signal: stops[i as 0 | 1].signal }, untilAborted),
    );
    await cluster.advance(3_000);
    stops[0].abort();
    await cluster.advance(3_000);
    stops[1].abort();
    await cluster.advance(3_000);
    stops[2].abort();
    await cluster.until(Promise.all([...leading, watching]));

    expect(seen).toEqual([undefined, "a at host-0", "b at host-1", undefined]);
  });
});

describe("the client", () => {
  it("emits waiting, granted and lost events, and keeps the lock if a listener throws", async () => {
    const events: string[] = [];
    const onLock = (event: LockEvent): void => {
      const { kind, name } = event;
      events.push(kind === "waiting" ? `${kind} ${name} ${event.blockedBy[0]?.label}` : `${kind} ${name}`);
      if (kind === "granted") throw new Error("a listener's own bug");
    };
    const [one, two] = [connect("first"), connect("second", { onLock })];
    const held = await one.lock("a");
    const waiting = two.lock("a");
    await cluster.advance(1_000);
    await held.release();
    const lock = await waiting;
    cluster.partition(two);
    await cluster.advance(20_000);

    expect(lock.state).not.toBe("healthy");
    expect(events).toEqual(["waiting a first", "granted a", "lost a"]);
  });

  it("reruns a callback up to `attempts` times after a lost lock, but not after a thrown error", async () => {
    const holdfast = connect("worker");
    const slots = holdfast.semaphore("jobs", { capacity: 1 });
    let runs = 0;
    const work = slots.withPermits({ attempts: 3 }, async ({ signal }) => {
      if (++runs > 1) return "done";
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      return "unprotected";
    });
    await cluster.advance(100);
    cluster.partition(holdfast);
    await cluster.advance(15_000);
    cluster.heal(holdfast);

    expect(await cluster.until(work)).toBe("done");
    const failing = slots.withPermits({ attempts: 3 }, () => {
      runs++;
      throw new Error("a bug");
    });
    await expect(failing).rejects.toThrow("a bug");
    expect(runs).toBe(3);
    await expect(slots.withPermits({ permits: 2, capacity: 1 }, () => 0)).rejects.toMatchObject({
      statusCode: 500,
    });
  });

  it("reports cluster reachability and session state in health()", async () => {
    const holdfast = connect("api");
    expect(await holdfast.health()).toEqual({ ok: true, session: "none" });
    await holdfast.lock("a");
    expect(await holdfast.health()).toEqual({ ok: true, session: "healthy" });

    cluster.partition(holdfast);
    const health = await cluster.until(holdfast.health());
    expect(health).toMatchObject({ ok: false, session: "healthy" });
    expect(health.reason).not.toBe("");
    await cluster.advance(60_000);
    cluster.heal(holdfast);
    // The locks are already lost and the client has been notified, so no lock is at risk.
    expect(await cluster.until(holdfast.health())).toEqual({ ok: true, session: "none" });
  });

  it("maps arbitrary strings to distinct, valid lock names with nameOf", () => {
    const inputs = [
      "",
      ".",
      "..",
      "a",
      "A",
      "a/b",
      "a\\b",
      "_a",
      "~61",
      "é",
      "e\u0301",
      "x".repeat(900),
      `${"x".repeat(900)}y`,
      "a b",
      "🔒",
    ];
    const names = inputs.map(nameOf);

    expect(new Set(names).size).toBe(inputs.length);
    for (const name of names) expect([name, lockNameErrorOf(name)]).toEqual([name, undefined]);
    expect(nameOf("customer-42")).toBe("customer-42");
    // The names need no percent-encoding in a URL path.
    for (const name of names) expect(encodeURIComponent(name).replaceAll("%40", "@")).toBe(name);
  });
});

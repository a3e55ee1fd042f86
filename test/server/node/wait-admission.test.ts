/** The leader rejects a wait on arrival only if a busy queue's waiters are already giving up. */
import { describe, expect, it } from "vitest";
import type { AcquireCommand, ResourceRequest } from "../../../src/core/locks/commands.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { DriverFixture, tickMs } from "./harness.ts";

const lock: ResourceRequest = { kind: "lock", name: "a", mode: "exclusive" };
const permit: ResourceRequest = { kind: "semaphore", name: "a", permits: 1, capacity: 3 };
const named = `as.${"0".repeat(40)}`;

/** Callers of one resource. A call completes only if its hold fits in its deadline. */
class Callers {
  readonly fixture = new DriverFixture({ knownVersion: newestVersion, queuedProposals: 10_000 }).lead();
  readonly counts = { completed: 0, failed: 0, rejected: 0 };
  readonly #calls = new Map<string, { endMs: number; holdMs: number }>();
  readonly #resource: ResourceRequest;
  /** How much longer the wait is that the leader sees. */
  marginMs = 0;
  #serial = 0;

  constructor(resource = lock) {
    this.#resource = resource;
    this.fixture.pass(2 * tickMs);
    for (const id of ["s", named]) this.fixture.open(id, 86_400_000);
    this.fixture.settle();
  }

  propose(waitMs: number, fields: Partial<AcquireCommand> = {}) {
    const terms = {
      lockDelayMs: 0,
      maxHoldMs: undefined,
      minHoldMs: undefined,
      owner: undefined,
      metadata: [],
    };
    const claim = { sessionId: "s", claimId: `c${++this.#serial}`, resources: [this.#resource], waitMs };
    return this.fixture.propose({
      kind: "acquire",
      ...terms,
      ...claim,
      cancelOnDisconnect: false,
      ...fields,
    });
  }

  call(waitMs: number, holdMs: number): void {
    if (this.propose(waitMs + this.marginMs).reply?.kind === "queue-too-long") this.counts.rejected++;
    else this.#calls.set(`c${this.#serial}`, { endMs: this.fixture.monotonicMs + waitMs, holdMs });
  }

  run(ms: number, eachTick = (_tick: number): void => undefined): void {
    for (let tick = 0; tick < ms / tickMs; tick++) {
      eachTick(tick);
      this.fixture.pass(tickMs);
      for (const [claimId, call] of this.#calls) {
        const isDone = this.fixture.claimState(claimId) === "held" && (call.holdMs -= tickMs) <= 0;
        if (!isDone && this.fixture.monotonicMs < call.endMs) continue;
        this.counts[isDone ? "completed" : "failed"]++;
        this.#calls.delete(claimId);
        this.fixture.release("s", claimId);
      }
    }
  }

  /** Offers three times the capacity of ten calls per second, or thirty for the semaphore. */
  overload(ms: number): this {
    const perTwoTicks = this.#resource === lock ? 3 : 9;
    this.run(ms, (tick) => {
      for (let i = 0; tick % 2 === 0 && i < perTwoTicks; i++) this.call(3_000, 100);
    });
    return this;
  }
}

it.each([
  ["lock", lock, 10, 0],
  ["lock whose callers withdraw their claims in order", lock, 10, 200],
  ["semaphore", permit, 30, 0],
])("a %s keeps its rate at three times its capacity", (_, resource, capacity, marginMs) => {
  const callers = Object.assign(new Callers(resource), { marginMs }).overload(10_000);
  const before = { ...callers.counts };

  callers.overload(10_000);

  expect(callers.counts.completed - before.completed).toBeGreaterThan(0.9 * 10 * capacity);
  expect(callers.counts.failed).toBe(before.failed);
});

it("a flood is rejected even if it has slowed the hand-offs to less than one per second", () => {
  const callers = new Callers();
  const { claims } = callers.fixture.node.staleView().state;

  callers.run(15_000, (tick) => {
    callers.propose(10_000);
    const holder = [...claims.busy()].find(({ state }) => state === "held");
    if (tick % 30 === 0 && holder !== undefined) callers.fixture.release("s", holder.id);
  });

  expect(callers.propose(10_000).reply?.kind).toBe("queue-too-long");
});

describe("during such an overload", () => {
  it.each<[string, number, Partial<AcquireCommand>]>([
    ["a try-lock", 0, {}],
    ["a much longer wait", 6_000, {}],
    ["an unlimited wait", 86_400_000, {}],
    ["a claim with latest", 3_000, { latest: "key" }],
    ["a claim beside another", 3_000, { beside: "c1" }],
    ["a named holder's claim", 3_000, { sessionId: named }],
    ["a retry of a known claim", 3_000, { claimId: "c1" }],
  ])("%s is not rejected", (_, waitMs, fields) => {
    const callers = new Callers().overload(5_000);

    expect(callers.propose(3_000).reply?.kind).toBe("queue-too-long");
    expect(callers.propose(waitMs, fields).reply).toBeUndefined();
  });

  it("neither is a retry of a proposed claim, nor a claim of an owner that has another", () => {
    const callers = new Callers().overload(5_000);
    callers.propose(0, { owner: "task", resources: [{ ...lock, name: "b" }] });
    callers.fixture.settle();
    callers.propose(6_000, { claimId: "proposed" });

    const boxes = [{ claimId: "proposed" }, { owner: "task" }, { owner: "other" }].map((fields) =>
      callers.propose(3_000, fields),
    );

    expect(boxes.map(({ reply }) => reply?.kind)).toEqual([undefined, undefined, "queue-too-long"]);
  });
});

it.each<[string, ResourceRequest, (callers: Callers, tick: number) => void]>([
  [
    "a deploy lock with long holds, although some waiters give up",
    lock,
    (callers, tick) => tick % 4 === 0 && tick < 200 && callers.call(tick % 8 === 0 ? 2_000 : 200_000, 1_500),
  ],
  ["a burst that only just drains in time", lock, (callers, tick) => tick < 29 && callers.call(2_000, 100)],
  [
    "a semaphore with mixed hold times",
    permit,
    (callers, tick) => tick < 100 && callers.call(8_000, tick % 10 === 0 ? 2_000 : 100),
  ],
])("no wait is rejected at %s", (_, resource, eachTick) => {
  const callers = new Callers(resource);

  callers.run(50_000, (tick) => eachTick(callers, tick));

  expect(callers.counts.completed).toBeGreaterThanOrEqual(25);
  expect(callers.counts.rejected).toBe(0);
});

it("a burst after an overload has ended is admitted whole", () => {
  const callers = new Callers().overload(5_000);
  callers.run(6_000, (tick) => tick % 3 === 0 && callers.call(60_000, 100));
  const { rejected } = callers.counts;

  callers.run(500, () => [1, 2, 3].forEach(() => callers.call(3_000, 100)));

  expect(callers.counts.rejected).toBe(rejected);
});

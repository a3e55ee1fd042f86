/** Tests how the request queue queues and prioritizes a burst of requests. */
import { describe, expect, it, vi } from "vitest";
import type { RequestClass } from "../../../../../src/api/routes.ts";
import { LinkedList } from "../../../../../src/base/linked-list.ts";
import {
  type IncomingRequest,
  RequestQueue,
} from "../../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { until } from "../../../../support/wait.ts";

function arrival(handle: () => void, reject: () => void = unexpected, realm = ""): IncomingRequest {
  return { realm: () => realm, handle, reject };
}

function unexpected(): never {
  throw new Error("unexpected rejection");
}

/** Exhausts the time budget of the current event loop turn. */
function exhaustBudget(queue: RequestQueue): void {
  queue.submit(
    "ordinary",
    arrival(() => busyFor(15)),
  );
}

function busyFor(ms: number): void {
  const untilMs = performance.now() + ms;
  while (performance.now() < untilMs);
}

it("the request queue handles a request immediately if the current event loop turn has time budget left", () => {
  const queue = new RequestQueue(Infinity);
  const handled: string[] = [];

  queue.submit(
    "ordinary",
    arrival(() => handled.push("lock")),
  );
  queue.submit(
    "renewal",
    arrival(() => handled.push("renewal")),
  );

  expect(handled).toEqual(["lock", "renewal"]);
});

it("a request queue over its time budget queues requests in order, with renewals first", async () => {
  const queue = new RequestQueue(Infinity);
  const handled: string[] = [];
  exhaustBudget(queue);

  for (const name of ["lock 1", "renewal 1", "lock 2", "renewal 2"])
    queue.submit(
      name.startsWith("renewal") ? "renewal" : "ordinary",
      arrival(() => handled.push(name)),
    );
  const handledImmediately = handled.length;
  await until(() => handled.length === 4);

  expect(handledImmediately).toBe(0);
  expect(handled).toEqual(["renewal 1", "renewal 2", "lock 1", "lock 2"]);
});

it("a backlogged request queue yields to timers and handles at least one non-renewal request per event loop turn", async () => {
  const queue = new RequestQueue(Infinity);
  const done: string[] = [];
  exhaustBudget(queue);
  for (let i = 0; i < 3; i++) {
    const renewal = (): void => {
      busyFor(15);
      done.push("renewal");
    };
    queue.submit("renewal", arrival(renewal));
    queue.submit(
      "ordinary",
      arrival(() => done.push("lock")),
    );
  }

  const ticker = setInterval(() => done.push("tick"), 1);
  await until(() => done.filter((each) => each !== "tick").length === 6);
  clearInterval(ticker);

  const turns = done
    .join(" ")
    .split(/(?: ?tick)+ ?/)
    .filter((turn) => turn !== "");
  expect(turns).toEqual(["renewal lock", "renewal lock", "renewal lock"]);
});

it("the request queue sheds new requests when the queue delay is too long, but never sheds renewals", async () => {
  const queue = new RequestQueue(Infinity);
  const done: string[] = [];
  exhaustBudget(queue);
  queue.submit(
    "ordinary",
    arrival(() => done.push("first")),
  );
  busyFor(1_010);

  queue.submit(
    "ordinary",
    arrival(unexpected, () => done.push("refused")),
  );
  queue.submit(
    "renewal",
    arrival(() => done.push("renewal")),
  );
  await until(() => done.length === 3);
  queue.submit(
    "ordinary",
    arrival(() => done.push("later")),
  );
  // If this process was preempted, the turn's budget is used up, and the request waits for the next turn.
  await until(() => done.length === 4);

  expect(done).toEqual(["refused", "renewal", "first", "later"]);
});

it("the request queue serves callers round-robin, and sheds only the caller whose requests waited too long", async () => {
  const queue = new RequestQueue(Infinity);
  const done: string[] = [];
  const submit = (realm: string) =>
    queue.submit(
      "ordinary",
      arrival(
        () => done.push(realm),
        () => done.push(`${realm} rejected`),
        realm,
      ),
    );
  exhaustBudget(queue);
  for (let i = 0; i < 4; i++) submit("loud");
  busyFor(1_010);

  submit("loud");
  submit("quiet");
  await until(() => done.length === 6);

  expect(done).toEqual(["loud rejected", "loud", "quiet", "loud", "loud", "loud"]);
});

it("the request queue counts a request's deferred work against the time slice", () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  const queue = new RequestQueue(Infinity);
  let handled = 0;

  for (let i = 0; i < 100; i++) queue.submit("ordinary", { ...arrival(() => handled++), deferredMs: 0.25 });
  clock.mockRestore();

  expect(handled).toBe(40);
});

describe("a backlogged request queue", () => {
  /** Every request uses up a time slice. */
  function createBacklogged(bytesMax = Infinity) {
    const turns: (() => void)[] = [];
    const done: string[] = [];
    let nowMs = 0;
    const queue = new RequestQueue(bytesMax, { nowMs: () => nowMs, afterTurn: (run) => turns.push(run) });
    const submit = (requestClass: RequestClass, name: string, more: Partial<IncomingRequest> = {}) => {
      const handle = () => {
        nowMs += 10;
        done.push(name);
      };
      queue.submit(requestClass, { ...arrival(handle, () => done.push(`${name} rejected`)), ...more });
    };
    submit("ordinary", "first");
    const drain = () => {
      while (turns.length > 0) turns.shift()?.();
      return done.slice(1);
    };
    return { submit, drain, pass: (ms: number) => (nowMs += ms) };
  }

  it("gives releases their own turn, and does not shed them for the wait of other requests", () => {
    const { submit, drain, pass } = createBacklogged();
    for (const name of ["a", "b", "c"]) submit("ordinary", name);
    pass(2_000);

    submit("ordinary", "d");
    submit("release", "release");

    expect(drain()).toEqual(["d rejected", "a", "release", "b", "c"]);
  });

  it("keeps one connection's acquires and releases in order, but not its renewals", () => {
    const { submit, drain } = createBacklogged();
    const order = new LinkedList<IncomingRequest>();
    submit("ordinary", "other");

    submit("ordinary", "acquire", { order });
    submit("release", "cancel", { order });
    submit("ordinary", "acquire again", { order });
    submit("renewal", "renewal", { order });

    expect(drain()).toEqual(["renewal", "other", "acquire", "cancel", "acquire again"]);
  });

  it("bounds the reserve, and shares it between callers", () => {
    const { submit, drain } = createBacklogged(100_000);

    for (let i = 0; i < 100; i++) submit("renewal", "loud", { realm: () => "loud" });
    submit("renewal", "quiet", { realm: () => "quiet" });

    const done = drain();
    expect(done).toContain("loud rejected");
    expect(done.filter((name) => !name.endsWith("rejected")).slice(0, 2)).toEqual(["loud", "quiet"]);
  });
});

describe("a backlogged request queue and the node's other work", () => {
  type Work = "none" | "accept" | "apply";

  /** Returns the number of requests that each iteration handles. Each takes 1 ms. */
  function handledPerIteration(iterations: readonly Work[], requestClass: RequestClass = "release") {
    const turns: (() => void)[] = [];
    const intake = { isAccepting: true };
    let hasApplyBacklog = false;
    let nowMs = 0;
    const loop = { nowMs: () => nowMs, afterTurn: (run: () => void) => turns.push(run) };
    const queue = new RequestQueue(Infinity, loop, intake, () => hasApplyBacklog);
    for (let i = 0; i < 1_000; i++)
      queue.submit(
        requestClass,
        arrival(() => nowMs++),
      );
    return iterations.map((work) => {
      const fromMs = nowMs;
      intake.isAccepting = work === "accept";
      hasApplyBacklog = work === "apply";
      turns.shift()?.();
      return nowMs - fromMs;
    });
  }

  it("gets back the time that it yields to a single new connection", () => {
    expect(handledPerIteration(["none", "accept", "accept", "none", "none"])).toEqual([10, 0, 0, 30, 10]);
  });

  it("yields whole accept slices to a flood, and then runs for no longer than one", () => {
    const flood = Array(500).fill("accept");

    expect(handledPerIteration([...flood, "none", "none"])).toEqual([...flood.map(() => 0), 50, 10]);
  });

  it("handles one request per iteration until the leader has applied its committed entries", () => {
    expect(handledPerIteration(["accept", "apply", "apply", "none", "none"])).toEqual([0, 1, 1, 20, 10]);
  });

  it("neither postpones renewals nor extends their slices", () => {
    expect(handledPerIteration(["accept", "accept", "apply", "none"], "renewal")).toEqual([10, 10, 10, 10]);
  });
});

it("a caller's releases get most turns of its acquires, and none of another caller's", () => {
  let nowMs = 0;
  const turns: (() => void)[] = [];
  const queue = new RequestQueue(Infinity, { nowMs: () => nowMs, afterTurn: (run) => turns.push(run) });
  const handled: string[] = [];
  const submit = (requestClass: RequestClass, realm: string) =>
    queue.submit(
      requestClass,
      arrival(() => handled.push(`${requestClass} ${realm}`), unexpected, realm),
    );
  queue.submit(
    "ordinary",
    arrival(() => void (nowMs += 15)),
  );
  for (let i = 0; i < 100; i++) for (const realm of ["a", "b"]) submit("ordinary", realm);
  for (let i = 0; i < 100; i++) submit("release", "a");

  while (turns.length > 0) turns.shift()?.();

  const countOf = (name: string) => handled.slice(0, 48).filter((each) => each === name).length;
  expect(["release a", "ordinary a", "ordinary b"].map(countOf)).toEqual([30, 2, 16]);
  expect(handled).toHaveLength(300);
});

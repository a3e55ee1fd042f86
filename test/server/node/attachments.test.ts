/** Which claims count as abandoned when clients stop listening for them. */
import { beforeEach, describe, expect, it, vi } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { Attachments } from "../../../src/server/node/attachments.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";

let machine: TestMachine;
let attachments: Attachments;
const claim = () => present(machine.state.claims.get("w"), "the waiter");
const view = () => ({ state: machine.state, clusterTimeMs: 0, revision: 0 });
const unpolledAt = (nowMs: number) => attachments.takeUnpolled(nowMs, 100).map(({ id }) => id);

/** Grants the waiter its lock, and returns true if it is abandoned then. */
function grant(): boolean {
  machine.release("other", "h");
  for (const change of machine.changes) attachments.handleChange(change, view);
  return attachments.isAbandoned(claim());
}

beforeEach(() => {
  machine = new TestMachine();
  attachments = new Attachments(() => [claim()].filter(({ state }) => state === "waiting"));
  attachments.startTerm([], 0);
  for (const session of ["other", "s"]) machine.open(session);
  machine.acquire("other", "h");
  machine.acquire("s", "w", { waitMs: 5_000 });
});

function pollClaim(listener: () => void = vi.fn()) {
  const stop = attachments.watch("w", listener);
  return (atMs = 0) => {
    stop();
    attachments.recordRequestEnded(claim(), atMs);
  };
}

function pollSession(listener: () => void = vi.fn()) {
  const stop = attachments.watchSession("s", listener);
  return (atMs = 0) => stop(atMs);
}

it.each([
  [10, 50],
  [50, 10],
])(
  "the grace period starts at the later of a claim's poll at %i and its session's at %i",
  (claimMs, sessionMs) => {
    const polls = [() => pollClaim()(claimMs), () => pollSession()(sessionMs)];
    for (const poll of claimMs < sessionMs ? polls : polls.toReversed()) poll();

    expect([110, 149, 150, 151].map(unpolledAt)).toEqual([[], [], ["w"], []]);
  },
);

it("a session's poll does not visit its waiters", () => {
  const waitingOf = vi.fn(() => []);
  attachments = new Attachments(waitingOf);

  for (const atMs of [0, 50, 100]) {
    pollSession()(atMs);
    unpolledAt(atMs + 50);
  }

  expect(waitingOf).not.toHaveBeenCalled();
});

describe.each([
  ["its claim", pollClaim],
  ["its session", pollSession],
])("a waiter that polls %s", (_what, poll) => {
  it("ends its grace period, which restarts after its last poll", () => {
    attachments.recordResponded(claim(), 0);
    const stops = [poll(), poll()];
    expect(unpolledAt(100)).toEqual([]);

    const expired = stops.map((stop) => {
      stop(200);
      return [299, 300, 301].map(unpolledAt);
    });

    expect(expired).toEqual([
      [[], [], []],
      [[], ["w"], []],
    ]);
  });

  it("is not abandoned although it disconnected earlier", () => {
    attachments.recordDisconnected(claim());
    poll()();

    expect(grant()).toBe(false);
  });

  it("is notified once, and its finished poll does not remove the next one", () => {
    const [first, second] = [vi.fn(), vi.fn()];
    const stop = poll(first);
    grant();
    poll(second);
    stop();

    attachments.endTerm(view());
    attachments.endTerm(view());

    expect([first, second].map(({ mock }) => mock.calls.length)).toEqual([1, 1]);
  });
});

describe("a waiter that has disconnected", () => {
  it("stays abandoned when it is granted, until the claim ends", () => {
    attachments.recordDisconnected(claim());
    expect(grant()).toBe(true);

    machine.release("s", "w");
    for (const change of machine.changes) attachments.handleChange(change, view);

    expect(attachments.isAbandoned(claim())).toBe(false);
  });

  it.each([0, 1, 2])("is abandoned only once both of its other requests have ended (%i ended)", (ended) => {
    const stops = [1, 2].map(() => attachments.trackRequest("s", "w"));
    attachments.recordDisconnected(claim());

    for (const stop of stops.slice(0, ended)) {
      stop();
      attachments.recordRequestEnded(claim(), 0);
    }

    expect(grant()).toBe(ended === 2);
    expect(unpolledAt(100)).toEqual([]);
  });

  it("gets a new grace period in a new term, after which it is abandoned", () => {
    attachments.recordDisconnected(claim());
    pollSession()(0);
    attachments.endTerm(view());
    expect([unpolledAt(100), attachments.isAbandoned(claim())]).toEqual([[], false]);

    attachments.startTerm([claim()], 100);

    expect([199, 200].map(unpolledAt)).toEqual([[], ["w"]]);
    expect(grant()).toBe(true);
  });
});

/** What a leader cancels when clients stop listening for their claims. */
import { beforeEach, describe, expect, it, vi } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { Attachments, UndeliveredGrants } from "../../../src/server/node/attachments.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";

let machine: TestMachine;
let attachments: Attachments;
const claim = () => present(machine.state.claims.get("w"), "the waiter");
const view = () => ({ state: machine.state, clusterTimeMs: 0, revision: 0 });
const unpolledAt = (nowMs: number) => attachments.takeUnpolled(nowMs, 100).map(({ id }) => id);

/** Grants the waiter its lock, and returns the claims that are then cancelled. */
function grant(): readonly string[] {
  machine.release("other", "h");
  return machine.changes.flatMap((change) => attachments.handleChange(change, view)?.claimId ?? []);
}

beforeEach(() => {
  machine = new TestMachine();
  attachments = new Attachments();
  attachments.startTerm([], 0);
  for (const session of ["other", "s"]) machine.open(session);
  machine.acquire("other", "h");
  machine.acquire("s", "w", { waitMs: 5_000 });
  attachments.recordNew(machine.changes);
});

describe.each([
  ["its claim", (listener: () => void = vi.fn()) => attachments.watch("w", listener)],
  ["its session", (listener: () => void = vi.fn()) => attachments.watchSession("s", [claim()], listener)],
])("a waiter that polls %s", (_what, poll) => {
  it("ends its grace period, which restarts after its last poll", () => {
    attachments.recordResponded(claim(), 0);
    const stops = [poll(), poll()];
    expect(unpolledAt(100)).toEqual([]);

    const expired = stops.map((stop) => {
      stop();
      attachments.leaveSession([claim()], 200);
      return [299, 300, 301].map(unpolledAt);
    });

    expect(expired).toEqual([
      [[], [], []],
      [[], ["w"], []],
    ]);
  });

  it("keeps its grant although it disconnected earlier", () => {
    attachments.abandon(claim());
    poll()();

    expect(grant()).toEqual([]);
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
  it("loses a grant that overtakes its cancellation", () => {
    expect(attachments.abandon(claim())).toEqual({ claimId: "w", fence: undefined });
    expect(grant()).toEqual(["w"]);
  });

  it.each([0, 1, 2])("loses it only once both of its other requests have ended (%i ended)", (ended) => {
    const stops = [1, 2].map(() => attachments.trackRequest("s", "w"));
    expect(attachments.abandon(claim())).toBeUndefined();

    for (const stop of stops.slice(0, ended)) {
      stop();
      attachments.recordRequestEnded(claim(), 0);
    }

    expect(grant()).toEqual(ended === 2 ? ["w"] : []);
    expect(unpolledAt(100)).toEqual([]);
  });

  it("gets a new grace period in a new term, after which it loses a grant", () => {
    attachments.leaveSession([claim()], 0);
    attachments.endTerm(view());
    attachments.recordNew(machine.changes);
    expect(unpolledAt(100)).toEqual([]);

    attachments.startTerm([claim()], 100);
    attachments.abandon(claim());

    expect([199, 200].map(unpolledAt)).toEqual([[], ["w"]]);
    expect(grant()).toEqual(["w"]);
  });

  it("keeps a grant that an earlier leader may have reported", () => {
    attachments.endTerm(view());
    attachments.abandon(claim());

    expect(grant()).toEqual([]);
    attachments.startTerm([], 0);
    expect(attachments.abandon(claim())).toBeUndefined();
  });
});

it("a claim that has ended is no longer tracked as unreported", () => {
  grant();
  // The cancellation of a grant is the only way to observe that its claim is tracked.
  const { id, session, terms, grant: granted } = claim();
  const held = { ...claim(), id, session, terms, grant: granted, state: "held" } as const;
  expect(attachments.abandon(held)).toMatchObject({ claimId: "w" });

  machine.release("s", "w");
  for (const change of machine.changes) attachments.handleChange(change, view);

  expect(attachments.abandon(held)).toBeUndefined();
});

it("undelivered grants are cancelled together, unless a response is already waiting for one", () => {
  const grants = new UndeliveredGrants();
  expect([grants.add("a", true), grants.add("b", false), grants.add("c", true)]).toEqual([true, true, false]);
  grants.deferResponse(vi.fn());
  expect(grants.add("d", false)).toBe(false);
  expect([grants.takeAbandoned(), grants.takeAbandoned()]).toEqual([["c", "d"], []]);

  grants.add("e", false);
  grants.clear();

  expect([grants.isEmpty, grants.takeAbandoned()]).toEqual([true, []]);
  expect([grants.takeResponses().length, grants.takeResponses().length]).toEqual([1, 0]);
});

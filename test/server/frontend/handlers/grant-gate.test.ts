/** The leader releases a disconnected client's grant only if no response shows it (Guarantees §3). */
import { describe, expect, it } from "vitest";
import { cancellationWaitsMax } from "../../../../src/server/frontend/handlers/grant-gate.ts";
import { DriverFixture, tickMs } from "../../node/harness.ts";
import { BusyLeader, type Call, ownSession, sessionId } from "./busy-leader.ts";

const acquireWaiter = { sessionId, claimId: "waiter", waitMs: 600_000 };
const inBatch = (...operations: readonly object[]) => ({ body: { operations } });

/** Every read that can show the grant of claim `waiter`, and is not tied to that claim by its session. */
const reads = [
  ["GET /v1/claims/waiter", {}],
  ["GET /v1/locks/a", {}],
  [`GET /v1/sessions/${sessionId}`, {}],
  [`GET /v1/sessions/${sessionId}/claims`, {}],
  ["POST /v1/batch", inBatch({ op: "get", claimId: "waiter" })],
] as const;

/** Returns true if the response shows the claim as a holder. */
function showsHeld({ text = "" }: Call, claimId: string): boolean {
  let isShown = false;
  JSON.parse(text, (_key, value) => {
    isShown ||= value?.claimId === claimId && value.fence !== undefined && value.state !== "ended";
    return value;
  });
  return isShown;
}

/** Releases the holder while these waiters disconnect, so that the release overtakes their cancellations. */
function grantToDisconnected({ fixture }: BusyLeader, waiters = ["waiter"], inBetween = () => {}): void {
  fixture.isDiskSlow = true;
  fixture.release(sessionId, "holder");
  fixture.settle();
  for (const claimId of waiters) fixture.node.abandon(claimId);
  inBetween();
  fixture.settle();
  fixture.finishWrite();
}

describe.each(reads)("%s", (line, options) => {
  it("waits for the cancellation of a grant, however long it was queued", () => {
    const leader = new BusyLeader().contend("holder", "waiter", "next");
    const read = leader.send(line, options);
    leader.isBusy = true;
    grantToDisconnected(leader);

    leader.drain();
    expect(read.status).toBeUndefined();
    leader.finish();

    expect([read.status, showsHeld(read, "waiter")]).toEqual([200, false]);
    expect(["waiter", "next"].map((id) => leader.fixture.claimState(id))).toEqual(["ended", "held"]);
  });

  it("keeps a grant that it has shown", () => {
    const leader = new BusyLeader().contend("holder", "waiter");
    const { fixture } = leader;
    fixture.release(sessionId, "holder");
    fixture.settle();
    const read = leader.send(line, options);
    fixture.settle();

    fixture.node.abandon("waiter");
    fixture.settle();

    expect([showsHeld(read, "waiter"), fixture.claimState("waiter")]).toEqual([true, "held"]);
  });
});

describe.each(["GET /v1/locks", "GET /v1/oldest"])("%s", (line) => {
  const listed = ({ text = "" }: Call) => {
    const { items, held = items } = JSON.parse(text);
    return held[0].holders[0];
  };

  it("lists an undelivered grant without its fencing token, and does not keep it", () => {
    const leader = new BusyLeader().contend("holder", "waiter");
    const { fixture } = leader;
    fixture.release(sessionId, "holder");
    fixture.settle();
    const read = leader.send(line);
    leader.finish();

    fixture.node.abandon("waiter");
    fixture.settle();

    expect(listed(read).claimId).toBe("waiter");
    expect([listed(read).fence, fixture.claimState("waiter")]).toEqual([undefined, "ended"]);
  });

  it("does not wait for a cancellation", () => {
    const leader = new BusyLeader().contend("holder", "waiter", "next");
    const read = leader.send(line);
    leader.isBusy = true;
    grantToDisconnected(leader);

    leader.drain();

    expect([read.status, showsHeld(read, "waiter")]).toEqual([200, false]);
  });

  it("shows the fencing token of a delivered grant", () => {
    const leader = new BusyLeader().contend("holder", "waiter");
    leader.fixture.release(sessionId, "holder");
    leader.fixture.settle();
    leader.send("GET /v1/claims/waiter");
    leader.finish();

    const read = leader.send(line);
    leader.finish();

    expect(showsHeld(read, "waiter")).toBe(true);
  });
});

it("a stale read neither waits for a cancellation nor prevents one", () => {
  const leader = new BusyLeader().contend("holder", "waiter");
  const { fixture } = leader;
  fixture.release(sessionId, "holder");
  fixture.settle();
  const before = leader.send("GET /v1/locks/a?consistency=stale");
  fixture.node.abandon("waiter");
  const during = leader.send("GET /v1/locks/a?consistency=stale");

  expect([before, during].map((read) => showsHeld(read, "waiter"))).toEqual([true, true]);
  fixture.settle();
  expect(fixture.claimState("waiter")).toBe("ended");
});

it("a cancellation does not delay a read of another lock", () => {
  const leader = new BusyLeader().contend("holder", "waiter");
  grantToDisconnected(leader);

  const read = leader.send("GET /v1/locks/b");
  leader.fixture.settle();

  expect([read.status, leader.fixture.claimState("waiter")]).toEqual([200, "held"]);
});

it("users' text that looks like a fencing token does not report a grant", () => {
  const leader = new BusyLeader().contend("holder", "waiter");
  const { fixture } = leader;
  fixture.release(sessionId, "holder");
  fixture.settle();
  const fence = String(fixture.node.staleView().state.claims.get("waiter")?.grant?.fence);
  const body = { label: `"fence":${fence}`, metadata: { fence } };
  const opened = leader.send("POST /v1/sessions", { body });
  fixture.settle();

  fixture.node.abandon("waiter");
  fixture.settle();

  expect([opened.text?.includes(fence), fixture.claimState("waiter")]).toEqual([true, "ended"]);
});

describe("a disconnected waiter that polls again", () => {
  function pollAgain() {
    const leader = new BusyLeader().contend("holder", "waiter", "next");
    leader.isBusy = true;
    let poll: Call | undefined;
    grantToDisconnected(leader, ["waiter"], () => {
      poll = leader.send("GET /v1/claims/waiter", { headers: ownSession });
    });
    const states = () => ["waiter", "next"].map((id) => leader.fixture.claimState(id));
    return { leader, poll: poll as Call, states };
  }

  it("keeps a grant that overtakes its cancellation", () => {
    const { leader, poll, states } = pollAgain();

    leader.finish();

    expect([showsHeld(poll, "waiter"), ...states()]).toEqual([true, "held", "waiting"]);
  });

  it("loses that grant if the poll ends without a response too", () => {
    const { leader, poll, states } = pollAgain();

    poll.hangUp();
    leader.finish();

    expect(states()).toEqual(["ended", "held"]);
  });
});

describe("a write whose response would show a grant that is being canceled", () => {
  /** Sends two requests that are applied together. The first one's client disconnects at once. */
  function afterDisconnect(
    first: readonly [string, object],
    second: readonly [string, object],
    entriesAfter = 0,
  ) {
    const leader = new BusyLeader().contend();
    leader.send(first[0], { body: { sessionId, claimId: "c", ...first[1] } }).hangUp();
    const call = leader.send(second[0], { body: { sessionId, ...second[1] } });
    for (let i = 0; i < entriesAfter; i++) leader.fixture.release(sessionId, `x${i}`);
    leader.finish();
    return [JSON.parse(call.text ?? "").code, leader.fixture.claimState("c")];
  }

  // After 12,000 entries without an access, a hold moves to packed storage, and its old record goes stale.
  it.each([0, 12_000])(
    "gets claim-ended for a shrink that is %i entries ahead of the cancellation",
    (entries) => {
      const permits = ["POST /v1/semaphores/p:acquire", { permits: 3, capacity: 3 }] as const;
      const shrink = ["POST /v1/claims/c:shrink", { permits: 1 }] as const;

      expect(afterDisconnect(permits, shrink, entries)).toEqual(["claim-ended", "ended"]);
    },
  );

  it("gets indeterminate instead of already-held", () => {
    const byOwner = ["POST /v1/locks/a:acquire", { owner: "job" }] as const;

    expect(afterDisconnect(byOwner, byOwner)).toEqual(["indeterminate", "ended"]);
  });

  it("gets claim-ended for a retried acquire", () => {
    const leader = new BusyLeader().contend("holder", "waiter");
    grantToDisconnected(leader);
    const retry = leader.send("POST /v1/locks/a:acquire", { body: acquireWaiter });
    leader.finish();

    expect(JSON.parse(retry.text ?? "").code).toBe("claim-ended");
  });

  it("shows the semaphore without that grant after a change of capacity", () => {
    const leader = new BusyLeader().contend();
    const acquire = (claimId: string) =>
      leader.send("POST /v1/semaphores/p:acquire", { body: { ...acquireWaiter, claimId, capacity: 1 } });
    const [, waiter] = [acquire("holder"), acquire("waiter")];
    leader.fixture.settle();
    const put = leader.send("PUT /v1/semaphores/p", { body: { capacity: 2 } });
    waiter.hangUp();
    leader.finish();

    expect([put.status, showsHeld(put, "waiter")]).toEqual([200, false]);
    expect(leader.fixture.claimState("waiter")).toBe("ended");
  });
});

describe("a batch that has buffered a grant", () => {
  function buffered() {
    const leader = new BusyLeader().contend("holder", "waiter");
    const { fixture } = leader;
    fixture.release(sessionId, "holder");
    fixture.settle();
    fixture.isDiskSlow = true;
    const operations = inBatch({ op: "get", claimId: "waiter" }, { op: "acquire", sessionId, lock: "b" });
    const batch = leader.send("POST /v1/batch", operations);
    fixture.settle();
    fixture.node.abandon("waiter");
    return { leader, batch };
  }

  it("reports it when it is sent", () => {
    const { leader, batch } = buffered();

    leader.finish();

    expect([showsHeld(batch, "waiter"), leader.fixture.claimState("waiter")]).toEqual([true, "held"]);
  });

  it("lets the cancellation proceed if it is never sent", () => {
    const { leader, batch } = buffered();

    batch.hangUp();
    leader.finish();

    expect(leader.fixture.claimState("waiter")).toBe("ended");
  });
});

describe("when each cancellation hands the lock to another disconnected waiter", () => {
  /** Reads the lock while that happens `count` times, and returns the claim that the read shows. */
  function readDuringChain(count: number) {
    const waiters = Array.from({ length: count }, (_, i) => `w${i}`);
    const leader = new BusyLeader().contend("holder", ...waiters, "next");
    const { fixture } = leader;
    grantToDisconnected(leader, ["w0"]);
    const read = leader.send("GET /v1/locks/a");
    // Each waiter disconnects just after the cancellation of the previous grant was proposed.
    for (const claimId of waiters.slice(1)) {
      fixture.node.abandon(claimId);
      for (let i = 0; i < 3 && fixture.claimState(claimId) === "waiting"; i++) {
        fixture.settle();
        fixture.finishWrite();
      }
    }
    leader.finish();
    return { shown: JSON.parse(read.text ?? "").holders[0].claimId, fixture };
  }

  it("a read does not make one of them keep the lock", () => {
    const { shown, fixture } = readDuringChain(5);

    expect([shown, fixture.claimState("next")]).toEqual(["next", "held"]);
  });

  it("a read waits only so many times, and the grant that it then shows is kept", () => {
    const { shown, fixture } = readDuringChain(cancellationWaitsMax + 10);

    expect([shown, fixture.claimState(shown)]).toEqual([`w${cancellationWaitsMax}`, "held"]);
  });
});

it("a write that waits for a cancellation gets an unknown outcome if the leader is deposed", () => {
  const fixture = new DriverFixture({ initialMembers: ["n1@1", "n2@1", "n3@1"] }).winElection();
  const leader = new BusyLeader(fixture).contend();
  const body = { sessionId, owner: "job" };
  leader.send("POST /v1/locks/a:acquire", { body: { ...body, claimId: "c" } }).hangUp();
  const second = leader.send("POST /v1/locks/a:acquire", { body: { ...body, claimId: "d" } });
  respondAsN2(fixture, "append");
  expect([fixture.claimState("c"), second.status]).toEqual(["held", undefined]);

  fixture.depose();

  expect(JSON.parse(second.text ?? "").code).toBe("indeterminate");
});

/** Responds on behalf of n2 to these kinds of message only. */
function respondAsN2(fixture: DriverFixture, ...kinds: readonly string[]): void {
  fixture.settle();
  for (const { to, message } of fixture.sent.splice(0)) {
    if (to !== "n2@1" || !kinds.includes(message.kind)) continue;
    if (message.kind !== "heartbeat") fixture.respondAsN2(message);
    else fixture.node.message(to, { kind: "heartbeat-response", term: message.term, echo: message.echo });
  }
  fixture.settle();
}

it("a queued read shows no grant before a reelected leader has applied its earlier cancellation", () => {
  const fixture = new DriverFixture({ initialMembers: ["n1@1", "n2@1", "n3@1"] }).winElection();
  const leader = new BusyLeader(fixture).contend("waiter");
  leader.isBusy = true;
  const read = leader.send("GET /v1/locks/a");
  respondAsN2(fixture, "heartbeat");
  fixture.node.abandon("waiter");
  fixture.settle();
  fixture.depose();
  while (fixture.node.notLeading() !== undefined) {
    fixture.pass(tickMs);
    respondAsN2(fixture, "pre-vote", "vote");
  }

  leader.drain();
  expect(fixture.claimState("waiter")).toBe("held");
  for (let i = 0; i < 10; i++) {
    fixture.pass(tickMs);
    respondAsN2(fixture, "heartbeat", "append");
  }

  expect([read.status, fixture.claimState("waiter")]).toEqual([503, "ended"]);
});

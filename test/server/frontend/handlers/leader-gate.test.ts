/** A leader that is still replaying its log decides nothing from its state. */
import { describe, expect, it, vi } from "vitest";
import { newestVersion } from "../../../../src/core/locks/machine.ts";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import { heldRequestsMax } from "../../../../src/server/frontend/handlers/leader-gate.ts";
import { immediateQueue } from "../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { dispatchLocal } from "../../../../src/server/frontend/handlers/local.ts";
import { DriverFixture } from "../../node/harness.ts";
import { optionsFor } from "../harness.ts";

const sessionId = "0123456789abcdef";
const keepAlive = `POST /v1/sessions/${sessionId}:keepalive`;
const identify = () => ({ caller: { grants: [{ role: "admin", names: "*" }] } }) as const;

function serve(fixture: DriverFixture) {
  const context = createContext(optionsFor(fixture.node), undefined, undefined, immediateQueue);
  const statuses: number[] = [];
  const send = (line: string, body: object = { sessionId }) => {
    const [method = "", target = ""] = line.split(" ");
    return dispatchLocal(context, { id: "1", method, target, body, identify }, (status) =>
      statuses.push(status),
    );
  };
  const finishReplay = () => {
    while (fixture.reads.length > 0) fixture.finishRead();
    fixture.pass(100);
  };
  return { fixture, send, statuses, finishReplay };
}

/** Restarts a node whose log has a session that holds claim `c`. */
function restart() {
  const writer = new DriverFixture({ knownVersion: newestVersion }).lead();
  writer.pass(100);
  writer.open(sessionId);
  writer.acquire(sessionId, "c");
  writer.settle();
  const fixture = new DriverFixture({
    entries: [...writer.stored.values()],
    isStreamed: true,
    knownVersion: newestVersion,
  });
  fixture.pass(2_000);
  expect(fixture.node.status()).toMatchObject({ role: "leader", isServing: false });
  return serve(fixture);
}

describe("a leader that is replaying its log", () => {
  it("handles keepalives first, and then other requests in order, at the current version", () => {
    const { fixture, send, statuses, finishReplay } = restart();
    const [renew, propose] = [vi.spyOn(fixture.node, "keepAlive"), vi.spyOn(fixture.node, "propose")];
    send("POST /v1/claims/c:start-attempt", { sessionId, attemptId: "x", overdueAfterMs: 60_000 });
    send("DELETE /v1/claims/c", { sessionId, outcome: "succeeded" });
    send(keepAlive);

    finishReplay();

    expect(statuses).toEqual([200, 200, 200]);
    expect(renew).toHaveBeenCalledBefore(propose);
    expect(fixture.node.staleView().state.jobs.get("a")?.runs).toMatchObject([{ outcome: "succeeded" }]);
  });

  it("expires no session for the time that this takes", () => {
    const { fixture, send, statuses, finishReplay } = restart();
    fixture.pass(60_000);
    send(keepAlive);

    finishReplay();

    expect(statuses).toEqual([200]);
  });

  it("responds to local routes at once", () => {
    const { send, statuses } = restart();

    send("GET /v1/cluster?afterTerm=0");

    expect(statuses).toEqual([200]);
  });

  it("drops the request of a client that has disconnected", () => {
    const { fixture, send, finishReplay } = restart();
    const hangUp = send("POST /v1/locks/b:acquire", { sessionId, claimId: "d" });

    hangUp();
    finishReplay();

    expect(fixture.claimState("d")).toBeUndefined();
  });

  it("frees the slot of each held request that has ended", () => {
    const { send, statuses, finishReplay } = restart();
    for (let i = 0; i < heldRequestsMax; i++) send("GET /v1/locks/a")();

    send("GET /v1/locks/a");
    finishReplay();

    expect(statuses).toEqual([200]);
  });

  it("redirects the held requests if it is deposed", () => {
    const { fixture, send, statuses } = restart();
    send("POST /v1/locks/b:acquire");

    fixture.depose();

    expect(statuses).toEqual([307]);
  });

  it("rejects a flood as retryable, but still holds keepalives and releases", () => {
    const { send, statuses } = restart();
    for (let i = 0; i < heldRequestsMax; i++) send("GET /v1/locks/a");
    expect(new Set(statuses.splice(0))).toEqual(new Set([503]));

    send(keepAlive);
    send("DELETE /v1/claims/c");

    expect(statuses).toEqual([]);
  });
});

it("a leader serves nothing from an older release's log until it has raised the version to the floor", () => {
  const old = new DriverFixture({ knownVersion: 2 }).lead();
  old.open(sessionId);
  old.acquire(sessionId, "c");
  old.settle();
  const entries = [...old.stored.values()];
  const { fixture, send, statuses } = serve(new DriverFixture({ entries, knownVersion: newestVersion }));
  const versions: number[] = [];
  const propose = fixture.node.propose.bind(fixture.node);
  vi.spyOn(fixture.node, "propose").mockImplementation((proposal, reply) => {
    versions.push(fixture.node.staleView().state.version);
    propose(proposal, reply);
  });
  fixture.isDiskSlow = true;
  while (fixture.node.notLeading() !== undefined) {
    fixture.pass(50);
    if (fixture.node.notLeading() !== undefined) fixture.finishWrite();
  }
  send("POST /v1/claims/c:note", { sessionId, note: "notes need version 8" });

  fixture.resumeDisk();

  expect([statuses, versions]).toEqual([[200], [newestVersion]]);
});

it("the first leader of a cluster raises its version before it handles the held requests", () => {
  const { fixture, send, statuses } = serve(new DriverFixture({ knownVersion: newestVersion }));
  fixture.isDiskSlow = true;
  while (fixture.node.notLeading() !== undefined) {
    fixture.pass(50);
    if (fixture.node.notLeading() !== undefined) fixture.finishWrite();
  }
  send("POST /v1/sessions");
  expect(statuses).toEqual([]);

  fixture.resumeDisk();

  expect(fixture.kinds()).toEqual(["noop", "found", "raise-version", "raise-fence", "open-session"]);
});

/** The driver acts on an input without waiting for a tick, and on none once it has stopped. */
import { describe, expect, it, vi } from "vitest";
import { DriverFixture } from "./harness.ts";

const initialMembers = ["n1@1", "n2@1", "n3@1"];

function idleLeader(): DriverFixture {
  const fixture = new DriverFixture({ initialMembers }).winElection();
  fixture.commit();
  return fixture;
}

describe.each<[string, string, (fixture: DriverFixture) => unknown]>([
  ["a proposal", "append", (fixture) => fixture.open("s")],
  ["a read", "heartbeat", ({ node }) => node.read(vi.fn())],
  ["a transfer", "timeout-now", ({ node }) => node.transferLeadership("n2")],
  ["a membership change", "append", ({ node }) => node.proposeVoters(["n1@1", "n2@1"], 0)],
  [
    "a leader's exit",
    "pre-vote",
    (fixture) => {
      fixture.depose();
      fixture.node.leaderLost("n2@1");
    },
  ],
])("%s", (_what, kind, input) => {
  it(`sends ${kind} before the next tick`, () => {
    const fixture = idleLeader();

    input(fixture);
    fixture.settle();

    expect(fixture.sent.at(-1)?.message.kind).toBe(kind);
  });

  it("sends nothing and keeps the term on a stopped node", () => {
    const fixture = idleLeader();
    fixture.node.stop();

    input(fixture);
    fixture.pass(2_000);

    expect(fixture.sent).toEqual([]);
    expect(fixture.node.status()).toMatchObject({ term: 1, role: "leader" });
  });
});

it("a leader's status shows what it knows of each member", () => {
  const fixture = idleLeader();
  const peer = { lastContactMs: 70, knownVersion: 1, revision: 0 };
  fixture.peers = ["n2", "n3"].map((name) => ({
    ...peer,
    name,
    member: `${name}@1`,
    connected: name === "n2",
  }));
  fixture.node.proposeVoters(["n1@1", "n2@1"], 0);

  fixture.pass(100);

  expect(fixture.node.status()).toMatchObject({
    quietMs: 0,
    stalenessMs: 0,
    configuration: { index: 3, isCommitted: false },
    members: [
      { role: "leader", state: "up", isLeaving: false, matchIndex: 3, lastContactMs: 0 },
      { role: "follower", state: "up", isLeaving: false, matchIndex: 2, lastContactMs: 100 },
      { role: "follower", state: "down", isLeaving: true, matchIndex: 0, lastContactMs: 70 },
    ],
  });
});

it("a leader's state ages while it has no fresh quorum", () => {
  const fixture = idleLeader();

  fixture.pass(700);

  expect(fixture.node.status()).toMatchObject({ isServing: true, stalenessMs: 50 });
});

it("a leader times its heartbeats, and forgets the time of a removed member", () => {
  const fixture = idleLeader();
  const { node } = fixture;
  const roundTripMs = () => node.status().members.map((member) => member.roundTripMs);
  fixture.peers = [
    { name: "n3", member: "n3@1", connected: true, lastContactMs: 0, knownVersion: 1, revision: 0 },
  ];
  for (const ms of [1, 1]) {
    node.read(vi.fn());
    fixture.settle();
    fixture.monotonicMs += ms;
    for (const { to, message } of fixture.sent.splice(0))
      if (message.kind === "heartbeat")
        node.message(to, { kind: "heartbeat-response", term: 1, echo: message.echo });
  }
  expect(roundTripMs()).toEqual([undefined, undefined, 1]);

  for (const voters of [initialMembers.slice(0, 2), initialMembers]) {
    node.proposeVoters(voters, node.members().index);
    fixture.commit();
  }

  expect(roundTripMs()).toEqual([undefined, undefined, undefined]);
});

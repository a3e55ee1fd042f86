/** A new leader raises the fencing token counter to a time on which a quorum agrees (Guarantees §6). */
import { describe, expect, it } from "vitest";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import { defaultSettings } from "../../../src/core/locks/settings.ts";
import { createConfiguration } from "../../../src/core/raft/configuration.ts";
import { agreedWallMs, fenceFloorAt } from "../../../src/server/node/fence-floor.ts";
import { ProposalQueue } from "../../../src/server/node/proposals.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";
import { DriverFixture } from "./harness.ts";

const nowMs = 1_700_000_000_000;
const yearMs = 31_536_000_000;

it.each<[string, (number | undefined)[], number | undefined]>([
  ["one node", [7], 7],
  ["clocks that agree", [3, 1, 2], 2],
  ["a missing reading", [3, undefined, 2], 2],
  ["a leader in the future", [yearMs, 1, 2], 2],
  ["a leader in the past", [-yearMs, 1, 2], 1],
  ["two of five in the future", [yearMs, yearMs, 1, 2, 3], 3],
  ["two clocks that disagree", [yearMs, 1, undefined], undefined],
  ["no other reading", [1, undefined, undefined], undefined],
])("the agreed time with %s (%j) is %s", (_, clocks, agreed) => {
  const voters = clocks.map((_clock, i) => `n${i}@1`);

  expect(agreedWallMs(createConfiguration(voters), (voter) => clocks[voters.indexOf(voter)])).toBe(agreed);
});

describe("a new leader whose counter was rolled back", () => {
  function restart(peerWallMs: number | undefined): DriverFixture {
    const state = {
      ...createLockState(),
      version: newestVersion,
      settings: defaultSettings,
      clusterId: "lone",
      fence: 5,
    };
    const start = { state, snapshot: undefined, configuration: undefined, damaged: [] };
    const fixture = new DriverFixture({
      start,
      initialMembers: ["n1@1", "n2@1", "n3@1"],
      knownVersion: newestVersion,
    });
    if (peerWallMs !== undefined) fixture.peerWallMs.set("n2@1", peerWallMs);
    fixture.winElection().commit();
    return fixture;
  }
  const fenceOf = ({ node }: DriverFixture): number => node.staleView().state.fence;
  const reportsOf = ({ traced }: DriverFixture) =>
    traced.map(({ kind }) => kind).filter((kind) => kind.startsWith("fence"));

  it("raises it with its first command, and only once", () => {
    const fixture = restart(nowMs - 100);

    fixture.pass(200);
    fixture.commit();

    expect(fixture.kinds().slice(1)).toEqual(["raise-fence"]);
    expect([fenceOf(fixture), reportsOf(fixture)]).toEqual([fenceFloorAt(nowMs - 100), []]);
  });

  it("raises it before a renewal, which may also grant a claim", () => {
    const queue = new ProposalQueue();
    queue.addKeepAlive({ sessionId: "s", seen: 0 }, () => undefined);
    queue.addFirst({ kind: "raise-fence", fence: 9 }, () => undefined);

    const kinds = [...queue.takeBatch(10), ...queue.takeBatch(10)].map(({ proposal }) => proposal.kind);

    expect(kinds).toEqual(["raise-fence", "keep-alive"]);
  });

  it.each([undefined, nowMs - yearMs])(
    "serves if its peer's clock reads %s, reports that, and raises it later",
    (wallMs) => {
      const fixture = restart(wallMs);
      fixture.pass(200);
      expect([fixture.node.status().isServing, fenceOf(fixture)]).toEqual([true, 5]);

      fixture.peerWallMs.set("n3@1", nowMs + 100);
      fixture.pass(50);
      fixture.commit();

      expect(fenceOf(fixture)).toBe(fenceFloorAt(nowMs));
      expect(reportsOf(fixture)).toEqual(["fence-floor-deferred", "fence-floor-raised"]);
    },
  );
});

it("a first leader whose clock is fast starts the counter at the time of the others", () => {
  const fixture = new DriverFixture({ initialMembers: ["n1@1", "n2@1", "n3@1"] });
  for (const peer of ["n2@1", "n3@1"]) fixture.peerWallMs.set(peer, nowMs - yearMs);

  fixture.winElection().commit();

  expect(fixture.node.staleView().state.fence).toBe(fenceFloorAt(nowMs - yearMs));
});

it("`raise-fence` precedes the grants of its own entry, and never lowers the counter", () => {
  const machine = new TestMachine({ lockDelayMs: 0 });
  machine.raiseVersion();
  machine.open("old");
  machine.open("new", { ttlMs: 60_000 });
  machine.acquire("old", "hold");
  machine.acquire("new", "next", { waitMs: 60_000 });
  machine.time += 20_000;

  machine.do({ kind: "raise-fence", fence: 9_000 });
  machine.do({ kind: "raise-fence", fence: 2 });

  expect([machine.claim("next").grant?.fence, machine.state.fence]).toEqual([9_001, 9_001]);
});

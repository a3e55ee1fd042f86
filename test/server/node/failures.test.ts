/** Every request to a node gets a response, even if the node cannot serve it, is deposed or loses its disk. */
import { describe, expect, it, vi } from "vitest";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { MemoryFolder } from "../../tools/sim/memory-snapshots.ts";
import { FailingFiles } from "./failing-files.ts";
import { DriverFixture } from "./harness.ts";

const three = { initialMembers: ["n1@1", "n2@1", "n3@1"] };

describe("a deposed leader", () => {
  it("redirects leadership transfers and membership changes, even dry runs", () => {
    const fixture = new DriverFixture(three).winElection();

    fixture.depose();

    expect(fixture.node.status().role).toBe("follower");
    expect(fixture.node.transferLeadership("n3").kind).toBe("not-leader");
    expect(fixture.node.changeMembers({ kind: "remove", name: "n3" }, { isDryRun: true }).kind).toBe(
      "not-leader",
    );
  });
});

describe("a leader", () => {
  it("rejects a transfer to an unknown member instead of choosing one", () => {
    const { node } = new DriverFixture(three).winElection();

    expect(node.transferLeadership("n9")).toEqual({ kind: "refused", reason: expect.stringContaining("n9") });
  });

  it("rejects a dry run for the same reason as the membership change itself", () => {
    const { node } = new DriverFixture(three).winElection();
    const remove = (isDryRun: boolean) => node.changeMembers({ kind: "remove", name: "n3" }, { isDryRun });
    expect(remove(true).kind).toBe("dry-run");
    node.transferLeadership("n2");

    expect(remove(true)).toEqual({ ...remove(false), kind: "refused" });
  });

  it("that has lost contact with its quorum reports staleness before it steps down", () => {
    const fixture = new DriverFixture(three).winElection();
    const reported: (number | undefined)[] = [];

    for (let tick = 0; tick < 100 && fixture.node.isServing; tick++) {
      reported.push(fixture.node.status().stalenessMs);
      fixture.pass(50);
    }

    expect(reported[0]).toBe(0);
    expect(reported.at(-1)).toBeGreaterThan(0);
  });
});

describe("a snapshot on demand", () => {
  it("fails on a node that has applied nothing, or has stopped", () => {
    const fixture = new DriverFixture();
    const reply = vi.fn();

    fixture.node.snapshot(reply);
    fixture.lead().node.stop();
    fixture.node.snapshot(reply);

    expect(reply.mock.calls.flat()).toEqual([
      { kind: "failed", why: expect.stringContaining("no state") },
      { kind: "failed", why: expect.stringContaining("stopping") },
    ]);
  });

  it("stops the node if it cannot be read, and ends the other reads", async () => {
    const failing = new FailingFiles();
    const snapshotFiles = failing.wrap(new MemoryFolder().open({ later: queueMicrotask }));
    const fixture = new DriverFixture({ snapshotFiles }).lead();
    const { revision } = fixture.node.staleView();
    const read = () => new Promise((resolve) => fixture.node.snapshotPart(revision, 0, 10, resolve));
    await new Promise((resolve) => fixture.node.snapshot(resolve));
    expect(await read()).toBeDefined();

    failing.remaining = 0;

    expect(await Promise.all([read(), read()])).toEqual([undefined, undefined]);
    expect(fixture.failure).toBe(failing.error);
  });
});

it("a leader that removes itself redirects the reads that it has not confirmed", () => {
  const fixture = new DriverFixture({ initialMembers: ["n1@1", "n2@1"] }).winElection();
  const replies: string[] = [];
  let reads = 0;
  fixture.node.changeMembers({ kind: "remove", name: "n1" }, {});

  for (; reads < 20 && fixture.node.isServing; reads++) {
    const sent = fixture.sent.splice(0);
    fixture.node.read(({ kind }) => replies.push(kind));
    for (const { message } of sent) fixture.respondAsN2(message);
    fixture.settle();
  }

  expect([replies.length, replies.at(-1)]).toEqual([reads, "not-leader"]);
});

it("proposals that exceed the size of one write are appended by the next, in order", () => {
  const fixture = new DriverFixture().lead();
  const session = { kind: "open-session", ttlMs: 60_000, lockDelayMs: 0, label: "" } as const;
  const metadata = Array.from({ length: 250 }, (_, i) => [`k${100 + i}`, "v".repeat(4_000)] as const);
  // These widen the append window.
  for (const id of "tuvwxyz") fixture.propose({ ...session, sessionId: id, sessionRef: id, metadata });
  fixture.settle();
  const before = fixture.stored.size;
  const replied: string[] = [];
  fixture.isDiskSlow = true;
  for (const id of "abcdefg")
    fixture.propose({ ...session, sessionId: id, sessionRef: id, metadata }, () => replied.push(id));

  fixture.settle();
  expect(fixture.stored.size - before).toBe(5);
  fixture.resumeDisk();

  expect([fixture.stored.size - before, replied.join("")]).toEqual([7, "abcdefg"]);
});

it("a new leader does not serve until the version that is due has been applied", () => {
  const fixture = new DriverFixture({ knownVersion: newestVersion });
  const versions = new Set<number>();
  fixture.beforeEachTurn = () =>
    fixture.node.isServing && versions.add(fixture.node.staleView().state.version);

  fixture.lead().pass(500);
  fixture.open("s");
  fixture.settle();

  expect([...versions]).toEqual([newestVersion]);
});

/**
 * Tests the node driver: batching, time, responses and limits. Raft and the lock machine have their own
 * tests.
 */
import { setImmediate } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { NewerVersionError } from "../../../src/core/locks/machine.ts";
import type { MachineState } from "../../../src/core/locks/records.ts";
import { chainOf } from "../../../src/core/raft/chain.ts";
import { createConfiguration, encodeConfiguration } from "../../../src/core/raft/configuration.ts";
import type { Entry } from "../../../src/core/raft/types.ts";
import { unreachableAfterMs } from "../../../src/server/node/reachability-log.ts";
import { makeSnapshot } from "../../../src/server/node/snapshot-maker.ts";
import type { PeerStatus } from "../../../src/server/transport/contract.ts";
import { collect } from "../../support/garbage.ts";
import { MemoryFolder } from "../../tools/sim/memory-snapshots.ts";
import { DriverFixture, tickMs } from "./harness.ts";

const three = { initialMembers: ["n1@1", "n2@1", "n3@1"] };

describe("cluster bootstrap", () => {
  it("the first leader proposes the settings once, after the no-op entry for its term", () => {
    const fixture = new DriverFixture().lead();

    expect(fixture.kinds()).toEqual(["noop", "found"]);
    expect(fixture.node.staleView().state.fence).toBe(1_700_000_000 * 2 ** 20);
  });

  it("commands that arrive before the bootstrap entry wait for it", () => {
    const fixture = new DriverFixture();
    while (fixture.node.status().role !== "leader") {
      fixture.pass(tickMs);
      fixture.isDiskSlow = fixture.node.status().role === "leader";
    }
    const opened = fixture.open("s");
    fixture.resumeDisk();

    expect(fixture.kinds()).toEqual(["noop", "found", "open-session"]);
    expect(opened.reply).toMatchObject({ kind: "applied", outcome: { kind: "session" } });
  });
});

describe("a cluster restored from a backup", () => {
  it("bootstraps with the same settings and a higher fencing token derived from the wall clock", () => {
    const old = new DriverFixture({ settings: { lockDelayMs: 77 } }).lead();
    const state = old.node.staleView().state as MachineState;
    Object.assign(state, { clusterId: "the old one", fence: 5 });
    const last = { index: state.revision, term: 1, time: state.now, chain: 1 };
    const configuration = { index: 0, configuration: createConfiguration(["n1@1"]) };
    const fixture = new DriverFixture({ start: { state, snapshot: last, configuration, damaged: [] } });
    while (fixture.node.status().role !== "leader") fixture.pass(tickMs);

    const opened = fixture.open("s");
    fixture.settle();

    expect(fixture.kinds()).toEqual(["noop", "found", "open-session"]);
    expect(opened.reply).toMatchObject({ kind: "applied" });
    expect(fixture.node.staleView().state).toMatchObject({
      clusterId: "lone",
      fence: 1_700_000_000 * 2 ** 20,
      settings: { lockDelayMs: 77 },
    });
  });
});

describe("proposal batching", () => {
  it("proposals that arrive during a write join the next batch and share its timestamp", () => {
    const fixture = new DriverFixture().lead();
    fixture.isDiskSlow = true;
    fixture.open("s");
    fixture.settle();
    for (const id of ["t", "u", "v"]) fixture.open(id);
    fixture.pass(200);
    fixture.resumeDisk();

    const times = fixture.applied
      .filter(({ kind }) => kind === "open-session")
      .map(({ entry }) => entry.time);
    const [first = 0, second = 0] = times;
    expect(times).toEqual([first, second, second, second]);
    expect(second - first).toBeGreaterThanOrEqual(200);
  });

  it("keepalives are delayed until the next tick at most, and share one entry", () => {
    const fixture = new DriverFixture().lead();
    fixture.open("s");
    fixture.open("t");
    fixture.settle();
    const before = fixture.applied.length;
    const renewals = [fixture.keepAlive("s"), fixture.keepAlive("t")];
    // An unrelated event loop turn between two ticks does not flush the keepalives.
    fixture.node.read(() => undefined);
    fixture.settle();
    expect(fixture.applied.length).toBe(before);

    fixture.pass(tickMs);

    expect(fixture.kinds().slice(before)).toEqual(["keep-alive"]);
    for (const { reply } of renewals) expect(reply).toMatchObject({ outcome: { kind: "renewed" } });
  });

  it("frequent keepalives are batched into one entry every five ticks, but not delayed if the session has an unreported lost claim", () => {
    const fixture = new DriverFixture().lead();
    for (const id of ["s", "t", "u"]) fixture.open(id);
    fixture.propose({
      kind: "acquire",
      sessionId: "u",
      claimId: "c",
      resources: [{ kind: "lock", name: "a", mode: "exclusive" }],
      waitMs: 0,
      lockDelayMs: undefined,
      maxHoldMs: 10 * tickMs,
      minHoldMs: undefined,
      owner: undefined,
      metadata: [],
      cancelOnDisconnect: true,
    });
    fixture.settle();
    const renewals = (): number => fixture.kinds().filter((kind) => kind === "keep-alive").length;
    fixture.keepAlive("s");
    fixture.pass(tickMs);
    expect(renewals()).toBe(1);

    for (let tick = 0; tick < 20; tick++) {
      fixture.keepAlive("s");
      fixture.keepAlive("t");
      fixture.pass(tickMs);
    }
    expect(renewals()).toBe(5);

    expect(fixture.node.staleView().state.sessions.get("u")?.unseenEnds).toHaveLength(1);
    fixture.keepAlive("u");
    fixture.pass(tickMs);
    expect(renewals()).toBe(6);
  });

  it("a pending keepalive is ordered before the command that it is batched with", () => {
    const fixture = new DriverFixture().lead();
    fixture.open("s");
    fixture.settle();
    const before = fixture.applied.length;
    fixture.keepAlive("s");
    fixture.acquire("s", "c");
    fixture.settle();

    expect(fixture.kinds().slice(before)).toEqual(["keep-alive", "acquire"]);
  });
});

describe("cluster time", () => {
  it("is not written to the log in an idle cluster", () => {
    const fixture = new DriverFixture().lead();

    fixture.pass(120_000);

    expect(fixture.kinds()).toEqual(["noop", "found"]);
  });

  it("is written to the log four times per TTL while a session is alive, and the session expires on time", () => {
    const fixture = new DriverFixture().lead();
    // Early in a term, time is written more often.
    fixture.pass(5_000);
    fixture.open("s", 8_000);
    fixture.settle();
    fixture.pass(8_100);

    expect(fixture.sessions()).toBe(0);
    const logged = fixture.kinds().filter((kind) => kind === "advance-time").length;
    expect(logged).toBeGreaterThanOrEqual(4);
    expect(logged).toBeLessThanOrEqual(6);
  });

  it("advances only two ticks during a long process stall, so no session expires", () => {
    const fixture = new DriverFixture().lead();
    fixture.open("s");
    fixture.settle();
    fixture.monotonicMs += 3_600_000;
    fixture.pass(1_000);

    expect(fixture.sessions()).toBe(1);
    expect(fixture.node.staleView().clusterTimeMs).toBeLessThan(3_000);
  });
});

describe("driver responses", () => {
  it("a proposal completes when it is applied, not when it is appended", () => {
    const fixture = new DriverFixture().lead();
    fixture.isDiskSlow = true;
    const opened = fixture.open("s");
    fixture.settle();
    expect(opened.reply).toBeUndefined();

    fixture.finishWrite();

    expect(opened.reply).toMatchObject({ kind: "applied" });
  });

  it("proposals and reads fail with not-leader when there is no leader", () => {
    const fixture = new DriverFixture(three);
    fixture.pass(500);
    const replies: unknown[] = [];
    fixture.node.read((reply) => replies.push(reply));

    expect([fixture.open("s").reply, fixture.keepAlive("s").reply, ...replies]).toEqual(
      Array(3).fill({ kind: "not-leader", leader: undefined }),
    );
  });

  it("when the node loses leadership, appended proposals are indeterminate and queued ones fail with not-leader", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.isDiskSlow = true;
    const appended = fixture.open("s");
    fixture.settle();
    const queued = fixture.open("t");
    const renewal = fixture.keepAlive("s");
    const reads: unknown[] = [];
    fixture.node.read((reply) => reads.push(reply));

    fixture.depose();

    expect(appended.reply).toEqual({ kind: "indeterminate" });
    for (const reply of [queued.reply, renewal.reply, ...reads]) {
      expect(reply).toEqual({ kind: "not-leader", leader: "n2" });
    }
  });

  it("a read sees everything applied before it", () => {
    const fixture = new DriverFixture().lead();
    fixture.open("s");
    fixture.settle();
    const seen: number[] = [];
    fixture.node.read((reply) => seen.push(reply.kind === "confirmed" ? reply.view.state.sessions.size : -1));
    fixture.settle();

    expect(seen).toEqual([1]);
  });

  it("a disk error stops the node, notifies the host and completes no request", () => {
    const fixture = new DriverFixture().lead();
    fixture.isDiskSlow = true;
    const opened = fixture.open("s");
    fixture.settle();
    fixture.finishWrite(new Error("EIO"));
    fixture.pass(1_000);

    expect(fixture.failure?.message).toBe("EIO");
    expect(opened.reply).toBeUndefined();
  });
});

/** Simulates a retried acquire that reaches this leader after the client's connection has closed. */
function retryAndDisconnect(fixture: DriverFixture): void {
  fixture.acquire("s", "c");
  fixture.commit();
  fixture.node.abandon("c");
  fixture.commit();
}

/**
 * Sets up session `s` with a waiting claim, `waits`. The claim is queued behind the session's own hold. The
 * disconnect grace period is one second.
 */
function leaderWithWaiter(): DriverFixture {
  const fixture = new DriverFixture({ settings: { disconnectGraceMs: 1_000 } }).lead();
  fixture.open("s", 600_000);
  fixture.acquire("s", "holder");
  fixture.acquire("s", "waits", 600_000);
  fixture.settle();
  return fixture;
}

describe("client disconnects", () => {
  it("a waiting claim is cancelled only when no other request is attached to it", () => {
    const fixture = new DriverFixture().lead();
    fixture.contend();
    const detach = fixture.node.watchClaim("d", () => undefined);
    fixture.node.abandon("d");
    fixture.settle();
    expect(fixture.claimState("d")).toBe("waiting");

    detach();
    fixture.node.abandon("d");
    fixture.settle();

    expect(fixture.claimState("d")).toBe("ended");
  });

  it("a grant that never reached its client is released", () => {
    const fixture = new DriverFixture().lead();
    fixture.contend();
    // The client waiting on claim `d` disconnects while the release is being written.
    fixture.isDiskSlow = true;
    fixture.release("s", "c");
    fixture.settle();
    fixture.node.abandon("d");
    fixture.resumeDisk();

    expect(fixture.claimState("d")).toBe("ended");
  });

  it("a grant from an earlier term is kept, because another leader may have reported it", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.open("s", 60_000);
    fixture.acquire("s", "c");
    fixture.commit();
    fixture.depose();
    fixture.winElection();
    retryAndDisconnect(fixture);

    expect(fixture.claimState("c")).toBe("held");
  });

  it("a grant is kept if it was still uncommitted when the leader took over", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.open("s", 60_000);
    fixture.commit();
    fixture.acquire("s", "c");
    fixture.settle();
    fixture.depose();
    expect(fixture.claimState("c")).toBe(undefined);
    fixture.winElection();
    retryAndDisconnect(fixture);

    expect(fixture.claimState("c")).toBe("held");
  });

  it("polling one claim does not keep other claims alive", () => {
    const fixture = new DriverFixture().lead();
    fixture.open("s", 600_000);
    fixture.acquire("s", "holder");
    for (const id of ["polled", "gone"]) fixture.acquire("s", id, 600_000);
    fixture.settle();
    for (const id of ["polled", "gone"]) fixture.node.recordResponded(id);
    for (let i = 0; i < 4; i++) {
      fixture.pass(5_000);
      fixture.node.recordResponded("polled");
    }

    expect([fixture.claimState("polled"), fixture.claimState("gone")]).toEqual(["waiting", "ended"]);
  });

  it("a claim is kept while a request for it is in flight, and the grace period starts afterwards", () => {
    const fixture = leaderWithWaiter();
    fixture.node.recordResponded("waits");
    fixture.pass(900);
    const leave = fixture.node.trackRequest("s", "waits");
    fixture.pass(5_000);
    leave();
    fixture.pass(900);
    expect(fixture.claimState("waits")).toBe("waiting");

    fixture.pass(200);

    expect(fixture.claimState("waits")).toBe("ended");
  });

  it("a claim abandoned while another request is in flight is cancelled after that request ends", () => {
    const fixture = leaderWithWaiter();
    const leave = fixture.node.trackRequest("s", "waits");
    fixture.node.abandon("waits");
    fixture.pass(2_000);
    expect(fixture.claimState("waits")).toBe("waiting");

    leave();
    fixture.pass(1_200);

    expect(fixture.claimState("waits")).toBe("ended");
  });

  it("a request from another session does not keep a claim alive", () => {
    const fixture = leaderWithWaiter();
    fixture.node.recordResponded("waits");
    fixture.node.trackRequest("stranger", "waits");
    fixture.pass(1_200);

    expect(fixture.claimState("waits")).toBe("ended");
  });

  it("a stream of abandoned acquires does not starve reads", () => {
    const fixture = new DriverFixture({ queuedProposals: 10_000 }).lead();
    fixture.open("s", 600_000);
    fixture.settle();
    let readsDone = 0;
    const hangUp = (i: number): void => {
      const acquire = { kind: "acquire", sessionId: "s", claimId: `c${i}`, waitMs: 0 } as const;
      const resources = [{ kind: "lock", name: `l${i}`, mode: "exclusive" }] as const;
      const rest = {
        lockDelayMs: 0,
        maxHoldMs: undefined,
        minHoldMs: undefined,
        owner: undefined,
        metadata: [],
        cancelOnDisconnect: true,
      };
      fixture.node.propose({ ...acquire, resources, ...rest }, () => fixture.node.abandon(`c${i}`));
    };
    fixture.isDiskSlow = true;
    for (let i = 0; i < 50; i++) {
      hangUp(i);
      if (i === 5) fixture.node.read(() => readsDone++);
      fixture.finishWrite();
      fixture.settle();
    }
    expect(readsDone).toBe(1);

    fixture.resumeDisk();
    fixture.pass(200);
    expect(fixture.node.staleView().state.heldCount).toBe(0);
  });

  it("a waiting claim that is no longer polled is cancelled after the grace period", () => {
    const fixture = new DriverFixture({ settings: { disconnectGraceMs: 1_000 } }).lead();
    fixture.contend(60_000);
    fixture.node.recordResponded("d");
    fixture.pass(900);
    const detach = fixture.node.watchClaim("d", () => undefined);
    fixture.pass(2_000);
    detach();
    fixture.node.recordResponded("d");
    fixture.pass(900);
    expect(fixture.claimState("d")).toBe("waiting");
    fixture.pass(200);

    expect(fixture.claimState("d")).toBe("ended");
  });

  it("claim watchers are notified once when the claim is granted, and also when leadership is lost", () => {
    const fixture = new DriverFixture().lead();
    fixture.contend();
    const notified: (string | undefined)[] = [];
    fixture.node.watchClaim("d", (claim) => notified.push(claim?.state));
    fixture.release("s", "c");
    fixture.settle();
    fixture.pass(1_000);
    expect(notified).toEqual(["held"]);

    const deposed = new DriverFixture(three).winElection();
    deposed.node.watchClaim("x", (claim) => notified.push(claim?.state));
    deposed.depose();

    expect(notified).toEqual(["held", undefined]);
  });
});

describe("the lock machine version", () => {
  const peer = (name: string, knownVersion: number | undefined): PeerStatus => {
    return {
      name,
      member: `${name}@1`,
      connected: knownVersion !== undefined,
      lastContactMs: 0,
      knownVersion,
      revision: 0,
    };
  };

  it("rises to the floor at once, and then to the highest version that all members support", () => {
    const fixture = new DriverFixture({ ...three, knownVersion: 17 }).winElection();
    const versions: number[] = [];
    for (const peers of [
      [],
      [peer("n2", 17)],
      [peer("n2", 17), peer("n3", undefined)],
      [peer("n2", 14), peer("n3", 17)],
      [peer("n2", 16), peer("n3", 17)],
      [peer("n2", 16), peer("n3", 17)],
      [peer("n2", 19), peer("n3", 19)],
    ]) {
      fixture.peers = peers;
      fixture.pass(tickMs);
      fixture.commit();
      versions.push(fixture.node.staleView().state.version);
    }

    expect(versions).toEqual([14, 14, 14, 14, 16, 16, 17]);
    expect(fixture.kinds().filter((kind) => kind === "raise-version")).toHaveLength(3);
    expect(fixture.traced.filter(({ kind }) => kind === "version")).toMatchObject([
      { version: 14 },
      { version: 16 },
      { version: 17 },
    ]);
  });

  it("is not written to the log if no member supports a newer version", () => {
    const fixture = new DriverFixture().lead();

    fixture.pass(5_000);

    expect(fixture.kinds()).not.toContain("raise-version");
  });

  it("stops a node that does not support it before any entry of that version is applied", () => {
    const newer = new DriverFixture({ knownVersion: 2 }).lead();
    newer.pass(tickMs);
    const entries = newer.applied.map(({ entry }) => entry);
    expect(newer.node.staleView().state.version).toBe(2);

    const older = new DriverFixture({ entries });

    expect(() => older.lead()).toThrow(NewerVersionError);
    expect(older.node.staleView().state.revision).toBe(entries.length - 1);
  });

  it("is not applied by an older member that is removed earlier in the same append", () => {
    const newer = new DriverFixture({ knownVersion: 2 }).lead();
    newer.pass(tickMs);
    const log = newer.applied.map(({ entry }) => entry);
    const [before, raise] = [log.slice(0, -1), log.at(-1) as Entry];
    const last = before.at(-1) as Entry;
    const [others, { index }] = [createConfiguration(["n2@1", "n3@1"]), raise];
    const removal = { ...last, index, kind: "configuration" as const, data: encodeConfiguration(others) };
    const without = { ...removal, chain: chainOf(last.chain, removal) };
    const later = { ...raise, index: index + 1 };
    const entries = [...before, without, { ...later, chain: chainOf(without.chain, later) }];
    const older = new DriverFixture(three);

    const previous = { prevLogIndex: 0, prevLogTerm: 0, prevLogChain: 0, leaderCommit: index + 1 };
    const common = { term: raise.term, echo: { round: 0, sentTick: 0 } };
    older.node.message("n2@1", { kind: "append", ...common, ...previous, entries });
    older.settle();

    expect(older.isRemoved).toBe(true);
    expect(older.node.staleView().state).toMatchObject({ revision: index, version: 1 });
  });
});

describe("a connected but silent member", () => {
  const connected = (name: string, lastContactMs: number): PeerStatus => ({
    name,
    member: `${name}@1`,
    connected: true,
    lastContactMs,
    knownVersion: 1,
    revision: 0,
  });
  const states = ({ node }: DriverFixture): readonly string[] =>
    node.status().members.map(({ state }) => state);

  it("is reported as down by the leader after several seconds without a heartbeat response", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.peers = [connected("n2", 0), connected("n3", 0)];
    /** Advances time by `ms`. Only the members in `names` respond to heartbeats. */
    const passWith = (ms: number, ...names: readonly string[]): void => {
      for (let passedMs = 0; passedMs < ms; passedMs += tickMs) {
        fixture.pass(tickMs);
        for (const { to, message } of fixture.sent.splice(0)) {
          if (message.kind !== "heartbeat" || !names.includes(to)) continue;
          fixture.node.message(to, { kind: "heartbeat-response", term: message.term, echo: message.echo });
        }
      }
    };
    passWith(1_000, "n2@1", "n3@1");

    passWith(unreachableAfterMs / 2, "n2@1");
    const soon = states(fixture);
    passWith(unreachableAfterMs / 2, "n2@1");
    const late = states(fixture);
    passWith(1_000, "n2@1", "n3@1");

    expect([soon, late, states(fixture)]).toEqual([
      ["up", "up", "up"],
      ["up", "up", "down"],
      ["up", "up", "up"],
    ]);
  });

  it("is reported as down by followers after the same period without any message", () => {
    const follower = new DriverFixture(three);
    follower.peers = [connected("n2", unreachableAfterMs - 1), connected("n3", unreachableAfterMs)];

    expect(states(follower)).toEqual(["up", "up", "down"]);
  });
});

describe("a removed member", () => {
  const up = (name: string): PeerStatus => ({
    name,
    member: `${name}@1`,
    connected: true,
    lastContactMs: 0,
    knownVersion: 1,
    revision: 0,
  });

  /** Advances one tick, with n2 and n3 responding to every message. */
  function tickWithResponses(fixture: DriverFixture): void {
    fixture.pass(tickMs);
    for (const { to, message } of fixture.sent.splice(0)) {
      if (message.kind === "heartbeat")
        fixture.node.message(to, { kind: "heartbeat-response", term: message.term, echo: message.echo });
      if (message.kind !== "append") continue;
      const result = { kind: "matched", matchIndex: message.prevLogIndex + message.entries.length } as const;
      fixture.node.message(to, { kind: "append-response", term: message.term, result, echo: message.echo });
    }
    fixture.settle();
  }

  it("redirects clients to another member, even if it was removed during a leadership transfer", () => {
    const fixture = new DriverFixture(three).winElection();
    fixture.peers = [up("n2"), up("n3")];
    const { node } = fixture;
    for (let i = 0; i < 20; i++) tickWithResponses(fixture);
    expect(node.proposeVoters(["n2@1", "n3@1"], node.members().index)).toMatchObject({ kind: "accepted" });
    let handedOver: unknown;
    for (let i = 0; i < 100 && !fixture.isRemoved; i++) {
      const { voters, outgoing } = node.members().configuration;
      if (outgoing.length === 0 && !voters.includes("n1@1")) handedOver ??= node.transferLeadership("n2");
      tickWithResponses(fixture);
    }

    expect(handedOver).toMatchObject({ kind: "started" });
    expect(fixture.open("s").reply).toEqual({ kind: "not-leader", leader: "n2" });
    expect(node.status().isRemoved).toBe(true);
  });
});

describe("a long log", () => {
  it("is applied in bounded chunks, interleaved with ticks and messages", () => {
    const first = new DriverFixture().lead();
    first.open("s", 60_000);
    for (let i = 0; i < 5_000; i++) {
      first.release("s", `c${i}`);
      if (i % 50 === 0) first.settle();
    }
    first.settle();
    const again = new DriverFixture({ entries: first.applied.map(({ entry }) => entry) });
    const appliedCounts: number[] = [];
    again.entryCostMs = 0.125;
    again.beforeEachTurn = () => appliedCounts.push(again.applied.length);
    again.lead();

    expect(again.node.staleView().revision).toBeGreaterThan(5_000);
    const steps = appliedCounts.map((count, i) => count - (appliedCounts[i - 1] ?? 0));
    expect(Math.max(...steps)).toBe(tickMs / 2 / again.entryCostMs);
  });

  it("stops being applied once a snapshot beyond its last entry is installed, which frees the old state", async () => {
    const log = logOf(4_100);
    const { term, time, chain } = log[4_099] as Entry;
    const last = { index: 4_100, term, time, chain };
    const configuration = { index: 0, configuration: createConfiguration(three.initialMembers) };
    const now = (step: () => void): void => step();
    const folder = new MemoryFolder();
    const source = (from: number, deliver: (some: readonly Entry[]) => void): void =>
      deliver(log.slice(from - 1));
    makeSnapshot(
      folder.open({ later: now }),
      { base: 0, header: { clusterId: "lone", configuration, last } },
      source,
      () => undefined,
    );
    const follower = new DriverFixture({ ...three, snapshotFiles: new MemoryFolder().open({ later: now }) });
    const oldState = new WeakRef(follower.node.staleView().state);
    const common = { term, echo: { round: 0, sentTick: 0 } };
    const previous = { prevLogIndex: 0, prevLogTerm: 0, prevLogChain: 0, leaderCommit: 4_000 };
    const entries = log.slice(0, 4_000);
    follower.node.message("n2@1", { kind: "append", ...common, ...previous, entries });
    follower.node.message("n2@1", { kind: "snapshot-offer", ...common, last });

    // A tick and a completed write apply one slice. Deferred turns do not run until the last snapshot part has
    // arrived.
    follower.entryCostMs = 1;
    follower.node.tick();
    follower.finishWrite();
    const bytes = folder.whole(4_100) as Uint8Array;
    const part = { index: 4_100, offset: 0, total: bytes.length, bytes };
    follower.node.message("n2@1", { kind: "snapshot-part", ...part });
    follower.settle();

    expect(follower.applied.length).toBeGreaterThan(0);
    expect(follower.applied.length).toBeLessThan(4_000);
    await setImmediate();
    collect();
    expect(oldState.deref() === undefined).toBe(true);
    expect(follower.node.staleView().revision).toBe(4_100);
    expect(follower.failure).toBeUndefined();
  });
});

/** Returns `count` committed entries from a single-member cluster. */
function logOf(count: number): readonly Entry[] {
  const fixture = new DriverFixture().lead();
  fixture.open("s", 60_000);
  while (fixture.applied.length < count) {
    for (let i = 0; i < 50; i++) fixture.release("s", `c${fixture.applied.length}-${i}`);
    fixture.settle();
  }
  return fixture.applied.slice(0, count).map(({ entry }) => entry);
}

describe("a follower's count of missing entries", () => {
  const log = logOf(30);
  const { term } = log[29] as Entry;
  const common = { term, echo: { round: 0, sentTick: 0 } };
  const previous = { prevLogIndex: 0, prevLogTerm: 0, prevLogChain: 0 };
  const missing = ({ node }: DriverFixture): number => node.status().missing;

  it("includes entries that peers reported as applied on connecting, before any append from the leader", () => {
    const follower = new DriverFixture(three);
    const fields = { connected: true, lastContactMs: 0, knownVersion: 1 };
    follower.peers = [{ name: "n2", member: "n2@1", ...fields, revision: 25 }];

    const before = missing(follower);
    follower.node.message("n2@1", { kind: "heartbeat", leaderCommit: 0, ...common });
    follower.commit();
    const notified = missing(follower);
    follower.node.message("n2@1", { kind: "append", ...common, ...previous, entries: log, leaderCommit: 30 });
    follower.commit();

    expect([before, notified, missing(follower)]).toEqual([25, 25, 0]);
  });

  it("includes a backlog of committed entries immediately only if it exceeds 1,000 entries", () => {
    const follower = new DriverFixture(three);
    const committed = (leaderCommit: number): number => {
      follower.node.message("n2@1", { kind: "append", ...common, ...previous, entries: log, leaderCommit });
      follower.commit();
      return missing(follower);
    };

    expect([committed(30), committed(1_030), committed(1_031)]).toEqual([0, 0, 1_001]);
  });

  it("excludes committed entries that the follower has received and is still writing", () => {
    const follower = new DriverFixture(three);

    follower.node.message("n2@1", { kind: "append", ...common, ...previous, entries: log, leaderCommit: 30 });

    expect(follower.node.status()).toMatchObject({ commitIndex: 30, appliedIndex: 0, missing: 0 });
  });

  it("includes even a small lag once it has lasted for two seconds", () => {
    const follower = new DriverFixture(three);
    const append = { kind: "append", ...common, ...previous, entries: log, leaderCommit: 33 } as const;
    const after = (ms: number): number => {
      for (let passed = 0; passed < ms; passed += tickMs) {
        follower.node.message("n2@1", append);
        follower.commit();
        follower.pass(tickMs);
      }
      return missing(follower);
    };

    expect([after(1_000), after(1_000)]).toEqual([0, 3]);
  });

  it("includes everything that an offered snapshot covers", () => {
    const now = (step: () => void): void => step();
    const follower = new DriverFixture({ ...three, snapshotFiles: new MemoryFolder().open({ later: now }) });
    const last = { index: 40, term, time: 0, chain: 7 };

    follower.node.message("n2@1", { kind: "snapshot-offer", ...common, last });
    follower.settle();

    expect(follower.node.status()).toMatchObject({
      missing: 40,
      fetching: { index: 40, from: "n2", bytes: 0, total: undefined },
    });
  });
});

describe("a joining member", () => {
  it("takes no snapshot until its log has a configuration, because a snapshot must contain one", () => {
    const log = logOf(60);
    const [first, last] = [log[0] as Entry, log[59] as Entry];
    const joiner = new DriverFixture({ initialMembers: [], snapshotEveryBytes: 500 });
    const configuration = createConfiguration(["n1@1", "n4@1"]);
    const body = {
      ...last,
      index: 61,
      kind: "configuration" as const,
      data: encodeConfiguration(configuration),
    };
    const entry = { ...body, chain: chainOf(last.chain, body) };
    const begun = (): number => joiner.traced.filter(({ kind }) => kind === "snapshot-begun").length;
    const append = (entries: readonly Entry[], previous: Entry | undefined): void => {
      joiner.node.message("n4@1", {
        kind: "append",
        term: first.term,
        prevLogIndex: previous?.index ?? 0,
        prevLogTerm: previous?.term ?? 0,
        prevLogChain: previous?.chain ?? 0,
        leaderCommit: 61,
        entries,
        echo: { round: 0, sentTick: 0 },
      });
      joiner.settle();
    };
    append(log, undefined);
    expect([joiner.applied.length, begun()]).toStrictEqual([60, 0]);

    append([entry], last);
    expect([joiner.applied.length, begun()]).toStrictEqual([61, 1]);
    expect(joiner.node.members()).toStrictEqual({ index: 61, configuration });
    expect(joiner.failure).toBeUndefined();
  });
});

describe("a node's view of the leader", () => {
  it("is not refreshed by a heartbeat from a deposed leader", () => {
    const fixture = new DriverFixture(three);
    fixture.depose();
    fixture.monotonicMs += 60_000;
    fixture.node.message("n3@1", {
      kind: "heartbeat",
      term: 3,
      leaderCommit: 0,
      echo: { round: 0, sentTick: 0 },
    });

    expect(fixture.node.status().quietMs).toBeGreaterThanOrEqual(60_000);
  });

  it("is cleared when the leader's process has exited", () => {
    const fixture = new DriverFixture(three);
    fixture.depose();
    expect(fixture.node.status().leader).toBe("n2");
    fixture.node.leaderLost("n2@1");

    expect(fixture.node.status().leader).toBeUndefined();
  });

  it("accepts a leader that is not yet in the node's own configuration (E16)", () => {
    const fixture = new DriverFixture(three);
    const echo = { round: 0, sentTick: 0 };
    fixture.node.message("n4@1", { kind: "heartbeat", term: 3, leaderCommit: 0, echo });
    fixture.settle();

    expect(fixture.node.status()).toMatchObject({ term: 3, leader: "n4" });
  });
});

describe("driver limits", () => {
  it("a command that replicas could not decode is rejected, and the rest of its batch is written", () => {
    const fixture = new DriverFixture().lead();
    fixture.isDiskSlow = true;
    fixture.open("first");
    fixture.settle();
    const before = fixture.open("s");
    const poison = fixture.propose({
      kind: "acquire",
      sessionId: "s",
      claimId: "c",
      resources: [{ kind: "lock", name: "a", mode: "exclusive" }],
      waitMs: 0,
      lockDelayMs: undefined,
      maxHoldMs: undefined,
      minHoldMs: undefined,
      owner: "o".repeat(300),
      metadata: [],
      cancelOnDisconnect: true,
    });
    const after = fixture.open("t");
    fixture.resumeDisk();

    expect(poison.reply).toEqual({ kind: "unwritable" });
    expect([before.reply?.kind, after.reply?.kind]).toEqual(["applied", "applied"]);
    expect(fixture.sessions()).toBe(3);
  });

  it("a command larger than the peer message limit is never written", () => {
    const fixture = new DriverFixture().lead();
    const key = { seen: 0, effect: "new", leaseMs: undefined } as const;
    const keysOf = (count: number) =>
      Array.from({ length: count }, (_, i) => ({
        ...key,
        name: `k${i}`,
        value: [["value", "v".repeat(4_000)]] as const,
      }));

    const large = fixture.propose({ kind: "change-keys", keys: keysOf(400) });
    const small = fixture.propose({ kind: "change-keys", keys: keysOf(300) });
    fixture.settle();

    expect(large.reply).toEqual({ kind: "unwritable" });
    expect(small.reply).toMatchObject({ kind: "applied", outcome: { kind: "keys-changed" } });
  });

  it("a full proposal queue rejects proposals, which then have no effect", () => {
    const fixture = new DriverFixture({ queuedProposals: 2 }).lead();
    fixture.isDiskSlow = true;
    fixture.open("s");
    fixture.settle();
    fixture.open("t");
    fixture.open("u");

    expect(fixture.open("v").reply).toEqual({ kind: "overloaded", reason: "queue" });
    fixture.resumeDisk();
    expect(fixture.sessions()).toBe(3);
  });

  it("a full proposal queue accepts as many proposals again that free something", () => {
    const fixture = new DriverFixture({ queuedProposals: 2 }).lead();
    fixture.isDiskSlow = true;
    fixture.open("s");
    fixture.settle();
    fixture.open("t");
    fixture.open("u");

    const closes = ["s", "t", "u"].map((sessionId) => fixture.propose({ kind: "close-session", sessionId }));
    fixture.resumeDisk();

    expect(closes.map(({ reply }) => reply?.kind)).toEqual(["applied", "applied", "overloaded"]);
  });

  it("labels and metadata over the memory budget are rejected, while requests without them succeed", () => {
    const fixture = new DriverFixture({ textLength: 1_000 }).lead();
    fixture.isDiskSlow = true;
    const session = { kind: "open-session", sessionRef: "", ttlMs: 60_000, lockDelayMs: undefined } as const;
    const openWith = (sessionId: string, length: number) =>
      fixture.propose({
        ...session,
        sessionId,
        sessionRef: sessionId,
        label: "x".repeat(length),
        metadata: [],
      });

    const first = openWith("s", 600);
    const second = openWith("t", 600);
    const small = openWith("u", 0);
    fixture.resumeDisk();
    const third = openWith("v", 600);
    fixture.propose({ kind: "close-session", sessionId: "s" });
    fixture.resumeDisk();
    const fourth = openWith("w", 600);
    fixture.resumeDisk();

    const kinds = [first, second, small, third, fourth].map(({ reply }) => reply?.kind);
    expect(kinds).toEqual(["applied", "overloaded", "applied", "overloaded", "applied"]);
    expect(second.reply).toEqual({ kind: "overloaded", reason: "notes" });
  });

  it("claims over the memory budget are rejected until other claims end", () => {
    const fixture = new DriverFixture({ stateBytes: 3_500 }).lead();
    fixture.open("s");
    const first = [fixture.acquire("s", "held"), fixture.acquire("s", "waits", 60_000)];
    fixture.settle();
    const rejected = fixture.acquire("s", "third");
    expect(fixture.open("t").reply).toEqual(rejected.reply);
    const retries = [fixture.open("s"), fixture.acquire("s", "held")];
    fixture.release("s", "held");
    fixture.settle();
    const later = fixture.acquire("s", "fourth");
    fixture.settle();

    expect(first.map(({ reply }) => reply?.kind)).toEqual(["applied", "applied"]);
    expect(retries.map(({ reply }) => reply?.kind)).toEqual(["applied", "applied"]);
    expect(rejected.reply).toEqual({ kind: "overloaded", reason: "claims" });
    expect(later.reply).toMatchObject({ kind: "applied" });
  });

  it("remembered and pending claims count against the memory budget, but never take all of it", () => {
    const fixture = new DriverFixture({ stateBytes: 20_000 }).lead();
    fixture.open("s");
    for (let i = 0; i < 90; i++) fixture.release("s", `ended${i}`);
    fixture.settle();

    const claims = Array.from({ length: 10 }, (_, i) => fixture.acquire("s", `c${i}`, 60_000));
    fixture.settle();

    expect(claims.filter(({ reply }) => reply?.kind === "applied")).toHaveLength(8);
  });

  it("a full log rejects new claims and sessions but accepts releases, keepalives and time entries", () => {
    const fixture = new DriverFixture({ logBytes: 1_000 }).lead();
    fixture.contend();
    fixture.logBytes = 1_000;

    expect(fixture.open("t").reply).toEqual({ kind: "overloaded", reason: "log-full" });
    expect(fixture.acquire("s", "e").reply).toEqual({ kind: "overloaded", reason: "log-full" });
    const released = fixture.release("s", "c");
    const renewed = fixture.keepAlive("s");
    fixture.pass(100);
    for (const { reply } of [released, renewed]) expect(reply).toMatchObject({ kind: "applied" });
    fixture.pass(7_000);
    expect(fixture.sessions()).toBe(0);
  });

  it.each(["kill-session", "kill-gone-session"] as const)("a full log accepts %s", (kind) => {
    const fixture = new DriverFixture({ logBytes: 1_000 }).lead();
    fixture.contend();
    fixture.logBytes = 1_000;

    const killed = fixture.propose({ kind, sessionRef: "ref-s".padEnd(16, "0"), note: "gone" });
    fixture.settle();

    expect(killed.reply).toMatchObject({ kind: "applied" });
    expect(fixture.sessions()).toBe(0);
  });

  it("a log past its hard limit accepts no entries and pauses cluster time, so no session expires", () => {
    const fixture = new DriverFixture({ logBytes: 1_000 }).lead();
    fixture.contend();
    fixture.logBytes = 1_100;
    const before = fixture.applied.length;

    expect(fixture.keepAlive("s").reply).toEqual({ kind: "overloaded", reason: "log-full" });
    expect(fixture.release("s", "c").reply).toEqual({ kind: "overloaded", reason: "log-full" });
    // The leader's own proposals, such as the cancellation of an abandoned claim, are also held back.
    fixture.node.abandon("d");
    fixture.pass(60_000);

    expect(fixture.applied.length).toBe(before);
    expect(fixture.sessions()).toBe(1);

    // Once there is space again, the deferred work proceeds.
    fixture.logBytes = 0;
    fixture.pass(tickMs);
    expect(fixture.claimState("d")).toBe("ended");
  });

  it("a full log is compacted by taking early snapshots, with a no-op entry in between if nothing else was written", () => {
    const steps: (() => void)[] = [];
    const files = new MemoryFolder().open({ later: (step) => steps.push(step) });
    const fixture = new DriverFixture({ logBytes: 1_000, snapshotFiles: files }).lead();
    fixture.contend();
    fixture.logBytes = 1_100;
    const pass = (ms: number): void => {
      for (let passed = 0; passed < ms; passed += tickMs) {
        while (steps.length > 0) steps.shift()?.();
        if (compactions().length > 1) fixture.logBytes = 0;
        fixture.pass(tickMs);
      }
    };
    const compactions = (): readonly number[] =>
      fixture.traced.flatMap((event) => (event.kind === "compact" ? [event.boundary] : []));
    const { lastIndex } = fixture.node.status();

    pass(2_000);

    // The first snapshot covers the existing entries. Compaction lags by one snapshot, so the first
    // compaction still keeps the whole log.
    expect(compactions()).toEqual([0, lastIndex]);
    const [before, after] = fixture.applied.slice(lastIndex - 1);
    expect(after?.kind).toBe("advance-time");
    expect(after?.entry.time).toBe(before?.entry.time);
  });

  it("a burst beyond the uncommitted-entry or per-turn limit is appended in chunks", () => {
    const fixture = new DriverFixture({
      queuedProposals: 10_000,
      raft: { uncommittedEntriesMax: 50 },
    }).lead();
    fixture.contend(60_000);
    const boxes = Array.from({ length: 5_000 }, (_, i) =>
      fixture.propose({ kind: "cancel", claimId: `none-${i}`, fence: undefined }),
    );
    const later = fixture.open("t");
    const renewed = fixture.keepAlive("s");
    fixture.pass(200);

    for (const { reply } of [...boxes, later, renewed]) expect(reply?.kind).toBe("applied");
  });

  it("a follower's snapshot fetch delays compaction only while the log is under half full", () => {
    const boundaries = (logBytes: number): readonly number[] => {
      const folder = new MemoryFolder();
      const files = folder.open({ later: (step) => steps.push(step) });
      const steps: (() => void)[] = [];
      const initialMembers = ["n1@1", "n2@1", "n3@1"];
      const fixture = new DriverFixture({
        initialMembers,
        snapshotFiles: files,
        snapshotEveryBytes: 800,
        logBytes: 100_000,
      });
      fixture.winElection();
      fixture.logBytes = logBytes;
      fixture.open("s", 60_000);
      for (let i = 0; i < 150; i++) {
        fixture.release("s", `c-${i}`);
        fixture.commit();
        fixture.pass(tickMs);
        // n3 is up and responding, but is missing the earliest log entries.
        for (const { to, message } of fixture.sent.splice(0)) {
          if (to === "n2@1") fixture.respondAsN2(message);
          if (to !== "n3@1" || !("echo" in message)) continue;
          const { term, echo } = message;
          fixture.node.message("n3@1", { kind: "heartbeat-response", term, echo });
          if (message.kind !== "append") continue;
          const result = {
            kind: "mismatch",
            prevLogIndex: message.prevLogIndex,
            hintIndex: 0,
            hintTerm: 0,
          } as const;
          fixture.node.message("n3@1", { kind: "append-response", term, result, echo });
        }
        while (steps.length > 0) steps.shift()?.();
        fixture.settle();
      }
      expect(fixture.traced.filter(({ kind }) => kind === "offer").length).toBeGreaterThan(0);
      return fixture.traced.flatMap((event) => (event.kind === "compact" ? [event.boundary] : []));
    };

    const pinned = boundaries(0);
    const free = boundaries(60_000);

    expect(pinned.length).toBeGreaterThan(4);
    expect(new Set(pinned.slice(2)).size).toBe(1);
    expect(new Set(free.slice(2)).size).toBeGreaterThan(2);
  });
});

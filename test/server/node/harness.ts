/** Runs a single node driver with a disk and a clock that the test controls. */
import type { MemberProblem } from "../../../src/base/member-problems.ts";
import { decodeCommand } from "../../../src/core/codec/command.ts";
import type { PeerMessage } from "../../../src/core/codec/message.ts";
import type { KeepAliveOutcome, Outcome } from "../../../src/core/locks/outcomes.ts";
import type { Settings } from "../../../src/core/locks/settings.ts";
import { emptyBoundary } from "../../../src/core/raft/chain.ts";
import { EntryList } from "../../../src/core/raft/entry-list.ts";
import type { RaftConfig } from "../../../src/core/raft/options.ts";
import type { Entry } from "../../../src/core/raft/types.ts";
import type { Reply } from "../../../src/server/node/contract.ts";
import type { NodeDriver, NodeEvent, NodeLimits } from "../../../src/server/node/host.ts";
import type { StartState } from "../../../src/server/node/snapshot-loader.ts";
import type { SnapshotMaker } from "../../../src/server/node/snapshot-maker.ts";
import type { EntriesDone, SnapshotFiles } from "../../../src/server/storage/contract.ts";
import type { PeerStatus } from "../../../src/server/transport/contract.ts";
import { createTestNode } from "../../../src/testing/node.ts";
import { noSnapshots } from "./no-snapshots.ts";

export const tickMs = 50;

interface ReplyBox<T> {
  reply: T | undefined;
}

interface DriverFixtureOptions extends Partial<NodeLimits> {
  readonly settings?: Partial<Settings>;
  readonly initialMembers?: readonly string[];
  /** The log on disk at startup. All entries are from one term. */
  readonly entries?: readonly Entry[];
  readonly isStreamed?: boolean;
  readonly startLogBytes?: number;
  readonly snapshotFiles?: SnapshotFiles;
  readonly snapshotMaker?: SnapshotMaker;
  /** The initial state, if it is not empty. */
  readonly start?: StartState;
  readonly raft?: Partial<RaftConfig>;
  /** The highest supported lock machine version. Defaults to 1, so that the node never raises the version. */
  readonly knownVersion?: number;
}

const self = "n1@1";

export class DriverFixture {
  readonly node: NodeDriver;
  /** Applied entries, with their command kinds. */
  readonly applied: { readonly entry: Entry; readonly kind: string }[] = [];
  readonly sent: { readonly to: string; readonly message: PeerMessage }[] = [];
  readonly traced: NodeEvent[] = [];
  /** The entries written since startup, by index. */
  readonly stored = new Map<number, Entry>();
  /** Reads from storage that are in flight. */
  readonly reads: { readonly from: number; readonly to: number; readonly done: EntriesDone }[] = [];
  monotonicMs = 1_000_000;
  /** How far the clock advances while one entry is applied. */
  entryCostMs = 0;
  failure: Error | undefined;
  /** The log index at which the node's state diverged from that of the quorum. */
  divergedAt: number | undefined;
  isRemoved = false;
  logBytes = 0;
  isDiskSlow = false;
  /** Called before each deferred turn. */
  beforeEachTurn: () => unknown = () => undefined;
  /** The peer status that the transport reports. */
  peers: readonly PeerStatus[] = [];
  /** The other members' wall clocks. This node's reads 1,700,000,000,000. */
  readonly peerWallMs = new Map<string, number>();
  /** The problems that the host reports. */
  problems: readonly MemberProblem[] = [];
  #write: ((error: Error | undefined) => void) | undefined;
  #turns: (() => void)[] = [];

  constructor({
    entries,
    isStreamed = false,
    start,
    raft,
    snapshotFiles,
    snapshotMaker,
    initialMembers = [self],
    settings = {},
    knownVersion = 1,
    startLogBytes = 0,
    ...limits
  }: DriverFixtureOptions = {}) {
    this.logBytes = startLogBytes;
    const bytes = (): number => this.logBytes;
    const headers = new EntryList();
    for (const entry of isStreamed ? (entries ?? []) : []) {
      headers.pushEvicted(entry);
      this.stored.set(entry.index, entry);
    }
    this.node = createTestNode({
      raft: { ...raft, self },
      initialMembers,
      storage: {
        restored: {
          hardState: {
            currentTerm: entries?.at(-1)?.term ?? start?.snapshot?.term ?? 0,
            votedFor: undefined,
          },
          boundary: start?.snapshot ?? emptyBoundary,
          snapshot: start?.snapshot,
          ...(isStreamed ? { entries: [], headers } : { entries: entries ?? [] }),
          step: 1,
        },
        step: 1,
        get logBytes() {
          return bytes();
        },
        write: (step, done) => {
          for (const entry of step.entries) this.stored.set(entry.index, entry);
          this.#write = done;
        },
        read: (from, to, _bytesMax, done) => this.reads.push({ from, to, done }),
        close: async () => undefined,
      },
      ...noSnapshots(snapshotFiles),
      ...(snapshotMaker && { snapshotMaker }),
      ...(start === undefined ? {} : { start }),
      tickMs,
      clusterId: "lone",
      settings,
      limits: { logBytes: 1_000_000, snapshotEveryBytes: 1 << 28, queuedProposals: 100, ...limits },
      knownVersion,
      host: {
        monotonicMs: () => this.monotonicMs,
        wallMs: () => 1_700_000_000_000,
        wallMsOf: (member) => this.peerWallMs.get(member),
        defer: (turn) => this.#turns.push(turn),
        send: (to, message) => this.sent.push({ to, message }),
        peers: () => this.peers,
        problems: () => this.problems,
        trace: (event) => this.traced.push(event),
        applied: (entry) => {
          this.monotonicMs += this.entryCostMs;
          this.applied.push({
            entry,
            kind: entry.kind === "command" ? decodeCommand(entry.data).kind : entry.kind,
          });
        },
        removed: () => {
          this.isRemoved = true;
        },
        diverged: (index) => {
          this.divergedAt = index;
        },
        storageFailed: (error) => {
          this.failure = error;
        },
      },
    });
  }

  /**
   * Runs deferred turns and completes writes until nothing is pending. Writes are not completed while the
   * disk is slow.
   */
  settle(): void {
    for (let i = 0; i < 1_000; i++) {
      const turns = this.#turns;
      this.#turns = [];
      for (const turn of turns) {
        this.beforeEachTurn();
        turn();
      }
      const isWriting = this.#write !== undefined && !this.isDiskSlow;
      if (isWriting) this.finishWrite();
      if (turns.length === 0 && !isWriting) return;
    }
    throw new Error("the node did not settle");
  }

  finishWrite(error?: Error): void {
    const done = this.#write;
    this.#write = undefined;
    done?.(error);
  }

  /** Completes the oldest read with what is in `stored` now. */
  finishRead(error?: Error): void {
    const read = this.reads.shift();
    if (read === undefined) throw new Error("no read is in flight");
    const entries = [...this.stored.values()].filter(({ index }) => index >= read.from && index <= read.to);
    read.done(error, entries);
    this.settle();
  }

  /** Makes the disk fast again and completes all pending disk operations. */
  resumeDisk(): void {
    this.isDiskSlow = false;
    this.finishWrite();
    this.settle();
  }

  /** Advances monotonic time tick by tick. */
  pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += tickMs) {
      this.monotonicMs += tickMs;
      this.node.tick();
      this.settle();
    }
  }

  lead(): this {
    for (let i = 0; i < 100 && !this.node.status().isServing; i++) this.pass(tickMs);
    if (!this.node.status().isServing) throw new Error("the node did not become leader");
    return this;
  }

  /** Makes n1 the serving leader of a three-member cluster by responding on behalf of n2. */
  winElection(): this {
    for (let i = 0; i < 300 && !this.node.status().isServing; i++) {
      this.pass(tickMs);
      for (const { to, message } of this.sent.splice(0)) if (to === "n2@1") this.respondAsN2(message);
      this.settle();
    }
    if (!this.node.status().isServing) throw new Error("the node did not become leader");
    return this;
  }

  respondAsN2(message: PeerMessage): void {
    if (!("term" in message)) return;
    const { term } = message;
    if (message.kind === "pre-vote") {
      const { nextTerm } = message;
      this.node.message("n2@1", { kind: "pre-vote-response", term, nextTerm, granted: true });
    } else if (message.kind === "vote") {
      this.node.message("n2@1", { kind: "vote-response", term, granted: true });
    } else if (message.kind === "append") {
      const result = { kind: "matched", matchIndex: message.prevLogIndex + message.entries.length } as const;
      this.node.message("n2@1", { kind: "append-response", term, result, echo: message.echo });
    }
  }

  /** Acknowledges all messages on behalf of n2 until nothing is left to commit. */
  commit(): void {
    for (let i = 0; i < 10; i++) {
      this.settle();
      for (const { to, message } of this.sent.splice(0)) if (to === "n2@1") this.respondAsN2(message);
    }
    this.settle();
  }

  /** Deposes the node with a heartbeat from n2 in a higher term. */
  depose(): void {
    const echo = { round: 0, sentTick: 0 };
    const term = this.node.status().term + 98;
    this.node.message("n2@1", { kind: "heartbeat", term, leaderCommit: 0, echo });
    this.settle();
  }

  kinds(): readonly string[] {
    return this.applied.map(({ kind }) => kind);
  }

  propose(proposal: Parameters<NodeDriver["propose"]>[0], onReply?: () => void): ReplyBox<Reply<Outcome>> {
    const box: ReplyBox<Reply<Outcome>> = { reply: undefined };
    this.node.propose(proposal, (reply) => {
      if (box.reply !== undefined) throw new Error("a proposal completed twice");
      box.reply = reply;
      onReply?.();
    });
    return box;
  }

  keepAlive(sessionId: string): ReplyBox<Reply<KeepAliveOutcome>> {
    const box: ReplyBox<Reply<KeepAliveOutcome>> = { reply: undefined };
    this.node.keepAlive({ sessionId, seen: 0 }, (reply) => {
      box.reply = reply;
    });
    return box;
  }

  open(sessionId: string, ttlMs = 6_000): ReplyBox<Reply<Outcome>> {
    const sessionRef = `ref-${sessionId}`.padEnd(16, "0").slice(0, 16);
    return this.propose({
      kind: "open-session",
      sessionId,
      sessionRef,
      ttlMs,
      lockDelayMs: 0,
      label: "",
      metadata: [],
    });
  }

  acquire(sessionId: string, claimId: string, waitMs = 0, onReply?: () => void): ReplyBox<Reply<Outcome>> {
    return this.propose(
      {
        kind: "acquire",
        sessionId,
        claimId,
        resources: [{ kind: "lock", name: "a", mode: "exclusive" }],
        waitMs,
        lockDelayMs: undefined,
        maxHoldMs: undefined,
        minHoldMs: undefined,
        owner: undefined,
        metadata: [],
        cancelOnDisconnect: true,
      },
      onReply,
    );
  }

  release(sessionId: string, claimId: string): ReplyBox<Reply<Outcome>> {
    return this.propose({ kind: "release", sessionId, claimId });
  }

  /** Opens session `s` with two claims on the same lock. Claim `c` holds the lock, and claim `d` waits. */
  contend(ttlMs = 6_000): void {
    this.open("s", ttlMs);
    this.acquire("s", "c");
    this.acquire("s", "d", ttlMs);
    this.settle();
  }

  claimState(claimId: string): string | undefined {
    return this.node.staleView().state.claims.get(claimId)?.state;
  }

  sessions(): number {
    return this.node.staleView().state.sessions.size;
  }
}

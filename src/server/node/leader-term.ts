/**
 * The state that exists only while a node is the leader: the cluster clock, pending requests, and the
 * leader's own proposals. There is one instance per leader term. When the term ends, all pending requests get
 * a response and the instance is discarded.
 */
import { assert } from "../../base/assert.ts";
import { commandBytesMax, decodeCommand, encodeStamped } from "../../core/codec/command.ts";
import { DecodeError } from "../../core/codec/entry.ts";
import type { Command, KeepAliveItem } from "../../core/locks/commands.ts";
import { nextDeadline } from "../../core/locks/expiry.ts";
import { commandExtraBytes } from "../../core/locks/limits/memory-usage.ts";
import { hasBootstrapped, timeLogIntervalMs } from "../../core/locks/machine.ts";
import { floorVersion, oldRulesOf } from "../../core/locks/old-rules.ts";
import type { KeepAliveOutcome, Outcome } from "../../core/locks/outcomes.ts";
import type { Claim, ClaimChange, MachineState } from "../../core/locks/records.ts";
import { replicasWithout } from "../../core/raft/configuration.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { LogIndex, ReadReady } from "../../core/raft/types.ts";
import { AppendWindow } from "./append-window.ts";
import type { Attachments } from "./attachments.ts";
import { Cancellations } from "./cancellations.ts";
import { type ClusterClock, createClusterClock } from "./clock.ts";
import type { HoldfastNode, NotLeading, Proposal, ReadReply, Reply, View } from "./contract.ts";
import { agreedWallMs, fenceFloorAt } from "./fence-floor.ts";
import { HandOffs } from "./hand-offs.ts";
import type { NodeHost, RetainedOptions } from "./host.ts";
import { classOf, ProposalAdmission } from "./proposal-admission.ts";
import {
  PendingProposals,
  type ProposalCallback,
  ProposalQueue,
  type ProposalResult,
  type QueuedProposal,
} from "./proposals.ts";
import { Reads } from "./reads.ts";
import { RoundTrips } from "./round-trips.ts";
import {
  addedTextLength,
  exceedsBudget,
  exceedsFollowerBudget,
  exceedsTextLimit,
  type FollowerBudget,
  followerBudgetOf,
  forgetProposals,
  type PendingLoad,
} from "./state-budget.ts";
import { UndeliveredGrants } from "./undelivered-grants.ts";
import { WaitAdmission } from "./wait-admission.ts";

/** The parts of the node that outlive a term. */
export interface LeaderTermDeps {
  readonly options: RetainedOptions;
  readonly raft: Raft;
  /** Returns the applied state. */
  state(): MachineState;
  readonly attachments: Attachments;
  /** The newest lock machine version that this node can apply. */
  readonly knownVersion: number;
  logFullness(): LogFullness;
  isFollowerFull(): boolean;
  /** Returns true if the latest snapshot covers every applied entry. */
  isSnapshotCurrent(): boolean;
  requestTurn(): void;
  /** Returns the result for requests that fail because the term ended. */
  notLeadingNow(): NotLeading;
}

/**
 * When the log is `full`, only renewals and requests that free resources are accepted. When it is
 * `exhausted`, all requests are rejected.
 */
export type LogFullness = "no" | "full" | "exhausted";

/**
 * The maximum number of commands appended per turn, and their approximate maximum total size. Any remaining
 * commands wait for the next turn.
 */
const batchMax = 2_000;
const batchBytesMax = 4 * 1024 * 1024;

/** The shortest interval between entries that only record cluster time. */
const timeLogIntervalMsMin = 250;
/** Finding no claim to forget can take one step per barrier, which is too slow for every tick. */
const forgetRecheckMs = 250;

export class LeaderTerm {
  readonly term: number;
  readonly roundTrips = new RoundTrips();
  readonly #admission = new ProposalAdmission();
  readonly #waits = new WaitAdmission();
  readonly #deps: LeaderTermDeps;
  readonly #options: RetainedOptions;
  readonly #host: NodeHost;
  readonly #raft: Raft;
  readonly #attachments: Attachments;
  readonly #clock: ClusterClock;
  /** The cluster time at the start of the term. */
  readonly #startMs: number;
  readonly #queue = new ProposalQueue();
  readonly #pending = new PendingProposals();
  readonly #window: AppendWindow;
  readonly #handOffs: HandOffs | undefined;
  readonly #reads = new Reads();
  readonly #undelivered = new UndeliveredGrants({
    proposeCancel: (claimId, fence, done) => this.#proposeCancel(claimId, fence, done),
    reconsider: (claimId) => {
      const claim = this.#state.claims.get(claimId);
      if (claim !== undefined) this.#maybeCancelGrant(claim);
    },
  });
  /** Its backlog ends with the term. The next leader cancels those waiters after the grace period. */
  readonly #cancellations = new Cancellations({
    proposeCancel: (claimId, applied) =>
      this.#proposeCancel(claimId, undefined, ({ kind }) => {
        if (kind === "applied") applied();
      }),
    isAbandoned: (claim) => this.#attachments.isAbandoned(claim),
  });
  readonly #afterTakeover: (() => void)[] = [];
  /** The total string length of the proposals that are not applied yet. */
  #pendingTextLength = 0;
  #pendingExtraBytes = 0;
  #hasTakenOver = false;
  #isTimeProposed = false;
  #isBootstrapProposed = false;
  #isVersionProposed = false;
  #fenceFloor: "due" | "deferred" | "proposed" = "due";
  #pendingForgets = 0;
  #forgetCheckAt = 0;
  #followerBudget: FollowerBudget | undefined;

  /**
   * Must be called after Raft has reported that this member is the leader, because cluster time starts
   * running here.
   */
  constructor(deps: LeaderTermDeps, term: number) {
    const { options, raft, attachments } = deps;
    this.term = term;
    this.#deps = deps;
    this.#options = options;
    this.#host = options.host;
    this.#raft = raft;
    this.#attachments = attachments;
    this.#handOffs = options.limits.defersWaiters ? new HandOffs() : undefined;
    this.#window = new AppendWindow(options.raft.electionTicks);
    this.#startMs = raft.lastTime();
    this.#clock = createClusterClock({
      stepMaxMs: 2 * options.tickMs,
      lastStampMs: raft.lastTime(),
      monotonicMs: this.#host.monotonicMs(),
    });
  }

  get #state(): MachineState {
    return this.#deps.state();
  }

  get #isBootstrapped(): boolean {
    return hasBootstrapped(this.#state, this.#options.clusterId);
  }

  /** True once an entry of this term has been applied and the cluster is bootstrapped. */
  get isServing(): boolean {
    return this.#isBootstrapped && this.#state.revision >= this.#raft.termStartIndex;
  }

  /** True once it is serving, and the version that was due at that time has been applied. */
  get hasTakenOver(): boolean {
    return this.#hasTakenOver;
  }

  /** Ends the term and responds to every pending request. */
  end(view: View): void {
    this.#reads.dropAll(this.#deps.notLeadingNow());
    // Dropping a cancel command resumes the responses that wait for it.
    this.#queue.dropAll();
    this.#pending.dropAll();
    this.#attachments.endTerm(view);
    for (const resume of this.#afterTakeover.splice(0)) resume();
  }

  afterTakeover(resume: () => void): void {
    this.#afterTakeover.push(resume);
  }

  /**
   * A version that is due comes first, so no request meets a state below the floor. Above it, a log that accepts no entry
   * must not block reads.
   */
  maybeFinishTakeover(): void {
    if (!this.isServing) return;
    if (!this.#hasTakenOver) this.#maybeRaiseVersion();
    this.#hasTakenOver ||=
      !this.#isVersionProposed ||
      (this.#state.version >= floorVersion && this.#deps.logFullness() === "exhausted");
    if (!this.#hasTakenOver || this.#afterTakeover.length === 0) return;
    for (const resume of this.#afterTakeover.splice(0)) resume();
  }

  // ---- requests -------------------------------------------------------------------------------------------

  propose(proposal: Proposal, reply: (reply: Reply<Outcome>) => void): void {
    const fullness = this.#deps.logFullness();
    if (fullness === "exhausted") return reply({ kind: "overloaded", reason: "log-full" });
    const reason = this.#admission.admit(this.#state, proposal, {
      isLogFull: fullness === "full",
      queued: this.#queue.size,
      queuedMax: this.#options.limits.queuedProposals,
    });
    if (reason !== undefined) return reply({ kind: "overloaded", reason });
    const tooLong = this.#waits.check(this.#state, proposal);
    if (tooLong !== undefined) return reply(tooLong);
    const textLength = addedTextLength(this.#state, proposal);
    if (
      textLength > 0 &&
      exceedsTextLimit(
        this.#state,
        proposal,
        this.#pendingTextLength + textLength,
        this.#options.limits.textLength,
      )
    )
      return reply({ kind: "overloaded", reason: "notes" });
    const pending = this.#pendingLoad();
    const followerBudget = this.#updateFollowerBudget();
    if (
      exceedsBudget(this.#state, proposal, pending, this.#options.limits.stateBytes) ||
      (followerBudget !== undefined && exceedsFollowerBudget(this.#state, proposal, pending, followerBudget))
    )
      return reply({ kind: "overloaded", reason: "claims" });
    const extraBytes = commandExtraBytes(proposal);
    this.#pendingTextLength += textLength;
    this.#pendingExtraBytes += extraBytes;
    this.#waits.recordProposed(this.#state, proposal);
    const waiter: ProposalCallback = (result) => {
      this.#waits.recordSettled(proposal);
      this.#pendingTextLength -= textLength;
      this.#pendingExtraBytes -= extraBytes;
      reply(result.kind === "applied" ? result : this.#toFailureReply(result));
    };
    if (this.#handOffs?.mayDefer(this.#state, proposal, this.#pending.size) === true)
      this.#queue.addDeferred(proposal, waiter);
    else this.#queue.add(proposal, waiter, classOf(proposal) === "ordinary");
    this.#deps.requestTurn();
  }

  #pendingLoad(): PendingLoad {
    return {
      count: this.#queue.size + this.#pending.size,
      textLength: this.#pendingTextLength,
      extraBytes: this.#pendingExtraBytes,
    };
  }

  #updateFollowerBudget(): FollowerBudget | undefined {
    if (this.#deps.isFollowerFull())
      this.#followerBudget ??= followerBudgetOf(this.#state, this.#pendingLoad());
    else this.#followerBudget = undefined;
    return this.#followerBudget;
  }

  /** Queues a renewal. It is proposed on the next tick, or earlier together with any other entry. */
  keepAlive(item: KeepAliveItem, reply: (reply: Reply<KeepAliveOutcome>) => void): void {
    if (this.#deps.logFullness() === "exhausted") return reply({ kind: "overloaded", reason: "log-full" });
    this.#queue.addKeepAlive(item, (result) =>
      reply(result.kind === "applied" ? result : this.#toFailureReply(result)),
    );
    const session = this.#state.sessions.get(item.sessionId);
    // Skip the batching delay if the renewal may acknowledge a lost hold, which can unblock other claims, or
    // if the session may have ended, which the client should learn quickly.
    if (session === undefined || session.unseenEnds.length > 0) this.#queue.hurryKeepAlives();
  }

  read(reply: (reply: ReadReply) => void): void {
    const isRegistered = this.#raft.readIndex(this.#reads.register(reply));
    assert(isRegistered, "a leader accepts reads");
    this.#deps.requestTurn();
  }

  #toFailureReply(
    result: Exclude<ProposalResult, { kind: "applied" }>,
  ): Exclude<Reply<never>, { kind: "applied" }> {
    if (result.kind === "unknown") return { kind: "indeterminate" };
    if (result.kind === "shed") return { kind: "overloaded", reason: "requests" };
    return result.kind === "unwritable" ? result : this.#deps.notLeadingNow();
  }

  recordReadsConfirmed(reads: readonly ReadReady[]): void {
    this.#reads.recordConfirmed(reads);
  }

  dropRead(readId: number): void {
    this.#reads.drop(readId, this.#deps.notLeadingNow());
  }

  completeReads(): void {
    this.#reads.completeReady(this.#state.revision, this.view);
  }

  /** Passed around as a function, so that a view is created only if a listener needs one. */
  readonly view = (): View => {
    return { state: this.#state, clusterTimeMs: this.#stamp(), revision: this.#state.revision };
  };

  // ---- disconnected clients -------------------------------------------------------------------------------

  /** Handles a request for this claim that was closed before its response was written. */
  abandon(claimId: string): void {
    const claim = this.#state.claims.get(claimId);
    if (claim === undefined) return;
    this.#attachments.recordDisconnected(claim);
    if (claim.state === "waiting" && this.#attachments.isAbandoned(claim)) this.#cancellations.add(claim);
    else this.#maybeCancelGrant(claim);
  }

  recordRequestEnded(claim: Claim): void {
    this.#attachments.recordRequestEnded(claim, this.#host.monotonicMs());
    this.#maybeCancelGrant(claim);
  }

  reserveGrants(fences: readonly number[]): ReturnType<HoldfastNode["reserveGrants"]> {
    // An entry of an earlier term that is not applied yet may cancel one of these grants.
    if (this.#state.revision < this.#raft.termStartIndex) return this.#deps.notLeadingNow();
    return this.#undelivered.reserve(fences);
  }

  undeliveredAmong(fences: readonly number[]): ReturnType<HoldfastNode["undeliveredAmong"]> {
    if (this.#state.revision < this.#raft.termStartIndex) return this.#deps.notLeadingNow();
    return this.#undelivered.among(fences);
  }

  /** A waiter can be granted before its cancellation is applied, so that grant is canceled in turn. */
  #recordGrants(changes: readonly ClaimChange[], revision: number): void {
    for (const change of changes) this.#undelivered.recordChange(change, revision);
    for (const { claim } of changes) {
      // Another process of the same named holder has left the queue in order to use this grant.
      const denial = claim.end?.denial;
      const shared = denial?.kind === "already-held" ? this.#state.claims.get(denial.claimId) : undefined;
      if (shared !== undefined) this.#undelivered.keep(shared);
    }
    for (const { claim } of changes) this.#maybeCancelGrant(claim);
  }

  #maybeCancelGrant(claim: Claim): void {
    if (claim.state === "held" && this.#attachments.isAbandoned(claim)) this.#undelivered.maybeCancel(claim);
  }

  /** Without a fencing token, the command cancels the claim only if it is still waiting. */
  #proposeCancel(claimId: string, fence: number | undefined, waiter: ProposalCallback): void {
    this.#queue.add({ kind: "cancel", claimId, fence }, waiter);
    this.#deps.requestTurn();
  }

  // ---- time and the leader's own proposals ----------------------------------------------------------------

  /**
   * Reads the cluster clock. Guarantees rule 2 requires that it be read on every tick, and synchronously with
   * each append.
   */
  #stamp(): number {
    return this.#clock.stamp({
      monotonicMs: this.#host.monotonicMs(),
      lastStampMs: this.#raft.lastTime(),
      // Stop the clock until this leader serves, and while the log is too full to accept any entry. Otherwise
      // sessions would expire because they cannot be renewed.
      mayRun: this.#raft.isQuorumFresh() && this.#deps.logFullness() !== "exhausted" && this.isServing,
    });
  }

  tick(): void {
    this.#queue.recordTick();
    this.#handOffs?.tick();
    if (this.#window.tick()) this.#queue.shed();
    if (this.#queue.size > 0) this.#deps.requestTurn();
    const now = this.#stamp();
    if (!this.isServing) return;
    this.#waits.tick(this.#state, now);
    const { settings } = this.#state;
    assert(settings !== undefined, "a serving leader has settings");
    const { disconnectGraceMs } = settings;
    for (const claim of this.#attachments.takeUnpolled(this.#host.monotonicMs(), disconnectGraceMs))
      this.#cancellations.add(claim);
    this.#maybeAdvanceTime(now);
    this.#maybeFreeLogSpace();
    this.#maybeRaiseVersion();
    this.#maybeRaiseFence();
    this.#maybeForgetClaims(now);
  }

  #maybeForgetClaims(now: number): void {
    if (this.#pendingForgets > 0 || now < this.#forgetCheckAt || this.#deps.logFullness() === "exhausted")
      return;
    const proposals = forgetProposals(
      this.#state,
      this.#options.limits.stateBytes,
      this.#updateFollowerBudget(),
    );
    if (proposals.length === 0) {
      this.#forgetCheckAt = now + forgetRecheckMs;
      return;
    }
    this.#pendingForgets = proposals.length;
    for (const proposal of proposals) this.#queue.add(proposal, () => void this.#pendingForgets--);
    this.#deps.requestTurn();
  }

  /**
   * Raises the cluster version to the newest one that every member supports. Members report their version in
   * the handshake. An upgrade completes only once every node is running the new release, because an offline
   * member could return with any build that the handshake admits.
   */
  #maybeRaiseVersion(): void {
    const { version } = this.#state;
    const { knownVersion } = this.#deps;
    if (version >= knownVersion || this.#isVersionProposed) return;
    const known = new Map(this.#host.peers().map((peer) => [peer.member, peer.knownVersion]));
    const { configuration } = this.#raft.status().configuration;
    const others = replicasWithout(configuration, this.#options.raft.self);
    const common = Math.min(knownVersion, ...others.map((member) => known.get(member) ?? floorVersion));
    if (common <= version) return;
    this.#isVersionProposed = true;
    this.#queue.add({ kind: "raise-version", version: common }, () => {
      this.#isVersionProposed = false;
    });
    this.#deps.requestTurn();
  }

  /**
   * Raises the fencing token counter once per term, ahead of every other command. A leader that cannot confirm the time
   * serves anyway, and raises the counter when it can.
   */
  #maybeRaiseFence(): void {
    if (this.#fenceFloor === "proposed" || !this.#isBootstrapped || oldRulesOf(this.#state).lacksRaiseFence)
      return;
    const wallMs = this.#agreedWallMs();
    const next = wallMs === undefined ? "deferred" : "proposed";
    if (next === this.#fenceFloor) return;
    const wasDeferred = this.#fenceFloor === "deferred";
    if (next === "deferred") this.#host.trace({ kind: "fence-floor-deferred" });
    else if (wasDeferred) this.#host.trace({ kind: "fence-floor-raised" });
    this.#fenceFloor = next;
    if (wallMs === undefined) return;
    const proposal = { kind: "raise-fence", fence: fenceFloorAt(wallMs) } as const;
    if (wasDeferred) this.#queue.add(proposal, () => undefined);
    else this.#queue.addFirst(proposal, () => undefined);
    this.#deps.requestTurn();
  }

  #agreedWallMs(): number | undefined {
    const { self } = this.#options.raft;
    return agreedWallMs(this.#raft.status().configuration.configuration, (voter) =>
      voter === self ? this.#host.wallMs() : this.#host.wallMsOf(voter),
    );
  }

  /**
   * Proposes an entry that only advances time if the log is full and the latest snapshot already covers every
   * entry. The new entry allows another snapshot to be taken, after which the log can be compacted.
   */
  #maybeFreeLogSpace(): void {
    if (this.#isTimeProposed || this.#deps.logFullness() === "no" || !this.#deps.isSnapshotCurrent()) return;
    this.#proposeTime();
  }

  /**
   * Proposes a time entry when a deadline is due. Also proposes one periodically, so that little cluster time
   * is lost in a leader change (rule 5). The interval starts short and doubles, so that even a short term
   * logs about half of its duration.
   */
  #maybeAdvanceTime(now: number): void {
    if (this.#isTimeProposed || this.#deps.logFullness() === "exhausted") return;
    const deadline = nextDeadline(this.#state);
    if (deadline === undefined) return;
    const loggedMs = Math.max(timeLogIntervalMsMin, this.#state.now - this.#startMs);
    const intervalMs = Math.min(loggedMs, timeLogIntervalMs(this.#state));
    if (now < deadline && now - this.#state.now < intervalMs) return;
    this.#proposeTime();
  }

  #proposeTime(): void {
    this.#isTimeProposed = true;
    this.#queue.add({ kind: "advance-time" }, () => {
      this.#isTimeProposed = false;
    });
  }

  /**
   * Bootstraps the cluster if it is not bootstrapped yet. The first leader proposes the settings (unless a
   * backup provided them) and the first fencing token (rule 8).
   */
  #maybeBootstrap(): void {
    const { clusterId, settings } = this.#options;
    const hasTermStarted = this.#state.revision >= this.#raft.termStartIndex;
    if (this.#isBootstrapped || this.#isBootstrapProposed || !hasTermStarted) return;
    this.#isBootstrapProposed = true;
    const firstFence = fenceFloorAt(this.#agreedWallMs() ?? this.#host.wallMs());
    this.#queue.addFirst({ kind: "found", clusterId, firstFence, settings }, () => undefined);
  }

  // ---- appending ------------------------------------------------------------------------------------------

  /**
   * Appends the proposals that arrived during the last write, all stamped with the current time. An earlier
   * timestamp would make leases shorter than their clients expect.
   */
  closeBatch(): void {
    this.#maybeBootstrap();
    if (this.#fenceFloor === "due") this.#maybeRaiseFence();
    const taken = this.#takeBatch();
    const wallMs = Math.floor(this.#host.wallMs());
    const batch: {
      readonly bytes: Uint8Array;
      readonly command: Command;
      readonly waiter: ProposalCallback;
    }[] = [];
    let size = 0;
    let tried = 0;
    for (const { proposal, waiter } of taken) {
      if (size >= batchBytesMax || (!this.#window.isOpen && proposal.kind !== "keep-alive")) break;
      tried++;
      const bytes = encodeStamped(proposal, wallMs);
      const command = bytes.length <= commandBytesMax ? tryDecode(bytes) : undefined;
      if (command === undefined) {
        waiter({ kind: "unwritable" });
        continue;
      }
      batch.push({ bytes, command, waiter });
      size += bytes.length;
      this.#window.recordAppended(bytes.length, proposal.kind === "keep-alive");
    }
    // Requeue the remaining proposals. They are picked up in the next turn, after this batch has been
    // written.
    this.#queue.putBack(taken.slice(tried));
    this.#window.recordHeld(!this.#window.isOpen && this.#queue.size > 0);
    if (batch.length === 0) return;
    const entries = batch.map(({ bytes }) => bytes);
    const result = this.#raft.propose(entries, this.#stamp());
    assert(result.kind === "accepted", "Raft accepts a batch that fits its capacity", { kind: result.kind });
    const { index, term } = result;
    for (const [i, { command, waiter }] of batch.entries())
      this.#pending.add({ index: index + i, term, command, waiter });
  }

  /**
   * Takes the next batch from the queue. The batch is empty during a leadership transfer and when too many
   * entries are uncommitted. Proposals that do not fit keep their position in the queue.
   */
  #takeBatch(): readonly QueuedProposal[] {
    const capacity = this.#raft.proposalCapacity();
    if (capacity === 0) return [];
    if (!this.#isBootstrapped) return this.#queue.takeOnly("found");
    if (this.#deps.logFullness() === "exhausted") return this.#queue.takeOnly("advance-time");
    return this.#queue.takeBatch(Math.min(capacity, batchMax), !this.#window.isOpen);
  }

  // ---- applying -------------------------------------------------------------------------------------------

  /** Returns the command of an entry that this leader proposed. */
  commandOf(index: LogIndex, term: number): Command | undefined {
    return this.#pending.commandOf(index, term);
  }

  /**
   * Must be called after each entry is applied. Responds to the request that proposed the entry, and notifies
   * listeners of the resulting claim changes.
   */
  recordApplied(
    { index, term }: { readonly index: LogIndex; readonly term: number },
    outcome: Outcome,
    changes: readonly ClaimChange[],
  ): void {
    this.#handOffs?.record(changes);
    this.#waits.recordChanges(this.#state, changes);
    if (index >= this.#raft.termStartIndex) this.#recordGrants(changes, index);
    if (this.#pending.commandOf(index, term) !== undefined) this.#window.recordApplied();
    this.#pending.settle(index, term, outcome);
    if (index === this.#raft.termStartIndex) this.#startAttachments();
    for (const change of changes) this.#attachments.handleChange(change, this.view);
    // Each entry handles a limited number of deadlines. If more expired deadlines remain, propose another
    // time entry immediately.
    if (this.isServing) this.#maybeAdvanceTime(this.#state.now);
    if (this.#fenceFloor === "due") this.#maybeRaiseFence();
    if (this.#queue.size > 0) this.#deps.requestTurn();
  }

  #startAttachments(): void {
    const waiting = [...this.#state.claims.busy()].filter(({ state }) => state === "waiting");
    this.#attachments.startTerm(waiting, this.#host.monotonicMs());
    this.#deps.requestTurn();
  }
}

/**
 * Decodes a command before it is proposed, and returns undefined if decoding fails. Once committed, an
 * undecodable entry would crash every member on every restart.
 */
function tryDecode(bytes: Uint8Array): Command | undefined {
  try {
    return decodeCommand(bytes);
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

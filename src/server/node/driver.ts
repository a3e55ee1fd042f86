/**
 * The driver for one member. It connects Raft and the lock machine, which are pure, to clients, the clock,
 * the network and the disk.
 *
 *      HTTP ── propose, read, watch ──▶ ┌────────────────────────────────┐ ──▶ storage   one fsync at a time
 *      clock ── tick ─────────────────▶ │ close batch → raft → execute   │ ──▶ transport messages
 *      network ── message, lost ──────▶ │ apply committed → respond      │ ──▶ replies   synchronous
 *      disk ── done ──────────────────▶ └────────────────────────────────┘ ──▶ trace     events
 *
 * Everything runs as callbacks on one event loop. Messages and ticks update Raft immediately. The next `turn`
 * passes the batched proposals to Raft and executes Raft's output. The driver makes no decisions about
 * consensus or locks. The simulator runs this same code.
 */

import { assert, present, unreachable } from "../../base/assert.ts";
import { memberName } from "../../base/identity.ts";
import { decodeCommand } from "../../core/codec/command.ts";
import type { PeerMessage, TallyMessage } from "../../core/codec/message.ts";
import type { KeepAliveItem } from "../../core/locks/commands.ts";
import { apply, hasBootstrapped, NewerVersionError, newestVersion } from "../../core/locks/machine.ts";
import type { KeepAliveOutcome, Outcome } from "../../core/locks/outcomes.ts";
import type { Claim, MachineState } from "../../core/locks/records.ts";
import { smallWeightMax, weightWithin } from "../../core/locks/snapshot/weight.ts";
import { createConfiguration, isReplica, noMembers, replicasWithout } from "../../core/raft/configuration.ts";
import { Raft } from "../../core/raft/raft.ts";
import type {
  AddressesByMember,
  ChangeResult,
  ConfigurationAt,
  Entry,
  LogBoundary,
  LogIndex,
  MemberId,
  Message,
  RaftOutput,
  WriteJob,
} from "../../core/raft/types.ts";
import type { FileChunk } from "../storage/contract.ts";
import { ApplyQueue } from "./apply-queue.ts";
import { Attachments } from "./attachments.ts";
import { Changes } from "./change-feed.ts";
import type {
  ClaimListener,
  HoldfastNode,
  MembershipRequest,
  MembershipResult,
  NodeStatus,
  NotLeading,
  Proposal,
  ReadReply,
  Reply,
  SessionListener,
  SnapshotReply,
  View,
} from "./contract.ts";
import { DivergenceCheck } from "./divergence-check.ts";
import { HealthMonitor } from "./health.ts";
import type { NodeDriver, NodeEvent, NodeHost, NodeOptions, RetainedOptions } from "./host.ts";
import { Lag } from "./lag.ts";
import { LeaderTerm, type LeaderTermDeps, type LogFullness } from "./leader-term.ts";
import { LogCache } from "./log-cache.ts";
import { phaseOf, planMembers, quorumSummaryOf } from "./membership-plan.ts";
import type { StartState } from "./snapshot-loader.ts";
import type { LoadedSnapshot } from "./snapshot-reader.ts";
import { Snapshots } from "./snapshots.ts";
import { fullnessOf } from "./state-budget.ts";
import { memberStatuses } from "./status.ts";

function configurationOf(initialMembers: readonly MemberId[]): ConfigurationAt {
  return {
    index: 0,
    configuration: initialMembers.length === 0 ? noMembers : createConfiguration(initialMembers),
  };
}

/** Returns the leader's commit index, if this message from the leader carries it. */
function commitIndexIn(message: Message): LogIndex | undefined {
  if (message.kind === "heartbeat") return message.uncappedCommit ?? message.leaderCommit;
  return message.kind === "append" ? message.leaderCommit : undefined;
}

export function createNode(options: NodeOptions): NodeDriver {
  return new Driver(options);
}

class Driver implements NodeDriver {
  readonly #options: RetainedOptions;
  readonly #host: NodeHost;
  readonly #raft: Raft;
  /** Replaced when a snapshot is installed. */
  #state: MachineState;
  /** Set while this node is the leader. */
  #leaderTerm: LeaderTerm | undefined;
  readonly #attachments = new Attachments((sessionId) => this.#waitingOf(sessionId));
  readonly #logCache: LogCache;
  readonly #snapshots: Snapshots;
  readonly #divergenceCheck: DivergenceCheck;
  readonly #knownVersion: number;
  readonly changes: Changes;

  readonly #toApply: ApplyQueue;
  /** A snapshot that has been fetched, verified and stored. Set while Raft decides whether to install it. */
  #fetched: LoadedSnapshot | undefined;
  #isTurnScheduled = false;
  #isStopped = false;
  #isRemoved = false;
  #isWriting = false;
  #isApplyDeferred = false;
  /** The time of the last contact with the leader or, on the leader, with a quorum. */
  #lastContactMs: number | undefined;
  readonly #lag = new Lag();
  readonly #health: HealthMonitor;
  /** The member that clients are redirected to after this node has been removed. */
  #successor: MemberId | undefined;

  constructor({ start, ...options }: NodeOptions) {
    this.#options = options;
    this.#host = options.host;
    this.#divergenceCheck = new DivergenceCheck(options.raft.self);
    this.#knownVersion = options.knownVersion ?? newestVersion;
    const { hardState, boundary, entries, headers } = options.storage.restored;
    const { state, snapshot, configuration = configurationOf(options.initialMembers) } = start;
    this.#state = state;
    this.changes = new Changes(state.revision);
    this.#raft = new Raft({
      config: options.raft,
      configuration,
      prng: options.prng,
      hardState,
      boundary,
      snapshot,
      entries,
      headers,
    });
    this.#logCache = new LogCache({
      raft: this.#raft,
      storage: options.storage,
      cacheBytes: options.limits.logCacheBytes,
      complete: (handler) => {
        if (!this.#isStopped) this.#host.guard(handler);
      },
      requestTurn: () => this.#requestTurn(),
      storageFailed: (error) => this.#storageFailed(error),
    });
    this.#health = new HealthMonitor({
      config: options.raft,
      raft: this.#raft,
      host: options.host,
      tickMs: options.tickMs,
      isBehind: () => this.#missing() > 0,
      isLogBlocked: () => this.#logFullness() === "exhausted" && !this.#snapshots.isCurrent,
      isServing: () => this.isServing,
      memoryFullness: () => fullnessOf(this.#state, options.limits),
      broadcast: (report) => this.#broadcast(report),
    });
    this.#toApply = new ApplyQueue({
      raft: this.#raft,
      logCache: this.#logCache,
      tickMs: options.tickMs,
      monotonicMs: () => this.#host.monotonicMs(),
      apply: (entry) => {
        this.#applyEntry(entry);
        return !this.#isStopped;
      },
      requestTurn: () => this.#requestTurn(),
    });
    this.changes.onAwaited = () => {
      if (this.#isApplyDeferred) this.#requestTurn();
    };
    this.#snapshots = this.#createSnapshots(start);
    this.#recordConfiguration();
  }

  #createSnapshots({ snapshot: newest, table }: StartState): Snapshots {
    const { clusterId, snapshotFiles, snapshotMaker, limits, raft, host } = this.#options;
    return new Snapshots(
      {
        scope: { clusterId, knownVersion: this.#knownVersion, table },
        files: snapshotFiles,
        maker: snapshotMaker,
        self: raft.self,
        everyBytes: Math.min(limits.snapshotEveryBytes, limits.logBytes / 4),
        startLogBytes: this.#options.storage.logBytes,
        interimBytes: limits.interimSnapshotBytes,
        partBytes: limits.snapshotPartBytes,
        retryTicks: raft.electionTicks,
        host: {
          monotonicMs: () => host.monotonicMs(),
          send: (to, message) => host.send(to, message),
          trace: (event) => this.#trace(event),
          configurationAt: (index) => this.#raft.configurationAt(index),
          boundaryAt: (index) => this.#raft.boundaryAt(index),
          entries: (from, to, bytesMax, take) => this.#logCache.entries(from, to, bytesMax, take),
          smallState: () => {
            const weight = weightWithin(this.#state, limits.smallStateWeight ?? smallWeightMax);
            return weight === undefined ? undefined : { state: this.#state, size: weight / smallWeightMax };
          },
          taken: (last, keepAfter) => {
            // Prevent a slow follower from filling the log. Once the log is half full, stop retaining entries
            // for a follower that is fetching an older snapshot. That follower restarts with the latest
            // snapshot.
            const mayPin = this.#options.storage.logBytes < limits.logBytes / 2;
            this.#raft.snapshotTaken(last, mayPin, keepAfter);
            this.#turn();
          },
          fetched: (loaded) => this.#handleFetched(loaded),
          guard: (input) => host.guard(input),
          storageFailed: (error) => this.#storageFailed(error),
        },
      },
      newest,
    );
  }

  // ---- inputs ---------------------------------------------------------------------------------------------

  tick(): void {
    this.applyDeferred();
    if (this.#isStopped) return;
    const hasOutput = this.#raft.tick();
    if (this.#raft.isQuorumFresh()) this.#recordContact(this.#state.revision);
    this.#snapshots.tick();
    this.#lag.advance(this.#options.tickMs, () => this.#raft.status().commitIndex);
    this.#health.tick();
    this.#leaderTerm?.tick();
    if (hasOutput) this.#turn();
  }

  message(from: MemberId, message: PeerMessage): void {
    if (this.#isStopped) return;
    if (message.kind === "snapshot-request") {
      this.#raft.snapshotRequested(from, message.index, message.offset);
      return this.#snapshots.handleRequest(from, message);
    }
    if (message.kind === "snapshot-part") return this.#snapshots.handlePart(message);
    // The server handles these itself.
    if (message.kind === "keys-request" || message.kind === "keys" || message.kind === "clock") return;
    if (message.kind === "tally") return this.#handleTally(from, message);
    if (message.kind === "health") return this.#health.handleReport(from, message);
    if (message.kind === "heartbeat-response" && message.term === this.#leaderTerm?.term)
      this.#leaderTerm.roundTrips.recordReply(from, message.echo, this.#host.monotonicMs());
    this.#raft.message(from, message);
    if (this.#raft.leader === from && message.term === this.#raft.currentTerm) {
      if (message.kind === "snapshot-offer") this.#lag.recordOffer(message.last.index);
      this.#recordContact(commitIndexIn(message));
    }
    this.#requestTurn();
  }

  /** Records contact with the leader or, on the leader, with a quorum, and the commit index that it proves. */
  #recordContact(commitIndex: LogIndex | undefined): void {
    const nowMs = this.#host.monotonicMs();
    this.#lastContactMs = nowMs;
    if (commitIndex === undefined) return;
    this.#lag.recordCommitted(commitIndex);
    if (this.#raft.isOfCurrentTerm(commitIndex)) this.#lag.recordComplete(nowMs, this.#state.revision);
  }

  leaderLost(member: MemberId): void {
    if (this.#isStopped) return;
    this.#raft.leaderLost(member);
    this.#requestTurn();
  }

  get isServing(): boolean {
    return this.#leaderTerm?.hasTakenOver ?? false;
  }

  afterTakeover(resume: () => void): void {
    this.#currentLeaderTerm()?.afterTakeover(resume);
  }

  propose(proposal: Proposal, callback: (reply: Reply<Outcome>) => void): void {
    const startMs = this.#host.monotonicMs();
    const reply = (result: Reply<Outcome>): void => {
      this.#host.timings?.recordProposal(result.kind, this.#host.monotonicMs() - startMs);
      callback(result);
    };
    const notLeading = this.notLeading();
    if (notLeading !== undefined) return reply(notLeading);
    this.#currentLeaderTerm()?.propose(proposal, reply);
  }

  keepAlive(item: KeepAliveItem, reply: (reply: Reply<KeepAliveOutcome>) => void): void {
    const notLeading = this.notLeading();
    if (notLeading !== undefined) return reply(notLeading);
    this.#currentLeaderTerm()?.keepAlive(item, reply);
  }

  read(callback: (reply: ReadReply) => void): void {
    const startMs = this.#host.monotonicMs();
    const reply = (result: ReadReply): void => {
      this.#host.timings?.recordRead(result.kind, this.#host.monotonicMs() - startMs);
      callback(result);
    };
    const notLeading = this.notLeading();
    if (notLeading !== undefined) return reply(notLeading);
    this.#currentLeaderTerm()?.read(reply);
  }

  watchClaim(claimId: string, listener: ClaimListener): () => void {
    return this.#attachments.watch(claimId, listener);
  }

  trackRequest(sessionId: string, claimId: string): () => void {
    const stop = this.#attachments.trackRequest(sessionId, claimId);
    return () => {
      stop();
      const claim = this.#state.claims.get(claimId);
      if (claim !== undefined) this.#leaderTerm?.recordRequestEnded(claim);
    };
  }

  watchSession(sessionId: string, listener: SessionListener): () => void {
    const stop = this.#attachments.watchSession(sessionId, listener);
    return () => stop(this.#host.monotonicMs());
  }

  *#waitingOf(sessionId: string): Generator<Claim, void, undefined> {
    const claims = this.#state.sessions.get(sessionId)?.claims.busy() ?? [];
    for (const claim of claims) if (claim.state === "waiting") yield claim;
  }

  reserveGrants(fences: readonly number[]): ReturnType<HoldfastNode["reserveGrants"]> {
    return this.#leaderTerm?.reserveGrants(fences) ?? this.#notLeadingNow();
  }

  undeliveredAmong(fences: readonly number[]): ReturnType<HoldfastNode["undeliveredAmong"]> {
    return this.#leaderTerm?.undeliveredAmong(fences) ?? this.#notLeadingNow();
  }

  recordResponded(claimId: string): void {
    const claim = this.#state.claims.get(claimId);
    if (claim !== undefined && this.#leaderTerm !== undefined) {
      this.#attachments.recordResponded(claim, this.#host.monotonicMs());
    }
  }

  abandon(claimId: string): void {
    this.#leaderTerm?.abandon(claimId);
  }

  transferLeadership(to: string | undefined): ReturnType<HoldfastNode["transferLeadership"]> {
    const { voters } = this.#raft.status().configuration.configuration;
    const target = to === undefined ? undefined : voters.find((voter) => memberName(voter) === to);
    if (to !== undefined && target === undefined)
      return { kind: "refused", reason: `no member is named ${to}` };
    const result = this.#raft.transferLeadership(target);
    this.#requestTurn();
    if (result.kind === "not-leader") return this.#notLeadingNow();
    return result.kind === "refused" ? result : { kind: "started", target: memberName(result.target) };
  }

  changeMembers(
    request: MembershipRequest,
    { expected, isDryRun = false }: Parameters<HoldfastNode["changeMembers"]>[1],
  ): MembershipResult {
    const notLeading = this.notLeading();
    if (notLeading !== undefined) return notLeading;
    const at = this.members();
    const { index } = at;
    if (expected !== undefined && expected !== index) return { kind: "refused", reason: "stale", names: [] };
    const planning = planMembers(request, { at, joiners: this.#host.joiners?.() ?? [] });
    if (planning.kind === "refused") return planning;
    if (planning.kind === "done") {
      const { before } = planning;
      return { kind: "done", index, before: quorumSummaryOf(before), after: quorumSummaryOf(before) };
    }
    const { before, wished, addresses } = planning.plan;
    const quorums = { before: quorumSummaryOf(before), after: quorumSummaryOf(wished) };
    if (isDryRun) {
      const reason = this.#raft.mayChangeMembers(wished, index, addresses);
      if (reason !== undefined) return { kind: "refused", reason, names: [] };
      return { kind: "dry-run", index, ...quorums };
    }
    const result = this.proposeVoters(wished, index, addresses);
    switch (result.kind) {
      case "accepted":
        return { kind: "started", index: result.index, ...quorums };
      case "refused":
        return { ...result, names: [] };
      case "not-leader":
        return this.#notLeadingNow();
      default:
        return unreachable(result);
    }
  }

  proposeVoters(
    target: readonly MemberId[],
    expected: LogIndex,
    addresses?: AddressesByMember,
  ): ChangeResult {
    const result = this.#raft.changeMembers(target, expected, addresses);
    this.#requestTurn();
    return result;
  }

  snapshot(reply: (reply: SnapshotReply) => void): void {
    const { revision } = this.#state;
    if (this.#isStopped) return reply({ kind: "failed", why: "this node is stopping" });
    // A joining member has no configuration yet, and a snapshot must contain one.
    if (revision === 0 || this.#raft.configurationAt(revision).configuration === noMembers)
      return reply({ kind: "failed", why: "this node has no state to snapshot yet" });
    this.#snapshots.makeNow(
      () => this.#raft.boundaryAt(revision),
      (result) => {
        if (result.kind === "failed") return reply(result);
        this.snapshotPart(result.index, 0, 1, (chunk) =>
          reply(
            chunk === undefined
              ? { kind: "failed", why: "the snapshot has already been replaced by a newer one" }
              : { kind: "made", index: result.index, bytes: chunk.total },
          ),
        );
      },
    );
  }

  snapshotPart(
    index: LogIndex,
    offset: number,
    bytesMax: number,
    reply: (chunk: FileChunk | undefined) => void,
  ): void {
    this.#snapshots.recordSent(index);
    this.#options.snapshotFiles.read(index, offset, bytesMax, (error, chunk) => {
      if (this.#isStopped) return reply(undefined);
      this.#host.guard(() => {
        if (error !== undefined) this.#storageFailed(error);
        reply(chunk);
      });
    });
  }

  get leader(): MemberId | undefined {
    return this.#raft.leader;
  }

  members(): ConfigurationAt {
    return this.#raft.status().configuration;
  }

  stop(): void {
    this.#isStopped = true;
    this.#snapshots.stop();
  }

  // ---- event loop turn ------------------------------------------------------------------------------------

  #requestTurn(): void {
    if (this.#isTurnScheduled || this.#isStopped) return;
    this.#isTurnScheduled = true;
    this.#host.defer(() => {
      this.#isTurnScheduled = false;
      this.#toApply.startSlice();
      this.#turn();
    });
  }

  #turn(): void {
    if (this.#isStopped) return;
    this.#isApplyDeferred = false;
    this.#recordRole();
    // Proposals that arrive during a disk write are batched into the next write.
    if (!this.#isWriting) this.#leaderTerm?.closeBatch();
    try {
      this.#executeOutput(this.#raft.takeOutput());
    } catch (error) {
      // The other members may have moved to a newer cluster version since removing this one. In that case,
      // ignore the version error and report the removal instead.
      if (!(error instanceof NewerVersionError && this.#raft.isRemoved)) throw error;
    }
    this.#recordRole();
    if (!this.#raft.isRemoved || this.#isStopped) return;
    const { leader } = this.#raft;
    const isKnown = leader !== undefined && leader !== this.#options.raft.self;
    this.#successor = isKnown ? leader : this.#anyConnectedMember();
    this.#isRemoved = true;
    this.stop();
    this.#host.removed();
  }

  /** Returns any connected member. */
  #anyConnectedMember(): MemberId | undefined {
    const { configuration } = this.members();
    const connectedPeers = this.#host.peers().filter(({ connected }) => connected);
    return connectedPeers.find(({ member }) => member !== undefined && isReplica(configuration, member))
      ?.member;
  }

  #trace(event: NodeEvent): void {
    this.#host.trace(event);
    this.#health.recordEvent(event);
  }

  #executeOutput(output: RaftOutput): void {
    for (const event of output.trace) this.#trace(event);
    for (const { to, message } of output.send) {
      if (message.kind === "heartbeat" && message.term === this.#leaderTerm?.term)
        this.#leaderTerm.roundTrips.recordSent(to, message.echo, this.#host.monotonicMs());
      this.#host.send(to, message);
    }
    if (output.write !== undefined) this.#write(output.write);
    for (const load of output.load) this.#logCache.load(load);
    if (output.probe !== undefined) this.#host.probe(output.probe);
    for (const readId of output.readsDropped) this.#leaderTerm?.dropRead(readId);
    if (output.fetch !== undefined) this.#snapshots.offer(output.fetch.from, output.fetch.last);
    if (output.install !== undefined) this.#install(output.install);
    this.#toApply.add(output.committed);
    this.#leaderTerm?.recordReadsConfirmed(output.reads);
    this.#isApplyDeferred = output.trace.length === 0 && this.#canDeferApply();
    if (!this.#isApplyDeferred) this.#applyBatch();
    if (this.#isStopped) return;
    // This must run after any snapshot has been installed, because until then the applied state is older than
    // the configurations known to Raft.
    if (output.trace.some(({ kind }) => kind === "configuration")) this.#recordConfiguration();
    this.#leaderTerm?.completeReads();
    this.#leaderTerm?.maybeFinishTakeover();
  }

  /** No response depends on a follower's applying, and a batch costs far less than single entries. */
  #canDeferApply(): boolean {
    const isAwaited = this.#raft.role !== "follower" || this.changes.isAwaited;
    return !isAwaited && this.#toApply.canWait(this.#state.revision, this.#options.limits.deferredEntries);
  }

  applyDeferred(): void {
    if (!this.#isApplyDeferred || this.#isStopped) return;
    this.#isApplyDeferred = false;
    this.#host.guard(() => this.#applyBatch());
  }

  /** Applies as many committed entries as fit in the current time slice. */
  #applyBatch(): void {
    this.#toApply.applyAfter(this.#state.revision);
    if (this.#isStopped) return;
    this.#lag.recordApplied(this.#state.revision);
    // A joining member has no configuration yet, and a snapshot must contain one.
    if (this.#raft.configurationAt(this.#state.revision).configuration === noMembers) return;
    const isLogFull = this.#logFullness() !== "no";
    this.#snapshots.maybeMake(() => this.#raft.boundaryAt(this.#state.revision), isLogFull);
  }

  #handleFetched(loaded: LoadedSnapshot): void {
    this.#fetched = loaded;
    this.#raft.snapshotFetched(loaded.last, loaded.configuration);
    this.#turn();
    this.#fetched = undefined;
  }

  /**
   * Replaces the state with a fetched snapshot, which also covers the committed entries that were not yet
   * applied.
   */
  #install(last: LogBoundary): void {
    assert(this.#leaderTerm === undefined, "a leader never installs a snapshot");
    const { state } = present(this.#fetched, "the snapshot to install");
    assert(
      state.revision === last.index && state.revision > this.#state.revision,
      "an installed snapshot advances the state",
    );
    this.#state = state;
    this.#toApply.clear();
    this.#snapshots.recordInstalled(last);
    this.#divergenceCheck.recordInstalled();
    this.changes.forgetAll(last.index);
    this.#recordConfiguration();
    this.#host.installed?.(last);
  }

  #recordConfiguration(): void {
    const newest = this.members();
    if (newest.configuration === noMembers) return;
    this.#leaderTerm?.roundTrips.keepOnly((member) => isReplica(newest.configuration, member));
    const applied = this.#raft.configurationAt(this.#state.revision);
    this.#host.reconfigured?.(applied.configuration === noMembers ? undefined : applied, newest);
  }

  #write(job: WriteJob): void {
    assert(!this.#isWriting, "one write at a time");
    this.#isWriting = true;
    this.#health.disk.recordWriteStarted();
    const { hardState, truncateFrom, entries, snapshot } = job;
    this.#options.storage.write({ hardState, truncateFrom, entries, snapshot }, (error) => {
      if (this.#isStopped) return;
      if (error === undefined) this.#host.guard(() => this.#finishWrite(job));
      else this.#storageFailed(error);
    });
  }

  #storageFailed(error: Error): void {
    if (this.#isStopped) return;
    this.stop();
    this.#host.storageFailed(error);
  }

  #finishWrite(job: WriteJob): void {
    this.#isWriting = false;
    this.#health.disk.recordWriteDone();
    for (const { to, message } of job.thenSend) this.#host.send(to, message);
    this.#raft.writeDone(job.jobId);
    if (job.snapshot !== undefined) this.#snapshots.recordBoundary(job.snapshot.boundary.index);
    this.#turn();
  }

  // ---- leadership -----------------------------------------------------------------------------------------

  /** Starts or ends the leader term to match the current Raft role. Any input can change the role. */
  #recordRole(): void {
    const { role, currentTerm } = this.#raft;
    const term = role === "leader" ? currentTerm : undefined;
    if (term === this.#leaderTerm?.term || this.#isStopped) return;
    const ended = this.#leaderTerm;
    this.#leaderTerm = undefined;
    ended?.end(this.staleView());
    // Use `??=`, because a callback run by `end` may have retried a proposal and thereby already created the
    // new leader term.
    if (term !== undefined) this.#leaderTerm ??= this.#createLeaderTerm(term);
  }

  #createLeaderTerm(term: number): LeaderTerm {
    const deps: LeaderTermDeps = {
      options: this.#options,
      raft: this.#raft,
      state: () => this.#state,
      attachments: this.#attachments,
      knownVersion: this.#knownVersion,
      logFullness: () => this.#logFullness(),
      isFollowerFull: () => this.#health.isFollowerFull(),
      isSnapshotCurrent: () => this.#snapshots.isCurrent,
      requestTurn: () => this.#requestTurn(),
      notLeadingNow: () => this.#notLeadingNow(),
    };
    return new LeaderTerm(deps, term);
  }

  /**
   * Returns the current leader term, which may have begun since the last turn. Returns undefined after
   * `stop`, because a stopped node no longer responds to requests.
   */
  #currentLeaderTerm(): LeaderTerm | undefined {
    this.#recordRole();
    return this.#isStopped ? undefined : this.#leaderTerm;
  }

  notLeading(): NotLeading | undefined {
    if (this.#raft.role === "leader") return undefined;
    const leader = this.#isRemoved ? this.#successor : this.#raft.leader;
    return { kind: "not-leader", leader: leader === undefined ? undefined : memberName(leader) };
  }

  /** Returns the `not-leader` result for requests that fail because the leader term ended. */
  #notLeadingNow(): NotLeading {
    return this.notLeading() ?? { kind: "not-leader", leader: undefined };
  }

  #logFullness(): LogFullness {
    const { logBytes } = this.#options.limits;
    const usedBytes = this.#options.storage.logBytes;
    return usedBytes < logBytes ? "no" : usedBytes < logBytes * 1.1 ? "full" : "exhausted";
  }

  // ---- applying and responding ----------------------------------------------------------------------------

  #applyEntry(entry: Entry): void {
    const { index, term, time } = entry;
    const command =
      entry.kind === "command"
        ? (this.#leaderTerm?.commandOf(index, term) ?? decodeCommand(entry.data))
        : undefined;
    const { version } = this.#state;
    const isConfiguration = entry.kind === "configuration";
    const applied = { index, time, command, isConfiguration };
    const { outcome, changes } = apply(this.#state, applied, this.#knownVersion);
    if (this.#state.version > version)
      this.#host.trace({ kind: "version", version: this.#state.version, index });
    const tally = this.#divergenceCheck.recordApplied(entry.index, outcome, changes, this.#state);
    if (tally !== undefined) this.#broadcastTally(tally);
    // Do not report this result to any client. The node stopped because a quorum computed a different one.
    if (this.#isStopped) return;
    this.#snapshots.recordApplied(entry);
    this.#logCache.recordApplied(entry);
    if (entry.kind === "configuration") this.#recordConfiguration();
    this.#host.applied?.(entry, outcome, changes, this.#state);
    this.changes.note(index, this.#state.wallMs, changes);
    this.#leaderTerm?.recordApplied(entry, outcome, changes);
  }

  /**
   * Sends the tally to all members, not only the leader, because the leader's own state may be the faulty
   * one.
   */
  #broadcastTally(tally: TallyMessage): void {
    const { configuration } = this.members();
    this.#divergenceCheck.keepOnly((member) => isReplica(configuration, member));
    this.#broadcast(tally);
    this.#compare(tally.index);
  }

  #broadcast(message: PeerMessage): void {
    for (const member of replicasWithout(this.members().configuration, this.#options.raft.self))
      this.#host.send(member, message);
  }

  #handleTally(from: MemberId, tally: TallyMessage): void {
    if (!isReplica(this.members().configuration, from)) return;
    this.#divergenceCheck.recordReported(from, tally);
    this.#compare(tally.index);
  }

  #compare(index: LogIndex): void {
    const disagreement = this.#divergenceCheck.compare(index, this.members().configuration);
    if (disagreement === undefined) return;
    this.#host.trace(disagreement);
    if (!disagreement.hasDiverged) return;
    this.stop();
    this.#host.diverged(index);
  }

  staleView(): View {
    return { state: this.#state, clusterTimeMs: this.#state.now, revision: this.#state.revision };
  }

  leaderView(): View | undefined {
    return this.isServing ? this.#leaderTerm?.view() : undefined;
  }

  // ---- status ---------------------------------------------------------------------------------------------

  get term(): number {
    return this.#raft.currentTerm;
  }

  get clusterId(): string {
    return this.#options.clusterId;
  }

  get configurationIndex(): number {
    return this.#raft.status().configuration.index;
  }

  get isLeaderShortOfCpu(): boolean {
    const { leader } = this.#raft;
    return leader !== undefined && this.#health.reportedBy(leader).includes("cpu-short");
  }

  get hasApplyBacklog(): boolean {
    return this.isServing && this.#toApply.hasCommitted;
  }

  #missing(): number {
    return this.#lag.missing(this.#state.revision, this.#raft.status().commitIndex, this.#host.peers());
  }

  status(): NodeStatus {
    const raft = this.#raft.status();
    const { role, currentTerm, leader, commitIndex, lastIndex } = raft;
    const isLeader = role === "leader";
    const nowMs = this.#host.monotonicMs();
    const isFresh = this.#raft.isQuorumFresh();
    const quietMs = isFresh ? 0 : this.#lastContactMs === undefined ? undefined : nowMs - this.#lastContactMs;
    const missing = this.#missing();
    const problems = this.#health.problems();
    const { self } = this.#options.raft;
    return {
      ...(this.#isRemoved ? { isRemoved: true } : undefined),
      name: this.#options.name,
      leader: leader === undefined ? undefined : memberName(leader),
      role: isLeader ? "leader" : role === "follower" ? "follower" : "candidate",
      term: currentTerm,
      clusterId: this.#options.clusterId,
      commitIndex,
      appliedIndex: this.#state.revision,
      lastIndex,
      missing,
      problems,
      fetching: this.#snapshots.fetching,
      logBytes: this.#options.storage.logBytes,
      isBootstrapped: hasBootstrapped(this.#state, this.#options.clusterId),
      isServing: this.isServing,
      quietMs,
      stalenessMs: isFresh && this.isServing ? 0 : this.#lag.stalenessMs(nowMs),
      members: memberStatuses({
        self,
        problemsOf: (member) => (member === self ? problems : this.#health.reportedBy(member)),
        lapsesOf: (member) => this.#health.lapses.countOf(member),
        raft,
        followers: this.#raft.followers(),
        peers: this.#host.peers(),
        roundTrips: this.#leaderTerm?.roundTrips,
        tickMs: this.#options.tickMs,
      }),
      configuration: {
        index: raft.configuration.index,
        phase: phaseOf(raft.configuration),
        isCommitted: raft.configuration.index <= commitIndex,
        quorum: quorumSummaryOf(raft.configuration.configuration.voters).quorum,
      },
      joiners: this.#host.joiners?.() ?? [],
    };
  }
}

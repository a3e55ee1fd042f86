/**
 * Tracks this node's own problems and those that the other members report, and ranks the members by them for
 * Raft. A member with a problem reports it once per election timeout, so a healthy cluster sends nothing, and a
 * member that reports nothing counts as fit.
 */
import { isMemberProblem, type MemberProblem, rankFor } from "../../base/member-problems.ts";
import type { HealthReport } from "../../core/codec/message.ts";
import { isQuorum, isVoter, votersOf } from "../../core/raft/configuration.ts";
import type { RaftConfig } from "../../core/raft/options.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Configuration, MemberId } from "../../core/raft/types.ts";
import { ContactLapses } from "./contact-lapses.ts";
import { DiskMonitor } from "./disk-monitor.ts";
import type { NodeEvent, NodeHost } from "./host.ts";

export interface HealthDeps {
  readonly config: RaftConfig;
  readonly raft: Raft;
  readonly host: NodeHost;
  readonly tickMs: number;
  readonly isBehind: () => boolean;
  /** True while this node, as the leader, could append nothing until a snapshot completes. */
  readonly isLogBlocked: () => boolean;
  readonly isServing: () => boolean;
  /** The used fraction of the memory budget. */
  readonly memoryFullness: () => number;
  readonly broadcast: (report: HealthReport) => void;
}

/** A report expires after this many election timeouts. */
const reportTimeoutsMax = 4;
/** A connection problem counts once this many consecutive checks have found it, because connecting takes time. */
const failedChecksMin = 3;
/** One failed snapshot may be an accident, and the next attempt may be days away. */
const failedSnapshotsMin = 2;
/**
 * A blocked log counts after this many election timeouts. A leader writes no entries meanwhile, so the disk monitor
 * would not notice a slow or hung disk.
 */
const blockedTimeoutsMin = 3;
/** The fullness at which each problem begins. An access token can be rejected from 90% on. */
const memoryLevels = [
  { problem: "memory-full", fullness: 0.99 },
  { problem: "memory-low", fullness: 0.85 },
] as const;
/** A memory problem ends this far below its level, so that a state that hovers there does not move leadership. */
const memoryHysteresis = 0.05;

export class HealthMonitor {
  readonly disk: DiskMonitor;
  readonly lapses: ContactLapses;
  readonly #deps: HealthDeps;
  #ticks = 0;
  #isolatedChecks = 0;
  #undialableChecks = 0;
  #failedSnapshots = 0;
  #blockedTicks = 0;
  /** This node's problems as of its last report. */
  #reported: readonly MemberProblem[] = [];
  readonly #reports = new Map<
    MemberId,
    { readonly problems: readonly MemberProblem[]; readonly atTick: number }
  >();

  constructor(deps: HealthDeps) {
    this.#deps = deps;
    this.disk = new DiskMonitor(deps.config.electionTicks);
    this.lapses = new ContactLapses(deps.tickMs, deps.config.electionTicks);
  }

  /** Returns this node's current problems. */
  problems(): readonly MemberProblem[] {
    const { config, host, isBehind } = this.#deps;
    const problems: MemberProblem[] = this.disk.problem === undefined ? [] : [this.disk.problem];
    if (isBehind()) problems.push("behind");
    if (this.#isolatedChecks >= failedChecksMin) problems.push("isolated");
    if (this.#undialableChecks >= failedChecksMin) problems.push("undialable");
    if (this.#blockedTicks >= blockedTimeoutsMin * config.electionTicks) problems.push("log-full");
    if (this.#failedSnapshots >= failedSnapshotsMin) problems.push("snapshots-failing");
    return [...problems, ...this.#memoryProblems(), ...(host.problems?.() ?? [])];
  }

  #memoryProblems(): readonly MemberProblem[] {
    const current = this.#deps.memoryFullness();
    const level = memoryLevels.find(
      ({ problem, fullness }) =>
        current >= fullness - (this.#reported.includes(problem) ? memoryHysteresis : 0),
    );
    return level === undefined ? [] : [level.problem];
  }

  reportedBy(member: MemberId): readonly MemberProblem[] {
    return member === this.#deps.config.self ? this.#reported : (this.#reports.get(member)?.problems ?? []);
  }

  handleReport(from: MemberId, { problems }: HealthReport): void {
    this.#reports.set(from, { problems: problems.filter(isMemberProblem), atTick: this.#ticks });
    this.#updateRaft();
  }

  /** Observes an event of Raft or of the snapshots, after it was traced. */
  recordEvent({ kind }: NodeEvent): void {
    if (kind === "snapshot-dropped") this.#failedSnapshots++;
    if (kind === "snapshot-made" || kind === "install") this.#failedSnapshots = 0;
    if (kind === "leader-unfit" && this.disk.problem !== undefined)
      this.#deps.host.trace({ kind: "leader-slow", ticks: this.disk.slowTicks });
  }

  tick(): void {
    const { config, raft, host, isLogBlocked } = this.#deps;
    this.disk.tick();
    this.#blockedTicks = isLogBlocked() ? this.#blockedTicks + 1 : 0;
    if (this.#ticks % config.heartbeatTicks === 0)
      this.lapses.check(this.#ticks, host.peers(), raft.followers());
    if (++this.#ticks % config.electionTicks === 0) {
      for (const [member, { atTick }] of this.#reports)
        if (this.#ticks - atTick > reportTimeoutsMax * config.electionTicks) this.#reports.delete(member);
      this.#checkConnections();
      this.#report();
    } else if (this.#memoryProblems().includes("memory-full") !== this.#isFull(config.self)) {
      // A leak could overfill this member before its next regular report.
      this.#report();
    }
  }

  /** A leader that is full itself needs no follower's limit, because its own budget applies. */
  isFollowerFull(): boolean {
    if (this.#reports.size === 0 || this.#isFull(this.#deps.config.self)) return false;
    return votersOf(this.#configuration).some((voter) => this.#isFull(voter));
  }

  #isFull(member: MemberId): boolean {
    return this.reportedBy(member).includes("memory-full");
  }

  get #configuration(): Configuration {
    return this.#deps.raft.status().configuration.configuration;
  }

  #isConnected(voter: MemberId): boolean {
    const { config, host } = this.#deps;
    return (
      voter === config.self || host.peers().some(({ member, connected }) => connected && member === voter)
    );
  }

  #report(): void {
    const { broadcast } = this.#deps;
    const problems = this.problems();
    if (problems.length > 0 || this.#reported.length > 0) broadcast({ kind: "health", problems });
    this.#reported = problems;
    this.#updateRaft();
  }

  /** Without any connection, a node cannot tell whether the fault is its own, and has no peer to report to. */
  #checkConnections(): void {
    const { config, host } = this.#deps;
    const configuration = this.#configuration;
    const peers = host.peers().filter(({ connected }) => connected);
    const isIsolated =
      peers.length > 0 &&
      isVoter(configuration, config.self) &&
      !isQuorum(configuration, (voter) => this.#isConnected(voter));
    const isUndialable = peers.length > 0 && peers.every(({ isOutboundOnly }) => isOutboundOnly);
    this.#isolatedChecks = isIsolated ? this.#isolatedChecks + 1 : 0;
    this.#undialableChecks = isUndialable ? this.#undialableChecks + 1 : 0;
  }

  #updateRaft(): void {
    const { config, raft, isServing } = this.#deps;
    const hasCommonTime = (voter: MemberId): boolean =>
      this.#isConnected(voter) && !this.reportedBy(voter).includes("clock-offset");
    const isComparable = (code: MemberProblem): boolean =>
      code !== "clock-offset" || isQuorum(this.#configuration, hasCommonTime);
    const rankOf = (problems: readonly MemberProblem[]): number => rankFor(problems.filter(isComparable));
    const ranks = new Map(Array.from(this.#reports, ([member, { problems }]) => [member, rankOf(problems)]));
    // A serving leader falls behind only under load, which would follow leadership to the next member.
    const own = this.#reported.filter((problem) => problem !== "behind" || !isServing());
    raft.setRanks(ranks.set(config.self, rankOf(own)));
    const members = [...this.#reports.keys()];
    raft.setOverloaded(new Set(members.filter((member) => this.reportedBy(member).includes("cpu-short"))));
  }
}

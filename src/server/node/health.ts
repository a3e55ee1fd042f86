/**
 * Tracks this node's own problems, and those that the other members report. A member with a problem reports
 * it periodically, so a healthy cluster sends nothing. Time is counted in ticks, so a pause of the whole
 * process is not blamed on the disk. This module never affects consensus.
 */
import { isMemberProblem, type MemberProblem } from "../../base/member-problems.ts";
import type { HealthReport } from "../../core/codec/message.ts";
import type { MemberId } from "../../core/raft/types.ts";

/** A write that takes at least this many ticks is slow. */
const slowWriteTicks = 4;
/** A disk is stalled after one write, and slow after consecutive slow writes, of this many election timeouts. */
const diskTimeoutsMax = 3;
/** A disk that has not been written to for this many election timeouts is no longer reported as slow. */
const idleTimeoutsMax = 80;
/** A report expires after this many election timeouts. Reports are sent once per election timeout. */
const reportTimeoutsMax = 4;

export class Health {
  readonly #electionTicks: number;
  #ticks = 0;
  /** The tick at which the in-flight write started. */
  #writingSinceTick: number | undefined;
  /** The total duration of the latest consecutive slow writes, and the tick at which the last one ended. */
  #slow = { ticks: 0, untilTick: 0 };
  #hasReported = false;
  readonly #reports = new Map<
    MemberId,
    { readonly problems: readonly MemberProblem[]; readonly atTick: number }
  >();

  constructor(electionTicks: number) {
    this.#electionTicks = electionTicks;
  }

  /** Advances time by one tick. Returns the report to send to the other members, if one is due. */
  tick(ownProblems: () => readonly MemberProblem[]): HealthReport | undefined {
    if (++this.#ticks % this.#electionTicks !== 0) return undefined;
    for (const [member, { atTick }] of this.#reports)
      if (this.#ticks - atTick > reportTimeoutsMax * this.#electionTicks) this.#reports.delete(member);
    const problems = ownProblems();
    const isDue = problems.length > 0 || this.#hasReported;
    this.#hasReported = problems.length > 0;
    return isDue ? { kind: "health", problems } : undefined;
  }

  recordWriteStarted(): void {
    this.#writingSinceTick = this.#ticks;
  }

  recordWriteDone(): void {
    const ticks = this.#ticks - (this.#writingSinceTick ?? this.#ticks);
    this.#writingSinceTick = undefined;
    this.#slow = { ticks: ticks < slowWriteTicks ? 0 : this.#slow.ticks + ticks, untilTick: this.#ticks };
  }

  get diskProblem(): "disk-stalled" | "disk-slow" | undefined {
    const ticksMax = diskTimeoutsMax * this.#electionTicks;
    if (this.#ticks - (this.#writingSinceTick ?? this.#ticks) > ticksMax) return "disk-stalled";
    const isRecent = this.#ticks - this.#slow.untilTick <= idleTimeoutsMax * this.#electionTicks;
    return this.#slow.ticks >= ticksMax && isRecent ? "disk-slow" : undefined;
  }

  handleReport(from: MemberId, { problems }: HealthReport): void {
    this.#reports.set(from, { problems: problems.filter(isMemberProblem), atTick: this.#ticks });
  }

  reportedBy(member: MemberId): readonly MemberProblem[] {
    return this.#reports.get(member)?.problems ?? [];
  }
}

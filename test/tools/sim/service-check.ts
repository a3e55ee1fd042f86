/**
 * Checks a client's view of a cluster with one degraded member. The client sends writes over the simulated network
 * and follows redirects. Once the cluster has had time to react:
 * - `fit-leader`: the degraded member does not lead.
 * - `quorum-serves`: every write completes at the usual speed, unless the leader's log fills during its own snapshot.
 * - `leader-stays`: there is no further election.
 */
import { catchUpMsMax, progressOf } from "./catch-up.ts";
import { burstDelayMsMax } from "./cpu.ts";
import type { FaultWorld } from "./faults.ts";
import type { GrayFailures } from "./gray-failures.ts";
import type { SimMember } from "./member.ts";
import type { Plan } from "./plan.ts";
import { Violation } from "./recorder.ts";

export const serviceClientName = "probe";

/** How long a snapshot excuses a full log. Some plans limit the log to a few dozen entries. */
const snapshotMsMax = 1_000;

/** The inputs on a redirected write's path, if it has to wait for another write: messages, turns and disk completions. */
const inputsPerWrite = 12;

interface Recovery {
  readonly curedMs: number;
  readonly progress: string;
  readonly progressMs: number;
}

export class ServiceCheck {
  readonly #world: FaultWorld;
  readonly #plan: Plan;
  readonly #grayFailures: GrayFailures;
  readonly #reactionMs: number;
  /** The degraded member, and those that have not caught up since their gray failure. */
  readonly #unfit = new Map<SimMember, Recovery>();
  #noFitQuorumAtMs = 0;
  #settledElections: number | undefined;
  #writes = 0;

  constructor(world: FaultWorld, plan: Plan, grayFailures: GrayFailures) {
    this.#world = world;
    this.#plan = plan;
    this.#grayFailures = grayFailures;
    // In election timeouts: four to notice, one to report, two to wait for shared causes, two to elect.
    this.#reactionMs = 9 * plan.tickMs * plan.electionTicks + 1_000;
  }

  /** Call periodically. */
  check(): void {
    const { members, scheduler, recorder } = this.#world;
    const { active, victim, sinceMs } = this.#grayFailures;
    this.#updateUnfit();
    if (this.#unfit.size >= members.length / 2) this.#noFitQuorumAtMs = scheduler.now;
    if (victim === undefined || active === "short-terms") return;
    const isDue = scheduler.now - sinceMs > this.#reactionMs;
    if (isDue && this.#unfit.size < members.length && victim === this.#world.leader())
      throw new Violation(
        "fit-leader",
        `${victim.name} still leads after ${this.#reactionMs} ms with ${active}`,
      );
    const isSettled = isDue && scheduler.now - this.#noFitQuorumAtMs > this.#reactionMs;
    const elections = recorder.counts["leader elected"];
    if (isSettled && elections !== (this.#settledElections ?? elections))
      throw new Violation("leader-stays", `a fit leader was replaced beside a member with ${active}`);
    this.#settledElections = isSettled ? elections : undefined;

    const fit = members.filter((member) => !this.#unfit.has(member));
    let result = "no response";
    this.#write(fit[this.#writes++ % fit.length], 1, (kind) => {
      result = kind;
    });
    if (!isSettled) return;
    // A slow disk takes at least eight ticks.
    scheduler.after(4 * this.#plan.tickMs + inputsPerWrite * burstDelayMsMax(this.#plan.cpu), () => {
      if (result === "applied") return recorder.count("fast write beside a degraded member");
      if (result === "awaits snapshot") return;
      if (this.#grayFailures.sinceMs === sinceMs && this.#grayFailures.active !== undefined)
        throw new Violation("quorum-serves", `a write got ${result} beside a member with ${active}`);
    });
  }

  /** A cured member counts as fit once it has all committed entries, stops progressing, or is out of time. */
  #updateUnfit(): void {
    const { now } = this.#world.scheduler;
    const committed = this.#world.leader()?.driver?.status().commitIndex ?? Infinity;
    for (const [member, recovery] of this.#unfit) {
      const progress = progressOf(member);
      const progressMs = progress === recovery.progress ? recovery.progressMs : now;
      const isOverdue = now - progressMs > this.#reactionMs || now - recovery.curedMs > catchUpMsMax;
      if (isOverdue || (member.driver?.status().lastIndex ?? 0) >= committed) this.#unfit.delete(member);
      else this.#unfit.set(member, { ...recovery, progress, progressMs });
    }
    const { victim } = this.#grayFailures;
    if (victim !== undefined) this.#unfit.set(victim, { curedMs: now, progress: "", progressMs: now });
  }

  #write(member: SimMember | undefined, redirectsLeft: number, done: (result: string) => void): void {
    const { members, network, scheduler } = this.#world;
    if (member === undefined) return done("no leader");
    network.carry(serviceClientName, member.name, () =>
      member.receive((driver) =>
        driver.propose({ kind: "advance-time" }, (reply) => {
          const isLogFull = reply.kind === "overloaded" && reply.reason === "log-full";
          const snapshotMs = scheduler.now - (member.snapshotSinceMs ?? -Infinity);
          network.carry(member.name, serviceClientName, () => {
            if (isLogFull && snapshotMs < snapshotMsMax) return done("awaits snapshot");
            if (reply.kind !== "not-leader" || redirectsLeft === 0) return done(reply.kind);
            const leader = members.find(({ name }) => name === reply.leader);
            this.#write(leader, redirectsLeft - 1, done);
          });
        }),
      ),
    );
  }
}

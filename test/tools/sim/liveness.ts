/**
 * Liveness checks that apply while faults are active:
 * - `ready-is-current`: a member that stays ready has applied what was committed a while ago.
 * - `service-check.ts`: beside one degraded member, clients are soon served at the usual speed.
 * - `dead-session-expires`: a session that is never renewed expires, however often the leader changes.
 *
 * The last two need a healthy quorum, so they run only if a gray failure is the plan's only fault.
 */
import type { Proposal } from "../../../src/server/node/contract.ts";
import type { FaultWorld } from "./faults.ts";
import type { GrayFailures } from "./gray-failures.ts";
import type { SimMember } from "./member.ts";
import { isCalm, isOtherwiseCalm, type Plan } from "./plan.ts";
import { Violation } from "./recorder.ts";
import { ServiceCheck } from "./service-check.ts";

const everyMs = 250;
const deadSessionId = "a-session-that-is-never-renewed";

interface Sample {
  readonly atMs: number;
  readonly term: number;
  readonly revision: number;
}

export class LivenessCheck {
  readonly #world: FaultWorld;
  readonly #plan: Plan;
  readonly #service: ServiceCheck;
  readonly #electionMs: number;
  /** What the serving leaders had applied, oldest first. */
  readonly #samples: Sample[] = [];
  readonly #readySince = new Map<SimMember, { readonly atMs: number; readonly key: string }>();
  #deadSinceMs: number | undefined;

  constructor(world: FaultWorld, plan: Plan, grayFailures: GrayFailures) {
    this.#world = world;
    this.#plan = plan;
    this.#service = new ServiceCheck(world, plan, grayFailures);
    this.#electionMs = plan.tickMs * plan.electionTicks;
  }

  start(): void {
    const hasHealthyQuorum = isOtherwiseCalm(this.#plan) && !isCalm(this.#plan);
    const check = (): void => {
      this.#checkReadyIsCurrent();
      if (hasHealthyQuorum) {
        this.#service.check();
        this.#checkDeadSession();
      }
      this.#world.scheduler.after(everyMs, check);
    };
    check();
  }

  #checkReadyIsCurrent(): void {
    const { members, scheduler, recorder } = this.#world;
    // Entries are overdue after two seconds, and a leader without a quorum is gone after four timeouts.
    const cutoffMs = scheduler.now - (3_500 + 4 * this.#electionMs);
    while ((this.#samples[0]?.atMs ?? Infinity) < cutoffMs - everyMs) this.#samples.shift();
    for (const member of members) {
      const { driver } = member;
      if (driver === undefined || member.isPaused || !member.isReady) {
        this.#readySince.delete(member);
        continue;
      }
      const { term } = driver;
      const { revision } = driver.staleView();
      if (driver.isServing) this.#samples.push({ atMs: scheduler.now, term, revision });
      const key = `${member.boot} ${term}`;
      const before = this.#readySince.get(member);
      const since = before?.key === key ? before : { atMs: scheduler.now, key };
      this.#readySince.set(member, since);
      if (since.atMs > cutoffMs) continue;
      recorder.count("ready member checked");
      const missed = this.#samples.find(
        (one) => one.atMs <= cutoffMs && one.term >= term && one.revision > revision,
      );
      if (missed === undefined) continue;
      throw new Violation(
        "ready-is-current",
        `${member.name} is ready at revision ${revision}, but the leader was at ${missed.revision} ${Math.round(scheduler.now - missed.atMs)} ms ago`,
      );
    }
  }

  #checkDeadSession(): void {
    const { scheduler, recorder } = this.#world;
    const { ttlMs, calmMs } = this.#plan;
    const state = this.#world.leader()?.driver?.staleView().state;
    if (state === undefined || scheduler.now < calmMs) return;
    if (this.#deadSinceMs === undefined) {
      const session = { sessionId: deadSessionId, sessionRef: "dead".padEnd(16, "0"), ttlMs, lockDelayMs: 0 };
      return this.#propose({ kind: "open-session", ...session, label: "", metadata: [] }, () => {
        this.#deadSinceMs ??= scheduler.now;
      });
    }
    if (!state.sessions.has(deadSessionId)) return;
    recorder.count("dead session checked");
    // The TTL and the grace budget, at half speed, plus the time without a leader (Guarantees rules 5 and 6).
    if (scheduler.now - this.#deadSinceMs > 6 * ttlMs)
      throw new Violation(
        "dead-session-expires",
        `a session with a TTL of ${ttlMs} ms is alive after six TTLs`,
      );
  }

  #propose(proposal: Proposal, applied: () => void): void {
    this.#world
      .leader()
      ?.receive((driver) => driver.propose(proposal, ({ kind }) => kind === "applied" && applied()));
  }
}

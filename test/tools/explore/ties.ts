/**
 * Checks the tie-break (`src/core/raft/election.ts`) from a given state. The leader restarts, and then the election
 * timers of two members fire together, every time. `recovery.ts` cannot test this, because its randomized timeouts
 * soon separate the campaigns.
 */
import { present } from "../../../src/base/assert.ts";
import { isVoter } from "../../../src/core/raft/configuration.ts";
import type { MemberId, Message } from "../../../src/core/raft/types.ts";
import type { Cluster, Row } from "./cluster.ts";
import { copy, type Member, raftOf } from "./core.ts";
import type { EventName, Post } from "./inputs.ts";
import { processOutput } from "./member.ts";

/** Returns how the tie-break fails, or undefined if it works for every pair of members. */
export function whyTieNotBroken(cluster: Cluster, row: Row): string | undefined {
  const start = new Trial(
    cluster,
    cluster.membersIn(row).filter(({ isGone }) => !isGone),
    [],
  );
  start.loseLeader();
  const ids = start.members.map(({ id }) => id);
  for (const id of ids)
    for (const rival of ids.filter((other) => other !== id))
      for (const cuts of partitionsOf(rival, ids)) {
        const why = whyNotBetween(id, rival, () => new Trial(cluster, start.members, cuts));
        if (why !== undefined) return `${why} (cut links: ${cuts.join(" ") || "none"})`;
      }
  return undefined;
}

/** No partition, a rival that receives nothing, and each one-way cut of one of its links. */
function partitionsOf(rival: MemberId, ids: readonly MemberId[]): readonly (readonly string[])[] {
  const others = ids.filter((id) => id !== rival);
  return [
    [],
    others.map((id) => `${id}>${rival}`),
    ...others.flatMap((id) => [[`${id}>${rival}`], [`${rival}>${id}`]]),
  ];
}

function whyNotBetween(id: MemberId, rival: MemberId, createTrial: () => Trial): string | undefined {
  // Nothing is promised to a member that would lose its pre-vote even without a rival.
  if (createTrial().campaign(id) === 0) return undefined;
  // Which member each of the two takes for unfit.
  for (const [own, other] of [
    ["none", "none"],
    [id, id],
    [rival, rival],
    [id, rival],
  ] as const) {
    const trial = createTrial();
    raftOf(trial.member(id)).setRanks(new Map([[own, 1]]));
    raftOf(trial.member(rival)).setRanks(new Map([[other, 1]]));
    const mustWithdraw = own === other && trial.isFirstTie(id, rival);
    const { currentTerm } = trial.member(id).core;
    let candidates = trial.campaign(id, rival);
    const ranks = `unfit: ${own} for ${id}, ${other} for ${rival}`;
    if (mustWithdraw && candidates > 1) return `neither ${id} nor ${rival} withdraws (${ranks})`;
    // A member may withdraw once per term, and it may just have learned of a new one.
    if (candidates === 0 && trial.member(id).core.currentTerm > currentTerm)
      candidates = trial.campaign(id, rival);
    if (candidates === 0 && trial.campaign(id, rival) === 0)
      return `${id} keeps yielding to ${rival}, which does not win (${ranks})`;
  }
  return undefined;
}

/** A copy of the members, whose messages arrive in the order in which they are sent. */
class Trial {
  readonly members: readonly Member[];
  readonly #cluster: Cluster;
  /** The links that drop all messages, each written as `a>b`. */
  readonly #cuts: readonly string[];
  #wire: { readonly from: MemberId; readonly to: MemberId; readonly message: Message }[] = [];

  constructor(cluster: Cluster, members: readonly Member[], cuts: readonly string[]) {
    this.members = members.map((member) => copy(member));
    this.#cluster = cluster;
    this.#cuts = cuts;
  }

  member(id: MemberId): Member {
    return present(
      this.members.find((member) => member.id === id),
      `member ${id}`,
    );
  }

  loseLeader(): void {
    for (const member of this.members) {
      // Deferred requests are lost, like the messages in flight.
      member.core.deferred = [];
      this.#take(member, "output");
      if (member.core.role === "leader") this.#take(member, "crash");
    }
    this.#wire = [];
  }

  /** Returns true if the two are connected voters of one term, and neither has withdrawn in it. */
  isFirstTie(one: MemberId, two: MemberId): boolean {
    const [a, b] = [this.member(one).core, this.member(two).core];
    return (
      this.#cuts.length === 0 &&
      a.currentTerm === b.currentTerm &&
      !a.hasWithdrawn &&
      !b.hasWithdrawn &&
      isVoter(a.configuration, two) &&
      isVoter(b.configuration, one)
    );
  }

  /** Fires the members' election timers together, and returns how many of them win their pre-vote. */
  campaign(...ids: readonly MemberId[]): number {
    for (const id of ids) this.#take(this.member(id), "timeout");
    // The loop also visits the responses that it adds.
    for (const { from, to, message } of this.#wire) {
      const receiver = this.members.find(({ id }) => id === to);
      if (
        receiver === undefined ||
        !message.kind.startsWith("pre-vote") ||
        this.#cuts.includes(`${from}>${to}`)
      )
        continue;
      raftOf(receiver).message(from, message);
      this.#take(receiver, "output");
    }
    this.#wire = [];
    return ids.filter((id) => ["candidate", "leader"].includes(this.member(id).core.role)).length;
  }

  #take(member: Member, event: EventName): void {
    const post: Post = (to, message) => void this.#wire.push({ from: member.id, to, message });
    this.#cluster.members.take(event, member, post);
    processOutput(member, post);
    if (member.job !== undefined) this.#take(member, "write");
  }
}

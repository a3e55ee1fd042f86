/**
 * Liveness check: tests whether the cluster recovers from a given state without intervention. All in-flight
 * messages are lost, and then time passes without new faults. One leader must bring all members up to date
 * and remain the leader.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { isJoint, isQuorum, isReplica } from "../../../src/core/raft/configuration.ts";
import { isUpToDate, lastIndex, lastTerm } from "../../../src/core/raft/log.ts";
import type { MemberId, Message } from "../../../src/core/raft/types.ts";
import type { Cluster, Row } from "./cluster.ts";
import { copy, type Member, raftOf } from "./core.ts";
import type { Post } from "./inputs.ts";
import { processOutput } from "./member.ts";

/** The cluster must recover within this many ticks. An election timeout is 15 to 29 ticks. */
const recoveryTicks = 300;
/** The leader must remain stable for this many ticks. */
const steadyTicks = 60;

/** The failure that persists during recovery: none, one dead member, or one cut link. */
interface LastingFailure {
  readonly text: string;
  readonly dead: MemberId | undefined;
  readonly cut: readonly [MemberId, MemberId] | undefined;
}

function failuresOf(ids: readonly MemberId[]): readonly LastingFailure[] {
  const links = ids.flatMap((a, i) => ids.slice(i + 1).map((b) => [a, b] as const));
  return [
    { text: "", dead: undefined, cut: undefined },
    ...ids.map((dead) => ({ text: ` without ${dead}`, dead, cut: undefined })),
    ...links.map((cut) => ({
      text: ` while ${cut[0]} and ${cut[1]} are partitioned`,
      dead: undefined,
      cut,
    })),
  ];
}

function isCut({ cut }: LastingFailure, one: MemberId, two: MemberId): boolean {
  return cut !== undefined && cut.includes(one) && cut.includes(two) && one !== two;
}

/** Returns the reason that the cluster fails to recover, or undefined if it recovers. */
export function whyNotRecovered(cluster: Cluster, row: Row): string | undefined {
  for (const failure of failuresOf(cluster.scope.ids)) {
    let why: string | undefined;
    try {
      why = whyNotWith(failure, cluster, row);
    } catch (error) {
      why = (error as Error).message;
    }
    if (why !== undefined) return `the cluster does not recover${failure.text}: ${why}`;
  }
  return undefined;
}

function whyNotWith(failure: LastingFailure, cluster: Cluster, row: Row): string | undefined {
  const prng: Prng = createPrng(1, "recovery");
  const copies = cluster.membersIn(row).map((member) => copy(member));
  let alive = copies.filter(({ id, isGone }) => id !== failure.dead && !isGone);
  if (!mayRecover(alive, failure)) return undefined;
  let wire: { readonly from: MemberId; readonly to: MemberId; readonly message: Message }[] = [];
  const work = (member: Member): void => {
    const post: Post = (to, message) => void wire.push({ from: member.id, to, message });
    processOutput(member, post);
    while (member.job !== undefined || member.fetch !== undefined) {
      cluster.members.take(member.job === undefined ? "fetched" : "write", member, post);
      processOutput(member, post);
    }
    if (member.isGone) alive = alive.filter((one) => one !== member);
  };
  for (const member of alive) Object.assign(member.core, { prng });
  let [why, steady, term] = ["there is no leader", 0, 0];
  for (let ticks = 0; ticks < recoveryTicks && steady < steadyTicks; ticks++) {
    for (const member of alive) {
      raftOf(member).tick();
      work(member);
    }
    while (wire.length > 0) {
      const arriving = wire;
      wire = [];
      for (const { from, to, message } of arriving) {
        const receiver = alive.find(({ id }) => id === to);
        if (receiver === undefined || isCut(failure, from, to)) continue;
        raftOf(receiver).message(from, message);
        work(receiver);
      }
    }
    const status = clusterStatusOf(alive, failure, cluster.scope.ids);
    steady = status.why === undefined && status.term === term ? steady + 1 : 0;
    term = status.term;
    why = status.why ?? "the leader keeps changing";
  }
  return steady === steadyTicks ? undefined : why;
}

/** Progress requires a voter that can reach a quorum, both now and after any pending membership change. */
function mayRecover(alive: readonly Member[], failure: LastingFailure): boolean {
  const lists = alive
    .flatMap(({ core: { configuration } }) => [
      configuration.voters,
      configuration.outgoing,
      configuration.wished,
    ])
    .filter((voters) => voters.length > 0);
  const canLead = (hub: Member): boolean => {
    const reaches = (id: MemberId): boolean =>
      !isCut(failure, hub.id, id) && alive.some((member) => member.id === id);
    const isEnough = (voters: readonly MemberId[]): boolean =>
      voters.includes(hub.id) && isQuorum({ voters, outgoing: [], wished: [] }, reaches);
    return lists.length > 0 && lists.every(isEnough);
  };
  // Raft cannot make progress if the member that can reach a quorum has a less up-to-date log than the other
  // members. A cut link can cause this situation.
  const isNewest = ({ core: { log } }: Member): boolean =>
    alive.every((other) => isUpToDate(other.core.log, lastIndex(log), lastTerm(log)));
  return alive.some((hub) => canLead(hub) && (failure.cut === undefined || isNewest(hub)));
}

function clusterStatusOf(
  alive: readonly Member[],
  failure: LastingFailure,
  ids: readonly MemberId[],
): { readonly term: number; readonly why: string | undefined } {
  // A removed member that was partitioned learns of its removal from the transport, not from the core.
  const isBelow = (other: Member, { id, core: state }: Member): boolean =>
    other.core.currentTerm <= state.currentTerm ||
    !isReplica(state.configuration, other.id) ||
    isCut(failure, id, other.id);
  const leader = alive.find(
    (one) => one.core.role === "leader" && alive.every((other) => isBelow(other, one)),
  );
  if (leader === undefined) return { term: 0, why: "there is no leader" };
  const { configuration, commitIndex, log, currentTerm: term } = leader.core;
  if (commitIndex < lastIndex(log)) return { term, why: "entries are not committed" };
  // Dead or partitioned learners never catch up.
  const isHindered = failure.dead !== undefined || ids.some((id) => isCut(failure, leader.id, id));
  if (isJoint(configuration) || (configuration.wished.length > 0 && !isHindered))
    return { term, why: "the membership change does not finish" };
  const behind = alive.find(
    ({ id, core: state }) =>
      isReplica(configuration, id) && state.commitIndex < commitIndex && !isCut(failure, leader.id, id),
  );
  return { term, why: behind && `${behind.id} does not catch up` };
}

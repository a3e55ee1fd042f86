/**
 * The local events (as opposed to message deliveries) that can happen to a member, and how each is fed to the
 * Raft core.
 */
import { isReplica, votersWithout } from "../../../src/core/raft/configuration.ts";
import type { Raft } from "../../../src/core/raft/raft.ts";
import type { Leadership } from "../../../src/core/raft/state.ts";
import type { Entry, LogIndex, MemberId, Message } from "../../../src/core/raft/types.ts";
import { boot, type Member, now, raftOf, type SnapshotConfigurations } from "./core.ts";
import type { Cost, Scope } from "./scope.ts";

export type Post = (to: MemberId, message: Message) => void;

/** Applies an event to a member. `detail` is the event's argument. */
type ApplyEvent = (
  member: Member,
  at: { readonly post: Post; readonly detail: string; readonly snapshots: SnapshotConfigurations },
) => void;

function tick(member: Member): void {
  member.core.ticks = now - 1;
  raftOf(member).tick();
}

function leadershipOf({ core }: Member): Leadership {
  return core.leading as Leadership;
}

/** Completes the pending write: persists it and sends the messages that were waiting for it. */
const write: ApplyEvent = (member, { post, snapshots }) => {
  const { job, disk } = member;
  if (job === undefined) throw new Error("no write is in flight");
  member.job = undefined;
  const isKept = ({ index }: Entry): boolean =>
    job.snapshot?.isInstalled !== true && index < (job.truncateFrom ?? Infinity);
  const entries = [...disk.entries.filter(isKept), ...job.entries];
  member.disk = { ...disk, hardState: job.hardState ?? disk.hardState, entries };
  if (job.snapshot !== undefined) {
    const { boundary, last } = job.snapshot;
    member.disk = {
      ...member.disk,
      boundary,
      snapshot: last,
      entries: entries.filter(({ index }) => index > boundary.index),
      configuration: snapshots.get(last.chain) ?? disk.configuration,
    };
  }
  for (const { to, message } of job.thenSend) post(to, message);
  raftOf(member).writeDone(job.jobId);
};

/**
 * Makes the member reject attempts to replace its leader until time advances. This simulates a member that
 * has just started or just heard from the leader.
 */
export function stickToLeader({ core: state }: Member): void {
  if (state.leader === undefined) state.ticks = 0;
  else state.heardLeaderTick = now;
}

const take = {
  output: () => undefined,
  write,
  timeout: (member) => {
    member.core.electionElapsed = member.core.electionTimeout;
    tick(member);
  },
  /** The leader has not heard from a quorum for too long. */
  silence: (member) => {
    Object.assign(leadershipOf(member), { sinceTick: -1e6 });
    for (const progress of leadershipOf(member).progress.values()) progress.ackedSentTick = -1;
    tick(member);
  },
  heartbeat: (member) => {
    leadershipOf(member).heartbeatElapsed = 99;
    tick(member);
  },
  propose: (member) => void raftOf(member).propose([new Uint8Array(2)], 0),
  /**
   * `detail` is the number of entries committed when the read was requested. The read must observe all of
   * them.
   */
  read: (member, { detail }) => void raftOf(member).readIndex(Number(detail)),
  transfer: (member, { detail }) => void raftOf(member).transferLeadership(detail),
  /** The leader has been the only unfit member for a long time. */
  unfit: (member) => {
    raftOf(member).setRanks(new Map([[member.id, 1]]));
    leadershipOf(member).outranked = { sinceTick: -1e6, commitIndex: 0 };
    tick(member);
  },
  /** A leadership transfer times out, or the leader stops notifying a removed member. */
  giveUp: (member) => {
    const leading = leadershipOf(member);
    if (leading.transfer !== undefined) leading.transfer = { ...leading.transfer, startedTick: -1e6 };
    for (const id of leading.departing.keys()) {
      leading.departing.set(id, -1e6);
      Object.assign(leading.progress.get(id) ?? {}, { heardTick: -1 });
    }
    tick(member);
  },
  change: (member, { detail }) => {
    const raft = raftOf(member);
    raft.changeMembers(detail.split("+"), raft.status().configuration.index);
  },
  lostLeader: (member) => raftOf(member).leaderLost(member.core.leader ?? ""),
  /** The leader has been silent for almost an election timeout. */
  suspect: (member) => {
    member.core.heardLeaderTick = now - member.core.config.electionTicks + 1;
    tick(member);
  },
  /** The leader was lost, and it is this member's turn to campaign. */
  turn: (member) => {
    const { lostLeader, configuration, config } = member.core;
    if (lostLeader === undefined) throw new Error("no leader was lost");
    const others = votersWithout(configuration, lostLeader.hint.leader);
    member.core.lostLeader = { ...lostLeader, sinceTick: now - 2 * others.indexOf(config.self) };
    tick(member);
  },
  /**
   * Responds to requests that were deferred while the leader's liveness was unknown. `detail` indicates
   * whether the member has since heard from the leader.
   */
  respond: (member, { detail }) => {
    const { lostLeader } = member.core;
    if (detail === "heard") stickToLeader(member);
    if (lostLeader !== undefined) member.core.lostLeader = { ...lostLeader, sinceTick: now + 1 };
    tick(member);
  },
  snapshot: (member, { detail, snapshots }) => {
    const raft = raftOf(member);
    const last = raft.boundaryAt(member.core.lastApplied);
    snapshots.set(last.chain, raft.configurationAt(last.index));
    raft.snapshotTaken(last, detail === "pinned");
  },
  fetched: (member, { snapshots }) => {
    const last = member.fetch;
    const configuration = last && snapshots.get(last.chain);
    if (last === undefined || configuration === undefined) throw new Error("no snapshot is being fetched");
    member.fetch = undefined;
    raftOf(member).snapshotFetched(last, configuration);
  },
  /** Discards everything that is not on disk. */
  crash: (member) => {
    member.job = member.fetch = undefined;
    member.core = boot(member.id, member.disk);
  },
} satisfies Record<string, ApplyEvent>;

export type EventName = keyof typeof take;
export const events: Readonly<Record<EventName, ApplyEvent>> = take;

export interface Input {
  readonly event: EventName;
  /** The budget item that this event consumes. */
  readonly cost: Cost | undefined;
  readonly detail: string;
}

/** Returns the local events that are enabled for this member. */
export function inputsOf(
  { id, core: state, job, fetch, isGone, isHeld }: Member,
  { ids, initialMembers, targetConfigurations }: Scope,
): readonly Input[] {
  const inputs: Input[] = [];
  const enable = (event: EventName, cost?: Cost, detail = ""): void =>
    void inputs.push({ event, cost, detail });
  if (isGone) return inputs;
  if (isHeld) enable("output");
  if (job !== undefined) enable("write");
  if (fetch !== undefined) enable("fetched");
  if (state.deferred.length > 0) for (const heard of ["heard", ""]) enable("respond", undefined, heard);
  if (state.leading === undefined) {
    enable("timeout", "timeouts");
    if (state.role === "follower" && state.leader !== undefined && state.lostLeader === undefined)
      for (const event of ["lostLeader", "suspect"] as const) enable(event, "hints");
    if (state.role !== "candidate" && state.lostLeader !== undefined) enable("turn", "hints");
  } else {
    enable("silence", "timeouts");
    enable("heartbeat", "heartbeats");
    enable("propose", "proposals");
    enable("read", "reads");
    for (const target of ids) if (target !== id) enable("transfer", "transfers", target);
    enable("unfit", "transfers");
    // Hosts add only nodes that are waiting to join, and never add a removed node
    // (src/server/node/membership-plan.ts).
    const mayBeNamed = (one: MemberId): boolean =>
      !initialMembers.includes(one) || isReplica(state.configuration, one);
    for (const target of targetConfigurations)
      if (target.every(mayBeNamed)) enable("change", "changes", target.join("+"));
    if (state.leading.transfer !== undefined || state.leading.departing.size > 0) enable("giveUp");
  }
  const compacted: LogIndex = (state.snapshot ?? state.log.boundary).index;
  if (state.lastApplied > compacted)
    for (const mayPin of ["pinned", "unpinned"]) enable("snapshot", "snapshots", mayPin);
  enable("crash", "crashes");
  return inputs;
}

/**
 * A variant of how an input is processed. With `isHeld`, the host collects the core's output in its next turn
 * (src/server/node/driver.ts). Other inputs can then be processed first. With `isSticky`, the member rejects
 * attempts to replace its leader. With `isQuick`, a write that starts now completes immediately.
 */
export interface InputVariant {
  readonly isSticky: boolean;
  readonly isHeld: boolean;
  readonly isQuick: boolean;
  readonly cost: Cost | undefined;
  readonly text: string;
  readonly number: number;
}

export function inputVariantsOf({ budget, isDiskSlow }: Scope): readonly InputVariant[] {
  const variants: InputVariant[] = [];
  for (const isSticky of [false, true])
    for (const isHeld of budget.batches > 0 ? [false, true] : [false])
      for (const isQuick of isDiskSlow ? [false] : [true, false]) {
        if (isHeld && isQuick) continue;
        const cost = isHeld ? "batches" : isDiskSlow || isQuick ? undefined : "slow";
        const text = [
          isSticky ? ", with leader stickiness" : "",
          isHeld ? ", with its output deferred" : "",
          cost === "slow" ? ", with a slow write" : "",
        ].join("");
        variants.push({ isSticky, isHeld, isQuick, cost, text, number: variants.length });
      }
  return variants;
}

/**
 * Maps deferrable events to their core methods. After such an event or a message, the host may process other
 * inputs before collecting the core's output. After any other event, the host collects the output
 * immediately. `driver.slow.test.ts` checks this rule against the real driver.
 */
export const canWait: Partial<Record<EventName, keyof Raft>> = {
  lostLeader: "leaderLost",
  transfer: "transferLeadership",
  change: "changeMembers",
  read: "readIndex",
};

/**
 * A group of Raft cores without clocks, disks or a network. The test decides what is delivered, written or
 * lost, and when.
 */
import { createPrng } from "../../../src/base/prng.ts";
import { chainOf, chainStart, emptyBoundary } from "../../../src/core/raft/chain.ts";
import { createConfiguration, noMembers } from "../../../src/core/raft/configuration.ts";
import { defaultRaftConfig, type RaftConfig } from "../../../src/core/raft/options.ts";
import { Raft } from "../../../src/core/raft/raft.ts";
import type {
  ConfigurationAt,
  Entry,
  HardState,
  LogBoundary,
  LogIndex,
  Message,
  RaftOutput,
  RaftTerm,
  ReadReady,
  TraceEvent,
  WriteJob,
} from "../../../src/core/raft/types.ts";
import { durabilityViolationOf } from "./promises.ts";

export interface Packet {
  readonly from: string;
  readonly to: string;
  readonly message: Message;
}

/** Builds a log with one entry for each given term. */
export function logOf(terms: readonly RaftTerm[], time = 0): readonly Entry[] {
  const entries: Entry[] = [];
  let chain = chainStart;
  for (const [i, term] of terms.entries()) {
    const body = { index: i + 1, term, time, kind: "command" as const, data: Uint8Array.of(term, i) };
    chain = chainOf(chain, body);
    entries.push({ ...body, chain });
  }
  return entries;
}

export class Member {
  readonly id: string;
  #config: RaftConfig;
  #boots = 0;
  raft: Raft;
  /** The durable state. */
  hardState: HardState;
  /** The position just before the first stored entry. */
  boundary: LogBoundary = emptyBoundary;
  snapshot: LogBoundary | undefined;
  /** The snapshot's configuration, or the bootstrap configuration if there is no snapshot. */
  configuration: ConfigurationAt;
  entries: Entry[];
  job: WriteJob | undefined;
  /**
   * `fetch` is the latest snapshot that the core requested; `installs` are the snapshots that replaced the
   * applied state.
   */
  fetch: RaftOutput["fetch"];
  readonly installs: LogBoundary[] = [];
  readonly committed: Entry[] = [];
  readonly reads: ReadReady[] = [];
  readonly readsDropped: number[] = [];
  readonly probes: string[] = [];
  trace: TraceEvent[] = [];

  constructor(
    id: string,
    voters: readonly string[],
    config: RaftConfig,
    start: { hardState: HardState; entries: Entry[] },
  ) {
    this.id = id;
    this.configuration = {
      index: 0,
      configuration: voters.length === 0 ? noMembers : createConfiguration(voters),
    };
    this.#config = config;
    this.hardState = start.hardState;
    this.entries = start.entries;
    this.raft = this.#boot();
  }

  #boot(): Raft {
    this.#boots++;
    return new Raft({
      config: this.#config,
      configuration: this.configuration,
      hardState: this.hardState,
      boundary: this.boundary,
      snapshot: this.snapshot,
      entries: this.entries,
      prng: createPrng(this.#boots, this.id),
    });
  }

  /** Simulates a restart with the same disk. Anything not yet written is lost. */
  restart(): void {
    this.job = undefined;
    this.fetch = undefined;
    this.committed.length = 0;
    this.installs.length = 0;
    this.raft = this.#boot();
  }

  /** Restarts the member after it learns that it is included in the configuration at index `since`. */
  bind(since: LogIndex): void {
    this.#config = { ...this.#config, since };
    this.restart();
  }

  note(output: RaftOutput): void {
    if (output.fetch !== undefined) this.fetch = output.fetch;
    if (output.install !== undefined) this.installs.push(output.install);
    this.committed.push(...output.committed);
    this.reads.push(...output.reads);
    this.readsDropped.push(...output.readsDropped);
    if (output.probe !== undefined) this.probes.push(output.probe);
    this.trace.push(...output.trace);
    if (output.write !== undefined) this.job = output.write;
  }
}

export interface GroupOptions {
  readonly size: number;
  /** Number of additional members that are not in any configuration yet. */
  readonly joiners?: number;
  readonly config?: Partial<RaftConfig>;
  /** Each member's initial log terms and current term. Defaults to an empty log in term 0. */
  readonly start?: Readonly<
    Record<string, { readonly log?: readonly RaftTerm[]; readonly term?: RaftTerm; readonly vote?: string }>
  >;
}

export class Group {
  readonly members = new Map<string, Member>();
  /** Messages in flight, in send order. */
  wire: Packet[] = [];
  /** The links that drop all messages, each written as `a>b`. */
  readonly cuts = new Set<string>();
  /** Members whose writes complete only when the test calls `finishWrite`. */
  readonly slowDisks = new Set<string>();
  /**
   * The configuration of each snapshot, keyed by its last index. Snapshots at the same index are equal on all
   * members.
   */
  readonly snapshotConfigurations = new Map<LogIndex, ConfigurationAt>();

  constructor(options: GroupOptions) {
    const all = Array.from({ length: options.size + (options.joiners ?? 0) }, (_, i) => `n${i + 1}`);
    const initialMembers = all.slice(0, options.size);
    for (const id of all) {
      const start = options.start?.[id];
      const entries = logOf(start?.log ?? []);
      const lastTerm = entries[entries.length - 1]?.term ?? 0;
      const config: RaftConfig = {
        ...defaultRaftConfig,
        electionTicks: 10,
        heartbeatTicks: 2,
        ...options.config,
        self: id,
      };
      this.members.set(
        id,
        new Member(id, initialMembers.includes(id) ? initialMembers : [], config, {
          hardState: { currentTerm: start?.term ?? lastTerm, votedFor: start?.vote },
          entries: [...entries],
        }),
      );
    }
  }

  at(id: string): Member {
    const member = this.members.get(id);
    if (member === undefined) throw new Error(`no member ${id}`);
    return member;
  }

  raft(id: string): Raft {
    return this.at(id).raft;
  }

  /** Takes a member's output and puts its messages on the wire. */
  drain(id: string): RaftOutput {
    const output = this.raft(id).takeOutput();
    this.at(id).note(output);
    for (const { to, message } of output.send) this.#send(id, to, message);
    return output;
  }

  /**
   * Puts a message on the wire. Throws if the message depends on state that is not yet durable on the
   * sender's disk.
   */
  #send(from: string, to: string, message: Message): void {
    const { entries, boundary, hardState } = this.at(from);
    const lastIndex = entries.at(-1)?.index ?? boundary.index;
    const violation = durabilityViolationOf(from, { hardState, lastIndex }, to, message);
    if (violation !== undefined) throw new Error(violation);
    this.wire.push({ from, to, message });
  }

  /** Completes the member's pending disk write. */
  finishWrite(id: string): void {
    const member = this.at(id);
    const { job } = member;
    if (job === undefined) throw new Error(`${id} has no pending write`);
    member.job = undefined;
    if (job.snapshot?.isInstalled === true) member.entries = [];
    const { truncateFrom } = job;
    if (truncateFrom !== undefined)
      member.entries = member.entries.filter(({ index }) => index < truncateFrom);
    member.entries.push(...job.entries);
    if (job.snapshot !== undefined) {
      const { boundary, last } = job.snapshot;
      member.boundary = boundary;
      member.snapshot = last;
      member.configuration = this.configurationOf(last);
      member.entries = member.entries.filter(({ index }) => index > boundary.index);
    }
    if (job.hardState !== undefined) member.hardState = job.hardState;
    for (const { to, message } of job.thenSend) this.#send(id, to, message);
    member.raft.writeDone(job.jobId);
  }

  /** Drains each member's output and completes its pending write. Delivers no messages. */
  work(ids: readonly string[]): void {
    for (const id of ids) {
      this.drain(id);
      if (this.at(id).job !== undefined) this.finishWrite(id);
    }
  }

  /** Removes the matching messages from the wire and returns them. */
  take(matches: (packet: Packet) => boolean): readonly Packet[] {
    const taken = this.wire.filter(matches);
    this.wire = this.wire.filter((packet) => !matches(packet));
    return taken;
  }

  deliver(packet: Packet): void {
    if (this.cuts.has(`${packet.from}>${packet.to}`)) return;
    this.raft(packet.to).message(packet.from, packet.message);
  }

  /** Processes outputs, writes and deliveries until the group is idle, without advancing time. */
  settle(): void {
    for (let rounds = 0; rounds < 10_000; rounds++) {
      let isBusy = false;
      for (const [id, member] of this.members) {
        this.drain(id);
        if (member.job !== undefined && !this.slowDisks.has(id)) {
          this.finishWrite(id);
          isBusy = true;
        }
      }
      const packets = this.wire;
      this.wire = [];
      for (const packet of packets) this.deliver(packet);
      if (packets.length > 0) isBusy = true;
      if (!isBusy) return;
    }
    throw new Error("the group did not settle");
  }

  tick(id: string, count = 1): void {
    for (let i = 0; i < count; i++) this.raft(id).tick();
  }

  /** Ticks every member, settling the group after each tick. */
  run(ticks: number): void {
    for (let i = 0; i < ticks; i++) {
      for (const id of this.members.keys()) this.tick(id);
      this.settle();
    }
  }

  /** Ticks only `id`, until its election timer starts a campaign. */
  campaign(id: string): void {
    const { currentTerm } = this.raft(id).status();
    for (let i = 0; i < 1_000; i++) {
      this.tick(id);
      this.drain(id);
      const isCampaigning = this.at(id).trace.some(
        (event) => event.kind === "campaign" && event.term === currentTerm + 1,
      );
      if (isCampaigning) return;
    }
    throw new Error(`${id} did not start a campaign`);
  }

  /** Runs until there is a leader, and returns its ID. */
  elect(): string {
    for (let i = 0; i < 1_000; i++) {
      const leader = this.leader();
      if (leader !== undefined) return leader;
      this.run(1);
    }
    throw new Error("no leader was elected");
  }

  /** Returns the member that is leader in the highest term, if any. */
  leader(): string | undefined {
    let best: { readonly id: string; readonly term: RaftTerm } | undefined;
    for (const id of this.members.keys()) {
      const { role, currentTerm } = this.raft(id).status();
      if (role === "leader" && currentTerm > (best?.term ?? -1)) best = { id, term: currentTerm };
    }
    return best?.id;
  }

  propose(id: string, text: string, time = this.raft(id).lastTime()): ReturnType<Raft["propose"]> {
    return this.raft(id).propose([new TextEncoder().encode(text)], time);
  }

  /** Reports a durable snapshot of the member's state up to and including entry `index`. */
  takeSnapshot(id: string, index: LogIndex, mayPin = true): void {
    const raft = this.raft(id);
    this.snapshotConfigurations.set(index, raft.configurationAt(index));
    raft.snapshotTaken(raft.boundaryAt(index), mayPin);
  }

  /** Reports that the snapshot the member was asked to fetch is now durable. */
  finishFetch(id: string): void {
    const { fetch, raft } = this.at(id);
    if (fetch === undefined) throw new Error(`${id} has no pending snapshot fetch`);
    this.at(id).fetch = undefined;
    raft.snapshotFetched(fetch.last, this.configurationOf(fetch.last));
  }

  configurationOf({ index }: LogBoundary): ConfigurationAt {
    const found = this.snapshotConfigurations.get(index);
    if (found === undefined) throw new Error(`no snapshot was taken at index ${index}`);
    return found;
  }

  terms(id: string): readonly RaftTerm[] {
    return this.at(id).entries.map((entry) => entry.term);
  }

  commitIndex(id: string): LogIndex {
    return this.raft(id).status().commitIndex;
  }

  isolate(id: string): void {
    for (const other of this.members.keys()) {
      if (other === id) continue;
      this.cuts.add(`${id}>${other}`);
      this.cuts.add(`${other}>${id}`);
    }
  }

  heal(): void {
    this.cuts.clear();
  }
}

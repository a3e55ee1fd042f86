/**
 * The simulation's omniscient observer. It sees every message, durable byte, applied entry, response and
 * client-side lease, and stops the run at the first violation. The recorder runs outside the members, and
 * shares only the record types and the state hash with the code under test. Checks that need only the
 * clients' view are in `test/tools/check`.
 */
import { createHasher } from "../../../src/base/hash.ts";
import { decodeCommand } from "../../../src/core/codec/command.ts";
import type { PeerMessage } from "../../../src/core/codec/message.ts";
import type { ResourceRequest } from "../../../src/core/locks/commands.ts";
import { checkLockState } from "../../../src/core/locks/invariants.ts";
import type { Outcome } from "../../../src/core/locks/outcomes.ts";
import {
  type Claim,
  type ClaimedResource,
  keysSessionId,
  type LiveResource,
  type MachineState,
  type Session,
} from "../../../src/core/locks/records.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import type { Entry, LogBoundary } from "../../../src/core/raft/types.ts";
import type { NodeEvent } from "../../../src/server/node/host.ts";
import type { StartState } from "../../../src/server/node/snapshot-loader.ts";
import type { StoredState } from "../../../src/server/storage/contract.ts";
import { durabilityViolationOf } from "../../core/raft/promises.ts";
import type { CrashEffect } from "./disk.ts";
import { checkIndexes } from "./index-check.ts";
import type { SimHttpResponse, SimMember } from "./member.ts";

/**
 * A guarantee was violated. The rules are listed below. `I1` to `I12` are the invariants of Guarantees §11.
 *
 * - `one-leader-per-term`, `one-vote-per-term`: tracked outside the members.
 * - `durable-before-sent`: a member sends no message before the state that it depends on is on disk.
 * - `acknowledged-means-durable`: every result returned to a client is on disk on a quorum.
 * - `one-entry-per-index`, `I12-state-hash`: all members have the same entry, outcome and state at each
 *   index.
 * - `restart-finds-all`: a restart recovers all durable state, or fails.
 * - `lock-invariants`, `I1-exclusion`, `I2-permits`, `I3-fences`, `I6-fifo`, `I6-handed-on`: holders and
 *   waiters are consistent in the records, and a free resource is granted immediately.
 * - `I5-dead-session`, `no-ghost-grants`: nothing is granted to a session that has ended or is due to expire,
 *   or to a claim whose request already got a final response.
 * - `I8-lock-delay`: nothing is granted during a lock-delay or hand-back. Derived from how holds ended, not
 *   from the lock machine's barriers.
 * - `I11-money`: transfers between two accounts, made under both locks, preserve the total.
 * - `I10-lease-validity`, `I10-expiry-too-early`: no two clients consider conflicting holds valid, and nothing
 *   expires while its client's lease is valid.
 * - `I13-slots`: no claim gets a slot that is held or cooling.
 * - `latest-only`: a waiting claim is superseded only by a newer request for the same resources.
 * - `revoked-in-time`: no hold outlives its revocation deadline.
 * - `names-learn`: every process of a named holder either gets its existing hold or is notified of the loss.
 * - `names-have`: no claim is created or keeps waiting for resources that its named holder already holds.
 * - `names-side-by-side`: a process of a named holder is granted a free resource even if its other processes
 *   are waiting.
 * - `names-apart`: permits that a process acquired for itself are not shared, and no two holds have the same
 *   slot.
 * - `names-ttl`: the longest requested TTL applies for as long as the named holder's session lasts.
 * - `R10-stale-read`: a read reflects everything acknowledged before it began.
 * - `changes`: a client that follows the change feed across members sees each change once and in order, or is
 *   notified of a gap.
 * - `terminal-answers-are-true`: a session reported as ended has ended.
 * - `renewals-are-taken`, `no-500`: a keepalive is rejected only if its session has ended, and no response is
 *   a 500.
 * - `rights-are-kept`, `no-rights-no-answer`, `tokens-are-set`: while a token's permissions are known,
 *   permitted requests are accepted and all others are rejected. Token updates succeed.
 * - `check-quorum`, `leader-stays`: a leader without a quorum steps down, and a healthy one does not.
 * - `liveness-leader`, `liveness-tokens`, `liveness-answer`, `liveness`: once a quorum is healthy, a leader
 *   serves, every request gets a response and all members converge.
 * - `no-crash`: no process crashes because of a bug.
 */
export class Violation extends Error {
  override readonly name = "Violation";
  readonly rule: string;

  constructor(rule: string, detail: string) {
    super(`${rule}: ${detail}`);
    this.rule = rule;
  }
}

/** The mode and permits with which a resource is held or requested. */
export interface Holding {
  readonly mode: "exclusive" | "shared" | "permits";
  /** 1 for a lock. */
  readonly permits: number;
}

/** A client that may consider itself the holder of resources. */
export interface LeaseHolder {
  readonly name: string;
  /** Returns the holds on this resource that the client currently considers valid. */
  holdings(name: string): readonly Holding[];
  /** Returns true while the client considers its lease valid. `id` is a session ref or a `keyId`. */
  trusts(id: string): boolean;
}

/** A Redis client's hold on a key. */
export interface KeyHold {
  /** The claim ID that HTTP clients see. */
  readonly claimId: string;
  readonly fence: number;
  readonly grantedAt: number;
  /** A revision, like `grantedAt`. Undefined while the key is held. */
  readonly endedAt: number | undefined;
}

/** Returns a unique ID for a Redis hold. Clients never reuse a value. */
export function keyId(name: string, value: string): string {
  return `${name} ${value}`;
}

interface CanonicalEntry {
  readonly term: number;
  readonly chain: number;
  readonly outcome: string;
  /** Set only for sampled entries and snapshot points, because hashing is linear in the state size. */
  hash: string | undefined;
}

export interface RecorderOptions {
  readonly now: () => number;
  readonly members: () => readonly SimMember[];
  /** The IDs of the initial members. */
  readonly initialMembers: readonly string[];
  readonly leaseHolders: () => readonly LeaseHolder[];
  readonly keepLines: boolean;
  /** The capacity of every simulated semaphore. */
  readonly capacity: number;
  /** The whole state is hashed and its invariants are checked once per this many entries. */
  readonly wholeEvery: number;
  /** Called once per entry, after the first member applies it. */
  readonly onFirstApply: (state: MachineState, entry: Entry, outcome: Outcome) => void;
}

/** What the recorder stores about a granted claim. */
interface Held {
  readonly claim: Claim;
  readonly lockDelayMs: number;
  /**
   * The number of permits held at the last check. Stored here because a claim no longer records its permits
   * once it has ended.
   */
  readonly permits: number;
  /** The claim's slots, by semaphore name. */
  readonly slots: ReadonlyMap<string, readonly number[]>;
}

/**
 * The barrier left by a hold that ended uncleanly. Conflicting claims must not be granted while the barrier
 * is in place (I8). They must be granted as soon as the barrier is lifted (I6).
 */
interface ExpectedBarrier extends Holding {
  readonly fence: number | undefined;
  readonly slots: readonly number[];
  /** The cluster time at which the lock-delay ends. */
  readonly until: number;
  /** The hand-back. It ends at `until`, or earlier if the session acknowledges the end of the hold. */
  readonly handBack:
    | {
        readonly until: number;
        /** The latest time at which the hand-back may end. */
        readonly latest: number;
        readonly sessionId: string;
        readonly revision: number;
        /**
         * True if the hold was revoked from a named holder. Only closing the session then confirms that all
         * of the holder's processes have stopped.
         */
        readonly isNamedHolder: boolean;
      }
    | undefined;
}

export class Recorder {
  readonly #o: RecorderOptions;
  readonly #canon: CanonicalEntry[] = [];
  readonly #seenUpTo = new Map<SimMember, number>();
  readonly #leaderOf = new Map<number, string>();
  readonly #voteOf = new Map<string, string>();
  /** Live session IDs, keyed by ref, because the cluster's internal ID differs from the client's. */
  readonly #live = new Map<string, string>();
  /** Each session's expiry time as of the last entry. */
  readonly #expiresAt = new Map<string, number>();
  readonly #graceLeft = new Map<string, number>();
  readonly #held = new Map<string, Held>();
  readonly #barriers = new Map<string, ExpectedBarrier[]>();
  /** For each resource, the queue position and mode of the most recently queued claim that was granted. */
  readonly #lastGranted = new Map<string, { readonly revision: number; readonly mode: Holding["mode"] }>();
  /** Claims whose request got a final response other than a grant. */
  readonly #finished = new Set<string>();
  readonly #hasher = createHasher();
  readonly counts: Record<string, number> = {};
  readonly lines: string[] = [];
  #lastFence = 0;
  #acknowledgedUpTo = 0;

  constructor(options: RecorderOptions) {
    this.#o = options;
    this.#voters = options.initialMembers;
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  /** Appends a line to the trace, with the true time and the actor. */
  note(who: string, text: string): void {
    const now = this.#o.now();
    this.#hasher
      .uint(Math.floor(now * 1_000))
      .text(who)
      .text(text);
    if (this.#o.keepLines) this.lines.push(`${now.toFixed(3).padStart(12)} ${who.padEnd(4)} ${text}`);
  }

  get traceHash(): number {
    return this.#hasher.digest();
  }

  // ---- Raft -----------------------------------------------------------------------------------------------

  sent(member: SimMember, to: string, message: PeerMessage): void {
    if (message.kind === "vote-response" && message.granted) this.#vote(member.id, message.term, to);
    if (message.kind === "vote") this.#vote(member.id, message.term, member.id);
    if (message.kind === "append") this.#noteAppend(message);
    this.#checkPromised(member, to, message);
  }

  /**
   * The chain hashes sent by each term's leader, keyed by term and then by index. Each append contributes its
   * last entry and the entry before the append.
   */
  readonly #shown = new Map<number, Map<number, number>>();

  #noteAppend({ term, prevLogIndex, prevLogChain, entries }: Extract<PeerMessage, { kind: "append" }>): void {
    const last = entries.at(-1);
    if (last !== undefined) this.count("append sent");
    const shown = this.#shown.get(term) ?? new Map<number, number>();
    this.#shown.set(term, shown.set(prevLogIndex, prevLogChain));
    if (last !== undefined) shown.set(last.index, last.chain);
  }

  #vote(voter: string, term: number, candidate: string): void {
    const key = `${voter} ${term}`;
    const before = this.#voteOf.get(key);
    if (before !== undefined && before !== candidate) {
      throw new Violation(
        "one-vote-per-term",
        `${voter} voted for both ${candidate} and ${before} in term ${term}`,
      );
    }
    this.#voteOf.set(key, candidate);
  }

  #checkPromised(member: SimMember, to: string, message: PeerMessage): void {
    if (!("term" in message)) return;
    const why = durabilityViolationOf(member.id, member.disk, to, message);
    if (why !== undefined) throw new Violation("durable-before-sent", why);
    if (message.kind !== "append-response" || message.result.kind !== "matched") return;
    const { matchIndex } = message.result;
    const shown = this.#shown.get(message.term)?.get(matchIndex);
    const written = member.disk.chainAt(matchIndex);
    if (shown !== undefined && written !== undefined && shown !== written)
      throw new Violation(
        "durable-before-sent",
        `${member.name} acknowledged index ${matchIndex} but has a different entry on disk`,
      );
  }

  traced(member: SimMember, event: NodeEvent): void {
    const { kind, ...fields } = event;
    this.note(member.name, `${kind} ${JSON.stringify(fields)}`);
    if (event.kind === "role") this.#recordRole(member, event);
    if (event.kind === "truncate") this.count(event.to > event.from ? "truncated two or more" : "truncated");
    if (event.kind === "leader-lost") this.count("leader lost");
    if (event.kind === "leader-silent") this.count("leader suspected");
    if (event.kind === "vote" && !event.granted) this.count("vote refused");
    if (event.kind === "version") this.count("version raised");
    if (event.kind === "configuration") this.#noteMembers(member, event.index);
    this.#recordSnapshots(member, event);
  }

  readonly #configurationOf = new Map<SimMember, number>();

  /**
   * Records the index of a member's current configuration. A lower index than before means that the
   * configuration entry was truncated.
   */
  #noteMembers(member: SimMember, index: number): void {
    if (index < (this.#configurationOf.get(member) ?? 0)) this.count("members undone");
    this.#configurationOf.set(member, index);
  }

  #recordRole(member: SimMember, { role, term, reason }: Extract<NodeEvent, { kind: "role" }>): void {
    if (role === "leader") {
      this.count("leader elected");
      const before = this.#leaderOf.get(term);
      if (before !== undefined && before !== member.id) {
        throw new Violation(
          "one-leader-per-term",
          `${before} and ${member.id} are both leaders of term ${term}`,
        );
      }
      this.#leaderOf.set(term, member.id);
    }
    if (role !== "leader" && role !== "follower") this.count("campaign");
    if (role === "follower" && reason.includes("check-quorum")) this.count("check-quorum step-down");
    if (reason.includes("removed from")) this.count("leader removed");
    if (reason.includes("disk stalled")) this.count("hung disk step-down");
  }

  #recordSnapshots(member: SimMember, event: NodeEvent): void {
    if (event.kind === "snapshot-begun") this.#noteHash(member.name, stateOf(member), event.index);
    if (event.kind === "snapshot-made") this.count("snapshot made");
    if (event.kind === "compact") this.count("log given up");
    if (event.kind === "fetch-begun") this.count(event.have > 0 ? "fetch resumed" : "fetch begun");
    if (event.kind === "fetch-done") this.count("fetch done");
    if (event.kind === "fetch-dropped") this.count("fetch dropped");
    if (event.kind === "install") this.count(event.lost > 0 ? "install over entries" : "install");
  }

  /** Checks that a member's state at a committed index matches that of all other members. */
  #noteHash(name: string, state: MachineState, index: number): void {
    const canon = this.#canon[index - 1];
    if (canon === undefined) throw new Error("a member has state for an uncommitted entry");
    const hash = stateHash(state);
    if (canon.hash !== undefined && canon.hash !== hash)
      throw new Violation("I12-state-hash", `${name} has a different state at index ${index}`);
    canon.hash = hash;
  }

  /** Checks a snapshot that the member installed from a peer. */
  installed(member: SimMember, last: LogBoundary): void {
    this.note(member.name, `installs ${last.index}`);
    this.#checkSnapshot(member.name, last);
    this.#noteHash(member.name, stateOf(member), last.index);
  }

  /** Checks the state loaded at startup. A damaged snapshot may be skipped in favor of the previous one. */
  loaded(member: SimMember, { state, snapshot, damaged }: StartState, isDamaged: boolean): void {
    if (damaged.length > 0 && !isDamaged)
      throw new Violation("restart-finds-all", `${member.name}: ${damaged.join("; ")}`);
    if (damaged.length > 0) this.count("started from an older snapshot");
    if (snapshot === undefined) return;
    this.count("started from a snapshot");
    this.note(member.name, `loads ${snapshot.index}`);
    this.#checkSnapshot(member.name, snapshot);
    this.#noteHash(member.name, state, snapshot.index);
  }

  #checkSnapshot(name: string, { index, chain }: LogBoundary): void {
    if (this.#canon[index - 1]?.chain !== chain)
      throw new Violation(
        "one-entry-per-index",
        `${name} has a snapshot of a different log at index ${index}`,
      );
  }

  /**
   * Reports a leader that has been unable to reach a quorum for `ms`. Check-quorum takes two base election
   * timeouts to detect this.
   */
  leadsWithoutQuorum(member: SimMember, ms: number): void {
    throw new Violation(
      "check-quorum",
      `${member.name} is still the leader ${ms} ms after losing its quorum`,
    );
  }

  // ---- processes and disks --------------------------------------------------------------------------------

  crashed(_member: SimMember, left: CrashEffect): void {
    this.count("crash");
    if (left !== "nothing to lose") this.count(`crash: unsynced bytes ${left}`);
  }

  /** Checks a failed startup. `isDamaged` is true if the disk suffered bit rot or was wiped. */
  startupFailed(member: SimMember, why: string, isDamaged: boolean): void {
    if (!isDamaged)
      throw new Violation("restart-finds-all", `${member.name} failed to start on an undamaged disk: ${why}`);
    this.count(why.startsWith("missing") ? "wiped member refused" : "damaged member refused");
  }

  /** Checks that a member's state at startup exactly matches its previously durable state. */
  opened(member: SimMember, stored: StoredState): void {
    const { entries, headers = entries, hardState } = stored;
    if (!member.disk.isExpected(stored))
      throw new Violation(
        "restart-finds-all",
        `${member.name} recovered a state that differs from its durable state`,
      );
    this.note(member.name, `opens entries=${headers.length} term=${hardState.currentTerm}`);
  }

  // ---- entries --------------------------------------------------------------------------------------------

  applied(member: SimMember, entry: Entry, outcome: Outcome): void {
    const { driver } = member;
    if (driver === undefined) throw new Error("a crashed member applied an entry");
    const state = driver.staleView().state as MachineState;
    // Check previously applied entries less often, because a restart reapplies the whole log.
    const seenUpTo = this.#seenUpTo.get(member) ?? 0;
    const every = this.#o.wholeEvery * (entry.index <= seenUpTo ? 10 : 1);
    this.#seenUpTo.set(member, Math.max(seenUpTo, entry.index));
    const isWhole = entry.index % every === 0;
    const outcomeSummary = describe(outcome);
    const known = this.#canon[entry.index - 1];
    const hash = isWhole ? stateHash(state) : undefined;
    if (known !== undefined) {
      if (known.chain !== entry.chain || known.term !== entry.term) {
        throw new Violation(
          "one-entry-per-index",
          `${member.name} committed a different entry at index ${entry.index}`,
        );
      }
      const isSame = hash === undefined || known.hash === undefined || known.hash === hash;
      if (!isSame || known.outcome !== outcomeSummary) {
        throw new Violation("I12-state-hash", `${member.name} has a different state at index ${entry.index}`);
      }
      return;
    }
    if (entry.index !== this.#canon.length + 1)
      throw new Violation("one-entry-per-index", "a gap in the applied log");
    this.#canon.push({ term: entry.term, chain: entry.chain, outcome: outcomeSummary, hash });
    this.note(
      member.name,
      `apply ${entry.index} term=${entry.term} time=${entry.time} ${outcomeSummary} ${hash ?? "-"}`,
    );
    this.count(`outcome ${outcome.kind}`);
    this.#recordConfiguration(entry);
    this.#countForgetting(entry, outcome);
    if (outcome.kind === "session-closed" || outcome.kind === "session-ended")
      this.#noteClosed(outcome, entry.index);
    if (outcome.kind === "hand-back-ended") this.#noteVouched(outcome.fence);
    if (isWhole) this.#checkWhole(state);
    this.#checkFrontier(state, entry.index);
    this.#o.onFirstApply(state, entry, outcome);
  }

  #countForgetting({ kind, data }: Entry, outcome: Outcome): void {
    const isForgotten = outcome.kind === "claim-conflict" && outcome.forgotten;
    if (kind !== "command" || !(isForgotten || outcome.kind === "done")) return;
    const command = decodeCommand(data);
    if (command.kind === "forget-claims") this.count("claims forgotten under pressure");
    if (command.kind === "acquire" && this.#finished.has(command.claimId))
      this.count("duplicate of a forgotten claim");
  }

  /** The revision at which each named holder's session was last closed. */
  readonly #closedAt = new Map<string, number>();

  #noteClosed(
    { kind, session }: Extract<Outcome, { kind: "session-closed" | "session-ended" }>,
    revision: number,
  ): void {
    const { reason, lost } = session.end ?? {};
    // A close also succeeds for a session that has expired without a hold.
    if (kind === "session-closed" || reason === "closed" || lost === "told")
      this.#closedAt.set(session.id, revision);
  }

  /** The voters of the newest committed configuration. For a joint configuration, the new voters. */
  #voters: readonly string[];

  /**
   * Returns true if the members form a quorum of the current voters. Such a quorum must have every committed
   * entry. Outgoing voters are ignored.
   */
  isQuorum(members: readonly SimMember[]): boolean {
    return isQuorumOf({ voters: this.#voters, outgoing: [] }, members);
  }

  isVoter({ id }: SimMember): boolean {
    return this.#voters.includes(id);
  }

  #recordConfiguration({ kind, data }: Entry): void {
    if (kind !== "configuration") return;
    const {
      voters = [],
      outgoing = [],
      wished: target = [],
    } = JSON.parse(new TextDecoder().decode(data)) as Partial<Record<string, string[]>>;
    if (outgoing.length === 0) this.count(target.length === 0 ? "members changed" : "members wished for");
    else {
      this.count("members joint");
      if (voters.some((member) => !outgoing.includes(member))) this.count("learner promoted");
    }
    this.#voters = voters;
  }

  #checkWhole(state: MachineState): void {
    try {
      checkLockState(state);
      checkIndexes(state);
    } catch (error) {
      throw new Violation("lock-invariants", error instanceof Error ? error.message : String(error));
    }
  }

  /** Checks an entry's effects when the first member applies it. */
  #checkFrontier(state: MachineState, index: number): void {
    this.#noteEnds(state);
    this.#checkSessions(state);
    const granted: { readonly resource: LiveResource; readonly claim: Claim; readonly fence: number }[] = [];
    for (const resource of state.resources.values()) {
      this.#checkResource(state, resource);
      for (const claim of resource.holders) {
        if (claim.grant?.revision === index) granted.push({ resource, claim, fence: claim.grant.fence });
      }
    }
    const positionOf = ({ claim, resource }: (typeof granted)[number]): number =>
      claim.resources.findIndex((claimed) => claimed.resource === resource);
    granted.sort((a, b) => a.fence - b.fence || positionOf(a) - positionOf(b));
    for (const { resource, claim, fence } of granted) {
      // All resources of a multi-lock claim share one fencing token.
      const isFirst = claim.resources[0]?.resource === resource;
      if (isFirst ? fence <= this.#lastFence : fence !== this.#lastFence)
        throw new Violation("I3-fences", `fence ${fence} after ${this.#lastFence}`);
      this.#lastFence = fence;
      this.#checkGrant(state, resource, claim);
      if (!isFirst) this.count("grant of several things");
      this.count(`grant ${wantOf(claim, resource).mode}`);
      if (claim.enqueuedRevision < index) this.count("grant after waiting");
      if (granted.filter((other) => other.resource === resource).length > 1)
        this.count("several granted at once");
    }
  }

  /** All Redis holds of the run, by `keyId`. */
  readonly keys = new Map<string, KeyHold>();

  #noteKey({ id, requested, terms, grant, end }: Claim): void {
    const [value] = terms.metadata;
    const key = keyId(requested[0]?.name ?? "", value?.[1] ?? "");
    const { fence = 0, revision = 0 } = grant ?? {};
    this.keys.set(key, { claimId: id, fence, grantedAt: revision, endedAt: end?.revision });
    if (end?.reason !== "lease-over") return;
    this.count("redis lease over");
    for (const client of this.#o.leaseHolders())
      if (client.trusts(key))
        throw new Violation(
          "I10-expiry-too-early",
          `the lease of ${key} expired while ${client.name} still considered it valid`,
        );
  }

  /**
   * Derives the barriers left by the holds that this entry ended, independently of the lock machine's own
   * barriers.
   */
  #noteEnds(state: MachineState): void {
    // A claim that was granted and ended by the same entry never appears as held in any state.
    for (const { claim, state: became } of state.changes) {
      if (claim.session.id === keysSessionId) this.#noteKey(claim);
      this.#notePosition(state, claim);
      const known = this.#held.get(claim.id);
      if (known !== undefined) this.#held.set(claim.id, { ...known, claim });
      const [requested] = claim.requested;
      if (became !== "held" || claim.state !== "ended" || requested === undefined) continue;
      this.#hold(state, claim, permitsAsked(requested));
    }
    for (const [id, { claim, lockDelayMs, permits, slots }] of this.#held) {
      const now = state.claims.get(id) ?? claim;
      if (now.state === "held") {
        const kept = wantOf(now, now.resources[0]?.resource).permits;
        // Another replica may be ahead now, so track that replica's claim record instead.
        if (now !== claim || kept !== permits)
          this.#held.set(id, { claim: now, lockDelayMs, permits: kept, slots: slotsOf(now) });
        continue;
      }
      this.#held.delete(id);
      const { end, session } = now;
      if (end === undefined) continue;
      this.count(`hold ended ${end.reason}`);
      const isClean =
        end.reason === "released" || end.reason === "cancelled" || end.reason === "session-closed";
      if (isClean) continue;
      const isByOthers = ["max-hold", "session-killed", "revoked"].includes(end.reason);
      for (const claimed of claim.requested) {
        const mode = claimed.kind === "semaphore" ? "permits" : claimed.mode;
        // Use the expiry time from before the entry that ended the hold. That entry may also have renewed the
        // session afterward.
        const until = this.#expiresAt.get(session.id) ?? 0;
        // The hand-back may last longer, but does not have to. Such a renewal may mask a lease extension from
        // failover grace.
        const latest = Math.max(until, this.#mayHaveMoved(session, end.revision) ? session.expiresAt : 0);
        const isNamedHolder = end.reason === "revoked" && session.id.startsWith("as.");
        const extraMs = end.reason === "max-hold" ? 0 : lockDelayMs;
        const handBack = isByOthers
          ? {
              until: until + extraMs,
              latest: latest + extraMs,
              sessionId: session.id,
              revision: end.revision,
              isNamedHolder,
            }
          : undefined;
        // Only a single-resource claim can be shrunk.
        const left = claim.requested.length === 1 ? permits : permitsAsked(claimed);
        const numbers = slots.get(claimed.name) ?? [];
        const closed = {
          fence: now.grant?.fence,
          mode,
          permits: left,
          slots: numbers,
          until: end.at + lockDelayMs,
          handBack,
        } as const;
        this.#barriers.set(claimed.name, [...(this.#barriers.get(claimed.name) ?? []), closed]);
      }
    }
  }

  #checkSessions(state: MachineState): void {
    for (const [ref, id] of this.#live) {
      if (state.sessions.has(id)) continue;
      this.#live.delete(ref);
      const end = state.tombstones.get(id)?.end;
      this.count(`session ${end?.reason ?? "forgotten"}`);
      if (end?.reason !== "expired") continue;
      for (const client of this.#o.leaseHolders()) {
        if (client.trusts(ref))
          throw new Violation(
            "I10-expiry-too-early",
            `session ${ref} expired while ${client.name} still considered it valid`,
          );
      }
    }
    for (const session of state.sessions.values()) {
      this.#expiresAt.set(session.id, session.expiresAt);
      this.#graceLeft.set(session.id, session.graceLeftMs);
      this.#live.set(session.ref, session.id);
    }
  }

  /** For each claim that superseded an older one, the queue position that it inherited. */
  readonly #positions = new Map<string, number>();

  #positionOf({ id, enqueuedRevision }: Claim): number {
    return this.#positions.get(id) ?? enqueuedRevision;
  }

  #notePosition(state: MachineState, claim: Claim): void {
    const [newer] = claim.end?.rejection?.blockedBy ?? [];
    // A claim created by this entry had no queue position to pass on. It was resubmitted while a newer claim
    // was already waiting.
    if (
      claim.end?.reason !== "superseded" ||
      newer === undefined ||
      claim.enqueuedRevision === state.revision
    )
      return;
    this.count("superseded");
    const by = state.claims.get(newer.claimId);
    const isSame =
      by !== undefined && by.terms.latest === claim.terms.latest && requestKeyOf(by) === requestKeyOf(claim);
    if (!isSame || ageOf(by) <= ageOf(claim))
      throw new Violation(
        "latest-only",
        `${claim.id} was superseded by ${newer.claimId}, which is not a newer request for the same resources`,
      );
    this.#positions.set(newer.claimId, this.#positionOf(claim));
  }

  #checkGrant(state: MachineState, resource: LiveResource, claim: Claim): void {
    const { name } = resource;
    const want = wantOf(claim, resource);
    // A shared claim may overtake shared multi-lock claims that are waiting for another resource.
    const mayBePassed = (other: Claim): boolean =>
      other.requested.length > 1 && want.mode === "shared" && wantOf(other, resource).mode === "shared";
    const last = this.#lastGranted.get(name);
    const position = this.#positionOf(claim);
    const isLate = position <= (last?.revision ?? 0);
    if (isLate && !(claim.requested.length > 1 && want.mode === "shared" && last?.mode === "shared"))
      throw new Violation("I6-fifo", `${claim.id} was granted ${name} out of order`);
    if (!isLate) this.#lastGranted.set(name, { revision: position, mode: want.mode });
    for (const waiter of resource.queue) {
      if (this.#positionOf(waiter) < position && !mayBePassed(waiter))
        throw new Violation("I6-fifo", `${claim.id} overtook ${waiter.id} on ${name}`);
    }
    // Requests with an ID of the form <ref>_<n> are idempotent forever. With any other ID, they are
    // idempotent only while the server remembers the ID (Guarantees §3).
    if (this.#finished.has(claim.id) && claim.id.startsWith(`${claim.session.ref}_`))
      throw new Violation(
        "no-ghost-grants",
        `${claim.id} was granted after its request got a final response`,
      );
    if (claim.session.end !== undefined || claim.session.expiresAt <= state.now)
      throw new Violation(
        "I5-dead-session",
        `${claim.id} was granted to a session that has ended or is due to expire`,
      );
    if (claim.enqueuedRevision < state.revision && (claim.waitDeadline ?? Infinity) <= state.now)
      throw new Violation("I5-dead-session", `${claim.id} was granted after its wait deadline`);
    this.#checkBarriers(state, name, want, claim);
    this.#checkSlots(state, resource, claim);
    this.#hold(state, claim, wantOf(claim, claim.resources[0]?.resource).permits);
  }

  #hold(state: MachineState, claim: Claim, permits: number): void {
    const lockDelayMs =
      claim.terms.lockDelayMs ?? claim.session.lockDelayMs ?? state.settings?.lockDelayMs ?? 0;
    this.#held.set(claim.id, { claim, lockDelayMs, permits, slots: slotsOf(claim) });
  }

  /** Checks I13 against the slots of other holders and of uncleanly ended holds. */
  #checkSlots(state: MachineState, resource: LiveResource, claim: Claim): void {
    const { name, holders } = resource;
    const slots = slotsOf(claim).get(name);
    if (slots === undefined) return;
    this.count("numbers given");
    const closed = this.#activeBarriers(state, name).filter((each) =>
      this.#isBarrierUp(state, each, "until"),
    );
    const others = [...holders].flatMap((other) => (other === claim ? [] : (slotsOf(other).get(name) ?? [])));
    const taken = [...others, ...closed.flatMap((each) => each.slots)];
    const { permits } = wantOf(claim, resource);
    if (slots.length !== permits || slots.some((slot) => taken.includes(slot) || slot >= this.#o.capacity))
      throw new Violation(
        "I13-slots",
        `${claim.id} got slots ${slots} of ${name}, but slots ${taken} are taken`,
      );
  }

  /** An operator has ended one hold's hand-back. Its lock-delay, and all other barriers, must remain. */
  #noteVouched(fence: number): void {
    for (const [name, barriers] of this.#barriers)
      this.#barriers.set(
        name,
        barriers.map((one) => (one.fence === fence ? { ...one, handBack: undefined } : one)),
      );
  }

  /** Checks I8 based only on how earlier holds ended. */
  #checkBarriers(state: MachineState, name: string, { mode }: Holding, claim: Claim): void {
    const closed = this.#activeBarriers(state, name).filter((each) =>
      this.#isBarrierUp(state, each, "until"),
    );
    const isBlocked = closed.some(
      (each) => each.mode === "exclusive" || (each.mode === "shared" && mode === "exclusive"),
    );
    if (isBlocked)
      throw new Violation("I8-lock-delay", `${claim.id} was granted ${name} during a lock-delay`);
    const cooling = permitsOf(closed);
    const resource = state.resources.get(name);
    if (mode !== "permits" || resource === undefined) return;
    const held = permitsOf(Array.from(resource.holders, (holder) => wantOf(holder, resource)));
    if (held + cooling > this.#o.capacity)
      throw new Violation(
        "I8-lock-delay",
        `${claim.id} was granted permits of ${name} that are still cooling`,
      );
  }

  /**
   * With `by` set to `until`, returns true if the barrier must still be in place. With `latest`, returns true
   * if it may still be in place.
   */
  #isBarrierUp(state: MachineState, { until, handBack }: ExpectedBarrier, by: "until" | "latest"): boolean {
    if (until > state.now) return true;
    if (handBack === undefined || handBack[by] <= state.now) return false;
    const { sessionId, revision, isNamedHolder } = handBack;
    // Closing the session ends the hand-back, unless the claim has been forgotten by then.
    if (isNamedHolder) return by === "latest" || (this.#closedAt.get(sessionId) ?? 0) < revision;
    const session = state.sessions.get(sessionId) ?? state.tombstones.get(sessionId);
    return session === undefined || session.seen < revision;
  }

  #activeBarriers(state: MachineState, name: string): readonly ExpectedBarrier[] {
    const before = this.#barriers.get(name);
    if (before === undefined || before.length === 0) return [];
    const closed = before.filter((each) => this.#isBarrierUp(state, each, "latest"));
    this.#barriers.set(name, closed);
    return closed;
  }

  /**
   * Returns true if this entry consumed failover grace or renewed the session. A renewal resets the grace
   * allowance.
   */
  #mayHaveMoved(session: Session, revision: number): boolean {
    return session.lastRenewal === revision || session.graceLeftMs < (this.#graceLeft.get(session.id) ?? 0);
  }

  /** Checks a resource's holders and waiters from the records, without using the lock machine's own logic. */
  #checkResource(state: MachineState, resource: LiveResource): void {
    const { name } = resource;
    const { capacity } = this.#o;
    const holding = Array.from(resource.holders, (holder) => wantOf(holder, resource));
    if (isOverCommitted(holding, capacity)) {
      throw new Violation(
        resource.kind === "lock" ? "I1-exclusion" : "I2-permits",
        `${name} has conflicting holders or is over capacity`,
      );
    }
    // If the work budget is exhausted, work that is due may be deferred to the next entry.
    if (state.budgetLeft <= 0) return;
    for (const { id, revocation } of resource.holders)
      if (revocation !== undefined && revocation.until <= state.now)
        throw new Violation("revoked-in-time", `${id} still holds ${name} after its revocation deadline`);
    for (const next of this.#waitingFor(state, resource)) {
      if (next.resources.every((claimed) => this.#isFreeFor(state, claimed.resource, next)))
        throw new Violation("I6-handed-on", `${name} is available, but ${next.id} is still waiting`);
      if (wantOf(next, resource).mode !== "shared") return;
    }
  }

  /** Returns the waiters that are not due to expire, in queue order. */
  #waitingFor({ now }: MachineState, { queue }: LiveResource): readonly Claim[] {
    return [...queue]
      .filter(({ session, waitDeadline = Infinity }) => Math.min(session.expiresAt, waitDeadline) > now)
      .sort((a, b) => this.#positionOf(a) - this.#positionOf(b));
  }

  /** Returns true if no holder, barrier or earlier waiter blocks the claim on this resource. */
  #isFreeFor(state: MachineState, resource: LiveResource, claim: Claim): boolean {
    const want = wantOf(claim, resource);
    for (const ahead of this.#waitingFor(state, resource)) {
      if (ahead === claim) break;
      if (want.mode !== "shared" || wantOf(ahead, resource).mode !== "shared") return false;
    }
    const holding = Array.from(resource.holders, (holder) => wantOf(holder, resource));
    return !isOverCommitted(
      [...holding, ...this.#activeBarriers(state, resource.name), want],
      this.#o.capacity,
    );
  }

  // ---- responses and client-side leases -------------------------------------------------------------------

  get acknowledgedUpTo(): number {
    return this.#acknowledgedUpTo;
  }

  /** Checks that the revision in a response to a client is durable on a quorum. */
  responded({ status, headers, body }: SimHttpResponse): void {
    if (status === 307) return this.count("redirected");
    if (status === 503) return this.count(`unanswered ${String(body["code"])}`);
    // An authorization failure reveals no replicated state. Such failures are checked in `token-model.ts`.
    if (body["code"] === "unauthenticated" || body["code"] === "forbidden") return;
    this.acknowledged(Number(headers["holdfast-revision"]));
  }

  /** Checks that a revision that was acknowledged to a client is durable on a quorum. */
  acknowledged(revision: number): void {
    this.count("acknowledged");
    this.#acknowledgedUpTo = Math.max(this.#acknowledgedUpTo, revision);
    const chainAt = (index: number): number | undefined => this.#canon[index - 1]?.chain;
    const holding = this.#o.members().filter((member) => member.disk.holds(revision, chainAt));
    if (!this.isQuorum(holding)) {
      const names = holding.map(({ name }) => name).join(" ");
      throw new Violation("acknowledged-means-durable", `revision ${revision} is on disk only on: ${names}`);
    }
  }

  /**
   * Records the final response for a claim. If that response is not a grant, the claim must never be granted.
   */
  decided(claimId: string, kind: string): void {
    if (kind !== "held" && kind !== "waiting") this.#finished.add(claimId);
  }

  /**
   * Checks that a read's revision is at least `floor`, the highest revision acknowledged before the read
   * began.
   */
  readShows(revision: number, floor: number): void {
    this.count("read");
    if (revision < floor)
      throw new Violation(
        "R10-stale-read",
        `a read returned revision ${revision} after ${floor} was acknowledged`,
      );
  }

  /** Checks that a session reported to its client as ended is not live. */
  sessionEndReported(sessionRef: string, isUnknown: boolean): void {
    this.count("told gone");
    if (this.#live.has(sessionRef)) {
      const status = isUnknown ? "unknown" : "ended";
      throw new Violation(
        "terminal-answers-are-true",
        `the live session ${sessionRef} was reported as ${status}`,
      );
    }
  }

  /**
   * Checks that a grant reported to a Redis client matches a committed entry. If a fencing token is given,
   * that token must match too.
   */
  keyGrantReported(id: string, fence?: number): KeyHold {
    const key = this.keys.get(id);
    if (key === undefined)
      throw new Violation("acknowledged-means-durable", `no committed entry granted ${id}`);
    if (fence !== undefined && fence !== key.fence)
      throw new Violation("I3-fences", `${id} has fence ${key.fence}, but its client received ${fence}`);
    return key;
  }

  /** Checks for conflicts when a client starts to consider its hold on a resource valid. */
  holdBegan(client: LeaseHolder, name: string): void {
    const all = this.#o.leaseHolders().map((other) => ({ other, held: other.holdings(name) }));
    const together = all.flatMap(({ held }) => held);
    if (!isOverCommitted(together, this.#o.capacity)) return;
    const others = all.filter(({ other, held }) => other !== client && held.length > 0);
    const who = others.map(({ other }) => other.name).join(" and ");
    throw new Violation(
      "I10-lease-validity",
      `${client.name} and ${who} consider conflicting holds on ${name} valid`,
    );
  }
}

function requestKeyOf({ requested }: Claim): string {
  return requested
    .map((one) => `${one.name} ${one.kind === "lock" ? one.mode : one.permits}`)
    .sort()
    .join();
}

/** Returns the revision at which the client first made this request. */
function ageOf({ terms: { latestSince = Infinity }, enqueuedRevision }: Claim): number {
  return Math.min(latestSince, enqueuedRevision);
}

/** Returns true if the members form a quorum in both halves of a joint configuration. */
export function isQuorumOf(
  { voters, outgoing }: { readonly voters: readonly string[]; readonly outgoing: readonly string[] },
  members: readonly { readonly id: string }[],
): boolean {
  return [voters, outgoing].every(
    (half) => half.length === 0 || 2 * members.filter(({ id }) => half.includes(id)).length > half.length,
  );
}

function stateOf({ driver }: SimMember): MachineState {
  if (driver === undefined) throw new Error("cannot read the state of a crashed member");
  return driver.staleView().state as MachineState;
}

function permitsOf(holdings: readonly Holding[]): number {
  return holdings.reduce((sum, { mode, permits }) => sum + (mode === "permits" ? permits : 0), 0);
}

/** Returns true if the holds violate mutual exclusion or exceed the capacity. */
function isOverCommitted(held: readonly Holding[], capacity: number): boolean {
  const permits = permitsOf(held);
  const isExcluded = held.length > 1 && held.some(({ mode }) => mode === "exclusive");
  return permits > capacity || isExcluded;
}

/** Returns the mode and permits that the claim holds or requests on this resource. */
function wantOf(claim: Claim, resource: LiveResource | undefined): Holding {
  const claimed = claim.resources.find((one) => one.resource === resource);
  if (claimed === undefined) throw new Error("the claim does not include this resource");
  return wanted(claimed);
}

function slotsOf({ resources }: Claim): ReadonlyMap<string, readonly number[]> {
  return new Map(
    resources.flatMap((claimed) =>
      claimed.mode === "permits" && claimed.slots !== undefined
        ? [[claimed.resource.name, claimed.slots] as const]
        : [],
    ),
  );
}

function permitsAsked(requested: ResourceRequest): number {
  return requested.kind === "semaphore" ? requested.permits : 1;
}

function wanted(claimed: ClaimedResource): Holding {
  return { mode: claimed.mode, permits: claimed.mode === "permits" ? claimed.kept : 1 };
}

function describe(outcome: Outcome): string {
  switch (outcome.kind) {
    case "claim":
    case "released":
    case "shrunk":
    case "claim-ended":
    case "claim-lost": {
      const { id, state, end, grant } = outcome.claim;
      return `${outcome.kind} ${id} ${state} ${end?.reason ?? ""} ${grant?.fence ?? ""}`;
    }
    case "session":
    case "session-closed":
    case "session-ended":
    case "session-killed":
      return `${outcome.kind} ${outcome.session.ref}`;
    case "keep-alive":
      return `keep-alive ${outcome.items.map(({ kind }) => kind).join(" ")}`;
    default:
      return outcome.kind;
  }
}

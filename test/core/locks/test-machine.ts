/**
 * A test harness that drives a lock machine from its own log. Each call applies one entry, at a time that the
 * test controls.
 */

import { present } from "../../../src/base/assert.ts";
import { barrierEnd } from "../../../src/core/locks/barriers.ts";
import type { Command, LockMode, Metadata, ResourceRequest } from "../../../src/core/locks/commands.ts";
import { checkLockState } from "../../../src/core/locks/invariants.ts";
import { type Applied, type AppliedEntry, apply, newestVersion } from "../../../src/core/locks/machine.ts";
import type { Outcome } from "../../../src/core/locks/outcomes.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import type { TableOptions } from "../../../src/core/locks/packed/table.ts";
import {
  type Claim,
  type ClaimChange,
  type MachineState,
  realmOf,
  type Session,
} from "../../../src/core/locks/records.ts";
import { defaultSettings, type Settings } from "../../../src/core/locks/settings.ts";
import type { Proposal } from "../../../src/server/node/contract.ts";
import { checkIndexes } from "../../tools/sim/index-check.ts";

export const firstFence = 1_000;

/** The default settings, with the longest TTL that lock machine version 1 supports. */
export const firstSettings: Settings = { ...defaultSettings, ttlMsMax: 86_400_000 };

/** Defaults to an exclusive lock named `a`. */
export interface AcquireOptions {
  readonly lock?: string;
  readonly mode?: LockMode;
  readonly semaphore?: string;
  readonly permits?: number;
  readonly capacity?: number;
  /** Several resources; overrides the single-resource fields above. */
  readonly resources?: readonly ResourceRequest[];
  readonly beside?: string;
  readonly latest?: string;
  readonly latestSince?: number;
  readonly latestNumber?: number;
  readonly waitMs?: number;
  readonly lockDelayMs?: number;
  readonly maxHoldMs?: number;
  readonly minHoldMs?: number;
  readonly owner?: string;
  readonly metadata?: Metadata;
  readonly acks?: readonly number[];
}

function requested({ lock, mode, semaphore, permits, capacity }: AcquireOptions): ResourceRequest {
  return semaphore === undefined
    ? { kind: "lock", name: lock ?? "a", mode: mode ?? "exclusive" }
    : { kind: "semaphore", name: semaphore, permits: permits ?? 1, capacity };
}

export interface NoteOptions {
  readonly name?: string;
  readonly seen?: number;
  readonly isKey?: boolean;
  readonly replaces?: string;
  readonly bytesMax?: number;
}

export class TestMachine {
  readonly state: MachineState;
  readonly log: AppliedEntry[] = [];
  changes: readonly ClaimChange[] = [];
  /** Cluster time of the next entry. */
  time = 0;
  /**
   * Whether to check invariants after each entry. Disable this for large states, because each check reads
   * every record.
   */
  checksEach = true;

  /** By default, holds are packed almost immediately, so tests constantly exercise packing and unpacking. */
  constructor(
    settings: Partial<Settings> = {},
    isBootstrapped = true,
    table: TableOptions = { idleEntries: 2 },
  ) {
    this.state = createLockState(table);
    this.startTerm();
    if (isBootstrapped) {
      this.do({
        kind: "found",
        clusterId: "test",
        firstFence,
        settings: { ...firstSettings, ...settings },
      });
    }
  }

  /**
   * Applies the no-op entry that starts a term. The entry reuses the last timestamp, so any time that elapsed
   * since the last entry is not counted.
   */
  startTerm(): void {
    this.time = this.state.now;
    this.#apply(undefined);
  }

  do(proposal: Proposal): Outcome {
    return this.#apply({ ...proposal, wallMs: 1_700_000_000_000 + this.time } as Command).outcome;
  }

  #apply(command: Command | undefined): Applied {
    const entry = { index: this.state.revision + 1, time: this.time, command };
    this.log.push(entry);
    const applied = apply(this.state, entry);
    this.changes = applied.changes;
    if (this.checksEach) {
      checkLockState(this.state);
      checkIndexes(this.state);
    }
    return applied;
  }

  /** Advances cluster time and applies an `advance-time` entry. */
  advance(ms: number): void {
    this.time += ms;
    this.do({ kind: "advance-time" });
  }

  /** Raises the lock machine to the newest version. */
  raiseVersion(): void {
    this.do({ kind: "raise-version", version: newestVersion });
  }

  /** Creates a token or updates its limits. Returns its realm. */
  token(name: string, limits: { sessionsMax?: number; claimsMax?: number } = {}): string {
    const grants = [["*", "acquire"]] as const;
    const hash = name.padEnd(64, "0");
    this.do({
      kind: "set-token",
      name,
      hash,
      isNewSecret: false,
      grants,
      expiresWallMs: undefined,
      ...limits,
    });
    return realmOf(present(this.state.tokens.get(name), "the token"));
  }

  open(
    id: string,
    options: {
      ttlMs?: number;
      lockDelayMs?: number;
      label?: string;
      metadata?: AcquireOptions["metadata"];
      realm?: string | undefined;
      isTtlDefault?: true;
      /** The ID of a claim. */
      stepOf?: string;
    } = {},
  ): Outcome {
    const { stepOf } = options;
    return this.do({
      kind: "open-session",
      sessionId: id,
      sessionRef: `${id}-ref`.padEnd(16, "0").slice(0, 16),
      ttlMs: options.ttlMs ?? 10_000,
      lockDelayMs: options.lockDelayMs,
      label: options.label ?? id,
      metadata: options.metadata ?? [],
      realm: options.realm,
      isTtlDefault: options.isTtlDefault,
      stepOf:
        stepOf === undefined ? undefined : { sessionId: this.claim(stepOf).session.id, claimId: stepOf },
    });
  }

  isKnown(id: string): boolean {
    return this.state.sessions.has(id) || this.state.tombstones.has(id);
  }

  session(id: string): Session {
    const session = this.state.sessions.get(id) ?? this.state.tombstones.get(id);
    if (session === undefined) throw new Error(`no session ${id}`);
    return session;
  }

  keepAlive(id: string, seen = 0): Outcome {
    return this.do({ kind: "keep-alive", items: [{ sessionId: id, seen }] });
  }

  close(id: string, createdWallMs?: number): Outcome {
    return this.do({ kind: "close-session", sessionId: id, createdWallMs });
  }

  acquire(sessionId: string, claimId: string, options: AcquireOptions = {}): Outcome {
    return this.do({
      kind: "acquire",
      sessionId,
      claimId,
      resources: options.resources ?? [requested(options)],
      waitMs: options.waitMs ?? 0,
      lockDelayMs: options.lockDelayMs,
      maxHoldMs: options.maxHoldMs,
      minHoldMs: options.minHoldMs,
      beside: options.beside,
      latest: options.latest,
      latestSince: options.latestSince,
      latestNumber: options.latestNumber,
      owner: options.owner,
      metadata: options.metadata ?? [],
      cancelOnDisconnect: true,
      ...(options.acks && { acks: options.acks }),
    });
  }

  revoke(claimId: string, inMs: number, isGone = false): Outcome {
    return this.do({ kind: "revoke", claimId, inMs, note: "why", isGone });
  }

  /** Vouches for the holder of a claim that is still remembered. */
  endHandBack(claimId: string): Outcome {
    const claim = this.state.claims.get(claimId);
    const hold = { name: claim?.requested.at(-1)?.name ?? "none", fence: claim?.grant?.fence ?? 0 };
    return this.do({ kind: "end-hand-back", ...hold, note: "why" });
  }

  release(sessionId: string, claimId: string): Outcome {
    return this.do({ kind: "release", sessionId, claimId });
  }

  /** Writes the lock's note. */
  note(sessionId: string, claimId: string, text: string, of: NoteOptions = {}): Outcome {
    return this.do({ kind: "write-note", sessionId, claimId, text, ...of, name: of.name, seen: of.seen });
  }

  reserve(sessionId: string, claimId: string, text: string, of: NoteOptions = {}): Outcome {
    const { name, isKey = true, bytesMax } = of;
    return this.do({ kind: "reserve-note", sessionId, claimId, name, text, isKey, bytesMax });
  }

  removeNote(name: string): Outcome {
    const { wallMs = 0 } = this.state.notes.get(name) ?? {};
    return this.do({ kind: "remove-notes", notes: [{ name, wallMs }] });
  }

  shrink(sessionId: string, claimId: string, permits: number): Outcome {
    return this.do({ kind: "shrink", sessionId, claimId, permits });
  }

  /** Kills a session. With `isGone`, the operator asserts that the holder has stopped working. */
  kill(sessionId: string, isGone = false): Outcome {
    const kind = isGone ? "kill-gone-session" : "kill-session";
    return this.do({ kind, sessionRef: this.session(sessionId).ref, note: "a test" });
  }

  /** Creates or resizes a semaphore, or deletes it if `capacity` is undefined. */
  semaphore(name: string, capacity: number | undefined): Outcome {
    return capacity === undefined
      ? this.do({ kind: "delete-semaphore", name })
      : this.do({ kind: "set-semaphore", name, capacity });
  }

  cancel(claimId: string, fence?: number): Outcome {
    return this.do({ kind: "cancel", claimId, fence });
  }

  claim(id: string): Claim {
    const claim = this.state.claims.get(id);
    if (claim === undefined) throw new Error(`no claim ${id}`);
    return claim;
  }

  /** Returns the barriers on a resource, ordered by when the corresponding holds ended. */
  barriers(name: string): readonly { readonly until: number; readonly reason: string }[] {
    return Array.from(this.state.resources.get(name)?.barriers ?? [], (barrier) => ({
      until: barrierEnd(barrier),
      reason: barrier.handBackUntil > barrier.delayUntil ? "hand-back" : "lock-delay",
    }));
  }

  /** Returns a claim's `state`, plus the reason if it has ended. */
  stateOf(id: string): string {
    const claim = this.claim(id);
    return claim.end === undefined ? claim.state : `ended: ${claim.end.reason}`;
  }
}

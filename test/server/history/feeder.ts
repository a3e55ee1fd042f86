/** Drives a real lock machine, and passes the effects of its entries to a journal. */
import { type ResourceRequest, termsOf, type UnstampedCommand } from "../../../src/core/locks/commands.ts";
import { apply, newestVersion } from "../../../src/core/locks/machine.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import { defaultSettings } from "../../../src/core/locks/settings.ts";
import { prepareRestore } from "../../../src/core/locks/snapshot/restored.ts";
import type { Present } from "../../../src/server/history/contract.ts";
import type { Journal } from "../../../src/server/history/journal.ts";
import { appliedChangesOf } from "../../../src/server/history/records.ts";

/** The wall time at cluster time 0. */
export const epochMs = Date.parse("2027-01-31T00:00:00Z");
export const sessionId = "the-secret-session-id";

export interface CycleOptions {
  readonly heldMs?: number;
  readonly exitCode?: number;
  readonly session?: string;
}

export class Feeder {
  readonly state = createLockState();
  journal: Pick<Journal, "recordApplied" | "recordSnapshot">;
  #session = sessionId;
  #stalledMs = 0;
  #nowMs = 0;
  #claims = 0;

  constructor(journal: Feeder["journal"]) {
    this.journal = journal;
    const settings = { ...defaultSettings, ttlMsMax: 2 ** 40 };
    this.run({ kind: "found", clusterId: "test", firstFence: 100, settings });
    this.run({ kind: "raise-version", version: newestVersion });
    this.run({
      kind: "set-token",
      name: "ci",
      hash: "0",
      isNewSecret: true,
      grants: [],
      expiresWallMs: undefined,
    });
    this.open(sessionId, "deployer", "ci");
  }

  run(command: UnstampedCommand): void {
    const { state } = this;
    const stamped = { ...command, wallMs: this.present().wallMs };
    const { outcome, changes } = apply(state, {
      index: state.revision + 1,
      time: this.#nowMs,
      command: stamped,
    });
    this.journal.recordApplied(appliedChangesOf(outcome, changes, state));
  }

  pass(ms: number): void {
    this.#nowMs += ms;
  }

  /** An outage: only the wall clock advances. */
  stall(ms: number): void {
    this.#stalledMs += ms;
  }

  readonly present = (): Present => ({
    state: this.state,
    clusterTimeMs: this.#nowMs,
    wallMs: epochMs + this.#nowMs + this.#stalledMs,
  });

  /** Continues as a new cluster, as if the state were a backup made at `backupWallMs`. */
  restore(backupWallMs: number): void {
    this.state.wallMs = backupWallMs;
    prepareRestore(this.state);
    this.journal.recordSnapshot(this.state);
    this.#session = `restored-at-${this.state.revision}`;
    this.run({ kind: "found", clusterId: this.#session, firstFence: 100, settings: defaultSettings });
    this.open(this.#session, "deployer", "ci");
  }

  release(claimId: string): void {
    this.run({ kind: "release", sessionId: this.#session, claimId });
  }

  open(id: string, label: string, token?: string, ttlMs = 2 ** 40): void {
    const sessionRef = this.state.revision.toString(16).padStart(16, "0");
    const metadata = [["password", "secret"]] as const;
    const realm = token && `${token} ${epochMs}`;
    this.run({
      kind: "open-session",
      sessionId: id,
      sessionRef,
      ttlMs,
      lockDelayMs: 0,
      label,
      metadata,
      realm,
    });
  }

  /** Returns the claim's ID. A string requests an exclusive lock. */
  acquire(
    wanted: string | readonly ResourceRequest[],
    { session = this.#session, waitMs = 0, isStandby = false } = {},
  ): string {
    const claimId = `claim-${++this.#claims}`;
    const resources = typeof wanted === "string" ? locks(wanted) : wanted;
    const terms = termsOf({ metadata: [["password", "secret"]] });
    this.run({ kind: "acquire", sessionId: session, claimId, resources, waitMs, isStandby, ...terms });
    return claimId;
  }

  cycle(wanted: string | readonly ResourceRequest[], options: CycleOptions = {}): string {
    const { heldMs = 0, exitCode, session = this.#session } = options;
    const claimId = this.acquire(wanted, { session });
    this.pass(heldMs);
    this.run({ kind: "release", sessionId: session, claimId, exitCode });
    return claimId;
  }
}

export function locks(...names: readonly string[]): readonly ResourceRequest[] {
  return names.map((name) => ({ kind: "lock", name, mode: "exclusive" }));
}

/** Returns a distinct word for each number, which does not look like an ID. */
export function wordOf(number: number): string {
  return String(number).replace(/\d/g, (digit) => "klmnopqrst".charAt(Number(digit)));
}

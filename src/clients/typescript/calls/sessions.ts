/**
 * A client's sessions: the current one, which is opened on demand and replaced when it ends, and retired ones
 * that still have holds. `lifecycle.ts` decides when they are stopped and closed.
 */
import type { HoldfastOptions } from "../acquire/options.ts";
import { failureOf } from "../protocol/claims.ts";
import { isOver, type LeasePhase } from "../session/lease.ts";
import { type BaseSessionOptions, ClientSession } from "../session/session.ts";
import { LockLostError, RefusedError } from "../values/errors.ts";
import { parseProblem } from "../values/responses.ts";

type SessionParts = Pick<BaseSessionOptions, "requests" | "claims" | "clock" | "timeoutMs">;

const defaultStallMs = 60_000;

export class Sessions {
  readonly #parts: SessionParts;
  readonly #options: HoldfastOptions;
  #current: Promise<ClientSession> | undefined;
  #last: ClientSession | undefined;
  /** Sessions that accept no new claims but still have holds. */
  #retired: readonly ClientSession[] = [];
  #stopped: readonly ClientSession[] = [];

  constructor(parts: SessionParts, options: HoldfastOptions) {
    this.#parts = parts;
    this.#options = options;
  }

  /** The most recently opened session, which may have ended. */
  get last(): ClientSession | undefined {
    return this.#last;
  }

  /**
   * Returns the live session, opening one if necessary. Concurrent callers share the same session.
   * `checkAllowed` throws once no session may be opened any longer.
   */
  async live(checkAllowed: () => void): Promise<ClientSession> {
    const { requests } = this.#parts;
    for (;;) {
      checkAllowed();
      // Recheck for a cluster ID mismatch, which a slow endpoint may reveal only after the session has
      // opened.
      if (requests.mismatch !== undefined) throw failureOf(requests.mismatch);
      const opening = this.#current ?? this.#open();
      this.#current = opening;
      const session = await opening;
      this.#last = session;
      if (!session.isOver && !session.isRetired) return session;
      if (this.#current !== opening) continue;
      this.#current = undefined;
      this.#retired = [...this.#retired, session].filter((one) => !isOver(one.lease()));
    }
  }

  #open(): Promise<ClientSession> {
    const { ttlMs, lockDelayMs, label, metadata, onState } = this.#options;
    const { maxStallMs = defaultStallMs, as } = this.#options;
    const options = {
      ...this.#parts,
      ttlMs,
      lockDelayMs,
      label,
      metadata,
      maxStallMs,
      changed: (phase: LeasePhase) => onState?.(phase),
    };
    const opening = as === undefined ? ClientSession.open(options) : ClientSession.openNamed(options, as);
    return opening.catch((error: unknown) => {
      this.#current = undefined;
      throw namedHolderLoss(as, failureOf(error));
    });
  }

  /** Waits for a session that is being opened, and then stops all sessions. `onSettled` is called in between. */
  async stop(onSettled: () => void): Promise<void> {
    const current = await this.#current?.catch(() => undefined);
    onSettled();
    this.#stopped = current === undefined ? this.#retired : [...this.#retired, current];
    for (const session of this.#stopped) session.stop();
  }

  /** The names of the stopped sessions' holds that the application has not released. */
  get unreleased(): readonly string[] {
    return this.#stopped.flatMap(({ openHolds }) => openHolds.map(({ name }) => name));
  }

  /** Resolves when the stopped sessions' withdrawals have finished. */
  async releasesSettled(): Promise<void> {
    await Promise.all(this.#stopped.map((session) => session.releasesSettled()));
  }

  /** Closes the stopped sessions, which frees their locks. */
  async close(): Promise<void> {
    await Promise.all(this.#stopped.map((session) => session.close()));
  }

  /** Leaves the stopped sessions to expire. */
  abandon(): void {
    for (const session of this.#stopped) session.abandon();
  }
}

/**
 * Converts an error about a named holder's lost holds to a LockLostError. The holder's session has ended, and
 * cannot be reopened until the loss is acknowledged.
 */
function namedHolderLoss(name: string | undefined, error: Error): Error {
  const { ended } = parseProblem(error instanceof RefusedError ? error.problem : undefined);
  if (name === undefined || ended?.lostHolds !== true) return error;
  return new LockLostError(`everything held by ${name}`, {
    reason: `session-${ended.reason}`,
    certain: true,
  });
}

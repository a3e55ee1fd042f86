/**
 * A run's step lease (Guarantees §9): a short session of its own, which keeps the lock unavailable if something else
 * ends the hold while the command may still be working.
 */

import type { ClaimStatus, ClientSession } from "../../clients/typescript/session/index.ts";
import { asFailure, CliError } from "../exit-codes.ts";
import { openSession } from "../sessions.ts";
import type { RunParts } from "./acquisition.ts";
import type { Acquired } from "./session.ts";

/** A killed step delays the next holder by this much, and a step survives an outage of at least half as long. */
const stepTtlMsMax = 60_000;

type StepParts = Pick<RunParts, "client" | "options" | "plan" | "report" | "signals">;

export class StepLease {
  readonly #parts: StepParts;
  readonly #acquired: Acquired;
  readonly #closed = new AbortController();
  #session: ClientSession | undefined;
  #lateOpening: "pending" | "settled" | undefined;
  #closing: Promise<void> | undefined;

  constructor(parts: StepParts, acquired: Acquired) {
    this.#parts = parts;
    this.#acquired = acquired;
  }

  /** Undefined if there is no lease. */
  get status(): ClaimStatus | undefined {
    return this.#session?.statusOf(undefined);
  }

  /** True while the lease is valid, or `openLate` may yet get one. */
  get keepsLock(): boolean {
    return this.#lateOpening === "pending" || this.status?.kind === "held";
  }

  /** Rejects with CliError, or with the signal's reason. Only warns if the cluster does not support step leases yet. */
  async open(signal: AbortSignal): Promise<void> {
    const { client, options } = this.#parts;
    const { session, held, lockDelayMs } = this.#acquired;
    try {
      this.#session = await openSession(client, {
        ttlMs: Math.min(session.ttlMs ?? Infinity, stepTtlMsMax),
        label: options.label,
        lockDelayMs,
        stepOf: { sessionId: session.id, claimId: held.hold.claimId },
        clock: session.clock,
        signal,
      });
    } catch (error) {
      if (!isUnsupported(error)) throw error;
      this.#warn("upgrade every member");
    }
  }

  /** Opens the lease in the background, for a command that is running. Idempotent. */
  openLate(): void {
    if (this.#session !== undefined || this.#lateOpening !== undefined) return;
    this.#lateOpening = "pending";
    const { signal } = this.#closed;
    void this.open(signal)
      .catch((error: unknown) => signal.aborted || this.#warn(asFailure(error).detail))
      .finally(() => {
        this.#lateOpening = "settled";
      });
  }

  /** Resumes a lease that has lapsed by a jump of the clock. Rejects unless the cluster confirms that it is live. */
  async resume(signal: AbortSignal): Promise<void> {
    if (this.#session?.hasLapsed === true) this.#session = await this.#session.resume(signal);
  }

  /** Confirms that the command has stopped, or else leaves the lease to expire. Only the first call counts. */
  close(hasStopped: boolean): Promise<void> {
    this.#closed.abort();
    if (!hasStopped) this.#session?.stop();
    const { client, signals } = this.#parts;
    // A run that was told to stop keeps the short default, because it may be killed soon.
    const timeoutMs = signals.lastStopSignal() === undefined ? client.timeoutMs : undefined;
    this.#closing ??= (hasStopped ? this.#session?.close(timeoutMs) : undefined) ?? Promise.resolve();
    return this.#closing;
  }

  #warn(why: string): void {
    const { plan, report } = this.#parts;
    const text = `warning: this run has no step lease, so ${plan.name} can pass on before its command has stopped: ${why}`;
    report.warn("no-step-lease", text, { lock: plan.name });
  }
}

/** A node of 0.8.0 does not know the field, and a newer one rejects it until the upgrade is complete. */
function isUnsupported(error: unknown): boolean {
  return error instanceof CliError && error.failure.code === "config-conflict";
}

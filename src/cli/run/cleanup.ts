/**
 * Frees what a run no longer uses after its lease has lapsed. Cluster time stops during an outage, so the
 * session may outlive the lease, and its claims would block other clients for another TTL and lock-delay.
 * The retries run in the background, so that a campaign continues them for as long as it lives.
 */
import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import type { HttpClient } from "../http-client.ts";
import { age } from "../messages.ts";
import type { RunSignals } from "../signals.ts";
import { closeIfEmpty } from "./borrowers.ts";
import type { RunReport } from "./report.ts";

interface CleanupParts {
  readonly name: string;
  readonly client: HttpClient;
  readonly signals: RunSignals;
  readonly report: RunReport;
}

/** How long a lapse may delay the exit. */
const delayMsMax = 30_000;
/** Enough for a cluster that is up. Even a run that was asked to stop waits this long. */
const quietMs = 1_000;

export class Cleanup {
  readonly #parts: CleanupParts;
  readonly #pending = new Map<ClientSession, Promise<unknown>>();
  /** All retries after a lapse share one time limit, which starts here. */
  #startedMs: number | undefined;
  #isReported = false;

  constructor(parts: CleanupParts) {
    this.#parts = parts;
  }

  /** Stops renewing the session, lets its pending releases finish, and closes it if no claim remains. */
  add(session: ClientSession): void {
    if (this.#pending.has(session)) return;
    this.#startedMs ??= this.#parts.client.host.readClocks().monotonicMs;
    session.stop();
    const freed = session.releasesSettled().then(async () => {
      if (this.#pending.has(session)) await closeIfEmpty(this.#parts.client, session);
      this.#pending.delete(session);
    });
    this.#pending.set(session, freed);
  }

  /** Call this once an outage is over, so that the next one gets the full time. */
  resetLimit(): void {
    this.#startedMs = undefined;
    this.#isReported = false;
  }

  /** Returns how much longer the run may retry, and reports that once. `spentMs` have already been used. */
  extend(spentMs = 0): number {
    const { name, client, signals, report } = this.#parts;
    const nowMs = client.host.readClocks().monotonicMs;
    this.#startedMs ??= nowMs - spentMs;
    const leftMs = Math.floor(this.#startedMs + Math.min(delayMsMax, client.timeoutMs) - nowMs);
    if (leftMs <= 0 || signals.lastStopSignal() !== undefined) return 0;
    const text = `waiting up to ${age(leftMs)} for the cluster, to release ${name}; send INT or TERM to exit now`;
    if (!this.#isReported) report.warn("releasing", text, { lock: name, leftMs });
    this.#isReported = true;
    return leftMs;
  }

  /** Waits for the background retries before the process exits. */
  async finish(): Promise<void> {
    if (this.#pending.size === 0) return;
    const stopped = this.#parts.signals.untilStopped();
    await this.#wait(quietMs, stopped);
    if (this.#pending.size > 0) await this.#wait(this.extend(), stopped);
    for (const session of this.#pending.keys()) session.abandon();
    this.#pending.clear();
  }

  async #wait(ms: number, stopped: AbortSignal): Promise<void> {
    const timeout = sleep(ms, stopped, this.#parts.client.host).catch(() => undefined);
    await Promise.race([Promise.all(this.#pending.values()), timeout]);
  }
}

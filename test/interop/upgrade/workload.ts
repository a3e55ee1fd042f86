/**
 * Seeded random clients that contend for a few locks and a semaphore. They create every kind of claim and end
 * claims in every possible way.
 */
import { expect } from "vitest";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { eventually } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import type { Api, Body } from "./api.ts";
import { capacity, Ledger } from "./ledger.ts";

/** Longer than the test can run, so that nothing expires. */
export const hourMs = 3_600_000;
const clientCount = 5;

interface Shared {
  readonly api: Api;
  readonly ledger: Ledger;
  /** Redis keys whose writes were acknowledged. Each key's value equals its name. */
  readonly keys: string[];
}

export class Workload {
  readonly #shared: Shared;
  readonly #clients: readonly Client[];
  readonly #running: Promise<unknown>;
  #isStopping = false;
  #failure: unknown;

  /** Starts the clients. */
  constructor(api: Api, seed: number) {
    this.#shared = { api, ledger: new Ledger(), keys: [] };
    this.#clients = Array.from(
      { length: clientCount },
      (_, i) => new Client(i, createPrng(seed, `client ${i}`), this.#shared),
    );
    this.#running = Promise.all(this.#clients.map((client) => this.#run(client)));
  }

  /** Waits until every client has completed a few more holds. If any client fails, throws the first error. */
  async progress(): Promise<void> {
    const goals = this.#clients.map(({ holds }) => holds + 4);
    const isReached = async (): Promise<boolean> => {
      if (this.#failure !== undefined) throw this.#failure;
      return this.#clients.every(({ holds }, i) => holds >= (goals[i] ?? 0));
    };
    await eventually(isReached, () => "the clients are making no progress");
  }

  /** Stops each client after its current step. */
  stop(): void {
    this.#isStopping = true;
  }

  /** Stops the clients, and checks that none failed and that no Redis key was lost. */
  async finish(): Promise<void> {
    this.stop();
    await this.#running;
    if (this.#failure !== undefined) throw this.#failure;
    const { api, keys } = this.#shared;
    expect(keys).not.toEqual([]);
    for (const key of keys) expect(await api.redis("GET", key)).toBe(key);
  }

  async #run(client: Client): Promise<void> {
    try {
      while (!this.#isStopping) await client.step();
    } catch (error) {
      this.#failure ??= error;
    }
  }
}

class Client {
  holds = 0;
  readonly #name: string;
  /** The first client is a named holder, and never closes its session. */
  readonly #isNamed: boolean;
  readonly #random: Prng;
  readonly #shared: Shared;
  #session: { readonly sessionId: string; readonly ref: string | undefined } | undefined;
  #count = 0;

  constructor(number: number, random: Prng, shared: Shared) {
    this.#name = `client-${number}`;
    this.#isNamed = number === 0;
    this.#random = random;
    this.#shared = shared;
  }

  async step(): Promise<void> {
    const { api, ledger, keys } = this.#shared;
    const { chance, between } = this.#random;
    this.#session ??= await this.#open();
    const { sessionId, ref } = this.#session;
    if (chance(0.1)) await api.send(`POST /v1/sessions/${sessionId}:keepalive`, {});
    if (chance(0.1)) {
      const key = this.#newId();
      expect(await api.redis("SET", key, key, "NX", "PX", String(hourMs))).toMatch(/^(\+OK|\$-1)$/);
      keys.push(key);
    }

    const claimId = this.#newId();
    const floor = ledger.highestFence;
    const claim = await this.#acquire({ sessionId, claimId, ...this.#resources(), ...this.#terms() });
    if (claim.state !== "held") return;
    ledger.grant(claimId, claim, floor);
    await this.#use(sessionId, claimId, claim);
    await pause(between(0, 40));
    expect(await api.send(`GET /v1/claims/${claimId}`)).toMatchObject({ state: "held", fence: claim.fence });
    ledger.release(claimId);
    await this.#end(sessionId, ref, claimId);
    this.holds++;
  }

  #newId(): string {
    return `${this.#name}-${++this.#count}`;
  }

  async #open(): Promise<{ readonly sessionId: string; readonly ref: string | undefined }> {
    const sessionId = this.#isNamed ? `as.${"0".repeat(40)}` : `session-of-${this.#newId()}`;
    const body = { sessionId, ttlMs: hourMs, lockDelayMs: 0, label: this.#name, metadata: { team: "web" } };
    const { sessionRef } = await this.#shared.api.send("POST /v1/sessions", body, [200, 201]);
    return { sessionId, ref: sessionRef };
  }

  #resources(): object {
    const { pick, between, chance } = this.#random;
    const lock = (name: string): object => ({ lock: name, mode: pick(["exclusive", "exclusive", "shared"]) });
    const permits = { semaphore: "pool", capacity, permits: between(1, 2), slots: chance(0.7) };
    return pick([
      lock("a"),
      lock("b"),
      permits,
      { resources: [lock("a"), lock("b")] },
      { resources: [lock("b"), permits] },
    ]);
  }

  #terms(): object {
    const { pick, between, chance } = this.#random;
    const hasNumber = chance(0.5);
    return {
      waitMs: pick([0, 50, 5_000, 5_000]),
      onDisconnect: "keep",
      ...(chance(0.3) && { owner: "worker", metadata: { job: "sync" } }),
      ...(chance(0.2) && { lockDelayMs: 10 }),
      ...(chance(0.2) && { maxHoldMs: hourMs }),
      ...(chance(0.2) && { minHoldMs: 20 }),
      ...(chance(0.4) && { latest: "build", ...(hasNumber && { latestNumber: between(1, 9) }) }),
    };
  }

  async #acquire(request: object): Promise<Body> {
    for (;;) {
      const expected = [200, 202, "locked", "wait-timeout", "superseded"];
      const claim = await this.#shared.api.send("POST /v1/claims", request, expected);
      if (claim.state !== "waiting") return claim;
    }
  }

  async #use(sessionId: string, claimId: string, { resources = [], revision }: Body): Promise<void> {
    const { api, ledger } = this.#shared;
    const { chance } = this.#random;
    const [{ lock, mode, semaphore, permits } = {}] = resources;
    if (lock !== undefined && mode === "exclusive" && chance(0.5)) {
      await api.send(`POST /v1/claims/${claimId}:note`, { sessionId, lock, note: claimId, seen: revision });
      ledger.notes.set(lock, claimId);
    }
    if (semaphore !== undefined && permits === 2 && resources.length === 1 && chance(0.5)) {
      ledger.shrink(claimId, semaphore, 1);
      await api.send(`POST /v1/claims/${claimId}:shrink`, { sessionId, permits: 1 });
    }
    if (!this.#isNamed && chance(0.2))
      await api.send(`POST /v1/claims/${claimId}:revoke`, { inMs: hourMs, reason: "maintenance" });
  }

  async #end(sessionId: string, ref: string | undefined, claimId: string): Promise<void> {
    const { api } = this.#shared;
    if (this.#isNamed || this.#random.chance(0.8)) {
      const released = await api.send(`DELETE /v1/claims/${claimId}`, { sessionId });
      return expect(released).toMatchObject({ state: "ended", reason: "released" });
    }
    this.#session = undefined;
    if (this.#random.chance(0.5)) await api.send(`DELETE /v1/sessions/${sessionId}`, {});
    // A retried kill gets 410, because the session has already ended.
    else await api.send(`POST /v1/sessions/${ref}:kill`, { reason: "gone", holderIsGone: true }, [200, 410]);
  }
}

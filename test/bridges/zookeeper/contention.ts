/**
 * A seeded contention for one lock between Holdfast clients and threads that follow Curator's read-write lock.
 * Meanwhile bridges lose the cluster for a moment, and sessions move. The seed fixes each actor's choices, but
 * not the timing.
 */
import { expect } from "vitest";
import type { LockView } from "../../../src/api/types.ts";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { Holdfast } from "../../../src/index.ts";
import type { ClientProxy } from "../../conformance/proxy.ts";
import { pause } from "../../support/wait.ts";
import { type Call, calls, errors, flags, type Reply, ZooKeeperClient } from "./client.ts";

export interface Setup {
  readonly clusterUrl: string;
  readonly holdfast: Holdfast;
  /** Each bridge reaches the cluster through its own proxy. */
  readonly bridges: readonly { readonly address: string; readonly proxy: ClientProxy }[];
}

type Mode = "exclusive" | "shared";

const markers = { exclusive: "__WRIT__", shared: "__READ__" } as const;
const rounds = 3;

/** Rejects if a holder is not covered by a claim, if holders conflict, or if a claim outlives its node. */
export async function checkContention(seed: number, setup: Setup): Promise<void> {
  const contention = new Contention(seed, setup);
  try {
    await contention.run();
  } finally {
    contention.stop();
  }
}

class Contention {
  readonly #seed: number;
  readonly #setup: Setup;
  readonly #lock: string;
  readonly #sessions: MovingSession[] = [];
  /** The nodes that a recipe has counted as holders, until their delete is acknowledged. */
  readonly #counted = new Map<string, Mode>();
  /** The actors in their critical section. */
  readonly #inside = new Map<Prng, Mode>();
  #isOver = false;

  constructor(seed: number, setup: Setup) {
    this.#seed = seed;
    this.#setup = setup;
    this.#lock = `contended-${seed}`;
  }

  async run(): Promise<void> {
    const randomOf = (actor: string): Prng => createPrng(this.#seed, actor);
    const addresses = this.#setup.bridges.map(({ address }) => address);
    for (const [i, address] of addresses.entries()) {
      const client = await ZooKeeperClient.open(address, 30_000);
      this.#sessions.push(new MovingSession(client, addresses, randomOf(`session ${i}`)));
      await client.call(calls.create(`/${this.#lock}`));
    }
    const threads = [...this.#sessions, ...this.#sessions];
    const actors = [
      ...threads.map((session, i) => this.#runThread(session, randomOf(`thread ${i}`))),
      ...["a", "b"].map((name) => this.#runHoldfastClient(randomOf(name))),
    ];
    await Promise.all([...actors, this.#injectFaults(randomOf("faults"))]);

    const claimsLeft = async (): Promise<unknown> => {
      // The end of a session would release its claims too.
      for (const session of this.#sessions) await session.retry(calls.exists("/"));
      const { holders, queue = [] } = await this.#view(this.#lock);
      return [...holders, ...queue];
    };
    await expect.poll(claimsLeft, { message: "a claim has outlived its node" }).toEqual([]);
    for (const session of this.#sessions) await session.call(calls.close());
  }

  stop(): void {
    this.#isOver = true;
    for (const session of this.#sessions) session.stop();
  }

  async #injectFaults(random: Prng): Promise<void> {
    for (let i = 0; i < 6 && !this.#isOver; i++) {
      await pause(random.between(0, 60));
      const { proxy } = random.pick(this.#setup.bridges);
      if (random.chance(0.7)) proxy.partition();
      for (let moves = random.between(0, 2); moves > 0; moves--) {
        await pause(random.between(0, 30));
        random.pick(this.#sessions).move();
      }
      await pause(random.between(0, 60));
      proxy.heal();
    }
  }

  async #runHoldfastClient(random: Prng): Promise<void> {
    for (let i = 0; i < 2 * rounds && !this.#isOver; i++) {
      const mode = random.chance(0.75) ? "exclusive" : "shared";
      const hold = await this.#setup.holdfast.lock(this.#lock, { mode });
      await this.#work(random, mode, async () => {
        for (const [name, other] of this.#counted) {
          if (!conflicts(mode, other)) continue;
          const { state } = await this.#view(`zk/${this.#lock}/${name}`);
          expect(state, `a Holdfast client has the lock while ${name} exists`).toBe("free");
        }
      });
      await hold.release();
      await pause(random.between(0, 20));
    }
  }

  async #runThread(session: MovingSession, random: Prng): Promise<void> {
    for (let i = 0; i < rounds; i++) {
      const mode = random.chance(0.6) ? "exclusive" : "shared";
      const listingsMax = random.chance(0.25) ? random.between(0, 5) : Infinity;
      const ending = random.pick(["release", "downgrade", "numbered downgrade"]);
      let name = await this.#create(session, random, mode);
      if (await this.#awaitTurn(session, name, listingsMax)) {
        await this.#hold(random, name, mode);
        if (mode === "exclusive" && ending !== "release") {
          const writer = name;
          name = await this.#create(
            session,
            random,
            "shared",
            ending === "downgrade" ? "" : numberOf(writer),
          );
          await this.#children(session);
          this.#counted.set(name, "shared");
          await this.#delete(session, random, writer);
          await this.#hold(random, name, "shared");
        }
      }
      await this.#delete(session, random, name);
    }
  }

  /** Returns the node's name. Like Curator, it finds the node by its prefix after a connection loss. */
  async #create(session: MovingSession, random: Prng, mode: Mode, number = ""): Promise<string> {
    const prefix = `_c_${random.uint32()}-${markers[mode]}`;
    const createMode = flags.ephemeral | (number === "" ? flags.sequential : 0);
    for (;;) {
      const reply = await session.call(
        calls.create(`/${this.#lock}/${prefix}${number}`, undefined, createMode),
      );
      if (reply !== undefined) expect(reply.error).toBe(0);
      const name =
        reply?.path?.split("/").at(-1) ??
        (await this.#children(session)).find((each) => each.startsWith(prefix));
      if (name !== undefined) return name;
    }
  }

  /** Returns false if the node is not first after `listingsMax` more listings. */
  async #awaitTurn(session: MovingSession, name: string, listingsMax: number): Promise<boolean> {
    const isWriter = (each: string): boolean => each.includes(markers.exclusive);
    const isBlocked = (names: readonly string[]): boolean =>
      names.slice(0, names.indexOf(name)).some((other) => isWriter(other) || isWriter(name));
    for (let left = listingsMax; isBlocked(await this.#children(session)); left--) {
      if (left === 0) return false;
      await pause(10);
    }
    return true;
  }

  #hold(random: Prng, name: string, mode: Mode): Promise<void> {
    this.#counted.set(name, mode);
    return this.#work(random, mode, async () => {
      const { holders } = await this.#view(this.#lock);
      const numbers = holders.map(({ metadata }) => numberOf(metadata["node"] ?? ""));
      expect(numbers, `no claim covers ${name}`).toContain(numberOf(name));
    });
  }

  async #work(actor: Prng, mode: Mode, check: () => Promise<void>): Promise<void> {
    const others = [...this.#inside.values()].filter((other) => conflicts(mode, other));
    expect(others, `conflicts with a holder in ${mode} mode`).toEqual([]);
    this.#inside.set(actor, mode);
    await check();
    await pause(actor.between(0, 15));
    await check();
    this.#inside.delete(actor);
  }

  /** The delete follows other writes without waiting for them, so its commit takes a while. */
  async #delete(session: MovingSession, random: Prng, name: string): Promise<void> {
    const update = (): Promise<unknown> => session.call(calls.setData(`/${this.#lock}`, undefined));
    const updates = Array.from({ length: random.between(0, 3) }, update);
    const [{ error }] = await Promise.all([
      session.retry(calls.delete(`/${this.#lock}/${name}`)),
      ...updates,
    ]);
    expect([0, errors.noNode]).toContain(error);
    this.#counted.delete(name);
  }

  /** Sorts as Curator does: by number, and otherwise in the server's order. */
  async #children(session: MovingSession): Promise<readonly string[]> {
    const { error, listing = [] } = await session.retry(calls.list(`/${this.#lock}`));
    expect(error).toBe(0);
    return listing.toSorted((a, b) => Number(numberOf(a)) - Number(numberOf(b)));
  }

  async #view(lock: string): Promise<LockView> {
    const response = await fetch(`${this.#setup.clusterUrl}/v1/locks/${encodeURIComponent(lock)}`);
    return (await response.json()) as LockView;
  }
}

/** A session that several threads share, and that reconnects to a random bridge. */
class MovingSession {
  readonly #client: ZooKeeperClient;
  readonly #addresses: readonly string[];
  readonly #random: Prng;
  /** Resolves with false if the session has expired. */
  #handshake = Promise.resolve(true);
  #isStopped = false;

  constructor(client: ZooKeeperClient, addresses: readonly string[], random: Prng) {
    this.#client = client;
    this.#addresses = addresses;
    this.#random = random;
  }

  /** Abandons the connection, even during its handshake. */
  move(): void {
    this.#client.link?.destroy();
    if (this.#isStopped) return;
    // After a failed handshake, the next call finds the connection closed.
    this.#handshake = this.#client.connect(this.#random.pick(this.#addresses)).catch(() => true);
  }

  stop(): void {
    this.#isStopped = true;
    this.#client.link?.destroy();
  }

  /** Returns undefined if the connection was lost. */
  async call(call: Call): Promise<Reply | undefined> {
    const handshake = this.#handshake;
    if (!(await handshake) || this.#isStopped) throw new Error("the session has ended");
    if (handshake !== this.#handshake) return undefined;
    const reply = await this.#client.call(call);
    if (reply.error !== errors.connectionLoss && reply.error !== errors.sessionMoved) return reply;
    if (handshake === this.#handshake) this.move();
    return undefined;
  }

  async retry(call: Call): Promise<Reply> {
    return (await this.call(call)) ?? this.retry(call);
  }
}

function conflicts(a: Mode, b: Mode): boolean {
  return a === "exclusive" || b === "exclusive";
}

function numberOf(name: string): string {
  return name.slice(-10);
}

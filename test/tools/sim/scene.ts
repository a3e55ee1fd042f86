/**
 * A directed simulation: the simulated cluster without generated clients or faults, driven by a test. Time
 * advances only while the test waits for a response or a condition.
 */
import { createPrng } from "../../../src/base/prng.ts";
import { isUndecided } from "../check/responses.ts";
import { ClientHttp, post } from "./client-http.ts";
import { instantCpu } from "./cpu.ts";
import type { HttpRequestSent, SimHttpResponse, SimMember } from "./member.ts";
import type { Plan } from "./plan.ts";
import { ClientProcess } from "./process.ts";
import { World } from "./world.ts";

/** A plan with no clients and no faults. */
const idlePlan: Plan = {
  joiners: 0,
  isUpgraded: false,
  isOverloaded: false,
  cpu: instantCpu,
  restlessness: 0,
  hasTokens: false,
  wishEveryMs: 1_000,
  members: 3,
  clients: 0,
  programs: 0,
  redis: 0,
  pipelines: 0,
  jobRunners: 0,
  several: 0,
  threads: 1,
  locks: 1,
  pools: 1,
  tickMs: 50,
  electionTicks: 15,
  suspectsEarly: true,
  ttlMs: 6_000,
  lockDelayMs: 0,
  thinkMs: 10,
  holdMs: 10,
  calmMs: 0,
  faultyMs: 0,
  everyMs: 1_000,
  loss: 0,
  duplication: 0,
  delayMax: 1,
  reorder: false,
  encode: true,
  diskMaxMs: 1,
  inflight: 64,
  appendBytesMax: 1 << 20,
  drift: 0,
  downMaxMs: 100,
  cancelOnDisconnect: true,
  strays: 0,
  impatience: 0.03,
  ownIds: true,
  snapshotEveryBytes: 1 << 28,
  snapshotPartBytes: 1_000,
  logBytes: 1 << 30,
  logCacheBytes: 1 << 30,
  wholeEvery: 1,
  isFenced: true,
  staysBroken: false,
  faults: [],
  without: [],
};

export class Scene {
  readonly world: World;
  #clients = 0;

  constructor(plan: Partial<Plan> = {}, seed = 1) {
    this.world = new World(seed, { ...idlePlan, ...plan }, false);
    for (const member of this.world.members) member.start();
    this.until(() => this.world.leader() !== undefined, 60_000);
  }

  get now(): number {
    return this.world.scheduler.now;
  }

  get leader(): SimMember {
    const leader = this.world.leader();
    if (leader === undefined) throw new Error("there is no leader");
    return leader;
  }

  get followers(): readonly SimMember[] {
    return this.world.members.filter((member) => member !== this.leader);
  }

  /** The leader's applied state. */
  get state() {
    const { driver } = this.leader;
    if (driver === undefined) throw new Error("the leader is down");
    return driver.staleView().state;
  }

  advance(ms: number): void {
    this.world.scheduler.runUntil(this.now + ms, () => false);
  }

  /** Advances time until the condition holds. Throws if that takes longer than `limitMs`. */
  until(condition: () => boolean, limitMs: number): void {
    const limit = this.now + limitMs;
    while (!condition()) {
      if (this.now >= limit) throw new Error(`the condition was not met within ${limitMs} ms`);
      this.advance(5);
    }
  }

  /** Creates a client with its own connections. `name` identifies it in `cut`. */
  client(name = `x${++this.#clients}`): SceneClient {
    return new SceneClient(this, name);
  }

  /** Partitions the two sides in both directions. Returns a function that heals the partition. */
  cut(side: readonly string[], rest: readonly string[]): () => void {
    const { network } = this.world;
    const undo = side.flatMap((a) => rest.flatMap((b) => [network.cut(a, b), network.cut(b, a)]));
    return () => {
      for (const heal of undo) heal();
    };
  }

  count(what: string): number {
    return this.world.recorder.counts[what] ?? 0;
  }
}

/** The timeout before retrying on another member. This timeout is well below the minimum TTL. */
const attemptMs = 1_500;

/** Stores a response once it arrives. */
export interface PendingResponse {
  response: SimHttpResponse | undefined;
}

export class SceneClient {
  readonly name: string;
  readonly #scene: Scene;
  readonly #http: ClientHttp;
  readonly #process: ClientProcess;

  constructor(scene: Scene, name: string) {
    this.name = name;
    this.#scene = scene;
    const { scheduler, network, recorder, members, seed } = scene.world;
    const random = createPrng(seed, `scene ${name}`);
    this.#process = new ClientProcess(scheduler, { clock: 1, wall: 1 });
    const common = { name, process: this.#process, random, scheduler };
    this.#http = new ClientHttp({ ...common, network, recorder, members, strays: 0 });
  }

  /** Sends a request and retries until it gets a definitive response. */
  send(sent: HttpRequestSent): PendingResponse {
    const pending: PendingResponse = { response: undefined };
    const attempt = (): void => {
      this.#http.attempt(
        sent,
        attemptMs,
      )((response) => {
        if (response !== undefined && !isUndecided(response)) pending.response = response;
        else this.#process.after(20, attempt);
      });
    };
    attempt();
    return pending;
  }

  /** Sends the request once to every member after `after` milliseconds, and discards the responses. */
  sendCopy(sent: HttpRequestSent, after: number): void {
    this.#scene.world.scheduler.after(after, () => {
      for (const member of this.#scene.world.members) member.request(sent, () => undefined);
    });
  }

  /** Sends a request with retries and advances time until the response arrives. */
  request(sent: HttpRequestSent, limitMs = 60_000): SimHttpResponse {
    const pending = this.send(sent);
    this.#scene.until(() => pending.response !== undefined, limitMs);
    return pending.response as SimHttpResponse;
  }

  open(sessionId: string, ttlMs: number): SimHttpResponse {
    return this.request(post("/v1/sessions", { sessionId, ttlMs }));
  }

  keepAlive(sessionId: string, seen?: number): SimHttpResponse {
    return this.request(post(`/v1/sessions/${sessionId}:keepalive`, seen === undefined ? {} : { seen }));
  }
}

export function release(sessionId: string, claimId: string): HttpRequestSent {
  const headers = { "holdfast-session": sessionId };
  return { method: "DELETE", target: `/v1/claims/${claimId}`, headers, body: undefined };
}

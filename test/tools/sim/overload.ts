/**
 * Floods a leader that has tiny limits with waiters, reads and try-locks, while a holder renews, releases and is
 * revoked, on the same connection as the waiters or on its own. Checks:
 * - `load-spares-renewals`: no keepalive is rejected, and the holder's lease never runs out.
 * - `load-spares-releases`: no release or revoke is rejected, unless the proposal queue's reserve is full too.
 */
import { queuedStatus } from "../../../src/api/frames.ts";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { FaultWorld } from "./faults.ts";
import type { SimHttpResponse, SimMember } from "./member.ts";
import type { Plan } from "./plan.ts";
import { Violation } from "./recorder.ts";

type Response = Pick<SimHttpResponse, "status" | "body">;
type Request = readonly [line: string, body?: object | undefined, then?: (response: Response) => void];

const holder = "the-session-of-the-holder";
const waiters = Array.from({ length: 40 }, (_, i) => `the-session-of-waiter-${i}`);
const spares = Array.from({ length: 8 }, (_, i) => `spare-${i}`);
/** Outlasts the flood, in which the waiters' sessions are renewed only by chance. */
const waiterTtlMs = 16_000;
const floodEveryMs = 100;

export class Overload {
  readonly #world: FaultWorld;
  readonly #plan: Plan;
  readonly #random: Prng;
  readonly #connections: Connection[] = [];
  #leaseUntilMs = Infinity;

  constructor(world: FaultWorld, plan: Plan, seed: number) {
    this.#world = world;
    this.#plan = plan;
    this.#random = createPrng(seed, "overload");
  }

  get #isOver(): boolean {
    return this.#world.scheduler.now >= this.#plan.calmMs + this.#plan.faultyMs;
  }

  start(): void {
    const { scheduler } = this.#world;
    const leader = this.#world.leader();
    if (leader === undefined || scheduler.now < this.#plan.calmMs)
      return scheduler.after(100, () => this.start());
    for (let i = 0; i < 3; i++) this.#connections.push(new Connection(this.#world, leader));
    const { ttlMs } = this.#plan;
    this.#prepare([
      ...[...waiters, holder].map(
        (sessionId): Request => [
          "POST /v1/sessions",
          { sessionId, ttlMs: sessionId === holder ? ttlMs : waiterTtlMs },
        ],
      ),
      ...["kept", ...spares].map(
        (lock): Request => ["POST /v1/claims", { sessionId: holder, claimId: lock, lock }],
      ),
    ]);
  }

  /** Sends the requests one by one until each has succeeded, and then starts the flood. */
  #prepare(requests: readonly Request[]): void {
    const [first, ...rest] = requests;
    if (first !== undefined)
      return this.#any().send([
        first[0],
        first[1],
        ({ status }) => this.#prepare(status < 300 ? rest : requests),
      ]);
    this.#flood();
    this.#renew();
    for (const [i, claimId] of spares.entries())
      this.#world.scheduler.after(1_000 * (i + 1), () => this.#free(claimId));
  }

  #any(): Connection {
    return this.#random.pick(this.#connections);
  }

  #flood(): void {
    const { scheduler, recorder } = this.#world;
    if (this.#isOver) return this.#connections.forEach((connection) => connection.close());
    if (scheduler.now > this.#leaseUntilMs)
      throw new Violation("load-spares-renewals", "the lease of a renewing holder ran out");
    const count = ({ body }: Response): void => {
      if (body["code"] === "overloaded") recorder.count(`flood rejected for ${body["reason"]}`);
    };
    const requests = Array.from({ length: this.#random.pick([5, 20, 120]) }, (): Request => {
      const sessionId = this.#random.pick(waiters);
      return this.#random.pick<Request>([
        ["POST /v1/locks/kept:acquire", { sessionId, waitMs: 60_000 }, count],
        ["POST /v1/sessions", { sessionId, ttlMs: waiterTtlMs }, count],
        ["GET /v1/locks/kept", undefined, count],
        ["GET /v1/claims/kept?pollMs=0", undefined, count],
      ]);
    });
    this.#any().send(...requests);
    scheduler.after(floodEveryMs, () => this.#flood());
  }

  #renew(): void {
    if (this.#isOver) return;
    const { scheduler, recorder } = this.#world;
    const sentMs = scheduler.now;
    const check = ({ status, body }: Response): void => {
      if (status !== 200)
        throw new Violation("load-spares-renewals", `a keepalive got ${status} ${body["code"]}`);
      this.#leaseUntilMs = sentMs + Number(body["leaseMs"]);
      recorder.count("renewed under load");
    };
    const alone: Request = [`POST /v1/sessions/${holder}:keepalive`, {}, check];
    const operations = [
      { op: "keepalive", sessionId: holder },
      { op: "get", claimId: "kept" },
    ];
    const inBatch: Request = [
      "POST /v1/batch",
      { operations },
      (response) => check((response.body["results"] as Response[] | undefined)?.[0] ?? response),
    ];
    this.#any().send(...this.#random.pick<Request[]>([[alone], [["GET /v1/locks/kept"], alone], [inBatch]]));
    scheduler.after(this.#plan.ttlMs / 3, () => this.#renew());
  }

  #free(claimId: string): void {
    if (this.#isOver) return;
    const check = ({ status, body }: Response): void => {
      if (status === 200) this.#world.recorder.count("freed under load");
      else if (body["reason"] !== "queue")
        throw new Violation("load-spares-releases", `freeing ${claimId} got ${status} ${body["code"]}`);
    };
    // The holder does no work under its spare locks, so the operator may vouch for it.
    const vouch = (response: Response): void => {
      check(response);
      const { fence } = response.body;
      if (response.status !== 200 || this.#isOver) return;
      this.#any().send([`POST /v1/hand-backs/${claimId}:end`, { fence, reason: "idle" }, check]);
    };
    this.#any().send(
      this.#random.pick<Request>([
        [`DELETE /v1/claims/${claimId}`, { sessionId: holder }, check],
        [`POST /v1/claims/${claimId}:revoke`, { reason: "stuck" }, vouch],
      ]),
    );
  }
}

/** A WebSocket that bypasses the simulated network. */
class Connection {
  readonly #socket: ReturnType<SimMember["connect"]>;
  readonly #pending = new Map<number, Request[2]>();
  #count = 0;

  constructor({ scheduler }: FaultWorld, member: SimMember) {
    this.#socket = member.connect((text) => {
      const { n, ...response } = JSON.parse(text) as Response & { readonly n: number };
      if (response.status === queuedStatus) return;
      const then = this.#pending.get(n);
      this.#pending.delete(n);
      // A violation must not propagate through the member's call stack.
      scheduler.after(0, () => then?.(response));
    });
  }

  /** Sends the requests in one frame. */
  send(...requests: readonly Request[]): void {
    const frame = requests.map(([line, body, then]) => {
      const [method, path] = line.split(" ");
      this.#pending.set(++this.#count, then);
      return { n: this.#count, method, path, body };
    });
    this.#socket.send(JSON.stringify(frame.length === 1 ? frame[0] : frame));
  }

  close(): void {
    this.#socket.close();
  }
}

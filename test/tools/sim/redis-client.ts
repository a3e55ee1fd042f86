/**
 * A simulated application that acquires locks through the Redis protocol, as redlock does. It takes one key
 * with `SET NX PX`, or two keys with a script. The application considers a lock valid from the arrival of the
 * reply until the lease ends. It measures the lease on its own clock from the request's send time, minus a
 * drift allowance. The application extends, releases and abandons locks. It may crash, or pause until after
 * its lease has expired. If it gets no reply, it assumes failure and retries with a new value.
 */
import type { Prng } from "../../../src/base/prng.ts";
import { keysSessionId } from "../../../src/core/locks/records.ts";
import type { FencedAccess, Resource } from "../check/resource.ts";
import type { HistoryWriter } from "../check/writer.ts";
import type { SimMember } from "./member.ts";
import type { SimNetwork } from "./network.ts";
import { ClientProcess, type Routine, until } from "./process.ts";
import { type Holding, keyId, type LeaseHolder, type Recorder, Violation } from "./recorder.ts";
import { SimRedisConnection } from "./redis-connection.ts";
import type { Scheduler } from "./scheduler.ts";

export interface RedisClientOptions {
  readonly name: string;
  readonly random: Prng;
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly recorder: Recorder;
  readonly history: HistoryWriter;
  readonly resource: Resource;
  readonly members: readonly SimMember[];
  /** Lock names. */
  readonly names: readonly string[];
  /** The rate of the client's clock. The drift allowance tolerates a deviation of less than 1%. */
  readonly clockRate: number;
  readonly thinkMs: number;
}

/** Keys that were acquired together with one value. */
interface Hold {
  readonly names: readonly string[];
  readonly value: string;
  readonly leaseMs: number;
  /** When the hold began, in true time. */
  readonly from: number;
  /** The lease deadline on the client's clock. */
  untilMs: number;
}

/** The acquire script of redlock 5. */
export const takeAll = `
  for i, key in ipairs(KEYS) do
    if redis.call("exists", key) == 1 then
      return 0
    end
  end
  for i, key in ipairs(KEYS) do
    redis.call("set", key, ARGV[1], "PX", ARGV[2])
  end
  return #KEYS`;

/** The usual compare-and-delete script, applied to each key. */
const releaseOwn = `
  local count = 0
  for i, key in ipairs(KEYS) do
    if redis.call("get", key) == ARGV[1] then
      count = count + redis.call("del", key)
    end
  end
  return count`;

const extendOwn = `
  for i, key in ipairs(KEYS) do
    if redis.call("get", key) ~= ARGV[1] then
      return 0
    end
  end
  for i, key in ipairs(KEYS) do
    redis.call("pexpire", key, ARGV[2])
  end
  return #KEYS`;

/** The number of connection attempts before the client backs off. */
const triesMax = 20;

const exclusive = { mode: "exclusive", permits: 1 } as const;

export class RedisClient implements LeaseHolder {
  readonly #o: RedisClientOptions;
  readonly #process: ClientProcess;
  readonly #connection: SimRedisConnection;
  #values = 0;
  #hold: Hold | undefined;
  #isWorking = false;
  #isStopping = false;

  constructor(options: RedisClientOptions) {
    this.#o = options;
    const { name, scheduler, random, network, members, clockRate } = options;
    this.#process = new ClientProcess(scheduler, { clock: clockRate, wall: clockRate });
    this.#connection = new SimRedisConnection({ name, process: this.#process, random, network, members });
  }

  get name(): string {
    return this.#o.name;
  }

  /** True if no operation is in flight. */
  get isIdle(): boolean {
    return !this.#isWorking;
  }

  get pendingOperations(): readonly string[] {
    return this.#isWorking ? ["a Redis reply"] : [];
  }

  // ---- lease validity -------------------------------------------------------------------------------------

  #now(): number {
    return this.#process.sample().monotonicMs;
  }

  #isValid(hold: Hold | undefined): hold is Hold {
    return hold !== undefined && hold === this.#hold && this.#now() < hold.untilMs;
  }

  holdings(name: string): readonly Holding[] {
    return this.#isValid(this.#hold) && this.#hold.names.includes(name) ? [exclusive] : [];
  }

  trusts(id: string): boolean {
    const hold = this.#hold;
    return this.#isValid(hold) && hold.names.some((name) => keyId(name, hold.value) === id);
  }

  #beginHold(hold: Hold): void {
    const { recorder } = this.#o;
    this.#hold = hold;
    recorder.note(this.name, `holds ${hold.names.join(" ")} ${hold.value}`);
    for (const name of hold.names) recorder.holdBegan(this, name);
  }

  /** Stops using the hold and records its lease interval. The interval may have ended earlier. */
  #endHold(): void {
    const { scheduler, history, recorder } = this.#o;
    const hold = this.#hold;
    if (hold === undefined) return;
    const lateMs = Math.max(0, this.#now() - hold.untilMs);
    this.#hold = undefined;
    const to = scheduler.now - lateMs / this.#process.fastestRate;
    for (const name of hold.names) {
      const claimId = keyId(name, hold.value);
      const { fence } = recorder.keyGrantReported(claimId);
      const requested = { name, ...exclusive };
      history.addLeaseInterval({
        client: this.name,
        sessionId: keysSessionId,
        claimId,
        requested,
        fence,
        from: hold.from,
        to,
      });
    }
  }

  /** Checks that a hold is reported as ended only after its client-side lease has expired. */
  #checkLeaseEnded({ names, value, untilMs }: Hold): void {
    if (this.#now() < untilMs)
      throw new Violation(
        "I10-expiry-too-early",
        `${this.name} was notified that ${names} ${value} ended while its lease was still valid`,
      );
  }

  // ---- the process ----------------------------------------------------------------------------------------

  start(): void {
    this.#process.after(this.#o.random.next() * 200, () => this.#process.spawn(this.#live()));
  }

  crash(): void {
    this.#o.recorder.note(this.name, "crashes");
    this.#endHold();
    this.#isWorking = false;
    this.#connection.crash();
    this.#process.crash();
    this.#process.after(this.#o.random.next() * 1_000, () => this.#process.spawn(this.#live()));
  }

  handleDeath(member: SimMember): void {
    this.#connection.handleDeath(member);
  }

  /** Stops starting new work. */
  stopSoon(): void {
    this.#isStopping = true;
  }

  // ---- work -----------------------------------------------------------------------------------------------

  *#live(): Routine {
    const { random, thinkMs } = this.#o;
    while (!this.#isStopping) {
      this.#isWorking = true;
      const hold = yield* this.#acquire();
      if (hold !== undefined) {
        yield* this.#work(hold);
        yield* this.#leave(hold);
      }
      this.#isWorking = false;
      yield* this.#process.sleep(10 + random.next() * Math.max(100, thinkMs));
    }
  }

  /**
   * Connects to a member. Returns false if no member replies. Sends PING first, so that real requests are not
   * wasted on a non-leader.
   */
  *#connect(): Routine<boolean> {
    for (let tries = 0; !this.#connection.isOpen; tries++) {
      if (tries === triesMax) return false;
      const replies = yield* until(this.#connection.request([["PING"]]));
      if (replies === undefined) yield* this.#process.sleep(5 + this.#o.random.next() * 50);
    }
    return true;
  }

  *#acquire(): Routine<Hold | undefined> {
    const { random, recorder, history, scheduler } = this.#o;
    if (!(yield* this.#connect())) return undefined;
    const names = this.#chooseNames();
    const value = `${this.name}-${++this.#values}`;
    const leaseMs = random.pick([150, 700, 3_000]);
    const calls = names.map((name) =>
      history.call({
        kind: "acquire",
        client: this.name,
        sessionId: keysSessionId,
        claimId: keyId(name, value),
        requested: { name, ...exclusive },
        capacity: undefined,
        waitMs: 0,
        maxHoldMs: leaseMs,
        owner: undefined,
        queuedAt: undefined,
        leftAt: undefined,
      }),
    );
    const sentAtMs = this.#now();
    const [first = ""] = names;
    const request =
      names.length === 1
        ? ["SET", first, value, "NX", "PX", String(leaseMs)]
        : ["EVAL", takeAll, String(names.length), ...names, value, String(leaseMs)];
    const fences = names.map((name) => ["FENCE", name, value]);
    // The client may pipeline the FENCE commands before it knows whether the acquire succeeded.
    const isEager = random.chance(0.5);
    const replies = yield* until(this.#connection.request([request, ...(isEager ? fences : [])]));
    const [reply, ...early] = replies ?? [];
    if (reply === undefined || (reply.startsWith("-") && names.length > 1)) {
      recorder.count(reply === undefined ? "redis answer lost" : "redis script refused");
      // Real clients may or may not try to release here.
      if (random.chance(0.5)) yield* this.#release({ names, value });
      return undefined;
    }
    if (reply !== "+OK" && reply !== `:${names.length}`) {
      recorder.count(`redis refused ${reply.split(" ")[0]}`);
      for (const call of calls) call.complete(parseRejection(reply), undefined);
      return undefined;
    }
    for (const [i, call] of calls.entries()) {
      const { fence, grantedAt } = recorder.keyGrantReported(keyId(names[i] as string, value));
      call.complete({ kind: "held", fence, claimRevision: grantedAt, permits: 1 }, undefined);
    }
    recorder.count(names.length === 1 ? "redis lock taken" : "redis locks taken together");
    const hold = { names, value, leaseMs, from: scheduler.now, untilMs: sentAtMs + trustedMs(leaseMs) };
    if (this.#now() >= hold.untilMs) {
      yield* this.#release(hold);
      return undefined;
    }
    this.#beginHold(hold);
    const fenceReplies = isEager ? early : yield* until(this.#connection.request(fences));
    if (fenceReplies !== undefined) this.#checkFences(hold, fenceReplies);
    return hold;
  }

  #chooseNames(): readonly string[] {
    const { random, names } = this.#o;
    const first = random.pick(names);
    const others = names.filter((name) => name !== first);
    return others.length > 0 && random.chance(0.25) ? [first, random.pick(others)] : [first];
  }

  #checkFences(hold: Hold, fenceReplies: readonly string[]): void {
    for (const [i, reply] of fenceReplies.entries()) {
      if (!reply.startsWith(":")) this.#checkLeaseEnded(hold);
      else
        this.#o.recorder.keyGrantReported(keyId(hold.names[i] as string, hold.value), Number(reply.slice(1)));
    }
  }

  *#work(hold: Hold): Routine {
    const { random } = this.#o;
    const leaveAt = this.#now() + random.next() * random.pick([0.1, 0.5, 2]) * hold.leaseMs;
    do {
      for (const name of hold.names) yield* this.#use(hold, name);
      if (random.chance(0.3)) yield* this.#extend(hold);
      yield* this.#process.sleep(Math.min(200, Math.max(1, leaveAt - this.#now())));
    } while (this.#now() < leaveAt && this.#isValid(hold));
  }

  /**
   * Accesses the protected resource. Between the read and the write, the client may pause until after its
   * lease has expired.
   */
  *#use(hold: Hold, name: string): Routine {
    const { random, scheduler, resource, recorder } = this.#o;
    if (!this.#isValid(hold)) return;
    const { fence } = recorder.keyGrantReported(keyId(name, hold.value));
    const access: FencedAccess = { client: this.name, name, mode: "exclusive", fence };
    const withLatency = <T>(run: () => T): Routine<T> =>
      until<T>((resume) => scheduler.after(0.1 + random.next() * 2, () => resume(run())));
    const value = yield* withLatency(() => resource.read(access));
    if (value === undefined) return recorder.count("stale use refused");
    if (random.chance(0.02)) this.#process.pause(random.next() * 2 * hold.leaseMs);
    const accepted = yield* withLatency(() => resource.write(access, value));
    recorder.count(accepted ? "redis use" : "stale use refused");
  }

  *#extend(hold: Hold): Routine {
    if (!this.#isValid(hold)) return;
    const { names, value, leaseMs } = hold;
    const sentAtMs = this.#now();
    const request = ["EVAL", extendOwn, String(names.length), ...names, value, String(leaseMs)];
    const [reply] = (yield* until(this.#connection.request([request]))) ?? [];
    if (reply === `:${names.length}`) {
      this.#o.recorder.count("redis lease extended");
      hold.untilMs = sentAtMs + trustedMs(leaseMs);
    } else if (reply === ":0") {
      this.#checkLeaseEnded(hold);
      this.#endHold();
    }
  }

  *#leave(hold: Hold): Routine {
    const { random, recorder, scheduler } = this.#o;
    const draw = random.next();
    if (draw < 0.05) {
      recorder.count("redis client died");
      scheduler.after(0, () => this.crash());
      return yield* this.#process.sleep(1);
    }
    this.#endHold();
    if (draw < 0.12) recorder.count("redis client walked away");
    else yield* this.#release(hold);
  }

  /** Makes one release attempt. If it fails, the lease expires on its own. */
  *#release(given: Pick<Hold, "names" | "value"> & Partial<Hold>): Routine {
    const { history, recorder } = this.#o;
    const { names, value } = given;
    if (!(yield* this.#connect())) return;
    const ids = names.map((name) => keyId(name, value));
    const calls = ids.map((claimId) =>
      history.call({ kind: "release", client: this.name, sessionId: keysSessionId, claimId }),
    );
    const request = ["EVAL", releaseOwn, String(names.length), ...names, value];
    const [reply] = (yield* until(this.#connection.request([request]))) ?? [];
    if (reply !== `:${names.length}`) {
      if (reply?.startsWith(":") && given.untilMs !== undefined) this.#checkLeaseEnded(given as Hold);
      return;
    }
    recorder.count("redis lock released");
    for (const [i, call] of calls.entries()) {
      const claimRevision = recorder.keys.get(ids[i] as string)?.endedAt;
      // Undefined if the key was acquired and released within one entry. In that case, the hold never
      // existed.
      if (claimRevision !== undefined)
        call.complete({ kind: "ended", reason: "released", claimRevision }, undefined);
    }
  }
}

/** Returns the lease minus redlock's drift allowance. */
function trustedMs(leaseMs: number): number {
  return leaseMs - Math.round(leaseMs / 100) - 2;
}

/** The reply does not indicate which key was unavailable, or whether that key was held or in lock-delay. */
function parseRejection(reply: string) {
  if (reply.startsWith("-") && !reply.startsWith("-LOCKED"))
    return { kind: "denied", code: "overloaded" } as const;
  return { kind: "refused", code: "locked", reason: "unsaid", blockedBy: [] } as const;
}

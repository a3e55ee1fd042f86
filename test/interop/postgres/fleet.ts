/**
 * Drives conformance workers, and writes to PostgreSQL on behalf of their callbacks. Each one remembers its position, so
 * only its fencing token prevents a duplicate.
 */
import type pg from "pg";
import { onTestFinished } from "vitest";
import { Driver, type DriverCommand } from "../../conformance/driver.ts";
import { pause, until } from "../../support/wait.ts";

const { fenced } = await import(new URL("../../../docs/examples/services/fenced.mjs", import.meta.url).href);

interface Callback {
  readonly worker: Driver;
  /** The key's next position, which is read once. */
  position: Promise<number>;
}

export class Fleet {
  readonly keys = Array.from({ length: 100 }, (_, i) => `key ${i}`);
  readonly overlaps: string[] = [];
  rejected = 0;
  readonly #live = new Set<Driver>();
  readonly #callbacks = new Map<number, Callback>();
  /** The fencing token of each key's newest callback, while it is working. */
  readonly #current = new Map<string, number>();
  readonly #idleSince = new Map<string, number>();
  #longestGapMs = 0;

  readonly #pool: pg.Pool;
  readonly #endpoints: string;

  private constructor(pool: pg.Pool, endpoints: string) {
    [this.#pool, this.#endpoints] = [pool, endpoints];
  }

  static async create(pool: pg.Pool, urls: readonly string[]): Promise<Fleet> {
    await pool.query(
      "CREATE TABLE log (id BIGSERIAL, key TEXT, position INT, fence BIGINT); CREATE INDEX ON log (key)",
    );
    return new Fleet(pool, urls.join());
  }

  async start(command: DriverCommand): Promise<Driver> {
    const worker = new Driver(command, { HOLDFAST_ENDPOINTS: this.#endpoints });
    onTestFinished(() => worker.signal("SIGKILL"));
    worker.onEvent = ({ event, key, fence }) => this.#handle(worker, event, String(key), Number(fence));
    await worker.call("open", { ttlMs: 10_000, handlesSigterm: true });
    worker.send("divide", { name: "fleet", keys: this.keys, tickMs: 1_000 });
    this.#live.add(worker);
    return worker;
  }

  stop(worker: Driver, signal: NodeJS.Signals): void {
    worker.signal(signal);
    this.#live.delete(worker);
    for (const key of this.#keysOf(worker)) this.#becomeIdle(key);
  }

  /** Its stale callbacks write once more, as if they had been paused just before that. */
  resume(worker: Driver): void {
    for (const { event, key, fence } of worker.events)
      if (event === "working") this.#write(String(key), Number(fence));
    worker.signal("SIGCONT");
    this.#live.add(worker);
  }

  /** Acts, and waits until all keys are divided evenly among the live workers. */
  async longestGapOf(act: () => unknown): Promise<number> {
    this.#longestGapMs = 0;
    await act();
    const isEven = (worker: Driver) => Math.abs(this.#keysOf(worker).length - 100 / this.#live.size) < 1;
    await until(() => this.#current.size === 100 && [...this.#live].every(isEven));
    await pause(1_200);
    return Math.round(this.#longestGapMs);
  }

  async finish(): Promise<void> {
    for (const worker of this.#live) this.stop(worker, "SIGKILL");
    await pause(200);
    await Promise.all([...this.#callbacks.values()].map(({ position }) => position));
  }

  #keysOf(worker: Driver): string[] {
    return [...this.#current]
      .filter(([, fence]) => this.#callbacks.get(fence)?.worker === worker)
      .map(([key]) => key);
  }

  #becomeIdle(key: string): void {
    this.#current.delete(key);
    this.#idleSince.set(key, performance.now());
  }

  #handle(worker: Driver, event: string | undefined, key: string, fence: number): void {
    if (event === "tick") this.#write(key, fence);
    else if (event === "signaled" && this.#current.get(key) === fence) this.#becomeIdle(key);
    else if (event === "working") {
      const previous = this.#current.get(key);
      // The two workers' pipes can be read in either order.
      const hasStopped = () =>
        this.#callbacks
          .get(Number(previous))
          ?.worker.events.some((e) => e.event === "signaled" && e["fence"] === previous);
      if (previous !== undefined) setImmediate(() => hasStopped() || this.overlaps.push(key));
      else
        this.#longestGapMs = Math.max(
          this.#longestGapMs,
          performance.now() - (this.#idleSince.get(key) ?? Infinity),
        );
      const position = this.#transact(
        key,
        fence,
        async (db) => (await db.query("SELECT 1 FROM log WHERE key = $1", [key])).rows.length,
      );
      this.#callbacks.set(fence, { worker, position });
      this.#current.set(key, fence);
    }
  }

  #write(key: string, fence: number): void {
    const callback = this.#callbacks.get(fence) as Callback;
    callback.position = callback.position.then((position) =>
      this.#transact(key, fence, async (db) => {
        await db.query("INSERT INTO log (key, position, fence) VALUES ($1, $2, $3)", [key, position, fence]);
        return position + 1;
      }),
    );
  }

  #transact(name: string, fence: number, work: (db: pg.PoolClient) => Promise<number>): Promise<number> {
    return fenced(this.#pool, { name, fence }, work).catch((error: Error) => {
      if (!error.message.includes("has a newer holder")) throw error;
      this.rejected++;
      return Number.NaN;
    });
  }
}

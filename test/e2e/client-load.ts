/**
 * Runs client applications in this process, using the public library, while a test disrupts their cluster.
 * All history checkers then verify the responses that the clients received.
 */
import { expect } from "vitest";
import { ChaosApplication } from "../tools/chaos/application.ts";
import { nowMs } from "../tools/chaos/clock.ts";
import type { ApplicationSpec } from "../tools/chaos/messages.ts";
import { checkHistory } from "../tools/check/all.ts";
import type { History } from "../tools/check/history.ts";
import { Resource } from "../tools/check/resource.ts";
import { HistoryWriter } from "../tools/check/writer.ts";

const defaults = {
  locks: ["orders", "billing/close", "deploy"],
  semaphores: [["pool", 3]],
  // A realistic TTL, because a node may stall for two seconds on a busy machine.
  ttlMs: 15_000,
  lockDelayMs: 200,
  // The clients share the machine with the nodes, so they pause between operations.
  thinkMs: 20,
} as const;

interface ClientLoadOptions extends Pick<ApplicationSpec, "urls" | "seed"> {
  readonly count: number;
  /** The lock names to use. No other client may use them. */
  readonly locks?: readonly string[];
}

export class ClientLoad {
  readonly #history = new HistoryWriter(nowMs);
  readonly #complaints: string[] = [];
  readonly #programs: readonly ChaosApplication[];
  readonly #running: Promise<unknown>;

  constructor({ count, ...given }: ClientLoadOptions) {
    const used = this.#history.used.bind(this.#history);
    const resource = new Resource({ isFenced: () => true, now: nowMs, used });
    const spec = { ...defaults, ...given };
    this.#programs = Array.from({ length: count }, (_, i) => {
      return new ChaosApplication({
        name: `p${i}`,
        spec,
        history: this.#history,
        reportViolation: (text) => void this.#complaints.push(text),
        use: async (grip, read) => resource.use(grip, read),
        isCalm: true,
      });
    });
    this.#running = Promise.all(this.#programs.map((program) => program.run()));
  }

  /** Number of operations that have received a response so far. */
  get completed(): number {
    return this.#history.completedCount;
  }

  /** Stops the clients, waits for them, and asserts that their history violates no guarantee. */
  async end(): Promise<History> {
    for (const program of this.#programs) program.stop();
    await this.#running;
    const { semaphores, lockDelayMs } = defaults;
    const parameters = { capacities: new Map(semaphores), drift: 0.01, lockDelayMs, keys: new Map() };
    const history = this.#history.finish(parameters);
    const { operations, leaseIntervals } = history;
    const unknown = operations.filter(({ respondedAt }) => respondedAt === undefined).length;
    process.stdout.write(
      `${operations.length} operations, ${unknown} unknown, ${leaseIntervals.length} grants\n`,
    );
    expect(this.#complaints).toEqual([]);
    expect(checkHistory(history)).toEqual([]);
    expect(unknown).toBeLessThanOrEqual(operations.length / 5);
    return history;
  }
}

/** Returns the sessions that ended even though their clients were still alive. */
export function sessionsLost({ operations }: History): readonly string[] {
  return operations.flatMap(({ client, response }) =>
    response?.kind === "gone" && response.reason !== "closed" ? `${client}: ${response.reason}` : [],
  );
}

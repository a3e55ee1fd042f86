/** Decides what the applications do. All languages contend for the same locks, permits, elections and jobs. */
import { createPrng, type Prng } from "../../../../src/base/prng.ts";
import { pause } from "../../../support/wait.ts";
import { shuffled } from "../schedule.ts";
import type { TaskSpec } from "./ledger.ts";
import type { Replica } from "./replica.ts";

const locks = ["app/stock", "app/prices", "app/accounts", "app/mail"];
const jobs = ["app/cron/report", "app/cron/export"];
/** Fails or stops only when an event says so. */
export const alertedJob = "app/cron/backup";
const scheduledJob = "app/cron/sync";
const crowdSize = 60;
const keyLocks = Array.from({ length: 8 }, (_, i) => `parts/keys/p${i}`);

export class Workload {
  /** While false, some runs of the jobs fail or hang. */
  isHealthy = false;
  /** True while the scheduled job may have failed. After a slow start, its retry comes only in the next minute. */
  isRetryPending = false;
  alertedJobState: "succeed" | "fail" | "stopped" = "succeed";
  readonly #seed: number;
  readonly #replicas: readonly Replica[];
  #isStopped = false;
  #keys = 0;

  constructor(seed: number, replicas: readonly Replica[]) {
    this.#seed = seed;
    this.#replicas = replicas;
  }

  start(): void {
    for (const replica of this.#replicas) {
      const { name, isApplication, options } = replica;
      const repeat = (stream: string, pauseMs: number, next: (random: Prng) => TaskSpec): void =>
        void this.#repeat(`${name} ${stream}`, pauseMs, (random) => replica.perform(next(random)));
      if (options.client === "crowd") continue;
      if (!isApplication) {
        repeat("locks", 1_200, (random) => ({ form: "exclusive", name: random.pick(locks), workMs: 50 }));
        continue;
      }
      // The CLI starts a process for each task.
      if (options.client === "cli") repeat("locks", 12_000, shortTask);
      else
        void this.#repeat(`${name} locks`, 4_000, (random) =>
          Promise.all(
            Array.from({ length: random.pick([1, 1, 2, 8]) }, () => replica.perform(shortTask(random))),
          ),
        );
      repeat("role", 500, () => role(`app/role/${name}`));
      // Nearly always held, so that every deploy has work to wait for.
      if (!options.isLongLived)
        repeat("shard", 200, (random) => ({
          form: "exclusive",
          name: `app/shard/${name}`,
          workMs: random.between(5_000, 9_000),
        }));
      repeat("election", 500, (random) => ({
        form: "elect",
        name: "app/leader",
        workMs: random.between(1_000, 8_000),
      }));
      // The Go and Java applications must also compile against the previous release, which has no `divide`.
      if (options.client === "typescript" || options.client === "python")
        for (const lock of keyLocks)
          void this.#repeat(`${name} ${lock}`, 500, async () => {
            if (!replica.isPrevious) await replica.perform({ form: "key", name: lock, workMs: 86_400_000 });
          });
    }
    for (const name of [...jobs, alertedJob])
      void this.#repeat(name, 4_000, (random) => this.#runJob(name, random));
    void this.#repeat(scheduledJob, 8_000, (random) => this.#runScheduled(random));
  }

  async startCrowd(): Promise<void> {
    for (const crowd of this.#replicas.filter(({ options }) => options.client === "crowd"))
      for (let i = 0; i < crowdSize; i++) {
        void this.#repeat(`crowd ${i}`, 500, () => crowd.perform(role(`crowd/${i}`)));
        await pause(100);
      }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #repeat(stream: string, pauseMs: number, action: (random: Prng) => Promise<unknown>): Promise<void> {
    const random = createPrng(this.#seed, stream);
    while (!this.#isStopped) {
      await action(random);
      await pause(random.between(pauseMs / 2, 1.5 * pauseMs));
    }
  }

  /** Starts the same run on three replicas, as cron does on several hosts. */
  async #runJob(name: string, random: Prng): Promise<void> {
    const key = `run-${++this.#keys}`;
    const runs = chooseHosts(this.#replicas, random).map((replica) => {
      const drawn = random.pick(["succeed", "succeed", "succeed", "fail", "hang"] as const);
      const ending = name === alertedJob ? this.alertedJobState : this.isHealthy ? "succeed" : drawn;
      const workMs = ending === "hang" ? 60_000 : random.between(200, 1_500);
      return ending === "stopped" ? undefined : replica.perform({ form: "once", name, key, workMs, ending });
    });
    await Promise.all(runs);
  }

  /** Starts a job that is due every minute. All starts after its success must be skipped. */
  async #runScheduled(random: Prng): Promise<void> {
    const now = new Date();
    // A slow client must not reach the next key.
    if (now.getUTCSeconds() > 30) return;
    const key = now.toISOString().replace(/[\d.]+Z/, "00Z");
    // Leaves time for a retry with the same key.
    const mayFail = !this.isHealthy && now.getUTCSeconds() < 15;
    this.isRetryPending ||= mayFail;
    const runs = chooseHosts(this.#replicas, random).map((replica) => {
      const ending = mayFail ? random.pick(["succeed", "fail"] as const) : "succeed";
      const workMs = random.between(500, 4_000);
      return replica.perform({ form: "once", name: scheduledJob, key, isScheduled: true, workMs, ending });
    });
    await Promise.all(runs);
    this.isRetryPending = mayFail;
  }
}

function chooseHosts(replicas: readonly Replica[], random: Prng): readonly Replica[] {
  const running = replicas.filter(({ isApplication, pid }) => isApplication && pid);
  // Starting the CLI takes half a second of CPU time.
  const willing = running.filter(({ options }) => options.client !== "cli" || random.chance(0.4));
  return shuffled(willing, random).slice(0, 3);
}

/** Held until the shutdown, so that no lost session goes unnoticed. */
export function role(name: string): TaskSpec {
  return { form: "elect", name, workMs: 86_400_000, isRole: true };
}

function shortTask(random: Prng): TaskSpec {
  const form = random.pick(["exclusive", "exclusive", "shared", "permit"] as const);
  return {
    form,
    name: form === "permit" ? "app/pool" : random.pick(locks),
    workMs: random.between(1, form === "exclusive" ? 100 : 300),
  };
}

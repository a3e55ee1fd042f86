/** `holdfast dev --demo`: a few workers and jobs, one of which fails. They are ordinary clients in this process. */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createHoldfast, type Holdfast } from "../../clients/typescript/holdfast.ts";
import { HoldfastError } from "../../clients/typescript/values/index.ts";

type Task = (client: Holdfast, work: (ms: number) => Promise<void>) => Promise<unknown>;

const everyMinute = { schedule: "* * * * *", timeZone: "UTC" };

/** Each task, and the pause before its next round. */
const tasks: readonly (readonly [Task, number])[] = [
  [(client, work) => client.withLock(`orders/${1 + Math.floor(Math.random() * 3)}`, () => work(3_000)), 500],
  [(client, work) => client.semaphore("pool/exports", { capacity: 2 }).withPermits(() => work(8_000)), 500],
  [(client, work) => client.elect("leader/mailer", () => work(120_000)), 500],
  [(client, work) => client.once("cron/report", everyMinute, () => work(1_500)), 60_000],
  [
    (client, work) =>
      client.once("cron/backup", everyMinute, { keepError: true }, async () => {
        await work(800);
        throw new Error("cannot write /backup/orders.dump: No space left on device");
      }),
    60_000,
  ],
];

/** Returns a function that stops the demo. */
export function startDemo(endpoints: readonly string[]): () => Promise<unknown> {
  const stopping = new AbortController();
  const { signal } = stopping;
  setMaxListeners(0, signal);
  const work = (ms: number): Promise<void> => sleep(ms * (0.5 + Math.random()), undefined, { signal });
  const repeat = async (client: Holdfast, task: Task, pauseMs: number): Promise<void> => {
    while (!signal.aborted) {
      // The user may kill nodes and revoke locks, and a new cluster rejects schedules for a moment.
      const isRejected = await task(client, work).then(
        () => false,
        (error) => error instanceof HoldfastError,
      );
      await sleep(isRejected ? 500 : pauseMs, undefined, { signal }).catch(() => undefined);
    }
  };
  const clients = ["web1", "web2", "web3"].map((host) =>
    createHoldfast({ endpoints, label: `demo@${host}`, maxStallMs: 0 }),
  );
  for (const client of clients) for (const [task, pauseMs] of tasks) void repeat(client, task, pauseMs);
  return () => {
    stopping.abort();
    return Promise.all(clients.map((client) => client.close()));
  };
}

import { setTimeout as sleep } from "node:timers/promises";
import { createHoldfast } from "holdfast";

const holdfast = createHoldfast({ label: "renderer" });
// At most three jobs run at a time, across all machines.
const slots = holdfast.semaphore("jobs/render", { capacity: 3 });

async function render(job: number, signal: AbortSignal): Promise<void> {
  await sleep(10, undefined, { signal });
  console.log(`rendered ${job}`);
}

// A job that lost its permit or could not reach the cluster runs again.
const jobs = [1, 2, 3, 4, 5];
await Promise.all(jobs.map((job) => slots.withPermits({ attempts: 5 }, ({ signal }) => render(job, signal))));
await holdfast.close();

// A BullMQ worker that ships orders and sends each day's invoices once.
import { Worker } from "bullmq";
import { createHoldfast, nameOf } from "holdfast";

const holdfast = createHoldfast({ label: "worker" });

async function post(path, { fence, signal }) {
  const response = await fetch(`${process.env.BACKEND_URL}/${path}?fence=${fence}`, {
    method: "POST",
    signal,
  });
  if (!response.ok) throw new Error(`${path}: status ${response.status}`);
}

const handlers = {
  orders: (id) => holdfast.withLock(`orders/${nameOf(id)}`, (lock) => post(`orders/${id}`, lock)),
  invoices: (day) =>
    holdfast.once("invoices", day, async (job) => {
      for (let customer = 0; customer < 10; customer++) {
        job.assertHeld();
        await holdfast.withLock(`customers/${nameOf(String(customer))}`, (lock) =>
          post(`invoices/${day}/${customer}`, lock),
        );
      }
    }),
};

const worker = new Worker("shop", ({ name, data }) => handlers[name](data.id), {
  connection: { url: process.env.REDIS_URL },
  concurrency: 8,
});

process.once("SIGTERM", async () => {
  await worker.close(); // Stops fetching jobs, and waits for the running ones.
  await holdfast.shutdown();
});

await worker.waitUntilReady();
console.error("ready");

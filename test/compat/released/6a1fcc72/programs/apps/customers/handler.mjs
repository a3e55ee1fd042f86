// The shop's endpoint that charges a customer: `POST /customers/{id}`.
import { createServer } from "node:http";
import { createHoldfast, HoldfastError, NotAcquiredError, nameOf } from "holdfast";

const holdfast = createHoldfast({ label: "shop" });

async function handle(id) {
  try {
    await holdfast.withLock(`customers/${nameOf(id)}`, { deadlineMs: 500 }, (lock) => charge(id, lock));
    return 200;
  } catch (error) {
    if (error instanceof NotAcquiredError) return 409; // Another request has this customer.
    if (error instanceof HoldfastError) return 503; // The cluster is unavailable, or the lock was lost.
    throw error;
  }
}

async function charge(id, { fence, signal }) {
  const url = `${process.env.BACKEND_URL}/charges/${nameOf(id)}?fence=${fence}`;
  const response = await fetch(url, { method: "POST", signal });
  if (!response.ok) throw new Error(`the charge failed with status ${response.status}`);
}

const server = createServer(async ({ method, url }, response) => {
  const [, id] = /^\/customers\/([^/?]+)$/.exec(url) ?? [];
  try {
    response.statusCode = method === "POST" && id ? await handle(decodeURIComponent(id)) : 404;
  } catch (error) {
    console.error(error);
    response.statusCode = 500;
  }
  response.end();
}).listen(process.env.PORT ?? 8080, "127.0.0.1");

process.once("SIGTERM", () => server.close(() => holdfast.shutdown()));

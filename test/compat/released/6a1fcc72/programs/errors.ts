import { createHoldfast, HoldfastError, NotAcquiredError } from "holdfast";

const [one, two] = [createHoldfast({ label: "billing@host7" }), createHoldfast({ timeoutMs: 2_000 })];
const lock = await one.lock("orders");

try {
  await two.lock("orders", { waitMs: 100 });
} catch (error) {
  if (error instanceof NotAcquiredError) console.log("held by another client");
  else if (error instanceof HoldfastError && error.retryable) console.log("the cluster is unavailable");
  else throw error;
}

await lock.release();
await Promise.all([one.close(), two.close()]);

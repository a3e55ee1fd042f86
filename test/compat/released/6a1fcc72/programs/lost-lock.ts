import assert from "node:assert/strict";
import { type Holdfast, LockLostError } from "holdfast";
import { createTestCluster } from "holdfast/testing";

// The job under test requeues its work when it loses the lock.
async function job(holdfast: Holdfast, log: string[]): Promise<void> {
  try {
    await holdfast.withLock("nightly", async ({ signal }) => {
      log.push("begun");
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
  } catch (error) {
    if (!(error instanceof LockLostError)) throw error;
    log.push("put back");
  }
}

const cluster = await createTestCluster();
const holdfast = cluster.connect();
const log: string[] = [];
const running = job(holdfast, log);
await cluster.advance(1_000);

cluster.partition(holdfast);
await cluster.advance(20_000); // returns immediately: the clock is virtual
await running;

assert.deepEqual(log, ["begun", "put back"]);
console.log(log.join(", "));

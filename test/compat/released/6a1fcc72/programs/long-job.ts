import { setTimeout as sleep } from "node:timers/promises";
import { createHoldfast, LockLostError } from "holdfast";

const holdfast = createHoldfast();
const parts = ["orders", "invoices", "mails"];

try {
  await holdfast.withLock("migrate", async (lock) => {
    for (const part of parts) {
      // A call that takes a signal aborts as soon as the lock is lost.
      await sleep(10, undefined, { signal: lock.signal });
      // Check the lock again right before an irreversible step.
      lock.assertHeld();
      console.log(`moved ${part}`);
    }
  });
} catch (error) {
  if (!(error instanceof LockLostError)) throw error;
  console.log(`stopped: ${error.message}`);
}

await holdfast.close();

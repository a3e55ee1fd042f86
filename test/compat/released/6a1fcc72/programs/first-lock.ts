import { createHoldfast } from "holdfast";

const holdfast = createHoldfast({ label: "billing" });

const total = await holdfast.withLock("billing/close", async (lock) => {
  console.log(`closing the month, fence ${lock.fence}`);
  return 42;
});

await holdfast.close();
console.log(`closed: ${total}`);

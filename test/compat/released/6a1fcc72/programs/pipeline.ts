import { createHoldfast } from "holdfast";

// Every step of the pipeline uses the same holder name, on any machine.
const as = process.env["PIPELINE"] ?? "release 42";

const first = createHoldfast({ as, ttlMs: 7_200_000 });
const fence = await first.withLock("deploy/prod", (lock) => lock.fence);
await first.close();

const second = createHoldfast({ as });
await second.withLock("deploy/prod", (lock) =>
  console.log(`migrates under the same hold: ${lock.fence === fence}`),
);
await second.releaseAll();
await second.close();

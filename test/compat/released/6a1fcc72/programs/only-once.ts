import { createHoldfast } from "holdfast";

const holdfast = createHoldfast({ label: `report@${process.pid}` });
const today = new Date().toISOString().slice(0, 10);

// Cron starts this on every machine. Later callers wait, then skip the finished job.
await holdfast.once("reports/nightly", today, async () => {
  console.log("writing the report");
});

await holdfast.close();

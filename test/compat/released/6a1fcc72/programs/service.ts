import { setTimeout as sleep } from "node:timers/promises";
import { createHoldfast } from "holdfast";

const holdfast = createHoldfast({ label: "mailer" });
process.once("SIGTERM", () => void holdfast.shutdown());

// Runs the callback while this instance is the leader, and campaigns again after a loss until the shutdown.
await holdfast.elect("mailer/leader", { value: "10.0.3.7:8080" }, async (term) => {
  console.log("elected");
  while (!term.signal.aborted) await sleep(10); // the work
  console.log("stepped down");
});

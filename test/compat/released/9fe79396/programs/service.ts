import { setTimeout as sleep } from "node:timers/promises";
import { createHoldfast } from "holdfast";

const holdfast = createHoldfast({ label: "mailer" });
const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());

// Runs the callback while this instance is the leader, and campaigns again after a loss until `stop` aborts.
await holdfast.elect("mailer/leader", { value: "10.0.3.7:8080", signal: stop.signal }, async (term) => {
  console.log("elected");
  while (!term.signal.aborted) await sleep(10); // the work
  console.log("stepped down");
});
await holdfast.close();

// Holds one lock while repeatedly acquiring and releasing another, then prints the results. Runs as a
// separate process because the test process is busy generating load.
import { createHoldfast } from "../../../../lib/index.js";

const forMs = Number(process.argv[2]);
const holdfast = createHoldfast({ timeoutMs: 60_000 });
const held = await holdfast.lock("other/held");
const untilMs = performance.now() + forMs;
let locks = 0;
let slowestMs = 0;
while (performance.now() < untilMs) {
  const beganMs = performance.now();
  await holdfast.withLock("other/work", () => undefined);
  slowestMs = Math.max(slowestMs, performance.now() - beganMs);
  locks++;
}
const lost = held.signal.aborted ? String(held.signal.reason) : undefined;
console.log(JSON.stringify({ locks, slowestMs: Math.round(slowestMs), lost }));
if (lost === undefined) await held.release();
await holdfast.close();

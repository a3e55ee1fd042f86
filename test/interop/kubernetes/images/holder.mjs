/** Holds a lock, and exits if it is lost. */
import { createHoldfast } from "holdfast";

const lock = await createHoldfast().lock("cron/typescript");
lock.signal.addEventListener("abort", () => lock.signal.throwIfAborted());
console.log("holding");
setInterval(() => {}, 60_000);

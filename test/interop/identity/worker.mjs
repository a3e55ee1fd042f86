// Holds its own lock while it waits for the gate. Fails if it loses the lock.
import { createHoldfast } from "../../../lib/index.js";

const holdfast = createHoldfast();
await holdfast.withLock("app/typescript", async (own) => {
  await holdfast.withLock("app/gate", () => own.signal.throwIfAborted());
});
await holdfast.close();

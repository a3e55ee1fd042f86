/**
 * Simulates a holder that checks its lock, is paused for longer than its lease, and then writes. Meanwhile, a
 * rival client acquires and uses the lock. Only a fencing token check can reject the stale write.
 */
import { HoldfastError, LockLostError } from "../../../src/index.ts";
import type { SleepOutcome } from "./messages.ts";
import { type ClientOptions, RecordedClient } from "./recorded-client.ts";

const waitMs = 10_000;

function lockOf(name: string) {
  return { name, mode: "exclusive", permits: 1 } as const;
}

/** `stop` pauses this process until the controller resumes it. */
export async function writeLate(
  options: ClientOptions,
  name: string,
  stop: (fence: number) => Promise<void>,
): Promise<SleepOutcome> {
  const client = new RecordedClient(options, { isConnected: true, hasThread: true });
  const resource = lockOf(name);
  let outcome = { kind: "no-hold" } as SleepOutcome;
  const loss = await client.holdfast
    .withLock(name, { waitMs }, async (lock) => {
      const hold = client.trackHold(lock, [resource]);
      const read = await client.use(lock, resource);
      if (read === undefined || !hold.isHeld()) return hold.end();
      await stop(lock.fence);
      // Issue the write first, before any timer or I/O can reveal how much time has passed.
      const writing = client.use(lock, resource, read);
      const wasValidAfter = hold.isHeld();
      outcome = { kind: "wrote", accepted: (await writing) !== undefined, wasValidAfter };
      hold.end();
    })
    .catch((error: unknown) => error);
  if (loss !== undefined && !(loss instanceof HoldfastError)) throw loss;
  if (outcome.kind === "wrote" && !(loss instanceof LockLostError))
    options.reportViolation(`${options.name} lost ${name}, but withLock did not report it: ${String(loss)}`);
  await client.holdfast.close();
  return outcome;
}

/** Returns the fencing token of the write, or undefined if no write succeeded. */
export async function writeMeanwhile(options: ClientOptions, name: string): Promise<number | undefined> {
  const client = new RecordedClient(options, { isConnected: false, hasThread: false });
  const resource = lockOf(name);
  const fence = await client.holdfast
    .withLock(name, { waitMs }, async (lock) => {
      const hold = client.trackHold(lock, [resource]);
      const read = await client.use(lock, resource);
      const isWritten =
        hold.isHeld() && read !== undefined && (await client.use(lock, resource, read)) === read;
      hold.end();
      return isWritten ? lock.fence : undefined;
    })
    .catch((error: unknown) => {
      if (!(error instanceof HoldfastError)) throw error;
    });
  await client.holdfast.close();
  return fence ?? undefined;
}

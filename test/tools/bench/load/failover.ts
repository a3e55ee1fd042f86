/** Clients that keep acquiring and releasing their own locks, and report the time of each grant. */
import { pause } from "../../../support/wait.ts";
import type { FailoverSpec, GrantTime, LoadEvent, LockClient } from "./spec.ts";

/** Never resolves. Rejects if a fencing token does not increase. */
export async function runFailover(
  { attemptMs, pauseMs }: FailoverSpec,
  clients: readonly LockClient[],
  emit: (event: LoadEvent) => void,
): Promise<void> {
  const grants: GrantTime[] = [];
  setInterval(() => emit({ kind: "grants", grants: grants.splice(0), atMs: Date.now() }), 100);
  const cycleUntilFailure = async (client: LockClient, index: number, name: string): Promise<void> => {
    for (let fence = 0; ; ) {
      const lock = await client.lock(name, { signal: AbortSignal.timeout(attemptMs) }).catch(() => undefined);
      if (lock === undefined) return;
      grants.push([index, Date.now()]);
      if (Number(lock.fence) <= fence) throw new Error(`the fencing token of ${name} did not increase`);
      fence = Number(lock.fence);
      // The library retries a release itself.
      await lock.release().catch(() => {});
    }
  };
  await Promise.all(
    clients.map(async (client, index) => {
      for (let abandoned = 0; ; await pause(pauseMs))
        await cycleUntilFailure(client, index, `own/${index}-${abandoned++}`);
    }),
  );
}

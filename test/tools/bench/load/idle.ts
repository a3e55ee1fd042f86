/**
 * W7: each library client opens a session, acquires a lock and holds it until the run ends. After the
 * acquire, a client sends only renewals.
 */

import { pause } from "../../../support/wait.ts";
import { type IdleSpec, type LoadEvent } from "../spec.ts";
import type { Library, LibraryLock } from "./library.ts";
import { measure } from "./window.ts";

const openConcurrency = 32;

/** Rejects if a session cannot be opened or is not renewed in time. */
export async function runIdle(
  spec: IdleSpec,
  { createHoldfast }: Library,
  emit: (event: LoadEvent) => void,
): Promise<void> {
  const { sessions, warmupMs, ttlMs, prefix } = spec;
  const locks: LibraryLock[] = [];
  const begunMs = performance.now();
  let next = 0;
  const open = async (): Promise<void> => {
    while (next < sessions) {
      const i = next++;
      await pause(begunMs + (warmupMs * i) / sessions - performance.now());
      // With `maxStallMs: 0`, renewals use the client's own connection instead of the renewal thread. That
      // thread would have to track thousands of sessions here, and would take CPU time away from the nodes.
      const holdfast = createHoldfast({ endpoints: [`http://${spec.endpoint}`], ttlMs, maxStallMs: 0 });
      const lock = await holdfast.lock(`${prefix}/${i}`).catch((error: Error) => {
        throw new Error(
          `session ${i + 1} of ${sessions} cannot be opened (\`ulimit -n\`?): ${error.message}`,
        );
      });
      locks.push(lock);
    }
  };
  await Promise.all([pause(warmupMs), ...Array.from({ length: openConcurrency }, open)]);
  await measure({ ...spec, warmupMs: 0 }, { isMeasuring: false, isOver: false }, emit);
  const late = locks.filter(({ state }) => state !== "healthy");
  if (late.length > 0)
    throw new Error(
      `${late.length} of ${sessions} sessions were lost or not renewed in time: ${late[0]?.state}`,
    );
}

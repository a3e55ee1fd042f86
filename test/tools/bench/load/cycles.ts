/** One window of cycles. Too many holders, or a fencing token that does not increase, fail the benchmark. */
import { setImmediate } from "node:timers/promises";
import { pause } from "../../../support/wait.ts";
import type { CyclesSpec, LoadEvent, LockClient } from "./spec.ts";
import { watchChanges } from "./watch.ts";

/** The clients that have a session, which outlasts the window. */
const started = new WeakSet<LockClient>();

export async function runCycles(
  spec: CyclesSpec,
  clients: readonly LockClient[],
  emit: (event: LoadEvent) => void,
): Promise<void> {
  const { contended, permits, rate } = spec;
  const window = { isOpen: false, isOver: false };
  const acquireMs: number[] = [];
  const fences: number[] = [];
  let holders = 0;

  const cycle = async (client: LockClient, index: number): Promise<void> => {
    const name = contended ? `contended-${permits}` : `own/${index}`;
    const begunMs = performance.now();
    const lock = await ((permits > 0 && client.semaphore?.(name).acquire({ capacity: permits })) ||
      client.lock(name));
    const waitedMs = performance.now() - begunMs;
    // A semaphore's grants to different clients may arrive out of order.
    const sequence = contended && permits === 0 ? 0 : index;
    if (Number(lock.fence) <= Number(fences[sequence]))
      throw new Error(`the fencing token of ${name} did not increase`);
    fences[sequence] = Number(lock.fence);
    if (contended) {
      if (++holders > Math.max(1, permits)) throw new Error(`${name} has ${holders} holders`);
      // Without this, a second holder could never be observed.
      await setImmediate();
      holders--;
    }
    await lock.release();
    if (window.isOpen) acquireMs.push(waitedMs);
  };
  // The first cycle opens a session. The rate applies to it too, because thousands at once overload the leader.
  const start = async (client: LockClient, index: number): Promise<void> => {
    if (rate > 0) {
      if (started.has(client)) return;
      await pause((1_000 * index) / rate);
    }
    await cycle(client, index);
    started.add(client);
  };
  const loop = async (client: LockClient, index: number): Promise<void> => {
    const everyMs = rate > 0 ? (1_000 * clients.length) / rate : 0;
    for (let dueMs = performance.now() + Math.random() * everyMs; !window.isOver; dueMs += everyMs) {
      if (dueMs > performance.now() + 1) await pause(dueMs - performance.now());
      await cycle(client, index);
    }
  };
  const time = async (): Promise<number> => {
    await pause(spec.rampUpMs);
    const openedMs = performance.now();
    window.isOpen = true;
    emit({ kind: "start" });
    await pause(spec.windowMs);
    Object.assign(window, { isOpen: false, isOver: true });
    emit({ kind: "end" });
    return performance.now() - openedMs;
  };

  await Promise.all(clients.map(start));
  const [elapsedMs] = await Promise.all([time(), watchChanges(spec, window), ...clients.map(loop)]);
  emit({ kind: "samples", elapsedMs, acquireMs });
}

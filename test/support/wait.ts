/** Waits for a time or for a condition. */
import { performance } from "node:perf_hooks";

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

/**
 * Polls until the condition is true, less often the longer it takes. The timeout only detects a hang, because a
 * shared machine can be several times slower than usual.
 */
export async function until(condition: () => boolean | Promise<boolean>, timeoutMs = 180_000): Promise<void> {
  // Created now, so that its stack shows the caller.
  const timeout = new Error(`still false after ${timeoutMs} ms: ${condition}`);
  const deadlineMs = performance.now() + timeoutMs;
  for (let delayMs = 2; !(await condition()); delayMs = Math.min(50, 1.1 * delayMs)) {
    if (performance.now() > deadlineMs) throw timeout;
    await pause(delayMs);
  }
}

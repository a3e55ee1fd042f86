/**
 * Reads a node's maximum event loop delay from its metrics (`docs/operations/monitoring.md`). The metric
 * covers the current window and the previous window. The current window began at an earlier scrape.
 */
import { pause } from "../../support/wait.ts";

/** A node starts a new window only on a scrape, and only if the current window is at least 30 s old. */
const windowMs = 31_000;

/** How long `resetEventLoopDelay` takes, in seconds. */
export const delayResetSeconds = (2 * windowMs) / 1_000;

/**
 * Rotates both windows, so that later scrapes exclude all earlier delays. `scrape` must fetch the node's
 * metrics.
 */
export async function resetEventLoopDelay(scrape: () => Promise<unknown>, wait = pause): Promise<void> {
  for (let i = 0; i < 2; i++) {
    await wait(windowMs);
    await scrape();
  }
}

/** Returns the maximum event loop delay in ms from a metrics page, or undefined if the metric is missing. */
export function parseMaxEventLoopDelay(page: string): number | undefined {
  const seconds = /^holdfast_event_loop_delay_seconds\{quantile="1"\} (\S+)$/m.exec(page)?.[1];
  return seconds === undefined ? undefined : Number(seconds) * 1_000;
}

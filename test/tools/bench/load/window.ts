/**
 * The measurement window of a load process. Only operations that complete within the window are counted. The
 * window's start and end are reported to the main process, which samples the servers at those points.
 */

import { pause } from "../../../support/wait.ts";
import { hostClockMs, type LoadEvent, type TimedSpec } from "../spec.ts";

/** The current state of the window. Clients check it and stop once it has ended. */
export interface MeasurementWindow {
  isMeasuring: boolean;
  isOver: boolean;
}

export interface Measured {
  readonly elapsedMs: number;
  /** User and system time of this process. */
  readonly cpuMicros: number;
}

/** Resolves when the window has closed. */
export async function measure(
  { warmupMs, windowMs }: Pick<TimedSpec, "warmupMs" | "windowMs">,
  window: MeasurementWindow,
  emit: (event: LoadEvent) => void,
): Promise<Measured> {
  await pause(warmupMs);
  window.isMeasuring = true;
  const started = hostClockMs();
  const cpuBefore = process.cpuUsage();
  emit({ kind: "start" });
  await pause(windowMs);
  window.isMeasuring = false;
  window.isOver = true;
  const elapsedMs = hostClockMs() - started;
  const { user, system } = process.cpuUsage(cpuBefore);
  emit({ kind: "end" });
  return { elapsedMs, cpuMicros: user + system };
}

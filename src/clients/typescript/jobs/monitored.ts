/** The option `overdueAfterMs`, which makes a callback a monitored job. */
import { overdueAfterMsMax } from "../../../api/names.ts";
import type { LockOptions, Work, WorkOptions } from "../acquire/options.ts";
import type { WorkFactory } from "../calls/held-work.ts";
import { type RequestedResources, resourcesIn } from "../values/resources.ts";
import { JobRun } from "./job-run.ts";

/** Returns undefined without the option. Throws like `checkMonitoring`. */
export function monitoredWork<T>(
  wanted: RequestedResources,
  options: WorkOptions & Pick<LockOptions, "signal">,
  work: Work<T>,
): WorkFactory<T> | undefined {
  checkMonitoring(wanted, options);
  const { overdueAfterMs } = options;
  if (typeof overdueAfterMs !== "number") return undefined;
  return (hold) => {
    const job = new JobRun(hold, options);
    return job.asWork(() => job.monitor(overdueAfterMs, work));
  };
}

/** Throws TypeError if the option is out of range, or the resources cannot be a job. */
export function checkMonitoring(wanted: RequestedResources, { overdueAfterMs }: WorkOptions): void {
  if (overdueAfterMs === undefined || overdueAfterMs === null) return;
  if (!Number.isInteger(overdueAfterMs) || overdueAfterMs < 1_000 || overdueAfterMs > overdueAfterMsMax)
    throw new TypeError("overdueAfterMs must be an integer number of milliseconds, from 1 s to 400 days");
  const [first, ...others] = resourcesIn(wanted);
  if (first === undefined || others.length > 0 || !("lock" in first) || first.mode === "shared")
    throw new TypeError("overdueAfterMs requires a single exclusive lock");
}

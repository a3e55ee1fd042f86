/** How a job's outcome and its delivery differ from a plain callback's (`acquire/outcome.ts`). */
import type { HoldPolicy } from "../acquire/hold-policy.ts";
import { type Delivery, deliveryOf, outcomeOf, type WorkEnd } from "../acquire/outcome.ts";
import type { OutcomeReport } from "../protocol/outcome-reports.ts";

export interface JobEnd extends WorkEnd {
  /** Set for a `once` job. One that was due has been recorded unless the callback threw. */
  readonly once: { readonly isSkipped: boolean } | undefined;
  /** The callback has returned normally, but its caller had canceled it. */
  readonly isCanceled?: boolean;
}

export function jobOutcomeOf(end: JobEnd): OutcomeReport {
  if (end.isCanceled === true && end.loss === undefined) return { outcome: "terminated" };
  if (end.once?.isSkipped === true) return { outcome: "skipped" };
  if (end.once !== undefined && end.failure === undefined) return { outcome: "succeeded" };
  return outcomeOf(end);
}

/** A monitored job's success is worth a request of its own. A job with a key has already reported its success. */
export function jobDeliveryOf(
  report: OutcomeReport,
  policy: HoldPolicy,
  { loss, isMonitored }: Pick<WorkEnd, "loss"> & { readonly isMonitored: boolean },
): Delivery {
  const delivery = deliveryOf(report, policy, loss);
  return delivery === "none" && report.jobKey === undefined && isMonitored ? "request" : delivery;
}

import type { Scan } from "../../src/base/scan.ts";

/** Runs a scan to its end, and calls `betweenSteps` whenever it yields. */
export function finishScan<Result>(scan: Scan<Result>, betweenSteps: () => void = () => {}): Result {
  for (;;) {
    const next = scan.next();
    if (next.done === true) return next.value;
    betweenSteps();
  }
}

/** Tells the operator which limit rejects requests. It also logs, because an overloaded node may reject scrapes. */
import type { Logger } from "../base/logger.ts";
import type { OnLimit } from "./frontend/listener/limits.ts";
import { RateLimit } from "./node/rate-limit.ts";

export function createLimitSignals(log: Logger, count: (code: string, limit: string) => void): OnLimit {
  // One per limit, so that a frequent rejection does not hide a rare one.
  const rates = new Map<string, RateLimit>();
  return (code, limit, detail) => {
    count(code, limit);
    const key = `${code} ${limit}`;
    const rate = rates.get(key) ?? new RateLimit(1, 60_000);
    rates.set(key, rate);
    const suppression = rate.take(performance.now());
    if (suppression !== undefined) log("warn", "limit-reached", { code, limit, detail, ...suppression });
  };
}

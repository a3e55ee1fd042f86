// Limits on the calls to a provider, across all replicas.
import { nameOf } from "holdfast";

export function withTenantLimit(holdfast, tenant, call) {
  const endMs = performance.now() + 2_000;
  const limit = (name, capacity, work) =>
    holdfast.semaphore(name).withPermits({ capacity, deadlineMs: endMs - performance.now() }, work);
  return limit(`llm/tenants/${nameOf(tenant)}`, 2, (own) =>
    limit("llm/global", 10, (global) => call(AbortSignal.any([own.signal, global.signal]))),
  );
}

export async function withRateLimit(holdfast, call) {
  const options = { capacity: 60, minHoldMs: 60_000, deadlineMs: 2_000 };
  await holdfast.semaphore("llm/per-minute").withPermits(options, () => undefined);
  return call();
}

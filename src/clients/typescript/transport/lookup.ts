/**
 * Resolves node host names. A lookup keeps running after its request is aborted, and the next request to that
 * host uses the result. This is needed because each unreachable DNS server adds 5 s to a lookup, more than
 * the per-try timeout.
 */
import dns from "node:dns";
import type { LookupFunction } from "node:net";
import { monotonicMs } from "./host-clock.ts";
import { clearTimeout, setTimeout } from "./timers.ts";

type LookupResult = Parameters<Parameters<LookupFunction>[2]>;

const slowMs = 1_000;
/** The results of slow lookups are cached long enough for the retry loop to come back to the same node. */
const cacheMs = 30_000;

interface Lookup {
  readonly beganMs: number;
  readonly pending: Promise<LookupResult>;
}

const lookups = new Map<string, Lookup>();

/** The last successful result for each host. A DNS outage must not keep a client from reconnecting. */
const lastKnown = new Map<string, LookupResult>();

/** Like `dns.lookup`, but shares in-flight lookups, and uses the last result if a lookup fails or is slow. */
export const lookup: LookupFunction = (host, options, done) => {
  const key = JSON.stringify([host, options]);
  const { beganMs, pending } = lookups.get(key) ?? find(key, host, options);
  const known = lastKnown.get(key);
  if (known === undefined) return void pending.then((result) => done(...result));
  void new Promise<LookupResult>((resolve) => {
    const timer = setTimeout(resolve, Math.max(0, beganMs + slowMs - monotonicMs()), known);
    void pending.then((result) => {
      clearTimeout(timer);
      resolve(result[0] === null ? result : known);
    });
  }).then((result) => done(...result));
};

function find(key: string, host: string, options: Parameters<LookupFunction>[1]): Lookup {
  const beganMs = monotonicMs();
  const pending = new Promise<LookupResult>((resolve) => {
    dns.lookup(host, options, (...result) => {
      const forget = (): boolean => lookups.delete(key);
      if (result[0] === null && monotonicMs() - beganMs > slowMs) setTimeout(forget, cacheMs).unref();
      else forget();
      if (result[0] === null) lastKnown.set(key, result);
      resolve(result);
    });
  });
  lookups.set(key, { beganMs, pending });
  return { beganMs, pending };
}

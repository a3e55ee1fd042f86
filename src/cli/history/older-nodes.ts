/** Approximates the live claims for nodes of release 0.4.0, whose history has only finished ones. */
import type { HistoryClaimView, ListView, LockView, SemaphoreView } from "../../api/types.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import { pathWith } from "../http-client.ts";
import { type HistoryRun, type Parameters, leaderTimeoutMs as timeoutMs } from "./pages.ts";

/** A claim that is still held or waiting. Its times are estimated from this host's clock. */
export interface LiveClaim
  extends Omit<HistoryClaimView, "endedAt" | "reason" | "revision" | "requestedAt" | "waitedMs"> {
  readonly state: "held" | "waiting";
  /** Known only for a waiting claim. */
  readonly requestedAt?: string;
  readonly waitedMs?: number;
}

/** Lists the holders, and for a single name also the waiters. */
export async function fetchLiveClaims({
  client,
  filter,
  parameters,
  caveats,
}: HistoryRun): Promise<readonly LiveClaim[]> {
  type Found = LockView | SemaphoreView | ListView<LockView | SemaphoreView>;
  const get = async (collection: string): Promise<Found | undefined> => {
    const path =
      "name" in filter
        ? `${collection}/${encodeURIComponent(filter.name)}`
        : pathWith(collection, { ...filter, limit: "1000" });
    // A name is either a lock or a semaphore, so one of its two requests is rejected.
    const response = await client.plain.request({ method: "GET", path, timeoutMs }).catch(() => undefined);
    return response && (viewOf<Found>(response) ?? { items: [] });
  };
  const found = await Promise.all([get("/v1/locks"), get("/v1/semaphores")]);
  const resources = found.flatMap((one) => (one === undefined ? [] : "items" in one ? one.items : [one]));
  const byId = new Map<string, LiveClaim>();
  for (const claim of resources.flatMap((resource) => claimsOn(resource, Date.now()))) {
    const others = byId.get(claim.claimId)?.resources ?? [];
    byId.set(claim.claimId, { ...claim, resources: [...others, ...claim.resources] });
  }
  if (found.some((one) => one === undefined || "cursor" in one)) caveats.mayOmitLive = true;
  return [...byId.values()].filter((claim) => isRequested(claim, parameters));
}

function isRequested(claim: LiveClaim, { since, until, token, fence }: Parameters): boolean {
  return (
    (since === undefined || Date.parse(since) <= Date.now()) &&
    (until === undefined || (claim.heldSince ?? claim.requestedAt ?? "") <= until) &&
    (token === undefined || claim.token === token) &&
    (fence === undefined || claim.fence === Number(fence))
  );
}

function claimsOn(view: LockView | SemaphoreView, nowMs: number): readonly LiveClaim[] {
  const ago = (ms: number): string => new Date(nowMs - ms).toISOString();
  return [...view.holders, ...(view.queue ?? [])].map((one): LiveClaim => {
    const { label, token, claimId, sessionRef } = one;
    const resource =
      "lock" in view
        ? { lock: view.lock, mode: "mode" in one ? one.mode : (view.mode ?? "exclusive") }
        : { semaphore: view.semaphore, permits: "permits" in one ? one.permits : 1 };
    const who = { resources: [resource], label, ...(token !== undefined && { token }), claimId, sessionRef };
    return "heldMs" in one
      ? {
          state: "held",
          ...who,
          ...(one.fence !== undefined && { fence: one.fence }),
          heldSince: ago(one.heldMs),
          heldMs: one.heldMs,
        }
      : { state: "waiting", ...who, requestedAt: ago(one.waitedMs), waitedMs: one.waitedMs };
  });
}

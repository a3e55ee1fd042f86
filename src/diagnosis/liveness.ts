/** Names a client, and judges from its lease whether a holder is alive. Pure. */
import type { BlockerView, HolderView } from "../api/types.ts";
import { type NextStep, operandOf } from "./explanation.ts";
import { duration } from "./format.ts";

export type Liveness = "alive" | "idle" | "silent" | "unknown";

type Client = Partial<Pick<BlockerView, "label" | "sessionRef" | "token">>;

/** A holder or a waiter. */
type Leased = Pick<HolderView, "lease">;

/** An older renewal does not show that the holder is alive. With a long TTL, healthy holders renew less often. */
const recentMs = 15_000;

export function whoIs({ label, sessionRef, token }: Client): string {
  if (sessionRef === "_keys") return "a Redis client";
  const name = label || (sessionRef === undefined ? "a former holder" : `session ${sessionRef}`);
  return token === undefined ? name : `${name} [token ${token}]`;
}

/**
 * A named holder keeps its locks between steps, so its silence proves nothing. Cluster time stands still during an
 * outage, so only a renewal under the current leader is as recent as it seems.
 */
export function livenessOf(holder: Leased): Liveness {
  const { lease } = holder;
  if (lease === undefined) return "unknown";
  const silentMs = lease.ttlMs - lease.expiresInMs;
  if (lease.named && silentMs > recentMs) return "idle";
  if (isRenewalOverdue(holder)) return "silent";
  return silentMs <= recentMs && lease.renewed ? "alive" : "unknown";
}

export function isRenewalOverdue({ lease }: Leased): boolean {
  return lease !== undefined && lease.expiresInMs < lease.ttlMs / 2;
}

export function mayBeGone(holder: HolderView): boolean {
  return ["idle", "silent"].includes(livenessOf(holder));
}

export function describeLiveness(holder: HolderView): string | undefined {
  if (holder.lease === undefined) return undefined;
  const { ttlMs, expiresInMs, renewed } = holder.lease;
  const silence = `${renewed ? "" : "at least "}${duration(ttlMs - expiresInMs)}`;
  const expiry = `The lease expires in ${duration(expiresInMs)}.`;
  return {
    alive: `The holder is alive: it renewed its lease ${silence} ago.`,
    idle: `This named holder has not renewed its lease for ${silence}. It may be working or between two steps, or its pipeline may have died. ${expiry}`,
    silent: `The holder has not renewed its lease for ${silence}, and may have died. ${expiry}`,
    unknown: renewed
      ? `The holder last renewed its lease ${silence} ago. ${expiry}`
      : `The holder has not renewed its lease since the current leader was elected. ${expiry}`,
  }[livenessOf(holder)];
}

export function goneStep(name: string, holder: Client & Pick<HolderView, "fence">): NextStep {
  return {
    text: `Wait for the lease, because ${whoIs(holder)} may still be alive. Only if you are sure that it has stopped, free the lock now. Otherwise the lock would have two holders.`,
    command: `holdfast revoke ${operandOf(name)} --fence ${holder.fence ?? "FENCE"} --holder-is-gone --reason stopped`,
  };
}

/** A revoke would leave the holder's wait in place, and it would get that resource next. */
export function goneSessionStep(holder: Client): NextStep {
  return {
    text: `Wait for the lease, because ${whoIs(holder)} may still be alive. Only if you are sure that it has stopped, end its session now, with its holds and its waits. Otherwise its locks would have two holders.`,
    command: `holdfast session kill ${holder.sessionRef} --holder-is-gone --reason stopped`,
  };
}

export function silentWaiterStep(waiter: Client): NextStep {
  return {
    text: `The first waiter, ${whoIs(waiter)}, is not renewing its lease, and may have died. Revoke no hold for it. Wait until its lease expires, or end its session, and then check again.`,
    command: `holdfast session kill ${waiter.sessionRef} --reason silent`,
  };
}

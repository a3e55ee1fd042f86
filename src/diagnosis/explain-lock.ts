/**
 * Explains a lock or semaphore: who holds it, what that holder waits for, or which delay blocks it. Any advice to
 * revoke a hold says whether its holder is alive. Pure.
 */
import { resourceNameOf } from "../api/names.ts";
import type { BlockerView, HolderView, WaitsForView } from "../api/types.ts";
import { type Explanation, type ExplanationClock, type NextStep, operandOf, those } from "./explanation.ts";
import { isAfterLoss, kindOf, type NamedView } from "./facts.ts";
import { counted, duration, number } from "./format.ts";

/** A wait or a delay needs attention from this length on. */
export const longWaitMs = 60_000;

/** An older renewal does not show that the holder is alive. With a long TTL, healthy holders renew less often. */
const recentMs = 15_000;

type Findings = Pick<Explanation, "state" | "summary" | "details" | "steps">;

/** `isSuspect` adds the steps to free the lock, even if no client is waiting. */
export function explainLock(item: NamedView, clock: ExplanationClock, isSuspect = false): Explanation {
  const name = resourceNameOf(item);
  const [holder] = item.holders;
  const waitedMs = longestWaitOf(item);
  const blockedMs = isAfterLoss(item) ? blockedMsOf(item) : 0;
  const isDelayed = "lock" in item ? item.state === "delayed" : item.cooling > 0;
  const found =
    holder !== undefined
      ? explainHeld(item, holder, isSuspect || waitedMs !== undefined)
      : isDelayed
        ? explainDelay(item, clock)
        : explainFree(item);
  return {
    kind: kindOf(item),
    name,
    ...found,
    level: Math.max(waitedMs ?? 0, blockedMs) >= longWaitMs ? "warning" : "ok",
    details: those(...found.details, describeQueue(item, waitedMs)),
    steps: [...found.steps, ...handBackSteps(item)],
  };
}

/** Returns undefined if all listed waiters are standbys. A list has no `queue`. */
function longestWaitOf({ queue, waitedMs }: NamedView): number | undefined {
  const areStandbys = queue?.every(({ standby }) => standby);
  return areStandbys ? undefined : waitedMs;
}

function blockedMsOf(item: NamedView): number {
  const delayMs = "lock" in item ? item.availableInMs : undefined;
  return Math.max(delayMs ?? 0, ...(item.handBacks ?? []).map(({ leftMs }) => leftMs));
}

function describeQueue({ queueLength }: NamedView, waitedMs: number | undefined): string | undefined {
  if (queueLength === 0) return undefined;
  return waitedMs === undefined
    ? `${counted(queueLength, "standby is", "standbys are")} ready to take over.`
    : `${counted(queueLength, "client is", "clients are")} waiting${queueLength > 1 ? ", the first" : ""} for ${duration(waitedMs)}.`;
}

function whoIs({
  label,
  sessionRef,
  token,
}: Partial<Pick<BlockerView, "label" | "sessionRef" | "token">>): string {
  if (sessionRef === "_keys") return "a Redis client";
  const name = label || (sessionRef === undefined ? "a former holder" : `session ${sessionRef}`);
  return token === undefined ? name : `${name} [token ${token}]`;
}

function explainHeld(item: NamedView, holder: HolderView, isInTheWay: boolean): Findings {
  const name = resourceNameOf(item);
  const { heldMs, revoke, waitsFor, metadata } = holder;
  const others = item.holders.length > 1 ? ", among others" : "";
  const chain = chainOf(waitsFor);
  const last = chain.at(-1);
  const lastName = last?.lock ?? last?.semaphore;
  const steps =
    lastName === undefined
      ? holderSteps(name, holder)
      : [{ text: "Start at the end of the chain.", command: `holdfast why ${operandOf(lastName)}` }];
  return {
    state: "held",
    summary: `${name} has been held for ${duration(heldMs)} by ${whoIs(holder)}${others}.`,
    details: those(
      "semaphore" in item &&
        `${number(Math.max(0, item.available))} of its ${counted(item.capacity, "permit")} can be granted.`,
      describeLiveness(holder),
      metadata["command"] !== undefined &&
        metadata["pid"] !== undefined &&
        `It acquired the lock for ${metadata["command"]}, in process ${metadata["pid"]}.`,
      ...chain.map(describeWait),
      revoke && `An operator has revoked the hold (${revoke.reason}). It ends in ${duration(revoke.leftMs)}.`,
    ),
    steps: revoke === undefined && isInTheWay ? steps : [],
  };
}

function chainOf(wait: WaitsForView | undefined): readonly WaitsForView[] {
  return wait === undefined ? [] : [wait, ...chainOf(wait.blockedBy[0]?.waitsFor)];
}

function describeWait(
  { lock, semaphore, waitedMs, blockedBy: [first], availableInMs }: WaitsForView,
  index: number,
): string {
  const delay = availableInMs === undefined ? "" : `, which becomes available in ${duration(availableInMs)}`;
  const why =
    first === undefined
      ? delay
      : `, ${first.heldMs === undefined ? "behind" : "which is held by"} ${whoIs(first)}`;
  return `${index === 0 ? "The holder" : "That client"} has been waiting ${duration(waitedMs)} for ${lock ?? semaphore ?? "another name"}${why}.`;
}

/** A named holder keeps its locks between steps, so its silence proves nothing. */
function livenessOf({ lease }: HolderView): "alive" | "idle" | "silent" | "unknown" {
  if (lease === undefined) return "unknown";
  const silentMs = lease.ttlMs - lease.expiresInMs;
  if (lease.named && silentMs > recentMs) return "idle";
  return silentMs > lease.ttlMs / 2 ? "silent" : silentMs > recentMs ? "unknown" : "alive";
}

function describeLiveness(holder: HolderView): string | undefined {
  const { ttlMs = 0, expiresInMs = 0 } = holder.lease ?? {};
  const [silence, left] = [duration(ttlMs - expiresInMs), duration(expiresInMs)];
  return {
    alive: `The holder is alive: it renewed its lease ${silence} ago.`,
    idle: `This named holder has not renewed its lease for ${silence}. It may be working or between two steps, or its pipeline may have died. The lease expires in ${left}.`,
    silent: `The holder has not renewed its lease for ${silence}, and may have died. The lease expires in ${left}.`,
    unknown:
      holder.lease && `The holder last renewed its lease ${silence} ago. The lease expires in ${left}.`,
  }[livenessOf(holder)];
}

function holderSteps(name: string, holder: HolderView): readonly NextStep[] {
  if (holder.sessionRef === "_keys")
    return [
      {
        text: "The client may be alive. Read its key with GET. Once the client has stopped, delete the key with DELIFEQ and that value, which spares a later holder.",
      },
    ];
  const liveness = livenessOf(holder);
  if (liveness === "idle" || liveness === "silent") return [goneStep(name, holder)];
  return [
    {
      text: `The holder ${liveness === "alive" ? "is" : "may be"} alive, so first check whether it is making progress. If it hangs, stop its process, or revoke the hold, which interrupts its work.`,
      command: `holdfast revoke ${operandOf(name)} --fence ${holder.fence} --reason hangs`,
    },
  ];
}

function goneStep(name: string, holder: Parameters<typeof whoIs>[0] & { readonly fence: number }): NextStep {
  return {
    text: `Wait for the lease, because ${whoIs(holder)} may still be alive. Only if you are sure that it has stopped, free the lock now. Otherwise the lock would have two holders.`,
    command: `holdfast revoke ${operandOf(name)} --fence ${holder.fence} --holder-is-gone --reason stopped`,
  };
}

function handBackSteps(item: NamedView): readonly NextStep[] {
  return (item.handBacks ?? []).slice(0, 3).map((handBack) => goneStep(resourceNameOf(item), handBack));
}

function explainDelay(item: NamedView, { nowMs, formatTime }: ExplanationClock): Findings {
  const [name, leftMs] = [resourceNameOf(item), blockedMsOf(item)];
  const until = leftMs === 0 ? "" : ` for another ${duration(leftMs)}, until ${formatTime(nowMs + leftMs)}`;
  const last = "lock" in item ? item.delayedBy : undefined;
  const why = item.handBacks?.length
    ? "This is a hand-back: the last holder has not confirmed that it has stopped, so the cluster waits at least until its lease has expired."
    : "semaphore" in item
      ? "This is a lock-delay or a minimum hold time (--at-least). It cannot be shortened."
      : isAfterLoss(item)
        ? "This is the lock-delay, which lets the last holder's requests drain. It cannot be shortened."
        : "The last holder has requested a minimum hold time (--at-least). It cannot be shortened.";
  return {
    state: "delayed",
    summary:
      "lock" in item
        ? `${name} is blocked${until}.`
        : `${name} has ${counted(item.cooling, "permit")} blocked${until}.`,
    details: those(
      last && `The hold of ${whoIs(last)} has ended: ${last.reason}${last.note ? ` (${last.note})` : ""}.`,
      why,
    ),
    steps: [],
  };
}

function explainFree(item: NamedView): Findings {
  const name = resourceNameOf(item);
  if ("semaphore" in item && item.capacity === 0) {
    const steps = [
      {
        text: "To allow grants again, raise the capacity.",
        command: `holdfast semaphore set ${operandOf(name)} --capacity 1`,
      },
    ];
    return {
      state: "closed",
      summary: `${name} grants nothing, because its capacity is 0.`,
      details: [],
      steps,
    };
  }
  const [first] = item.queue ?? [];
  if (item.queueLength === 0) return { state: "free", summary: `${name} is free.`, details: [], steps: [] };
  return {
    state: "reserved",
    summary: `${name} is reserved for its first waiter, which also needs other resources.`,
    details: [],
    steps: those(
      first && {
        text: "See what else that waiter needs.",
        command: `holdfast session show ${first.sessionRef}`,
      },
    ),
  };
}

/**
 * Explains a held lock or semaphore by what blocks its first waiter, whom no later waiter can overtake. It offers to
 * revoke a hold that may be in use only if that waiter is granted as a result. Pure.
 */
import { resourceNameOf } from "../api/names.ts";
import type { HolderView } from "../api/types.ts";
import { type Explanation, type NextStep, operandOf, those } from "./explanation.ts";
import { longWaitMs, type NamedView } from "./facts.ts";
import { counted, duration, listed, number } from "./format.ts";
import {
  describeLiveness,
  goneSessionStep,
  goneStep,
  isRenewalOverdue,
  livenessOf,
  mayBeGone,
  silentWaiterStep,
  whoIs,
} from "./liveness.ts";
import { describeChain, sessionWaitsIn, type WaitChain, waitChainOf } from "./wait-chain.ts";

export interface Findings extends Pick<Explanation, "state" | "summary" | "details" | "steps"> {
  /** True if a long wait is just the contention that a semaphore exists for. */
  readonly isOrdinary?: boolean;
}

interface Hold {
  readonly holder: HolderView;
  /** A lock's hold counts as one permit. */
  readonly permits: number;
  readonly chain: WaitChain;
}

/** Further holders are only named. */
const describedMax = 5;
export const commandsMax = 3;

/** The threshold of `HoldfastWaitsLong`. */
const standstillMs = 15 * 60_000;

/** `isInTheWay` adds the steps to free the resource. `awaited` are other resources with waiters. */
export function explainHolders(
  item: NamedView,
  awaited: readonly NamedView[],
  isInTheWay: boolean,
): Findings {
  const name = resourceNameOf(item);
  const waits = sessionWaitsIn(awaited);
  const holds = item.holders
    .map((holder): Hold => {
      const permits = "permits" in holder ? holder.permits : 1;
      return { holder, permits, chain: waitChainOf(name, holder, waits) };
    })
    .sort((a, b) => Number(mayBeGone(b.holder)) - Number(mayBeGone(a.holder)) || b.permits - a.permits);
  const [first] = holds;
  const remaining = holds.filter(({ holder }) => holder.revoke === undefined);
  const missing = missingFor(item) - (permitsOf(holds) - permitsOf(remaining));
  const isOrdinary = isOrdinaryContention(item, remaining, missing);
  const by = first && ` for ${duration(first.holder.heldMs)} by ${whoIs(first.holder)}`;
  return {
    state: "held",
    summary: `${name} has been held${by}${holds.length > 1 ? ", among others" : ""}.`,
    details: those(
      describePermits(item),
      ...describeHolds(item, holds),
      describeFit(item),
      describeOwnWaits(item),
    ),
    steps: isInTheWay && missing > 0 ? stepsFor(item, remaining, missing) : [],
    isOrdinary,
  };
}

/** Returns how many permits, or holds of a lock, must be released before the first waiter fits. */
export function missingFor(item: NamedView): number {
  if ("semaphore" in item) return (item.queue?.[0]?.permits ?? 1) - item.available - item.cooling;
  return item.mode === "shared" && item.queue?.[0]?.mode === "shared" ? 0 : item.holders.length;
}

function permitsOf(holds: readonly Pick<Hold, "permits">[]): number {
  return holds.reduce((sum, { permits }) => sum + permits, 0);
}

function isWaiting({ chain }: Hold): boolean {
  return chain.links.length > 0 || chain.end === "hidden";
}

/** A named holder that waits has a running step, however long ago it has renewed. */
function isAbandoned(hold: Hold): boolean {
  return isWaiting(hold) ? livenessOf(hold.holder) === "silent" : mayBeGone(hold.holder);
}

function isStuck({ holder, chain: { links, end } }: Hold): boolean {
  return isRenewalOverdue(holder) || end === "cycle" || (links[0]?.waitedMs ?? 0) >= longWaitMs;
}

/**
 * Working holders have the permits that the waiter lacks, and silent ones do not. A named holder counts as working for
 * half of its lease, because it renews only at each step.
 */
function isOrdinaryContention(item: NamedView, holds: readonly Hold[], missing: number): boolean {
  const silent = holds.filter(({ holder }) => isRenewalOverdue(holder));
  if ("lock" in item || missing <= 0 || permitsOf(silent) >= missing) return false;
  const hasStoodStill =
    (item.waitedMs ?? 0) >= standstillMs && holds.every(({ holder }) => holder.heldMs >= standstillMs);
  // The view lists only the first holders.
  const unlisted = item.capacity - item.available - item.cooling - permitsOf(item.holders);
  return !hasStoodStill && permitsOf(holds.filter((hold) => !isStuck(hold))) + unlisted >= missing;
}

function describePermits(item: NamedView): string | undefined {
  if ("lock" in item) return undefined;
  const wanted = item.queue?.[0]?.permits;
  const cooling = item.cooling > 0 ? ` Another ${number(item.cooling)} will be free after a delay.` : "";
  return `${number(Math.max(0, item.available))} of its ${counted(item.capacity, "permit")} can be granted${wanted === undefined ? "" : `, and the first waiter needs ${number(wanted)}`}.${cooling}`;
}

function describeFit(item: NamedView): string | undefined {
  return item.queueLength > 0 && missingFor(item) <= 0 ? "No holder blocks the first waiter." : undefined;
}

/** A pool of workers with long jobs looks the same, so this is only a hint. */
function describeOwnWaits({ holders, queue = [] }: NamedView): string | undefined {
  const isAlsoWaiting = ({ sessionRef, heldMs }: HolderView): boolean =>
    heldMs >= longWaitMs &&
    queue.some((one) => one.sessionRef === sessionRef && one.standby !== true && one.waitedMs >= longWaitMs);
  return holders.every(isAlsoWaiting)
    ? "Every holder's session is also waiting for it. That is a deadlock if the holders wait for those requests, as for a child task."
    : undefined;
}

function describeHolds(item: NamedView, holds: readonly Hold[]): readonly string[] {
  if (holds.length === 1) return holds.flatMap(describeHold);
  const described = holds.slice(0, describedMax).map((hold) => {
    const what = "lock" in item ? "it" : counted(hold.permits, "permit");
    const intro = `${whoIs(hold.holder)} has held ${what} for ${duration(hold.holder.heldMs)}.`;
    return [intro, ...describeHold(hold)].join(" ");
  });
  const rest = holds.slice(describedMax).map(({ holder }) => whoIs(holder));
  return those(...described, rest.length > 0 && `It is also held by ${listed([...new Set(rest)])}.`);
}

function describeHold({ holder, chain }: Hold): readonly string[] {
  const { metadata, revoke } = holder;
  return those(
    describeLiveness(holder),
    metadata["command"] !== undefined &&
      metadata["pid"] !== undefined &&
      `It acquired the lock for ${metadata["command"]}, in process ${metadata["pid"]}.`,
    ...describeChain(chain),
    revoke && `An operator has revoked the hold (${revoke.reason}). It ends in ${duration(revoke.leftMs)}.`,
  );
}

function stepsFor(item: NamedView, holds: readonly Hold[], missing: number): readonly NextStep[] {
  const name = resourceNameOf(item);
  const abandoned = holds.filter(isAbandoned);
  // Each holder of a lock is a cause. Of a semaphore's holders, only as many as the waiter needs are.
  const causes = "lock" in item ? abandoned : fewestWith(missing, abandoned);
  const [waiter] = item.queue ?? [];
  if (waiter !== undefined && livenessOf(waiter) === "silent") return [silentWaiterStep(waiter)];
  const gone = causes
    .slice(0, commandsMax)
    .map((hold) => (isWaiting(hold) ? goneSessionStep(hold.holder) : goneStep(name, hold.holder)));
  if (permitsOf(causes) >= missing) return gone;
  const chains = holds
    .filter((hold) => isWaiting(hold) && !isAbandoned(hold))
    .map((hold) => chainStep(name, hold));
  const distinct = [...new Map(chains.map((step) => [step.command, step])).values()];
  // One revoke may break several cycles.
  const cycleBreak = distinct.find(({ command }) => command?.startsWith("holdfast revoke"));
  if (cycleBreak !== undefined) return [...gone, cycleBreak];
  if (gone.length + distinct.length > 0) return [...gone, ...distinct.slice(0, commandsMax)];
  const [only] = holds;
  if (holds.length === 1 && only !== undefined && only.permits >= missing && item.blockedOn === undefined)
    return [hangStep(name, only.holder)];
  return [
    {
      text:
        "lock" in item
          ? "Revoking one hold would not unblock the waiter. Check whether each holder is making progress, and stop any that hangs."
          : "The waiter is granted once the holders release enough permits. Check whether each is making progress, and stop any that hangs.",
      command: `holdfast ${"lock" in item ? "show" : "semaphore show"} ${operandOf(name)}`,
    },
  ];
}

/** Returns none if all of the holds together have too few permits. The largest must come first. */
function fewestWith(permits: number, holds: readonly Hold[]): readonly Hold[] {
  return holds.slice(0, 1 + holds.findIndex((_, i) => permitsOf(holds.slice(0, i + 1)) >= permits));
}

function chainStep(name: string, { holder, chain: { links, end } }: Hold): NextStep {
  if (end === "hidden")
    return {
      text: "This holder is not the cause. Ask an operator who may read all names to run `holdfast why`.",
    };
  const names = links.map((link) => link.name);
  if (end === "holder") {
    const last = names.filter((other) => other !== name).at(-1);
    return last === undefined
      ? { text: `${whoIs(holder)} is itself waiting for ${name}. Check the other holders.` }
      : { text: "Start at the end of the chain.", command: `holdfast why ${operandOf(last)}` };
  }
  // Every explanation in the cycle picks the same resource, so that following all of them ends only one hold.
  const chosen = names.reduce((least, other) => (other < least ? other : least));
  return chosen === name
    ? {
        text: `To break the cycle, revoke one hold, which interrupts the work of ${whoIs(holder)}. Then make the clients acquire their locks in the same order.`,
        command: `holdfast revoke ${operandOf(name)} --fence ${holder.fence ?? "FENCE"} --reason deadlock`,
      }
    : { text: "One revoke breaks the cycle.", command: `holdfast why ${operandOf(chosen)}` };
}

function hangStep(name: string, holder: HolderView): NextStep {
  if (holder.sessionRef === "_keys")
    return {
      text: "The client may be alive. Read its key with GET. Once the client has stopped, delete the key with DELIFEQ and that value, which spares a later holder.",
    };
  return {
    text: `The holder ${livenessOf(holder) === "alive" ? "is" : "may be"} alive, so first check whether it is making progress. If it hangs, stop its process, or revoke the hold, which interrupts its work.`,
    command: `holdfast revoke ${operandOf(name)} --fence ${holder.fence ?? "FENCE"} --reason hangs`,
  };
}

/**
 * Follows what a holder is waiting for. The cluster reports that for a holder with an `owner`. For any other, this
 * module looks for its session in other queues, which is only a guess: the session may have several threads. Pure.
 */
import { resourceNameOf } from "../api/names.ts";
import type { BlockerView, HolderView, WaitsForView } from "../api/types.ts";
import { longWaitMs, type NamedView } from "./facts.ts";
import { duration, listed } from "./format.ts";
import { livenessOf, whoIs } from "./liveness.ts";

export interface WaitChain {
  /** Starts with the holder's own wait. Empty if it waits for nothing, or for a resource that is not shown. */
  readonly links: readonly Link[];
  /** `cycle`: the last link is the holder's own resource. `hidden`: it continues to a resource that is not shown. */
  readonly end: "holder" | "cycle" | "hidden";
}

interface Link extends Pick<WaitsForView, "waitedMs" | "availableInMs"> {
  readonly name: string;
  readonly isSemaphore: boolean;
  readonly isGuess: boolean;
  readonly blockedBy: readonly (BlockerView & Pick<HolderView, "lease">)[];
}

const blockersShown = 8;

/** The long waits without an owner, by session. */
export type SessionWaits = ReadonlyMap<string, readonly Link[]>;

export function sessionWaitsIn(awaited: readonly NamedView[]): SessionWaits {
  const waits = new Map<string, readonly Link[]>();
  for (const item of awaited.filter(({ holders }) => holders.length > 0)) {
    const [name, blockedBy] = [resourceNameOf(item), item.holders.slice(0, blockersShown)];
    for (const { sessionRef, owner, standby, waitedMs } of item.queue ?? []) {
      const known = waits.get(sessionRef) ?? [];
      if (owner !== undefined || standby === true || known.at(-1)?.name === name) continue;
      // A session with many threads nearly always has a short wait.
      if (waitedMs < longWaitMs) continue;
      waits.set(sessionRef, [
        ...known,
        { name, waitedMs, blockedBy, isSemaphore: "semaphore" in item, isGuess: true },
      ]);
    }
  }
  return waits;
}

export function waitChainOf(origin: string, holder: HolderView, waits: SessionWaits): WaitChain {
  const links: Link[] = [];
  let client: BlockerView | undefined = holder;
  while (client !== undefined) {
    const link = linkOf(client, links.at(-1)?.name ?? origin, waits);
    if (link === undefined) break;
    // A cycle that leaves out the origin.
    if (links.some(({ name }) => name === link.name)) return { links, end: "holder" };
    links.push(link);
    // A silent holder is the cause, whatever it waits for.
    if (link.name !== origin && link.blockedBy.some((one) => livenessOf(one) === "silent"))
      return { links, end: "holder" };
    client = nextWaiterOf(link, waits);
    if (link.name === origin) return { links, end: client === undefined ? "holder" : "cycle" };
  }
  return { links, end: client?.waiting === true ? "hidden" : "holder" };
}

/** Every holder of a lock must release it, whereas any one holder of a semaphore may free enough permits. */
function nextWaiterOf({ name, isSemaphore, blockedBy }: Link, waits: SessionWaits): BlockerView | undefined {
  const isWaiting = (blocker: BlockerView): boolean =>
    blocker.heldMs !== undefined && (blocker.waiting === true || linkOf(blocker, name, waits) !== undefined);
  return isSemaphore && !blockedBy.every(isWaiting) ? undefined : blockedBy.find(isWaiting);
}

function linkOf(client: BlockerView, held: string, waits: SessionWaits): Link | undefined {
  if (client.waitsFor !== undefined) {
    const { lock, semaphore = "", ...wait } = client.waitsFor;
    return { ...wait, name: lock ?? semaphore, isSemaphore: lock === undefined, isGuess: false };
  }
  return client.owner === undefined
    ? waits.get(client.sessionRef)?.find(({ name }) => name !== held)
    : undefined;
}

export function describeChain({ links, end }: WaitChain): readonly string[] {
  const waits = links.map(describeLink);
  if (end === "holder") return waits;
  if (end === "hidden") {
    const subject = links.length === 0 ? "The holder" : "That client";
    return [
      ...waits,
      `${subject} is waiting for a resource that is not shown, because you lack the read role for it or the chain is too long.`,
    ];
  }
  return [
    ...waits,
    links.some(({ isGuess }) => isGuess)
      ? "This is a deadlock, unless a session's hold and its wait belong to different threads. The cluster cannot tell, because the claims have no owner."
      : "This is a deadlock.",
  ];
}

function describeLink({ name, waitedMs, blockedBy, availableInMs, isGuess }: Link, index: number): string {
  const [first] = blockedBy;
  const delay = availableInMs === undefined ? "" : `, which becomes available in ${duration(availableInMs)}`;
  const why =
    first === undefined
      ? delay
      : `, ${first.heldMs === undefined ? "behind" : "which is held by"} ${listed(blockedBy.map(whoIs))}`;
  const subject = `${index === 0 ? "The holder" : "That client"}${isGuess ? "'s session" : ""}`;
  return `${subject} has been waiting ${duration(waitedMs)} for ${name}${why}.`;
}

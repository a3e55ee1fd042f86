/** Renders locks and semaphores in their wire format. Read-only and synchronous, like `views.ts`. */

import type {
  HandBackView,
  HolderView,
  LockView,
  PermitHolderView,
  SemaphoreView,
} from "../../../../api/types.ts";
import { barrierBlock, freePermits } from "../../../../core/locks/barriers.ts";
import { visibleNote } from "../../../../core/locks/notes/note-store.ts";
import { firstBlockedWaiter, isStandby } from "../../../../core/locks/reads/oldest.ts";
import {
  type Barrier,
  type Claim,
  keysSessionId,
  type LiveLock,
  type LiveResource,
  type LiveSemaphore,
  type Session,
} from "../../../../core/locks/records.ts";
import { claimedPartOf, resourceRejectionOf } from "../../../../core/locks/resources.ts";
import type { View } from "../../../node/contract.ts";
import { type ResponseBudget, renderWithinBudget } from "../load-shedding/response-budget.ts";
import {
  delayedBy,
  holdMetadataView,
  ownerView,
  revokeView,
  slotsView,
  tokenView,
  waitsForView,
  wallTime,
} from "./views.ts";

const queueShown = 100;
/** Maximum number of holders listed for a shared lock or a semaphore. */
const holdersShown = 100;
const holdersPerPage = 1_000;

export interface HolderQuery {
  readonly fence?: string | undefined;
  readonly after?: string | undefined;
}

/** Renders an unused lock, which is reported as free rather than as not found. */
export function freeLockView(name: string, { state, revision }: View): LockView {
  const fields = { lock: name, state: "free", holders: [], queue: [], queueLength: 0 } as const;
  return { ...fields, ...noteOf(state, name), revision };
}

function noteOf(
  state: View["state"],
  name: string,
): Pick<LockView, "note" | "noteFence" | "noteAt"> | undefined {
  const note = visibleNote(state, name);
  return note && { note: note.text, noteFence: note.fence, noteAt: wallTime(note.wallMs) };
}

export function lockStateOf(lock: LiveLock, clusterTimeMs: number): LockView["state"] {
  return lock.mode !== undefined ? "held" : availableInMs(lock, clusterTimeMs) > 0 ? "delayed" : "free";
}

/** Returns the milliseconds until all lock-delays and hand-backs on the resource have ended. */
function availableInMs(resource: LiveResource, clusterTimeMs: number): number {
  if (resource.barriers.size === 0) return 0;
  return Math.max(0, barrierBlock(resource, Infinity).availableAt - clusterTimeMs);
}

/** Renders a lock or semaphore as a list item. */
export function summaryOf(
  resource: LiveResource,
  view: View,
  budget: ResponseBudget,
): LockView | SemaphoreView {
  return resource.kind === "lock"
    ? lockSummary(resource, view, budget)
    : semaphoreSummary(resource, view, budget);
}

/** Renders a lock as a list item, without its queue. */
export function lockSummary(
  lock: LiveLock,
  view: View,
  budget: ResponseBudget,
  query: HolderQuery = {},
): LockView {
  const { clusterTimeMs } = view;
  const leftMs = availableInMs(lock, clusterTimeMs);
  return {
    lock: lock.name,
    state: lockStateOf(lock, clusterTimeMs),
    ...(lock.mode === undefined ? undefined : { mode: lock.mode }),
    ...holderPage(lock, query, budget, (claim) => holderView(claim, view, budget)),
    queueLength: lock.queue.size,
    ...waited(lock, view),
    ...(leftMs > 0 ? { availableInMs: leftMs } : undefined),
    revision: lock.revision,
  };
}

export function lockView(lock: LiveLock, view: View, budget: ResponseBudget, query?: HolderQuery): LockView {
  const queue = first(lock.queue, queueShown, (claim) => ({
    ...queuedView(claim, view),
    mode: claimedPartOf(claim, lock)?.mode === "shared" ? ("shared" as const) : ("exclusive" as const),
  }));
  const isDelayed = lockStateOf(lock, view.clusterTimeMs) === "delayed";
  const summary = lockSummary(lock, view, budget, query);
  return {
    ...summary,
    holders: withLeases(summary.holders, view),
    queue: withLeases(queue, view),
    ...blockedOnOf(lock, budget),
    ...(isDelayed ? delayedBy(lock, view) : undefined),
    ...handBacksOf(lock, view),
    ...noteOf(view.state, lock.name),
  };
}

/** Renders a semaphore as a list item, without its queue. */
export function semaphoreSummary(
  semaphore: LiveSemaphore,
  view: View,
  budget: ResponseBudget,
  query: HolderQuery = {},
): SemaphoreView {
  return {
    semaphore: semaphore.name,
    capacity: semaphore.capacity,
    available: freePermits(semaphore),
    cooling: semaphore.cooling,
    isSet: semaphore.isSet,
    ...holderPage(semaphore, query, budget, (claim): PermitHolderView => {
      const claimed = claimedPartOf(claim, semaphore);
      const part =
        claimed?.mode === "permits" ? { permits: claimed.kept, ...slotsView(claimed) } : { permits: 0 };
      return { ...holderView(claim, view, budget), ...part };
    }),
    queueLength: semaphore.queue.size,
    ...waited(semaphore, view),
    revision: semaphore.revision,
  };
}

export function semaphoreView(
  semaphore: LiveSemaphore,
  view: View,
  budget: ResponseBudget,
  query?: HolderQuery,
): SemaphoreView {
  const queue = first(semaphore.queue, queueShown, (claim) => {
    const claimed = claimedPartOf(claim, semaphore);
    return {
      ...queuedView(claim, view),
      permits: claimed?.mode === "permits" ? claimed.permits : 0,
    };
  });
  const summary = semaphoreSummary(semaphore, view, budget, query);
  return {
    ...summary,
    holders: withLeases(summary.holders, view),
    queue: withLeases(queue, view),
    ...blockedOnOf(semaphore, budget),
    ...handBacksOf(semaphore, view),
  };
}

function blockedOnOf(resource: LiveResource, budget: ResponseBudget): Pick<LockView, "blockedOn"> {
  const waiter = resource.queue.first();
  if (waiter === undefined) return {};
  const others = waiter.resources
    .filter((claimed) => claimed.resource !== resource && resourceRejectionOf(claimed, waiter) !== undefined)
    .map((claimed) => claimed.resource);
  if (others.length === 0) return {};
  const shown = others
    .filter(({ name }) => budget.mayRead(name))
    .map(({ kind, name }) => (kind === "lock" ? { lock: name } : { semaphore: name }));
  return { blockedOn: shown.length < others.length ? [...shown, {}] : shown };
}

/** Shows whether a holder is alive, even to a caller that may not read sessions. */
function withLeases<Holder extends Pick<HolderView, "sessionRef" | "lease">>(
  holders: readonly Holder[],
  { state, clusterTimeMs }: View,
): readonly Holder[] {
  return holders.map((holder) => {
    const session = state.sessionsByRef.get(holder.sessionRef);
    if (session === undefined || session.id === keysSessionId) return holder;
    const { ttlMs, expiresAt, isOneHolder: named } = session;
    const renewed = renewalTimeOf(session) > state.termStart;
    return {
      ...holder,
      lease: { ttlMs, expiresInMs: Math.max(0, expiresAt - clusterTimeMs), named, renewed },
    };
  });
}

/** A failover extends the lease by whatever it takes from the grace budget, which is one TTL after a renewal. */
function renewalTimeOf({ expiresAt, ttlMs, graceLeftMs }: Session): number {
  return expiresAt - ttlMs - (ttlMs - graceLeftMs);
}

function handBacksOf(resource: LiveResource, view: View): Pick<LockView, "handBacks"> {
  if (availableInMs(resource, view.clusterTimeMs) === 0) return {};
  const handBacks: HandBackView[] = [];
  for (const barrier of resource.barriers) {
    if (handBacks.length === holdersShown) break;
    const { fence, handBackUntil, realm } = barrier;
    const leftMs = handBackUntil - view.clusterTimeMs;
    if (leftMs > 0) handBacks.push({ fence, leftMs, ...tokenView(realm), ...formerHolderOf(barrier, view) });
  }
  return { handBacks };
}

/** Most barriers from a snapshot do not name their claim, and searching for each would take too long. */
function formerHolderOf(
  { claimId, fence }: Barrier,
  { state }: View,
): Pick<HandBackView, "claimId" | "sessionRef" | "label"> {
  const claim = claimId === undefined ? undefined : state.claims.get(claimId);
  // A later claim may have reused the ID.
  if (claim?.grant?.fence !== fence) return {};
  return { claimId: claim.id, sessionRef: claim.session.ref, label: claim.session.label };
}

function holderView(claim: Claim, view: View, budget: ResponseBudget): HolderView {
  const { clusterTimeMs } = view;
  const { ref: sessionRef, label } = claim.session;
  const { owner, metadata } = claim.terms;
  const fitsBudget = budget.take(label, metadata);
  return {
    claimId: claim.id,
    sessionRef,
    ...ownerView(owner),
    label,
    ...tokenView(claim.session.realm),
    fence: claim.grant?.fence ?? 0,
    heldMs: Math.max(0, clusterTimeMs - (claim.grant?.at ?? clusterTimeMs)),
    metadata: fitsBudget ? holdMetadataView(sessionRef, metadata) : {},
    ...(fitsBudget ? undefined : { metadataOmitted: true }),
    ...(claim.revocation && { revoke: revokeView(claim, clusterTimeMs, budget) }),
    ...waitsForView(claim.session, owner, view, budget),
  };
}

function waited(resource: LiveResource, { state, clusterTimeMs }: View): { readonly waitedMs?: number } {
  const claim = firstBlockedWaiter(state, resource) ?? resource.queue.first();
  return claim === undefined ? {} : { waitedMs: Math.max(0, clusterTimeMs - claim.enqueuedAt) };
}

function queuedView(
  claim: Claim,
  { state, clusterTimeMs }: View,
): Omit<NonNullable<LockView["queue"]>[number], "mode"> {
  return {
    claimId: claim.id,
    sessionRef: claim.session.ref,
    ...ownerView(claim.terms.owner),
    ...(isStandby(state, claim) && { standby: true }),
    waitedMs: Math.max(0, clusterTimeMs - claim.enqueuedAt),
    label: claim.session.label,
    ...tokenView(claim.session.realm),
  };
}

/** Only a page after a fencing token sorts the holders, which takes time in proportion to their number. */
function holderPage<Holder>(
  { holders }: LiveResource,
  { fence, after }: HolderQuery,
  budget: ResponseBudget,
  render: (claim: Claim) => Holder,
): { readonly holders: readonly Holder[]; readonly nextAfter?: number } {
  const fenceOf = ({ grant }: Claim): number => grant?.fence ?? 0;
  if (fence !== undefined)
    return { holders: [...holders].filter((claim) => fenceOf(claim) === Number(fence)).map(render) };
  if (after === undefined) {
    const shown = first(holders, holdersShown, render);
    const isWhole = shown.length === holders.size && !budget.isUsedUp;
    return isWhole ? { holders: shown } : { holders: shown, nextAfter: 0 };
  }
  const later = [...holders].filter((claim) => fenceOf(claim) > Number(after));
  later.sort((a, b) => fenceOf(a) - fenceOf(b));
  const shown = renderWithinBudget(later.slice(0, holdersPerPage), render, budget);
  const last = shown.length < later.length ? later[shown.length - 1] : undefined;
  return last === undefined ? { holders: shown } : { holders: shown, nextAfter: fenceOf(last) };
}

function first<T>(claims: Iterable<Claim>, max: number, render: (claim: Claim) => T): readonly T[] {
  const shown: T[] = [];
  for (const claim of claims) {
    if (shown.length === max) break;
    shown.push(render(claim));
  }
  return shown;
}

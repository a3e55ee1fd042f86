/**
 * Renders state machine records in their wire format. Read-only and synchronous, because records are valid
 * only inside the node's callback. Session IDs are client secrets and are never included.
 */

import { isUtf8 } from "node:buffer";
import { encodeSequencer } from "../../../../api/sequencer.ts";
import type {
  BlockerView,
  ClaimView,
  EndedHold,
  EndedHolderView,
  EndedSessionView,
  KeepAliveView,
  ResourceView,
  SessionView,
  WaitingClaimView,
  WireMetadata,
} from "../../../../api/types.ts";
import { present } from "../../../../base/assert.ts";
import { barrierBlock, lastHoldOf } from "../../../../core/locks/barriers.ts";
import type { Metadata } from "../../../../core/locks/commands.ts";
import { ackOf } from "../../../../core/locks/limits/acks.ts";
import { visibleNote } from "../../../../core/locks/notes/note-store.ts";
import { waitOf } from "../../../../core/locks/owners.ts";
import {
  type Barrier,
  type Blocker,
  type Claim,
  type ClaimedPermits,
  type ClaimedResource,
  type ClaimRejection,
  keysSessionId,
  type LiveLock,
  ownDeadline,
  type Session,
  tokenNameIn,
} from "../../../../core/locks/records.ts";
import { claimRejectionOf } from "../../../../core/locks/resources.ts";
import type { View } from "../../../node/contract.ts";
import { ResponseBudget } from "../load-shedding/response-budget.ts";
import { chosenClaimId } from "../request/session-ref.ts";
import { leaseView } from "./lease-view.ts";

/** Maximum number of claims listed for a session. A multi-resource claim counts once per resource. */
const claimsShown = 100;

/**
 * Renders a hold's metadata. Values from Redis clients are bytes, stored as Latin-1; they are decoded if they
 * are valid UTF-8.
 */
export function holdMetadataView(sessionRef: string, metadata: Metadata): WireMetadata {
  if (sessionRef !== keysSessionId) return Object.fromEntries(metadata);
  return Object.fromEntries(
    metadata.map(([name, value]) => {
      const bytes = Buffer.from(value, "latin1");
      return [name, isUtf8(bytes) ? bytes.toString() : value];
    }),
  );
}

/** The grants of one batch share their time, and formatting it is slow. */
let lastTime = { wallMs: Number.NaN, text: "" };

export function wallTime(wallMs: number): string {
  if (wallMs !== lastTime.wallMs) lastTime = { wallMs, text: new Date(wallMs).toISOString() };
  return lastTime.text;
}

/** Names the token that opened a session. Unlike the label, a client cannot choose it. */
export function tokenView(realm: string | undefined): { readonly token: string } | undefined {
  return realm === undefined ? undefined : { token: tokenNameIn(realm) };
}

// ---- sessions ---------------------------------------------------------------------------------------------

export function sessionView(session: Session, view: View, revision: number): SessionView {
  return {
    sessionRef: session.ref,
    state: "live",
    ...leaseView(session, revision, view.state.sessions.size),
    expiresInMs: Math.max(0, session.expiresAt - view.clusterTimeMs),
    ...(session.lockDelayMs === undefined ? undefined : { lockDelayMs: session.lockDelayMs }),
    label: session.label,
    ...tokenView(session.realm),
    metadata: Object.fromEntries(session.metadata),
    createdAt: wallTime(session.createdWallMs),
    clusterTimeMs: view.clusterTimeMs,
    revision,
  };
}

export function sessionClaims(
  session: Session,
  view: View,
  budget: ResponseBudget,
): { readonly claims: readonly ClaimView[]; readonly claimCount: number } {
  const claims: ClaimView[] = [];
  let shown = 0;
  for (const claim of session.claims.some(claimsShown)) {
    if (shown >= claimsShown) break;
    shown += claim.resources.length;
    claims.push(claimView(claim, view, budget));
  }
  return { claims, claimCount: session.claims.size };
}

export function endedSessionView(session: Session): EndedSessionView | undefined {
  if (session.end === undefined) return undefined;
  const { reason, wallMs, revision, note, lost } = session.end;
  const fields = {
    ...tokenView(session.realm),
    ...(note === "" ? undefined : { note }),
    ...(lost && { lostHolds: true }),
  };
  const createdAt = wallTime(session.createdWallMs);
  const endedAt = wallTime(wallMs);
  return { sessionRef: session.ref, state: "ended", reason, ...fields, createdAt, endedAt, revision };
}

export function endedHolds(ends: readonly Claim[]): readonly EndedHold[] {
  return ends.map((claim) => ({
    claimId: chosenClaimId(claim),
    reason: present(claim.end, "the claim's end").reason,
    revision: claim.revision,
    ...(claim.revocation && { note: claim.revocation.note }),
    // A process that resumes a named holder's session does not know the session's earlier claims.
    ...(claim.session.id.startsWith("as.") ? { names: claim.requested.map(({ name }) => name) } : undefined),
  }));
}

/**
 * Lists the session's holds that have a pending revocation. Every hold is reported, but reasons are omitted
 * once the response budget is exhausted.
 */
export function revokesOf(session: Session, view: View): KeepAliveView["revokes"] {
  const budget = new ResponseBudget();
  const pending = Array.from(view.state.revoked.get(session) ?? [], (claim) => {
    return { claimId: chosenClaimId(claim), ...revokeView(claim, view.clusterTimeMs, budget) };
  });
  return [...pending, ...revokedFromNamedHolder(session, view)];
}

/**
 * Lists the revoked holds of a named holder's session whose revocation one process has already acknowledged.
 * Other processes that share the session may still rely on those holds, so renewal responses keep reporting
 * them until the lease has expired.
 */
function revokedFromNamedHolder(session: Session, { state, clusterTimeMs }: View): KeepAliveView["revokes"] {
  if (!session.id.startsWith("as.") || state.barriers.size === 0) return [];
  const reported = new Set(session.unseenEnds.map(({ id }) => id));
  const revoked = new Set<string>();
  let isAnyUnknown = false;
  for (const { claimId, session: of, handBackUntil, awaitsOnlySteps } of state.barriers.values()) {
    if (handBackUntil <= clusterTimeMs || awaitsOnlySteps === true) continue;
    if (claimId === undefined) isAnyUnknown = true;
    else if (of === session && !reported.has(claimId)) revoked.add(claimId);
  }
  // Old snapshots (`barrierOmitsClaim`) do not record a barrier's claim, so search the remembered
  // claims.
  for (const { id, grant, end } of isAnyUnknown ? session.claims.ended() : []) {
    const { handBackUntil = 0 } = state.barriers.get(grant?.fence ?? 0) ?? {};
    if (end?.reason === "revoked" && handBackUntil > clusterTimeMs) revoked.add(id);
  }
  return Array.from(revoked, (id) => ({ claimId: chosenClaimId({ id, session }), leftMs: 0, reason: "" }));
}

/**
 * Returns the time left until a hold is revoked, and the reason. The reason is omitted if it exceeds the
 * budget.
 */
export function revokeView(
  { revocation }: Claim,
  clusterTimeMs: number,
  budget = new ResponseBudget(),
): { readonly leftMs: number; readonly reason: string } {
  const { until, note } = present(revocation, "a revocation");
  return { leftMs: Math.max(0, until - clusterTimeMs), reason: budget.take(note, []) ? note : "" };
}

export function keepAliveView(
  session: Session,
  view: View,
  {
    ends,
    revision,
    configurationIndex,
    keepAliveNodes,
  }: {
    readonly ends: readonly Claim[];
    readonly revision: number;
    readonly configurationIndex: number;
    readonly keepAliveNodes: number;
  },
): KeepAliveView {
  const { clusterTimeMs } = view;
  return {
    sessionRef: session.ref,
    ...leaseView(session, revision, view.state.sessions.size),
    clusterTimeMs,
    revision,
    ended: endedHolds(ends),
    revokes: revokesOf(session, view),
    configurationIndex,
    keepAliveNodes,
  };
}

// ---- claims -----------------------------------------------------------------------------------------------

/**
 * Renders a claim. `budget` limits the rendering of its blocking claims, and is shared by all claims in a
 * response.
 */
export function claimView(claim: Claim, view: View, budget?: ResponseBudget): ClaimView {
  const { grant, end, session } = claim;
  const { clusterTimeMs } = view;
  if (end !== undefined) {
    const held = grant === undefined ? undefined : { fence: grant.fence, heldMs: end.at - grant.at };
    // `...held` must not come first, or V8 would create a long-lived hidden class for every object built
    // here.
    return {
      claimId: chosenClaimId(claim),
      sessionRef: session.ref,
      state: "ended",
      reason: end.reason,
      ...held,
      revision: claim.revision,
      ...ackView(claim, view),
    };
  }
  if (grant === undefined) return waitingView(claim, view, budget);
  const { owner } = claim.terms;
  const untilMs = ownDeadline(claim);
  return {
    claimId: chosenClaimId(claim),
    sessionRef: session.ref,
    state: "held",
    resources: claim.resources.map((claimed) => heldView(claim, claimed, view, budget)),
    fence: grant.fence,
    ...ownerView(owner),
    waitedMs: grant.at - claim.enqueuedAt,
    heldMs: Math.max(0, clusterTimeMs - grant.at),
    ...(untilMs === Infinity ? undefined : { maxHoldLeftMs: Math.max(0, untilMs - clusterTimeMs) }),
    ...(claim.revocation && { revoke: revokeView(claim, clusterTimeMs) }),
    heldSince: wallTime(grant.wallMs),
    revision: claim.revision,
  };
}

export function ackView(claim: Claim, { state }: View): { readonly ack: number } | undefined {
  const ack = ackOf(state, claim);
  return ack === undefined ? undefined : { ack };
}

function waitingView(claim: Claim, view: View, budget?: ResponseBudget): WaitingClaimView {
  const { clusterTimeMs } = view;
  return {
    claimId: chosenClaimId(claim),
    sessionRef: claim.session.ref,
    state: "waiting",
    resources: claim.resources.map(resourceView),
    ...ownerView(claim.terms.owner),
    position: positionOf(claim),
    waitedMs: Math.max(0, clusterTimeMs - claim.enqueuedAt),
    waitLeftMs: Math.max(0, (claim.waitDeadline ?? clusterTimeMs) - clusterTimeMs),
    ...obstacleView(claim, claimRejectionOf(claim) ?? overdueReason(claim), view, budget),
    revision: claim.revision,
  };
}

function resourceView(claimed: ClaimedResource): ResourceView {
  const { name } = claimed.resource;
  return claimed.mode === "permits"
    ? { semaphore: name, permits: claimed.kept }
    : { lock: name, mode: claimed.mode };
}

/** Renders a held resource with its sequencer. Only granted claims have sequencers. */
function heldView(
  { id, grant }: Claim,
  claimed: ClaimedResource,
  { state }: View,
  budget = new ResponseBudget(),
): ResourceView {
  const { mode } = claimed;
  const { name } = claimed.resource;
  const sequencer = encodeSequencer({
    clusterId: state.clusterId,
    mode,
    fence: grant?.fence ?? 0,
    claimId: id,
    name,
  });
  return mode === "permits"
    ? { semaphore: name, permits: claimed.kept, ...slotsView(claimed), sequencer }
    : { lock: name, mode, sequencer, ...noteIn(state, name, budget) };
}

/** Returns the lock's note, or the `noteOmitted` flag if the note exceeds the budget. */
function noteIn(
  state: View["state"],
  name: string,
  budget: ResponseBudget,
): { readonly note?: string; readonly noteOmitted?: true } | undefined {
  const note = visibleNote(state, name);
  if (note === undefined) return undefined;
  return budget.take(note.text, []) ? { note: note.text } : { noteOmitted: true };
}

export function slotsView({ slots }: ClaimedPermits): { readonly slots: readonly number[] } | undefined {
  return slots === undefined ? undefined : { slots };
}

export function ownerView(owner: string | undefined): { readonly owner: string } | undefined {
  return owner === undefined ? undefined : { owner };
}

/**
 * Returns the claim's queue position or, if it waits for several resources, the position furthest back. This
 * is an upper bound on the number of grants until this claim is granted, including its own.
 */
function positionOf(claim: Claim): number {
  return Math.max(1, ...claim.resources.map(({ resource }) => resource.queue.position(claim) ?? 1));
}

/**
 * Returns a fallback reason for a claim that is waiting although nothing blocks it. This happens when the
 * claim has expired but the state machine has not processed the expiry yet.
 */
function overdueReason({ resources }: Claim): ClaimRejection {
  const queueLength = resources[0]?.resource.queue.size ?? 0;
  return { reason: "queue-ahead", blockedBy: [], queueLength, availableAt: undefined };
}

/** Explains why a waiting or rejected claim cannot be granted now. */
export function obstacleView(
  { requested: [first] }: Claim,
  { reason, blockedBy, queueLength, availableAt, name }: ClaimRejection,
  view: View,
  budget = new ResponseBudget(),
): {
  readonly reason: string;
  readonly blockedBy: readonly BlockerView[];
  readonly queueLength: number;
  readonly availableInMs?: number;
  readonly delayedBy?: EndedHolderView;
} {
  const isDelayed = availableAt !== undefined && availableAt > view.clusterTimeMs;
  const resource = isDelayed ? view.state.resources.get(name ?? first?.name ?? "") : undefined;
  return {
    reason,
    blockedBy: blockedBy.map((blocker) => blockerView(blocker, view, budget, name)),
    queueLength,
    ...(availableAt === undefined
      ? undefined
      : { availableInMs: Math.max(0, availableAt - view.clusterTimeMs) }),
    ...(resource?.kind === "lock" ? delayedBy(resource, view) : undefined),
  };
}

/**
 * Caches the hold that put each lock in lock-delay, keyed by its lock-delay record (`Barrier`). A record
 * restored from a snapshot may lack the claim ID, and the search for the claim is too slow to repeat for
 * every request.
 */
const lastHolds = new WeakMap<Barrier, { readonly delayedBy?: EndedHolderView }>();

/**
 * Returns the ended hold that put the lock in lock-delay, or an empty object if its claim is no longer
 * remembered.
 */
export function delayedBy(lock: LiveLock, { state }: View): { readonly delayedBy?: EndedHolderView } {
  const { barriers } = lock;
  if (barriers.size === 0) return {};
  // Called for its side effect: `barrierBlock` sorts the barriers if necessary.
  barrierBlock(lock, 1);
  const barrier = present(barriers.byEnd?.at(-1), "the last barrier");
  const known = lastHolds.get(barrier);
  if (known !== undefined) return known;
  const last = lastHoldOf(state, lock);
  const found = last?.end === undefined ? {} : { delayedBy: endedHolderView(last, last.end.reason) };
  lastHolds.set(barrier, found);
  return found;
}

function endedHolderView({ id, session, terms }: Claim, reason: string): EndedHolderView {
  const { ref: sessionRef, label } = session;
  const note = endedSessionView(session)?.note;
  const noteField = note === undefined ? undefined : { note };
  return {
    claimId: id,
    sessionRef,
    ...ownerView(terms.owner),
    label,
    ...tokenView(session.realm),
    reason,
    ...noteField,
  };
}

/**
 * Renders a claim that blocks a waiter. If the waiter requests several resources, `wanted` is the one on
 * which the two conflict.
 */
function blockerView(blocker: Blocker, view: View, budget: ResponseBudget, wanted?: string): BlockerView {
  const { state, clusterTimeMs } = view;
  const { name = wanted } = blocker;
  const { claimId, sessionRef, label, owner, heldAt } = blocker;
  // A wait-for cycle may include resources that the caller is not allowed to read.
  if (blocker.name !== undefined && !budget.mayRead(blocker.name))
    return { claimId, sessionRef, label: "", metadata: {} };
  // To save memory, a stored rejection omits its blockers' metadata (`memory-usage.ts`), so look it up
  // in the blocking claim.
  const claim = blocker.metadata.length > 0 ? undefined : state.claims.get(claimId);
  const metadata = claim?.session.ref === sessionRef ? claim.terms.metadata : blocker.metadata;
  const fitsBudget = budget.take(label, metadata);
  const session = state.sessionsByRef.get(sessionRef);
  return {
    claimId,
    sessionRef,
    label,
    ...tokenView(session?.realm),
    ...ownerView(owner),
    ...(heldAt === undefined ? undefined : { heldMs: Math.max(0, clusterTimeMs - heldAt) }),
    metadata: fitsBudget ? holdMetadataView(sessionRef, metadata) : {},
    ...(fitsBudget ? undefined : { metadataOmitted: true }),
    ...(name !== undefined && { name }),
    // In a wait-for cycle each claim waits for the next one, so `waitsFor` would be redundant.
    ...(blocker.name === undefined && waitsForView(session, owner, view, budget)),
  };
}

/**
 * Describes what a holder is itself waiting for: the claims that block it and, transitively, the claims that
 * block those. Returns undefined if the holder's `owner` has no waiting claim.
 */
export function waitsForView(
  session: Session | undefined,
  owner: string | undefined,
  view: View,
  budget: ResponseBudget,
): Pick<BlockerView, "waitsFor" | "waiting"> | undefined {
  const claim = session && waitOf(session, owner);
  const rejection = claim && claimRejectionOf(claim);
  const resource = claim?.resources.find(
    ({ resource: { name } }) => name === (rejection?.name ?? name),
  )?.resource;
  if (claim === undefined || rejection === undefined || resource === undefined) return undefined;
  if (!budget.mayRead(resource.name) || !budget.takeWait()) return { waiting: true };
  return {
    waitsFor: {
      ...(resource.kind === "lock" ? { lock: resource.name } : { semaphore: resource.name }),
      waitedMs: Math.max(0, view.clusterTimeMs - claim.enqueuedAt),
      ...obstacleView(claim, rejection, view, budget),
    },
  };
}

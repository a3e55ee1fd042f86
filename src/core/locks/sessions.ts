/**
 * Session lifecycle: open, renew, close and kill. A deposed leader can neither renew
 * nor expire a session (etcd #12528, #15247), because these operations take effect only through applied log
 * entries. See Guarantees §1 rules 3–6, §2.
 */
import { present } from "../../base/assert.ts";
import { acknowledgeEnd, clearHandBack, confirmStep, extendHandBack } from "./barriers.ts";
import {
  type CloseSessionCommand,
  isSameMetadata,
  type KeepAliveItem,
  type KillCommand,
  type OpenSessionCommand,
  type OwnClaim,
} from "./commands.ts";
import { indexWaiter } from "./deadlocks/wait-index.ts";
import { countTtl, endSession, isLost, isNamedHolderSession, rememberEnded } from "./endings.ts";
import { endDueAround, endDueOf, quotaAfterSweep } from "./expiry.ts";
import { countSession, countUnseenEnd } from "./limits/memory-usage.ts";
import { addTokenUsage, tokenOfRealm, tokenQuota } from "./limits/quotas.ts";
import { oldRulesOf } from "./old-rules.ts";
import type { KeepAliveOutcome, Outcome, SessionEnded, SessionUnknown } from "./outcomes.ts";
import { indexOwner } from "./owners.ts";
import {
  type Claim,
  keysSessionId,
  type MachineState,
  type PlainSession,
  type Session,
  type Touched,
  tokenNameIn,
} from "./records.ts";
import { grantedTtlMs } from "./settings.ts";
import { detachSteps, stepsPerHoldMax } from "./step-leases.ts";
import { addTombstone, lostHoldersQuota, markLost, removeTombstone } from "./tombstones.ts";

type SessionLookup = Session | SessionEnded | SessionUnknown;

/** Returns the live session with this ID, or an outcome that explains why there is none. */
export function findSession(state: MachineState, sessionId: string): SessionLookup {
  const session = state.sessions.get(sessionId);
  if (session !== undefined) return session;
  const ended = state.tombstones.get(sessionId);
  return ended === undefined ? { kind: "session-unknown" } : { kind: "session-ended", session: ended };
}

/**
 * Opens a session. A retried request renews the existing session, as a keepalive would, and returns that
 * session.
 */
export function openSession(state: MachineState, command: OpenSessionCommand, touched: Touched): Outcome {
  const settings = present(state.settings, "settings");
  const found = findSession(state, command.sessionId);
  const isNamedHolder = isNamedHolderSession(state, command.sessionId);
  let former: Session | undefined;
  if (!("kind" in found)) {
    const isUsed = found.claims.size + found.unseenEnds.length > 0;
    if (!isNamedHolder || isUsed) {
      if (!isNamedHolder && !hasSameOptions(found, command)) return { kind: "session-conflict" };
      if (found.isOneHolder) extendTtl(state, found, command.ttlMs);
      renew(state, found);
      return { kind: "session", session: found, created: false };
    }
    endSession(state, found, { reason: "closed", at: state.now, note: "" }, touched);
    former = found;
  } else if (found.kind === "session-ended") {
    if (!isNamedHolder || found.session.end?.lost === "untold") return found;
    former = found.session;
  } else if (state.sessionsByRef.has(command.sessionRef)) return { kind: "session-conflict" };
  const full = { kind: "quota", limit: "sessions", max: settings.sessions } as const;
  const rejection = quotaAfterSweep(state, () => (state.sessions.size < full.max ? undefined : full));
  if (rejection !== undefined) return rejection;
  const { realm } = command;
  // The token was deleted after this request was authenticated, so no client could use the new session.
  if (realm !== undefined && tokenOfRealm(state, realm) === undefined)
    return { kind: "token-unknown", name: tokenNameIn(realm) };
  const quota = quotaAfterSweep(state, () => tokenQuota(state, realm, "sessions"));
  if (quota !== undefined) return quota;
  const losses = isNamedHolder ? lostHoldersQuota(state, { id: command.sessionId, realm }) : undefined;
  if (losses !== undefined) return losses;
  const { stepOf } = command;
  if (stepOf !== undefined) endDueAround(state, stepOf.sessionId, touched);
  const stepFence = stepOf && fenceForStep(state, stepOf);
  if (typeof stepFence === "object") return stepFence;
  const ttlMs = grantedTtlMs(settings, command.ttlMs);
  const fresh = {
    ttlMs,
    askedTtlMs: command.ttlMs,
    lockDelayMs: command.lockDelayMs,
    label: command.label,
    metadata: command.metadata,
    createdWallMs: state.wallMs,
    expiresAt: state.now + ttlMs,
    graceLeftMs: ttlMs,
    lastRenewal: state.revision,
    end: undefined,
  };
  if (former !== undefined) return { kind: "session", session: reopen(state, former, fresh), created: true };
  const session = insertSession(state, {
    id: command.sessionId,
    ref: command.sessionRef,
    realm,
    seen: 0,
    forgottenRevision: 0,
    forgottenUpTo: 0,
    stepFence,
    ...fresh,
  });
  extendHandBack(state, session);
  return { kind: "session", session, created: true };
}

/**
 * Returns the fencing token for a new step lease, or the outcome that rejects it. A hold that has exceeded its max-hold
 * takes a lease during its hand-back, because only then does its client find that it cannot stop the work.
 */
function fenceForStep(state: MachineState, { sessionId, claimId }: OwnClaim): number | Outcome {
  const claim = state.table.claim(claimId);
  if (claim?.session.id !== sessionId || claim.grant === undefined) return { kind: "claim-unknown" };
  const { grant, end } = claim;
  const { handBackUntil = 0 } = state.barriers.get(grant.fence) ?? {};
  if (end !== undefined && (end.reason !== "max-hold" || handBackUntil <= state.now))
    return isLost(claim) ? { kind: "claim-lost", claim, reason: end.reason } : { kind: "claim-ended", claim };
  const isFull = (state.stepLeases.get(grant.fence)?.size ?? 0) >= stepsPerHoldMax;
  return isFull ? { kind: "quota", limit: "stepsPerHold", max: stepsPerHoldMax } : grant.fence;
}

/**
 * Reopens an ended session. The session keeps its history of ended claims, so a delayed duplicate of an old
 * request is not granted. The expiry never moves earlier, because another client may still rely on the
 * previous lease.
 */
function reopen(
  state: MachineState,
  session: Session,
  fresh: Partial<PlainSession> & Pick<Session, "expiresAt">,
): Session {
  removeTombstone(state, session);
  const { expiresAt, createdWallMs } = session;
  Object.assign(session, fresh, {
    expiresAt: Math.max(expiresAt, fresh.expiresAt),
    // Keep creation times unique, so that a creation time identifies a single lifetime of the session.
    createdWallMs: Math.max(createdWallMs + 1, state.wallMs),
  });
  activate(state, session);
  return session;
}

/** Raises a named holder's TTL to the longest TTL that any of its clients has requested. */
function extendTtl(state: MachineState, session: Session, requestedTtlMs: number): void {
  const ttlMs = grantedTtlMs(present(state.settings, "settings"), requestedTtlMs);
  if (ttlMs <= session.ttlMs) return;
  countTtl(state, session.ttlMs, -1);
  countTtl(state, ttlMs, 1);
  session.ttlMs = ttlMs;
  session.askedTtlMs = requestedTtlMs;
}

/** Migrates each named holder's session to single-owner semantics. Called after the version is raised. */
export function migrateNamedHolders(state: MachineState): void {
  for (const session of state.sessionsByRef.values()) {
    if (session.isOneHolder || !isOneHolder(state, session.id)) continue;
    session.isOneHolder = true;
    session.owners.clear();
    for (const claim of session.claims.busy()) {
      indexOwner(claim);
      if (claim.state !== "waiting") continue;
      for (const { resource } of claim.resources) {
        resource.namedWaiters++;
        indexWaiter(claim, resource);
      }
    }
  }
}

function isOneHolder(state: MachineState, sessionId: string): boolean {
  return !oldRulesOf(state).namedHolderWaitsOnce && isNamedHolderSession(state, sessionId);
}

/**
 * Adds a session that has no claims yet. All sessions are created here so that they share one hidden class in
 * V8.
 */
export function insertSession(state: MachineState, fields: PlainSession): Session {
  const { id, ref, ttlMs, expiresAt, end } = fields;
  const session: Session = {
    id,
    ref,
    ttlMs,
    askedTtlMs: fields.askedTtlMs,
    lockDelayMs: fields.lockDelayMs,
    label: fields.label,
    metadata: fields.metadata,
    createdWallMs: fields.createdWallMs,
    // Intern the realm string, so that all sessions of a token share it.
    realm: state.shares.get(fields.realm ?? "")?.realm ?? fields.realm,
    expiresAt,
    graceLeftMs: fields.graceLeftMs,
    lastRenewal: fields.lastRenewal,
    seen: fields.seen,
    forgottenRevision: fields.forgottenRevision,
    forgottenUpTo: fields.forgottenUpTo,
    stepFence: fields.stepFence,
    end,
    claims: state.table.createSessionClaims(),
    owners: new Map(),
    isOneHolder: isOneHolder(state, id),
    unseenEnds: [],
  };
  state.sessionsByRef.set(ref, session);
  if (session.stepFence !== undefined) state.stepLeases.add(session.stepFence, session);
  if (end === undefined) activate(state, session);
  else addTombstone(state, session);
  return session;
}

function activate(state: MachineState, session: Session): void {
  const { id, realm, ttlMs, expiresAt } = session;
  state.sessions.set(id, session);
  addTokenUsage(state, realm, "sessions", 1);
  countSession(state, session, 1);
  countTtl(state, ttlMs, 1);
  state.deadlines.add({ at: expiresAt, kind: "session", id });
}

function hasSameOptions(session: Session, command: OpenSessionCommand): boolean {
  return (
    (session.askedTtlMs === command.ttlMs || command.isTtlDefault === true) &&
    (session.stepFence === undefined) === (command.stepOf === undefined) &&
    session.lockDelayMs === command.lockDelayMs &&
    session.label === command.label &&
    isSameMetadata(session.metadata, command.metadata)
  );
}

export function keepAlive(state: MachineState, item: KeepAliveItem, touched: Touched): KeepAliveOutcome {
  endDueOf(state, item.sessionId, touched);
  const session = findSession(state, item.sessionId);
  if ("kind" in session) return session;
  if (item.seen > session.lastRenewal) return { kind: "seen-ahead", lastRenewal: session.lastRenewal };
  if (item.seen > session.seen) {
    session.seen = item.seen;
    for (const claim of session.unseenEnds) {
      if (claim.revision > item.seen) continue;
      // One process cannot acknowledge a revocation for a whole named holder, because the others may not have
      // learned of it and may still be working. A max-hold deadline is different, since every process knows
      // it in advance.
      const isKnownToAll = claim.end?.reason !== "revoked" || !isNamedHolderSession(state, session.id);
      if (isKnownToAll) acknowledgeEnd(state, claim, touched);
      countUnseenEnd(state, claim, -1);
      rememberEnded(state, claim);
    }
    session.unseenEnds = session.unseenEnds.filter(({ revision }) => revision > item.seen);
  }
  renew(state, session);
  return { kind: "renewed", session, unseenEnds: session.unseenEnds };
}

/** Extends the lease to a full TTL from now, never shortening it, and refills the grace budget. */
function renew(state: MachineState, session: Session): void {
  session.expiresAt = Math.max(session.expiresAt, state.now + session.ttlMs);
  session.graceLeftMs = session.ttlMs;
  session.lastRenewal = state.revision;
  extendHandBack(state, session);
}

/** Closes a session cleanly, without lock-delays. Idempotent. */
export function closeSession(state: MachineState, command: CloseSessionCommand, touched: Touched): Outcome {
  const { sessionId, createdWallMs } = command;
  const session = findSession(state, sessionId);
  const found = "kind" in session && session.kind === "session-ended" ? session.session : session;
  if (createdWallMs !== undefined && !("kind" in found) && found.createdWallMs !== createdWallMs)
    return { kind: "session-unknown" };
  if (!("kind" in found)) confirmStep(state, found, touched);
  if (!("kind" in session)) {
    const { unseenEnds } = session;
    endSession(state, session, { reason: "closed", at: state.now, note: "" }, touched);
    if (isNamedHolderSession(state, sessionId)) acknowledgeAll(state, session, unseenEnds, touched);
    return { kind: "session-closed", session };
  }
  if (session.kind === "session-unknown") return session;
  const { session: ended } = session;
  const { end } = ended;
  const isNamedHolder = isNamedHolderSession(state, sessionId);
  if (isNamedHolder) acknowledgeAll(state, ended, [], touched);
  if (end?.reason === "closed" || (isNamedHolder && end?.lost === undefined))
    return { kind: "session-closed", session: ended };
  // The close response reports the lost holds to the caller, which counts as acknowledging them. The named
  // holder can then be used again.
  if (end?.lost === "untold") markLost(state, ended, "told");
  return session;
}

/**
 * Acknowledges all of the session's ended holds. By closing a named holder's session, the caller asserts that
 * none of the holder's processes is still working, other than those with a step lease.
 */
function acknowledgeAll(
  state: MachineState,
  session: Session,
  unseenEnds: readonly Claim[],
  touched: Touched,
): void {
  session.seen = state.revision;
  for (const claim of unseenEnds) acknowledgeEnd(state, claim, touched);
  for (const claim of handedBackIn(state, session)) acknowledgeEnd(state, claim, touched);
}

/**
 * Kills a session at an operator's request. Idempotent. The session ends uncleanly: the holder may consider
 * its locks valid until its lease expires (hand-back). The operator can skip the hand-back by asserting that
 * the holder has stopped. If the session has already expired or been closed, the outcome reports that.
 * The session that holds the Redis keys cannot be killed, even during a restore. As in a restored Redis
 * server, keys disappear only when they expire or a client deletes them.
 */
export function killSession(state: MachineState, command: KillCommand, touched: Touched): Outcome {
  const known = state.sessionsByRef.get(command.sessionRef);
  const found =
    known === undefined || known.id === keysSessionId
      ? ({ kind: "session-unknown" } as const)
      : findSession(state, known.id);
  const vouched = command.kind === "kill-gone-session" ? { vouched: command.note } : {};
  if (!("kind" in found)) {
    if (command.kind === "kill-gone-session") {
      // No hand-back is needed for current or previously lost holds, because the client has stopped.
      found.expiresAt = state.now;
      clearHandBacks(state, found, touched);
    }
    endSession(state, found, { reason: "killed", at: state.now, note: command.note }, touched);
    return { kind: "session-killed", session: found, ...vouched };
  }
  const end = found.kind === "session-ended" ? found.session.end : undefined;
  if (found.kind !== "session-ended" || end?.reason !== "killed") return found;
  const { session } = found;
  if (command.kind === "kill-gone-session") {
    // If any of the session's ended holds has been evicted, its barriers can no longer be found, so report
    // the session as unknown.
    if (session.forgottenRevision >= end.revision) return { kind: "session-unknown" };
    clearHandBacks(state, session, touched);
  }
  return { kind: "session-killed", session, ...vouched };
}

/** Handles an operator's assertion that the session's client has stopped, and so have the steps under its holds. */
function clearHandBacks(state: MachineState, session: Session, touched: Touched): void {
  confirmStep(state, session, touched);
  for (const { grant } of state.table.claimsOf(session))
    if (grant !== undefined) detachSteps(state, grant.fence);
  for (const { grant } of [...session.unseenEnds, ...handedBackIn(state, session)])
    clearHandBack(state, present(grant, "grant of a held claim").fence, touched);
}

/** Returns the session's remembered claims that have a hand-back. */
function handedBackIn({ barriers }: MachineState, { claims }: Session): readonly Claim[] {
  const found: Claim[] = [];
  for (const claim of claims.ended())
    if ((barriers.get(claim.grant?.fence ?? 0)?.handBackUntil ?? 0) > 0) found.push(claim);
  return found;
}

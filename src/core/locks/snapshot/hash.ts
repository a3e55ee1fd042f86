/**
 * The state hash. Two replicas that have applied the same entries have equal hashes, regardless of process,
 * restarts or Node version (I12). The hash does not depend on the in-memory representation. It also excludes
 * deadline marks and counters, which are derived from the records.
 */

import { assert } from "../../../base/assert.ts";
import { createHasher, type Hasher, hashHex } from "../../../base/hash.ts";
import { compareStrings } from "../../../base/order.ts";
import type { JobReport, Metadata } from "../commands.ts";
import type { Attempt, HoldAttempts, Job, JobRun } from "../jobs/job-records.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { PackedHold } from "../packed/held-claims.ts";
import { listsOf } from "../packed/session-claims.ts";
import type {
  Barrier,
  Claim,
  ClaimedResource,
  ClaimRejection,
  LiveResource,
  MachineState,
  PlainClaim,
  Session,
} from "../records.ts";
import { isEmbeddedInHolder, isUncontendedHold } from "../resources.ts";
import { settingNames } from "../settings.ts";

const noResources: Claim["resources"] = [];

/** Returns the state hash as 14 hex digits. Takes time linear in the size of the state. */
export function stateHash(state: MachineState): string {
  const hasher = createHasher();
  const sum = new ResourceSum();
  hashSessions(hasher, state, sum);
  for (const resource of state.resources.busy()) if (!isEmbeddedInHolder(resource)) sum.add(resource);
  assert(sum.count === state.resources.size, "every lock and semaphore must be hashed once");
  sum.writeTo(hasher);
  return hashHex(hasher.digest());
}

/** Returns the state hash as defined by snapshot formats 1 and 2, which hash the resources in name order. */
export function stateHashByName(state: MachineState): string {
  const hasher = createHasher();
  hashSessions(hasher, state);
  const resources = [...state.resources.values()].sort((a, b) => compareStrings(a.name, b.name));
  for (const resource of resources) hashResource(hasher, resource);
  return hashHex(hasher.digest());
}

/**
 * Order-independent sum of the resource hashes. Resource order is not part of the state, and summing avoids
 * sorting a million names. Most locks are added to the sum when their holder is hashed.
 */
class ResourceSum {
  #high = 0;
  #low = 0;
  count = 0;

  add(resource: LiveResource): void {
    const resourceHasher = createHasher();
    hashResource(resourceHasher, resource);
    this.#add(resourceHasher.digest());
  }

  /** Adds the lock of a packed hold, producing the same hash as its unpacked record. */
  addLockOf({ claim, lock }: PackedHold): void {
    const resourceHasher = createHasher()
      .text("lock")
      .text(claim.requested[0]?.name ?? "");
    resourceHasher.uint(lock.revision).uint(lock.exclusiveMark).uint(lock.sharedMark);
    this.#add(resourceHasher.text("held").text(claim.id).digest());
  }

  #add(digest: number): void {
    this.#high = (this.#high + Math.floor(digest / 2 ** 32)) | 0;
    this.#low = (this.#low + (digest >>> 0)) | 0;
    this.count++;
  }

  writeTo(hasher: Hasher): void {
    hasher.uint(this.count).uint(this.#high).uint(this.#low);
  }
}

/** Hashes all state except the resources. Adds the locks of uncontended holds to `sum`. */
function hashSessions(hasher: Hasher, state: MachineState, sum?: ResourceSum): void {
  if (!oldRulesOf(state).hashOmitsVersion) hasher.text("version").uint(state.version);
  hasher.text(state.clusterId).uint(state.fence).uint(state.now).uint(state.termStart);
  hasher.uint(state.wallMs).uint(state.revision);
  for (const name of settingNames) hasher.uint(state.settings?.[name] ?? -1);
  for (const token of state.tokens.values()) {
    const { name, hash, grants, expiresWallMs, sessionsMax, claimsMax, oldSecret, createdWallMs, revision } =
      token;
    hasher.text("token").text(name).text(hash).uint(createdWallMs).uint(revision);
    hasher.uint(expiresWallMs ?? -1);
    if (sessionsMax !== undefined) hasher.text("sessions-max").uint(sessionsMax);
    if (claimsMax !== undefined) hasher.text("claims-max").uint(claimsMax);
    if (oldSecret !== undefined) hasher.text("old-secret").text(oldSecret.hash).uint(oldSecret.untilWallMs);
    hashMetadata(hasher, grants);
  }
  // Insertion order is part of the state, because the oldest sessions and claims are forgotten first.
  for (const session of state.sessions.values()) hashSession(hasher.text("session"), session, sum);
  for (const session of state.ended) hashSession(hasher.text("tombstone"), session);
  for (const session of state.lostHolders) hashSession(hasher.text("lost-holder"), session);
  for (const id of state.remembered.ids()) hasher.text(id);
  for (const { name, text, fence, wallMs, realm, keys, reserved, isProgress } of state.notes.values()) {
    hasher.text("note").text(name).text(text).uint(fence).uint(wallMs);
    hashOptional(hasher, realm);
    if (keys !== undefined) hasher.text("keys").text(keys);
    if (reserved !== undefined) hasher.text("reserved").uint(reserved);
    if (isProgress === true) hasher.text("progress");
  }
  for (const job of state.jobs.values()) hashJob(hasher.text("job"), job);
  for (const hold of state.attempts.values()) hashAttempts(hasher.text("attempts"), hold);
  for (const [claimId, report] of state.reports) hashReport(hasher.text("report").text(claimId), report);
  for (const claimId of state.standbys) hasher.text("standby").text(claimId);
  for (const claimId of state.acknowledged) hasher.text("acknowledged").text(claimId);
}

function hashJob(hasher: Hasher, job: Job): void {
  hasher.text(job.name).uint(job.overdueAfterMs).uint(job.createdWallMs).uint(job.failures);
  hasher.uint(job.lastSuccessWallMs ?? -1).uint(job.running?.wallMs ?? -1);
  hashOptional(hasher, job.realm);
  hashOptional(hasher, job.running?.claimId);
  if (job.running?.isStep === true) hasher.text("step");
  for (const run of job.runs) hashRun(hasher, run);
  if (job.schedule === undefined) return;
  const { expression, timeZone, dueWallMs, doneWallMs = -1, superseded, inheritedWallMs } = job.schedule;
  hasher.text("schedule").text(expression).text(timeZone).uint(dueWallMs).uint(doneWallMs);
  if (superseded !== undefined) hasher.text("superseded").uint(superseded.count).uint(superseded.wallMs);
  if (inheritedWallMs !== undefined) hasher.text("inherited").uint(inheritedWallMs);
}

function hashRun(hasher: Hasher, run: JobRun): void {
  hashReport(hasher.uint(run.startedWallMs).uint(run.endedWallMs), run);
  if (run.details === undefined) return;
  const { attemptId, key, host, isManual, error } = run.details;
  hasher.text(host).uint(Number(isManual));
  for (const text of [attemptId, key, error]) hashOptional(hasher, text);
}

function hashAttempts(
  hasher: Hasher,
  { claimId, sessionId, realm, isReleased, attempts }: HoldAttempts,
): void {
  hashOptional(hasher.text(claimId).text(sessionId).uint(Number(isReleased)), realm);
  for (const attempt of attempts) hashAttempt(hasher, attempt);
}

function hashAttempt(hasher: Hasher, attempt: Attempt): void {
  const { id, host, jobName, key, leaseRef, occurrence, end } = attempt;
  hasher.text(id).text(host).uint(attempt.startedWallMs).uint(attempt.startedRevision);
  hasher.uint(Number(attempt.isStep)).uint(Number(attempt.isRecorded));
  for (const text of [jobName, key, leaseRef, end?.outcome]) hashOptional(hasher, text);
  for (const number of [occurrence?.wallMs, occurrence?.nextWallMs, end?.aliveRevision])
    hasher.uint(number ?? -1);
}

function hashReport(hasher: Hasher, { outcome, cause, exitCode = -1, key }: JobReport): void {
  hasher.text(outcome).uint(exitCode);
  hashOptional(hasher, cause);
  hashOptional(hasher, key);
}

function hashSession(hasher: Hasher, session: Session, sum?: ResourceSum): void {
  hasher.text(session.id).text(session.ref).uint(session.ttlMs).uint(session.askedTtlMs);
  hasher.uint(session.lockDelayMs ?? -1).text(session.label);
  hasher.uint(session.createdWallMs).uint(session.expiresAt).uint(session.graceLeftMs);
  hasher.uint(session.lastRenewal).uint(session.seen);
  hasher.uint(session.forgottenUpTo).uint(session.forgottenRevision);
  if (session.realm !== undefined) hasher.text("realm").text(session.realm);
  if (session.stepFence !== undefined) hasher.text("step").uint(session.stepFence);
  hashMetadata(hasher, session.metadata);
  for (const claim of session.unseenEnds) hashClaim(hasher.text("unseen"), claim);
  const { end } = session;
  if (end !== undefined)
    hasher.text(end.reason).uint(end.at).uint(end.wallMs).uint(end.revision).text(end.note);
  if (end?.lost !== undefined) hasher.text("lost").text(end.lost);
  for (const record of listsOf(session).records()) {
    hasher.text("live");
    if ("lock" in record) {
      hashClaim(hasher, record.claim);
      sum?.addLockOf(record);
    } else {
      hashClaim(hasher, record, record.resources);
      if (sum !== undefined && isUncontendedHold(record))
        for (const { resource } of record.resources) sum.add(resource);
    }
  }
  for (const claim of session.claims.ended()) hashClaim(hasher.text("ended"), claim);
}

function hashClaim(hasher: Hasher, claim: PlainClaim, resources?: Claim["resources"]): void {
  const { terms, grant, end } = claim;
  hasher.text(claim.id).text(claim.state).uint(claim.revision);
  hasher.uint(claim.enqueuedRevision).uint(claim.enqueuedAt);
  hasher.uint(claim.waitDeadline ?? -1).uint(terms.lockDelayMs ?? -1);
  hasher.uint(terms.maxHoldMs ?? -1).uint(terms.cancelOnDisconnect ? 1 : 0);
  // Newer fields are hashed only when set, so that states without them hash the same as on older builds.
  if (terms.minHoldMs !== undefined) hasher.text("min-hold").uint(terms.minHoldMs);
  if (terms.beside !== undefined) hasher.text("beside").text(terms.beside);
  if (terms.latest !== undefined) hasher.text("latest").text(terms.latest);
  if (terms.latestSince !== undefined) hasher.text("since").uint(terms.latestSince);
  if (terms.latestNumber !== undefined) hasher.text("number").uint(terms.latestNumber);
  if (claim.queueOrder !== undefined) hasher.text("turn").uint(claim.queueOrder);
  hashOptional(hasher, terms.owner);
  hashMetadata(hasher, terms.metadata);
  for (const request of claim.requested) {
    hasher.text(request.kind).text(request.name);
    if (request.kind === "lock") hasher.text(request.mode);
    else {
      hasher.uint(request.permits).uint(request.capacity ?? -1);
      if (request.isNumbered === true) hasher.text("numbered");
    }
  }
  for (const claimed of resources ?? noResources) hashPermits(hasher, claimed);
  if (grant !== undefined) hasher.uint(grant.fence).uint(grant.at).uint(grant.wallMs).uint(grant.revision);
  const { revocation } = claim;
  if (revocation !== undefined)
    hasher
      .text("revoked")
      .uint(revocation.until)
      .text(revocation.note)
      .uint(revocation.isGone ? 1 : 0);
  if (end !== undefined) {
    hasher.text(end.reason).uint(end.at).uint(end.revision);
    if (end.rejection !== undefined) hashRejection(hasher, end.rejection);
    if (end.denial !== undefined) hasher.text(JSON.stringify(end.denial));
  }
}

function hashRejection(hasher: Hasher, rejection: ClaimRejection): void {
  hasher.text(rejection.reason).uint(rejection.queueLength);
  hasher.uint(rejection.availableAt ?? -1);
  if (rejection.name !== undefined) hasher.text("name").text(rejection.name);
  for (const { claimId, sessionRef, label, heldAt, owner, metadata, name } of rejection.blockedBy) {
    hasher.text(claimId).text(sessionRef).text(label);
    hasher.uint(heldAt ?? -1);
    hashOptional(hasher, owner);
    hashMetadata(hasher, metadata);
    if (name !== undefined) hasher.text("name").text(name);
  }
}

function hashResource(hasher: Hasher, resource: LiveResource): void {
  hasher.text(resource.kind).text(resource.name).uint(resource.revision);
  if (resource.kind === "lock") hasher.uint(resource.exclusiveMark).uint(resource.sharedMark);
  else hasher.uint(resource.capacity).uint(resource.isSet ? 1 : 0);
  for (const holder of resource.holders) hasher.text("held").text(holder.id);
  for (const waiter of resource.queue) hasher.text("waits").text(waiter.id);
  for (const barrier of resource.barriers) hashBarrier(hasher.text("barrier"), barrier, resource);
}

/** Hashes the part of a barrier that applies to this resource. */
function hashBarrier(hasher: Hasher, barrier: Barrier, resource: LiveResource): void {
  hasher.uint(barrier.fence).uint(barrier.delayUntil).uint(barrier.handBackUntil);
  if (barrier.awaitsOnlySteps === true) hasher.text("only-steps");
  if (barrier.realm !== undefined) hasher.text("realm").text(barrier.realm);
  for (const claimed of barrier.resources) {
    if (claimed.resource !== resource) continue;
    hasher.text(claimed.mode);
    hashPermits(hasher, claimed);
  }
}

function hashPermits(hasher: Hasher, claimed: ClaimedResource): void {
  if (claimed.mode !== "permits") return;
  hasher.uint(claimed.kept);
  for (const slot of claimed.slots ?? []) hasher.text("slot").uint(slot);
}

/** Hashes an optional string so that an absent one differs from an empty one. */
function hashOptional(hasher: Hasher, text: string | undefined): void {
  hasher.uint(text === undefined ? 0 : 1);
  if (text !== undefined) hasher.text(text);
}

function hashMetadata(hasher: Hasher, metadata: Metadata): void {
  for (const [key, value] of metadata) hasher.text(key).text(value);
}

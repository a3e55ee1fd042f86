/**
 * Rebuilds the state from the records of an image. The result has the same hash and produces the same outcome
 * for every later entry (I12). Counters, owners, modes and deadline marks are recomputed from the records.
 */

import { errorMessageOf } from "../../../base/error-message.ts";
import { addBarrier } from "../barriers.ts";
import type { ResourceRequest } from "../commands.ts";
import { checkLockState } from "../invariants.ts";
import { storeAttempts } from "../jobs/attempt-store.ts";
import { countSemaphore, countUnseenEnd, storeToken } from "../limits/memory-usage.ts";
import { indexClaim } from "../live-claims.ts";
import { storeNote } from "../notes/note-store.ts";
import { createLockState, tableOf } from "../packed/state.ts";
import type { TableOptions } from "../packed/table.ts";
import {
  type Claim,
  type ClaimedResource,
  createClaim,
  keysSessionId,
  type LiveLock,
  type LockMarks,
  type MachineState,
  type Session,
} from "../records.ts";
import { createSemaphore, joinHolders, joinQueue, lockRecord } from "../resources.ts";
import { insertSession } from "../sessions.ts";
import type {
  BarrierImage,
  ClaimedImage,
  ClaimImage,
  ClaimListImage,
  ImageRecord,
  SemaphoreImage,
  SessionImage,
} from "./image.ts";

/** The records do not form a valid state. `message` identifies the invalid record and the reason. */
export class ImageError extends Error {
  override readonly name = "ImageError";
}

/** Consumes image records in order. Any input yields either a valid state or an `ImageError`. */
export class ImageReader {
  readonly #state: MachineState;
  #session: Session | undefined;
  /** Enqueue revision and fencing token (if held) of the current session's last live claim. */
  #youngest = { revision: 0, fence: 0 };
  #hasHead = false;
  #linkedCount = 0;

  constructor(options?: TableOptions) {
    this.#state = createLockState(options);
  }

  add(record: ImageRecord): void {
    if (this.#hasHead === (record.kind === "head"))
      throw new ImageError("the image must begin with exactly one head record");
    switch (record.kind) {
      case "head": {
        const { kind: _, ...plain } = record;
        this.#hasHead = true;
        Object.assign(this.#state, plain);
        return;
      }
      case "token": {
        const { kind: _, ...token } = record;
        if (this.#state.tokens.has(token.name)) throw new ImageError(`duplicate token ${token.name}`);
        storeToken(this.#state, token.name, token);
        return;
      }
      case "lock":
        this.#addLock(record.name, record);
        return;
      case "semaphore":
        return this.#addSemaphore(record);
      case "session":
        return this.#addSession(record);
      case "claim":
        return this.#addClaim(record);
      case "remembered":
        for (const id of record.claimIds)
          if (!tableOf(this.#state).ended.addToAll(id))
            throw new ImageError(`remembered claim ${id} is unknown or listed twice`);
        return;
      case "holders":
      case "queue":
        for (const id of record.claimIds) this.#linkClaim(record, id);
        return;
      case "barrier":
        return this.#addBarrier(record);
      case "note": {
        const { kind: _, ...note } = record;
        if (this.#state.notes.has(note.name)) throw new ImageError(`duplicate note for ${note.name}`);
        return storeNote(this.#state, note);
      }
      case "job": {
        const { kind: _, runDetails, ...job } = record;
        if (this.#state.jobs.has(job.name)) throw new ImageError(`duplicate job ${job.name}`);
        const runs = job.runs.map((run, i) => ({ ...run, details: runDetails?.[i] }));
        return void this.#state.jobs.set(job.name, { ...job, runs });
      }
      case "attempts": {
        const { kind: _, ...hold } = record;
        return storeAttempts(this.#state, hold);
      }
      case "report":
        return void this.#state.reports.set(record.claimId, record.report);
      case "standbys":
      case "acknowledged":
        for (const id of record.claimIds) this.#state[record.kind].add(id);
        return;
      default:
        throw new ImageError(`unknown record kind ${String((record as { kind: unknown }).kind)}`);
    }
  }

  /**
   * Sets the lock machine version, which the records do not contain. Call before the first record; the
   * default is 1.
   */
  begin(version: number): void {
    this.#state.version = version;
  }

  /** Checks every invariant and returns the complete state. */
  end(): MachineState {
    const state = this.#state;
    if (!this.#hasHead) throw new ImageError("missing head record");
    if (this.#linkedCount !== state.heldCount + state.waitingCount)
      throw new ImageError("a live claim is missing from the holders or queue of its resource");
    try {
      checkLockState(state);
    } catch (error) {
      throw new ImageError(errorMessageOf(error), { cause: error });
    }
    return state;
  }

  #addSemaphore({ name, revision, capacity, isSet }: SemaphoreImage): void {
    const state = this.#state;
    if (state.table.resource(name) !== undefined) throw new ImageError(`duplicate resource ${name}`);
    Object.assign(createSemaphore(state, name, capacity), { revision, isSet });
    if (isSet) countSemaphore(state, name, 1);
  }

  #addLock(name: string, marks: LockMarks): LiveLock {
    const lock = lockRecord(name, marks);
    if (!this.#state.table.add(lock)) throw new ImageError(`duplicate resource ${name}`);
    return lock;
  }

  #addSession(record: SessionImage): void {
    const { sessions, tombstones, sessionsByRef } = this.#state;
    const { id, ref } = record;
    if (sessions.has(id) || tombstones.has(id) || sessionsByRef.has(ref))
      throw new ImageError(`duplicate session ${ref}`);
    this.#session = insertSession(this.#state, record);
    this.#youngest = { revision: 0, fence: 0 };
  }

  /** Returns why a live claim cannot follow the previous one, or undefined if it can. */
  #orderErrorOf(
    { id, owners, isOneHolder }: Session,
    next: { readonly revision: number; readonly fence: number },
    owner: string | undefined,
  ): string | undefined {
    // Claims must be in age order (`compareAge`), because a session's claims are ended oldest first when the
    // session ends. Only Redis keys may share a revision.
    const { revision, fence } = this.#youngest;
    const isSameEntry = id === keysSessionId && next.revision === revision && next.fence > fence;
    if (next.revision <= revision && !isSameEntry) return "is not newer than the previous claim";
    this.#youngest = next;
    const isWaiting = owner !== undefined && (owners.get(owner)?.waits.size ?? 0) > 0;
    return isWaiting && !isOneHolder ? "has an owner that is already waiting" : undefined;
  }

  #addClaim(record: ClaimImage): void {
    const state = this.#state;
    const session = this.#session;
    const { id, place: location, kept, locks, end, slots } = record;
    if (session === undefined) throw new ImageError(`claim ${id} has no session`);
    const hasEnded = end !== undefined;
    if ((location === "live") === hasEnded || (record.state === "ended") !== hasEnded)
      throw new ImageError(`claim ${id} has an inconsistent state, end and place`);
    const next = { revision: record.enqueuedRevision, fence: record.grant?.fence ?? 0 };
    const orderError = hasEnded ? undefined : this.#orderErrorOf(session, next, record.terms.owner);
    if (orderError !== undefined) throw new ImageError(`claim ${id} ${orderError}`);
    const claim = createClaim(session, record, []);
    const isNew =
      location === "remembered" ? tableOf(state).ended.addToSession(claim) : state.table.add(claim);
    if (!isNew) throw new ImageError(`duplicate claim ${id}`);
    if (location === "remembered") return;
    if (end !== undefined) {
      session.unseenEnds.push(claim);
      countUnseenEnd(state, claim, 1);
      return;
    }
    claim.resources =
      locks === undefined
        ? claim.requested.map((request, i) =>
            this.#resolveResource(
              `claim ${id}`,
              claimedImage(request, kept[i]),
              request.kind === "semaphore" && request.isNumbered === true ? (slots?.[i] ?? []) : undefined,
            ),
          )
        : this.#addEmbeddedLocks(claim, locks);
    if (claim.revocation !== undefined) state.revoked.add(claim.session, claim);
    indexClaim(state, claim);
    if (claim.state === "held" && claim.grant === undefined)
      throw new ImageError(`claim ${id} is held without a grant`);
    // Pack immediately: most holds have been idle for a long time, and keeping them all unpacked would use
    // too much memory.
    if (locks !== undefined) tableOf(state).pack(claim);
  }

  /**
   * Resolves a resource entry of a claim or barrier to the resource's record, together with the mode or
   * permits held. `subject` identifies the claim or barrier in error messages.
   */
  #resolveResource(
    subject: string,
    { name, mode, permits, kept }: ClaimedImage,
    slots: readonly number[] | undefined,
  ): ClaimedResource {
    const resource = this.#state.table.resource(name);
    if (resource === undefined) throw new ImageError(`unknown resource ${name}`);
    if (resource.kind === "semaphore" && mode === "permits") return { resource, mode, permits, kept, slots };
    if (resource.kind === "lock" && mode !== "permits") return { resource, mode };
    throw new ImageError(`${subject} has mode ${mode}, which is invalid for ${resource.kind} ${name}`);
  }

  /** Creates the locks that are embedded in their holder's record. */
  #addEmbeddedLocks(claim: Claim, locks: readonly LockMarks[]): readonly ClaimedResource[] {
    const { id, requested, state } = claim;
    if (state !== "held" || locks.length !== requested.length || locks.length === 0)
      throw new ImageError(`claim ${id} has embedded locks that do not match its hold`);
    this.#linkedCount++;
    return requested.map((one, i) => {
      if (one.kind !== "lock")
        throw new ImageError(`claim ${id} has embedded locks but requests a semaphore`);
      const claimed = { resource: this.#addLock(one.name, locks[i] as LockMarks), mode: one.mode };
      joinHolders(claim, claimed);
      return claimed;
    });
  }

  #linkClaim({ kind, name }: ClaimListImage, id: string): void {
    const claim = this.#state.table.claim(id);
    if (claim === undefined) throw new ImageError(`unknown claim ${id}`);
    const claimed = claim.resources.find(({ resource }) => resource.name === name);
    const members = claimed?.resource[kind];
    if (claimed === undefined || members === undefined || members.has(claim))
      throw new ImageError(`claim ${id} does not belong in the ${kind} of ${name}, or is listed twice`);
    if ((claim.state === "held") !== (kind === "holders"))
      throw new ImageError(`claim ${id} is ${claim.state} and cannot be in the ${kind} of ${name}`);
    if (kind === "queue") joinQueue(claim, claimed);
    else joinHolders(claim, claimed);
    if (claimed === claim.resources[0]) this.#linkedCount++;
  }

  #addBarrier(image: BarrierImage): void {
    const { fence, delayUntil, handBackUntil, awaitsOnlySteps, realm, resources, slots, claimId, sessionId } =
      image;
    const state = this.#state;
    if (state.barriers.has(fence)) throw new ImageError(`duplicate barrier for fencing token ${fence}`);
    const claimed = resources.map((one, i) =>
      this.#resolveResource(`barrier for fencing token ${fence}`, one, slots?.[i]),
    );
    const barrier = { fence, resources: claimed, delayUntil, handBackUntil, awaitsOnlySteps, realm };
    if (claimId === undefined) return addBarrier(state, barrier);
    const session = state.sessions.get(sessionId ?? "");
    if (session === undefined)
      throw new ImageError(`barrier for fencing token ${fence} does not refer to a live session`);
    addBarrier(state, { ...barrier, claimId, session, isClaimStored: true });
  }
}

function claimedImage(request: ResourceRequest, kept: number | undefined): ClaimedImage {
  if (request.kind === "lock") return { name: request.name, mode: request.mode, permits: 0, kept: 0 };
  if (kept === undefined) throw new ImageError(`missing permit count for ${request.name}`);
  return { name: request.name, mode: "permits", permits: request.permits, kept };
}

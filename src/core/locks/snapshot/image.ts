/**
 * The state image: the state as a sequence of plain records, which form the content of a snapshot (Raft §5).
 * `ImageReader` rebuilds the state from them. Members with the same state produce the same records,
 * regardless of their history. The records preserve insertion order, because the oldest claims are forgotten
 * first, and omit everything that can be derived. They are not yet encoded, and later entries do not modify
 * them.
 *
 *   head │ token* │ resource* │ ( session, claim* )* │ remembered │ ( holders, queue )* │ barrier* │ note*
 *
 * Most locks have one holder and no waiters; such a lock is embedded in its hold's record and appears nowhere
 * else. The lock machine version precedes the records, in the snapshot header, so a build that does not
 * support it stops reading there.
 */

import { compareStrings } from "../../../base/order.ts";
import type { JobReport } from "../commands.ts";
import type { HoldAttempts, Job, JobRun, RunDetails } from "../jobs/job-records.ts";
import { listsOf } from "../packed/session-claims.ts";
import type {
  Barrier,
  Claim,
  ClaimedResource,
  LiveLock,
  LiveResource,
  LiveSemaphore,
  LockMarks,
  LockNote,
  MachineState,
  PlainClaim,
  PlainSession,
  Session,
  Token,
} from "../records.ts";
import { isEmbeddedInHolder, isUncontendedHold } from "../resources.ts";

export type ImageRecord =
  | HeadImage
  | TokenImage
  | LockImage
  | SemaphoreImage
  | SessionImage
  | ClaimImage
  | RememberedImage
  | ClaimListImage
  | BarrierImage
  | NoteImage
  | JobImage
  | ({ readonly kind: "attempts" } & HoldAttempts)
  | { readonly kind: "report"; readonly claimId: string; readonly report: JobReport }
  | { readonly kind: "standbys"; readonly claimIds: readonly string[] }
  | { readonly kind: "acknowledged"; readonly claimIds: readonly string[] };

/** The first record of an image. */
interface HeadImage
  extends Pick<
    MachineState,
    "settings" | "clusterId" | "fence" | "now" | "termStart" | "wallMs" | "revision" | "budgetLeft"
  > {
  readonly kind: "head";
}

interface TokenImage extends Token {
  readonly kind: "token";
}

interface NoteImage extends LockNote {
  readonly kind: "note";
}

interface LockImage extends Pick<LiveLock, "kind" | "name" | "revision" | "exclusiveMark" | "sharedMark"> {}

export interface SemaphoreImage
  extends Pick<LiveSemaphore, "kind" | "name" | "revision" | "capacity" | "isSet"> {}

/** A session record, followed by its claims. Live sessions come before ended ones. */
export interface SessionImage extends PlainSession {
  readonly kind: "session";
}

/**
 * A claim of the preceding session. Live claims come first, then ended claims that are not yet acknowledged,
 * then remembered claims.
 */
export interface ClaimImage extends PlainClaim {
  readonly kind: "claim";
  readonly place: "live" | "unseen" | "remembered";
  /**
   * Number of permits held for each resource, in the order of `requested`; 0 for a lock. Empty once the claim has
   * ended.
   */
  readonly kept: readonly number[];
  /** The embedded locks of an uncontended hold (`isUncontendedHold`), in the order of `requested`. */
  readonly locks: readonly LockMarks[] | undefined;
  readonly slots?: SlotsImage | undefined;
}

/** Slot numbers, per resource. Undefined if there are none. */
type SlotsImage = readonly (readonly number[])[];

/** IDs of the remembered claims, oldest first. May span several records. */
interface RememberedImage {
  readonly kind: "remembered";
  readonly claimIds: readonly string[];
}

/** The holders or the waiters of a resource, in order. May span several records. */
export interface ClaimListImage {
  readonly kind: "holders" | "queue";
  readonly name: string;
  readonly claimIds: readonly string[];
}

export interface BarrierImage extends Omit<Barrier, "resources" | "claimId" | "session" | "isClaimStored"> {
  readonly kind: "barrier";
  readonly resources: readonly ClaimedImage[];
  readonly slots?: SlotsImage | undefined;
  /**
   * Set for a barrier in a named holder's hand-back period, because all of the holder's clients must learn
   * that the hold ended, even after the claim has been evicted.
   */
  readonly claimId?: string | undefined;
  readonly sessionId?: string | undefined;
}

export interface ClaimedImage {
  readonly name: string;
  readonly mode: ClaimedResource["mode"];
  /** 0 for a lock. */
  readonly permits: number;
  readonly kept: number;
}

/** Maximum number of IDs per record, so that a long queue does not produce a large record. */
const idsMax = 1_000;

// ---- producing the image ----------------------------------------------------------------------------------

/**
 * Yields the image records. No entry may be applied until the generator is exhausted. Takes time linear in
 * the size of the state.
 */
export function* imageOf(state: MachineState): Generator<ImageRecord, void, undefined> {
  const { settings, clusterId, fence, now, termStart, wallMs, revision, budgetLeft } = state;
  yield { kind: "head", settings, clusterId, fence, now, termStart, wallMs, revision, budgetLeft };
  for (const token of state.tokens.values()) yield { kind: "token", ...token };
  const standalone: LiveResource[] = [];
  for (const resource of state.resources.busy()) if (!isEmbeddedInHolder(resource)) standalone.push(resource);
  // Sort by name, because the order in the table depends on this member's history.
  standalone.sort((a, b) => compareStrings(a.name, b.name));
  for (const resource of standalone) yield resourceImage(resource);
  for (const session of state.sessions.values()) yield* sessionImages(session);
  for (const session of state.ended) yield* sessionImages(session);
  for (const session of state.lostHolders) yield* sessionImages(session);
  for (const claimIds of inChunks(state.remembered.ids())) yield { kind: "remembered", claimIds };
  for (const resource of standalone)
    for (const kind of ["holders", "queue"] as const)
      for (const claimIds of inChunks(Array.from(resource[kind], ({ id }) => id)))
        yield { kind, name: resource.name, claimIds };
  for (const barrier of state.barriers.values()) yield barrierImage(barrier);
  for (const note of state.notes.values()) yield { kind: "note", ...note };
  for (const job of state.jobs.values()) yield jobImageOf(job);
  for (const hold of state.attempts.values()) yield { kind: "attempts", ...hold };
  for (const [claimId, report] of state.reports) yield { kind: "report", claimId, report };
  for (const claimIds of inChunks(state.standbys)) yield { kind: "standbys", claimIds };
  for (const claimIds of inChunks(state.acknowledged)) yield { kind: "acknowledged", claimIds };
}

function marksOf({ revision, exclusiveMark, sharedMark }: LiveLock): LockMarks {
  return { revision, exclusiveMark, sharedMark };
}

function resourceImage(resource: LiveResource): LockImage | SemaphoreImage {
  const { name, revision } = resource;
  if (resource.kind === "lock") return { kind: "lock", name, ...marksOf(resource) };
  return { kind: "semaphore", name, revision, capacity: resource.capacity, isSet: resource.isSet };
}

function* sessionImages(session: Session): Generator<ImageRecord, void, undefined> {
  const { claims, owners: _, isOneHolder: __, unseenEnds, ...fields } = session;
  yield { kind: "session", ...fields };
  for (const record of listsOf(session).records())
    yield "lock" in record
      ? claimImage(record.claim, "live", [0], [record.lock])
      : imageOfClaim(record, "live");
  for (const claim of unseenEnds) yield imageOfClaim(claim, "unseen");
  for (const claim of claims.ended()) yield imageOfClaim(claim, "remembered");
}

function imageOfClaim(claim: Claim, location: ClaimImage["place"]): ClaimImage {
  const kept = claim.resources.map((claimed) => (claimed.mode === "permits" ? claimed.kept : 0));
  const locks = isUncontendedHold(claim)
    ? claim.resources.map(({ resource }) => marksOf(resource as LiveLock))
    : undefined;
  return { ...claimImage(claim, location, kept, locks), slots: slotsImage(claim.resources) };
}

function slotsImage(resources: readonly ClaimedResource[]): SlotsImage | undefined {
  const slots = resources.map((claimed) => (claimed.mode === "permits" ? (claimed.slots ?? []) : []));
  return slots.some(({ length }) => length > 0) ? slots : undefined;
}

function claimImage(
  claim: PlainClaim,
  location: ClaimImage["place"],
  kept: ClaimImage["kept"],
  locks: ClaimImage["locks"],
): ClaimImage {
  return {
    kind: "claim",
    place: location,
    kept,
    locks,
    id: claim.id,
    requested: claim.requested,
    terms: claim.terms,
    queueOrder: claim.queueOrder,
    enqueuedRevision: claim.enqueuedRevision,
    enqueuedAt: claim.enqueuedAt,
    waitDeadline: claim.waitDeadline,
    state: claim.state,
    revision: claim.revision,
    grant: claim.grant,
    end: claim.end,
    revocation: claim.revocation,
  };
}

function barrierImage(barrier: Barrier): BarrierImage {
  const { fence, resources, delayUntil, handBackUntil, awaitsOnlySteps, realm, session } = barrier;
  const images = resources.map((claimed) => {
    const { permits, kept } = claimed.mode === "permits" ? claimed : { permits: 0, kept: 0 };
    return { name: claimed.resource.name, mode: claimed.mode, permits, kept };
  });
  const slots = slotsImage(resources);
  // An ended session has no client left to notify.
  const isStored = barrier.isClaimStored === true && session?.end === undefined;
  const claim = {
    claimId: isStored ? barrier.claimId : undefined,
    sessionId: isStored ? session?.id : undefined,
  };
  const times = { delayUntil, handBackUntil, awaitsOnlySteps };
  return { kind: "barrier", fence, ...times, realm, resources: images, slots, ...claim };
}

function* inChunks(ids: Iterable<string>): Generator<readonly string[], void, undefined> {
  const all = [...ids];
  for (let from = 0; from < all.length; from += idsMax) yield all.slice(from, from + idsMax);
}

/** The layout of a run cannot grow, so the runs' details are a list of their own. */
interface JobImage extends Job {
  readonly kind: "job";
  readonly runs: readonly Omit<JobRun, "details">[];
  readonly runDetails?: readonly (RunDetails | undefined)[] | undefined;
}

function jobImageOf(job: Job): JobImage {
  if (job.runs.every(({ details }) => details === undefined)) return { kind: "job", ...job };
  const runs = job.runs.map(({ details: _details, ...run }) => run);
  return { kind: "job", ...job, runs, runDetails: job.runs.map(({ details }) => details) };
}

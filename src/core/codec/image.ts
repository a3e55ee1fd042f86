/**
 * Encoding of state image records: one positional msgpack array `[kind, …fields]` per record, in the order
 * defined by `locks/snapshot/image.ts`. Any deviation from this shape is a DecodeError. `ImageReader` checks
 * that the records form a valid state, and `snapshot.ts` adds lengths and checksums.
 */

import type { ClaimTerms } from "../locks/commands.ts";
import type {
  Blocker,
  Claim,
  ClaimEnd,
  ClaimRejection,
  Denial,
  Grant,
  LockMarks,
  Revocation,
  SessionEnd,
  Token,
} from "../locks/records.ts";
import type { ClaimedImage, ClaimImage, ImageRecord } from "../locks/snapshot/image.ts";
import {
  count,
  id,
  jobReport,
  laterTerms,
  longText,
  metadata,
  name,
  note,
  realm,
  resource,
  settings,
  terms,
  tokenName,
} from "./common.ts";
import { Fields, type Source } from "./fields.ts";
import { holdAttemptsFields, jobFields } from "./job-image.ts";
import {
  added,
  array,
  flag,
  Kinds,
  list,
  maybe,
  oneOf,
  packRow,
  type Row,
  record,
  type Shape,
  type Shapes,
  trailing,
  word,
} from "./shape.ts";

const claimLocations = ["live", "unseen", "remembered"] as const satisfies readonly ClaimImage["place"][];
const states = ["waiting", "held", "ended"] as const satisfies readonly Claim["state"][];

const maybeCount = maybe(count);

// ---- claim fields -----------------------------------------------------------------------------------------

const grant = maybe(array(record<Grant>({ fence: count, at: count, wallMs: count, revision: count })));

const marks = maybe(list(record<LockMarks>({ revision: count, exclusiveMark: count, sharedMark: count })));

const blocker = record<Blocker>({
  claimId: id,
  sessionRef: id,
  label: note,
  owner: terms.owner,
  heldAt: maybeCount,
  metadata,
  name: added(name),
});

const rejection = record<ClaimRejection>({
  reason: word(["held", "queue-ahead", "lock-delay", "hand-back", "capacity", "deadlock"]),
  queueLength: count,
  availableAt: maybeCount,
  blockedBy: list(array(blocker)),
  name: added(name),
});

const denial = oneOf(
  new Kinds<Denial>({
    "already-held": { claimId: id },
    "already-waiting": { claimId: id },
    "kind-mismatch": { name, is: word(["lock", "semaphore"]) },
    "semaphore-unknown": { name },
    "exceeds-capacity": { permits: count, capacity: count },
    "capacity-conflict": { name, capacity: count },
  }),
);

const claimEnd = maybe(
  array(
    record<ClaimEnd>({
      reason: word([
        "refused",
        "released",
        "cancelled",
        "wait-timeout",
        "session-expired",
        "session-closed",
        "session-killed",
        "max-hold",
        "exceeds-capacity",
        "lease-over",
        "superseded",
        "revoked",
      ]),
      at: count,
      revision: count,
      rejection: maybe(array(rejection)),
      denial: maybe(array(denial)),
    }),
  ),
);

/** The claim's terms without `laterTerms`, which are encoded at the end of the claim record. */
const firstTerms = record(
  terms as Shapes<ClaimTerms>,
  Object.fromEntries(Object.keys(laterTerms).map((key) => [key, undefined])),
);
/**
 * The subset of `laterTerms` that is encoded in the middle of a claim record. The fields are listed
 * explicitly, because adding one at this position would break the format.
 */
const middleTerms = record<Pick<ClaimTerms, "minHoldMs" | "beside" | "latest" | "latestSince">>({
  minHoldMs: laterTerms.minHoldMs,
  beside: laterTerms.beside,
  latest: laterTerms.latest,
  latestSince: laterTerms.latestSince,
});
/** Present only in the second layout of a claim record (`hasSecondLayout`). */
const secondLayoutTerms = record<Pick<ClaimTerms, "latestNumber">>({ latestNumber: laterTerms.latestNumber });

// ---- fields of other records ------------------------------------------------------------------------------

const sessionEnd = maybe(
  array(
    record<SessionEnd>({
      reason: word(["expired", "closed", "killed"]),
      at: count,
      wallMs: count,
      revision: count,
      note,
      lost: added(word(["untold", "told"])),
    }),
  ),
);

const claimed = record<ClaimedImage>({
  name,
  mode: word(["exclusive", "shared", "permits"]),
  permits: count,
  kept: count,
});

/** Encoded as two fields, both added in a later version. */
const oldSecret: Shape<Token["oldSecret"]> = {
  write(secret, row) {
    added(count).write(secret?.untilWallMs, row);
    added(id).write(secret?.hash, row);
  },
  read(fields, what) {
    const untilWallMs = added(count).read(fields, what);
    return untilWallMs === undefined ? undefined : { untilWallMs, hash: id.read(fields, what) };
  },
};

/** A negative budget is encoded as 0. */
const budget: Shape<number> = { ...count, write: (left, row) => void row.push(Math.max(0, left)) };

/** In snapshot formats 1 and 2, a claim record ends before the `marks` fields. */
const marksOrNone: typeof marks = trailing(marks, undefined);

const ids = list(id);
/**
 * Placeholder that encodes nothing, for a claim field that is encoded at the end of the record
 * (`lastFields`).
 */
const deferred: Shape<undefined> = { write: () => undefined, read: () => undefined };
const slots = added(list(list(count)));

// ---- records ----------------------------------------------------------------------------------------------

const records = new Kinds<ImageRecord>({
  head: {
    clusterId: id,
    fence: count,
    now: count,
    termStart: count,
    wallMs: count,
    revision: count,
    budgetLeft: budget,
    settings: maybe(settings),
  },
  lock: { name, revision: count, exclusiveMark: count, sharedMark: count },
  semaphore: { name, revision: count, capacity: count, isSet: flag },
  session: {
    id,
    ref: id,
    ttlMs: count,
    askedTtlMs: count,
    lockDelayMs: maybeCount,
    label: note,
    metadata,
    createdWallMs: count,
    expiresAt: count,
    graceLeftMs: count,
    lastRenewal: count,
    seen: count,
    forgottenRevision: count,
    forgottenUpTo: count,
    end: sessionEnd,
    realm,
    stepFence: added(count),
  },
  claim: {
    place: word(claimLocations),
    id,
    state: word(states),
    requested: list(array(resource)),
    kept: list(count),
    terms: firstTerms,
    enqueuedRevision: count,
    enqueuedAt: count,
    waitDeadline: maybeCount,
    revision: count,
    grant,
    end: claimEnd,
    locks: marksOrNone,
    slots: deferred as Shape<ClaimImage["slots"]>,
    queueOrder: deferred as Shape<ClaimImage["queueOrder"]>,
    revocation: deferred as Shape<ClaimImage["revocation"]>,
  },
  remembered: { claimIds: ids },
  holders: { name, claimIds: ids },
  queue: { name, claimIds: ids },
  barrier: {
    fence: count,
    delayUntil: count,
    handBackUntil: count,
    resources: list(claimed),
    realm,
    slots,
    claimId: added(id),
    sessionId: added(id),
    awaitsOnlySteps: added(flag),
  },
  token: {
    name: tokenName,
    hash: id,
    grants: metadata,
    expiresWallMs: maybeCount,
    createdWallMs: count,
    revision: count,
    sessionsMax: added(count),
    claimsMax: added(count),
    oldSecret,
  },
  note: {
    name,
    text: longText,
    fence: count,
    wallMs: count,
    realm,
    keys: added(longText),
    reserved: added(count),
    isProgress: added(flag),
  },
  job: jobFields,
  report: { claimId: id, report: jobReport },
  standbys: { claimIds: ids },
  acknowledged: { claimIds: ids },
  attempts: holdAttemptsFields,
});

const anyRecord = oneOf(records);
const lastFields = record<Pick<ClaimImage, "slots" | "queueOrder" | "revocation">>({
  slots,
  queueOrder: added(count),
  revocation: added(array(record<Revocation>({ until: count, note, isGone: flag }))),
});

/** Encodes an image record. The result may share the packer's buffer: copy the result to retain it. */
export function encodeImageRecord(image: ImageRecord): Uint8Array {
  const row: Row = [];
  anyRecord.write(image, row);
  if (image.kind === "claim") {
    const { terms: own } = image;
    middleTerms.write(own, row);
    secondLayoutTerms.write(own, row);
    lastFields.write(image, row);
  }
  return packRow(row);
}

/** Decodes exactly one record. Throws only DecodeError, whatever the input. */
export function decodeImageRecord(source: Source): ImageRecord {
  const fields = Fields.of(source, "record");
  const image = anyRecord.read(fields, "kind");
  if (image.kind === "claim") {
    Object.assign(image.terms, middleTerms.read(fields, "terms"));
    if (!fields.isAtEnd() && hasSecondLayout(source))
      Object.assign(image.terms, secondLayoutTerms.read(fields, "terms"));
    Object.assign(image, lastFields.read(fields, "claim"));
  }
  fields.endAll();
  return image;
}

/**
 * Two layouts for the trailing fields of a claim record were released under the same format number. Only the
 * second is still written:
 *
 *    first    slots (array)           turn (integer)   revocation (array)
 *    second   latestNumber (integer)  slots (array)    turn (integer)       revocation (array)
 *
 * The field types differ at every position, so the first non-null value identifies the layout.
 */
function hasSecondLayout(source: Source): boolean {
  const { nulls, isArray } = source.peekPastNulls();
  return nulls >= 3 || isArray === (nulls === 1);
}

/** Field codecs shared by commands, messages and snapshots. */
import { jobOutcomes, terminationCauses } from "../../base/job-outcomes.ts";
import { compareStrings } from "../../base/order.ts";
import type { JobReport, LockMode, Metadata, ResourceRequest } from "../locks/commands.ts";
import { type Settings, settingNames } from "../locks/settings.ts";
import type { LogBoundary } from "../raft/types.ts";
import { DecodeError } from "./entry.ts";
import { allOf, type Fields } from "./fields.ts";
import { added, array, flag, integer, maybe, record, type Shape, text, word } from "./shape.ts";

/** Maximum string lengths, in UTF-16 code units. */
const idMax = 64;
const ownerMax = 256;
const latestMax = 128;
const noteMax = 1_024;
const tokenNameMax = 384;
/** Maximum length of a realm, which identifies a token by its name, a space and its creation time. */
const realmMax = tokenNameMax + 32;

export const count = integer();
export const atLeastOne = integer(1);
export const id = text(idMax);
/** Before lock machine version 11, this was an `id`. */
export const tokenName = text(tokenNameMax);
export const note = text(noteMax);
/** The name of a lock or semaphore. */
export const name = text(512, 1);
/**
 * A token's realm. Absent for anonymous callers, for the initial admin token, and in all records before
 * version 4.
 */
export const realm = added(text(realmMax));

/** The last log entry that a snapshot includes. */
export const boundary = record<LogBoundary>({
  index: atLeastOne,
  term: atLeastOne,
  time: count,
  chain: count,
});

/** Metadata as one flat array of alternating keys and values. */
export const metadata: Shape<Metadata> = {
  write: (pairs, row) => void row.push(pairs.flat()),
  read: (fields, what) => readPairs(fields.list(what)),
};

/** Hard limit on string length. The settings impose lower limits. */
const stringLengthMax = 65_536;
export const longText = text(stringLengthMax);

/** Reads key-value pairs. The proposer must have written the keys sorted and without duplicates. */
function readPairs(fields: Fields): Metadata {
  let previous: string | undefined;
  return allOf(fields, () => {
    const key = fields.text("metadata key", stringLengthMax);
    if (previous !== undefined && compareStrings(previous, key) >= 0)
      throw new DecodeError("metadata keys are not sorted");
    previous = key;
    return [key, fields.text("metadata value", stringLengthMax)] as const;
  });
}

/** A claim's terms (its options other than the resources), in encoding order. */
export const terms = {
  lockDelayMs: maybe(count),
  maxHoldMs: maybe(atLeastOne),
  owner: maybe(text(ownerMax)),
  metadata,
  cancelOnDisconnect: flag,
};
/**
 * Claim terms added in later versions. They are encoded at the end of the record, because older builds do not
 * recognize them.
 */
export const laterTerms = {
  minHoldMs: added(atLeastOne),
  beside: added(id),
  latest: added(text(latestMax)),
  latestSince: added(count),
  latestNumber: added(count),
};

/** Resource codes: a lock in one of these modes, or semaphore permits. */
const modeCodes = { exclusive: 0, shared: 1 } as const satisfies Record<LockMode, number>;
const permitsCode = 2;
const numberedCode = 3;
const capacity = maybe(count);

/**
 * A lock is encoded as `mode, name`. A semaphore is encoded as `2, name, permits, capacity`, with 3 instead
 * of 2 if the request asks for slots.
 */
export const resource: Shape<ResourceRequest> = {
  write(request, row) {
    if (request.kind === "lock") row.push(modeCodes[request.mode], request.name);
    else {
      const { name: resourceName, permits, capacity: requestedCapacity, isNumbered } = request;
      row.push(
        isNumbered === true ? numberedCode : permitsCode,
        resourceName,
        permits,
        requestedCapacity ?? null,
      );
    }
  },
  read(fields) {
    const code = fields.integer("mode");
    const resourceName = name.read(fields, "name");
    if (code === modeCodes.exclusive) return { kind: "lock", name: resourceName, mode: "exclusive" };
    if (code === modeCodes.shared) return { kind: "lock", name: resourceName, mode: "shared" };
    if (code !== permitsCode && code !== numberedCode) throw new DecodeError(`unknown mode ${code}`);
    const permits = atLeastOne.read(fields, "permits");
    const requestedCapacity = capacity.read(fields, "capacity");
    const unnumbered = {
      kind: "semaphore",
      name: resourceName,
      permits,
      capacity: requestedCapacity,
    } as const;
    return code === permitsCode ? unnumbered : { ...unnumbered, isNumbered: true };
  },
};

/** Settings are encoded as values only, in the order of `settingNames`. */
export const settings: Shape<Settings> = {
  write: (all, row) => void row.push(settingNames.map((each) => all[each])),
  read(fields, what) {
    const values = fields.list(what);
    const all: Partial<Record<keyof Settings, number>> = {};
    for (const each of settingNames) all[each] = values.integer(each);
    values.end();
    return all as Settings;
  },
};

/** The fields that a job's run shares with a report. */
export const outcomeFields = {
  outcome: word(jobOutcomes),
  cause: maybe(word(terminationCauses)),
  exitCode: maybe(count),
};

export const jobReport = array(
  record<JobReport>({ ...outcomeFields, key: maybe(note), error: added(longText) }),
);

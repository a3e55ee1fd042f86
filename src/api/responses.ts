/**
 * JSON Schemas of the responses, for the OpenAPI document. The types in `types.ts` are derived from them, and
 * tests validate every response against them. Unknown fields are allowed, because later versions may add
 * fields. Pure.
 */
import { jobOutcomes, skipReasons } from "../base/job-outcomes.ts";
import { memberProblemCodes } from "../base/member-problems.ts";
import { roles } from "./access.ts";
import { errorCodes } from "./errors.ts";
import type { Schema, SchemaFields } from "./schema.ts";

const text = { type: "string" } as const satisfies Schema;
const integer = { type: "integer" } as const satisfies Schema;
const count = { type: "integer", minimum: 0 } as const satisfies Schema;
const wallTime = {
  type: "string",
  description: "RFC 3339 timestamp. Informational only.",
} as const satisfies Schema;
const sessionRef = {
  type: "string",
  pattern: "^[0-9a-f]{16}$",
  description: "Public identifier of the session.",
} as const satisfies Schema;
const token = {
  ...text,
  description:
    "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.",
} as const satisfies Schema;
const strings = { type: "object", additionalProperties: text } as const satisfies Schema;
const numbers = { type: "object", additionalProperties: integer } as const satisfies Schema;
const fence = {
  ...count,
  description: "Fencing token of the grant. Increases each time the resource is granted.",
} as const satisfies Schema;
const revision = {
  ...count,
  description: "Log index at which the change was made or the state was read.",
} as const satisfies Schema;
const availableInMs = {
  ...count,
  description: "Time remaining in the lock-delay or hand-back period.",
} as const satisfies Schema;

function literal<const Word extends string>(value: Word) {
  return { type: "string", enum: [value] } as const;
}

function ref<const Name extends string>(name: Name) {
  return { $ref: `#/components/schemas/${name}` } as const;
}

function listOf<const Item extends Schema>(items: Item) {
  return { type: "array", items } as const;
}

/** Builds an object schema from `required` and `optional` fields. */
function shape<
  const RequiredFields extends SchemaFields,
  const OptionalFields extends SchemaFields = Record<never, Schema>,
>(
  required: RequiredFields,
  optional?: OptionalFields,
): {
  readonly type: "object";
  readonly properties: RequiredFields & OptionalFields;
  readonly required: readonly (keyof RequiredFields & string)[];
} {
  const properties = { ...required, ...optional } as RequiredFields & OptionalFields;
  return { type: "object", properties, required: Object.keys(required) };
}

function page<const Name extends string>(item: Name) {
  return shape(
    { items: listOf(ref(item)) },
    { cursor: { type: "string", description: "Cursor for the next page. Absent on the last page." } },
  );
}

const lease = {
  ttlMs: { ...count, description: "The granted TTL." },
  leaseMs: {
    ...count,
    description: "How long the client may consider its lease valid, measured from when it sent the request.",
  },
  renewAfterMs: count,
} as const;

const grants = listOf(shape({ role: { type: "string", enum: roles }, names: text }));

const holder = { claimId: text, sessionRef, label: text, heldMs: count, metadata: strings } as const;
const holderFence = {
  ...fence,
  description:
    "Fencing token. A list omits it while the grant has not reached its client, and can still be canceled.",
} as const;
const queued = { claimId: text, sessionRef, label: text, waitedMs: count } as const;
const metadataOmitted = {
  type: "boolean",
  description: "The metadata was omitted to limit the response size.",
} as const;
const note = { ...text, description: "Note left by the previous holder." } as const;
const noteOmitted = {
  type: "boolean",
  description: "The note was omitted to limit the response size. Read it with `GET /v1/locks/{name}`.",
} as const;
const revoke = {
  leftMs: count,
  reason: { ...text, description: "The operator's reason for revoking this hold." },
} as const;
const mode = { type: "string", enum: ["exclusive", "shared"] } as const;
const claimIdentity = { claimId: text, sessionRef } as const;
const resources = listOf(ref("Resource"));
const changedResources = listOf({
  oneOf: [shape({ lock: text, mode }), shape({ semaphore: text }, { permits: count })],
});

const delayedBy = {
  ...shape({ claimId: text, sessionRef, label: text, reason: text }, { token, owner: text, note: text }),
  description: "The ended hold that is delaying the next grant, and the reason it ended.",
} as const;
const holderPaging = {
  nextAfter: {
    ...count,
    description:
      "Present if holders or their metadata were left out. Pass it as `after` to read those above it.",
  },
  readRevision: {
    ...revision,
    description: "The cluster's revision at this read. Watch for changes from it.",
  },
} as const;
const handBacks = {
  ...listOf(ref("HandBack")),
  description:
    "Up to 100 ended holds whose holders may still be working. Present during any lock-delay or hand-back, but not in lists.",
} as const;
const waitsFor = {
  ...ref("Wait"),
  description: "What this holder's `owner` is waiting for in turn: the next link in the wait-for chain.",
} as const;
const waiting = {
  type: "boolean",
  description:
    "This holder's `owner` is waiting, but `waitsFor` is omitted: the caller may not read that name, or the response has too many waits.",
} as const;
const blockedOn = {
  ...listOf(shape({}, { lock: text, semaphore: text })),
  description:
    "The other resources that the first waiter requests and cannot be granted yet. One empty object stands for all that the caller may not read. Absent in lists, and if there are none.",
} as const;
const holderLease = {
  ...shape({
    ttlMs: count,
    expiresInMs: count,
    named: { type: "boolean", description: "True for a named holder." },
    renewed: {
      type: "boolean",
      description:
        "True if the session was opened or renewed under the current leader. Cluster time stands still without a leader, so an earlier renewal may be older than it seems.",
    },
  }),
  description: "The lease of the claim's session. Absent in lists, and for a Redis key.",
} as const;
const waitedMs = {
  ...count,
  description:
    "How long the first claim in the queue has waited. Standbys count only if no other claim waits.",
} as const;
const ack = {
  ...count,
  description: "The claim has ended. Send this number in the `acks` of the session's next acquire.",
} as const;
const standby = {
  type: "boolean",
  description: "The claim is a campaign for leadership, or a job's spare host.",
} as const;
const host = { ...text, description: "The label of the session in which the attempt ran." } as const;
const outcome = { type: "string", enum: jobOutcomes, description: "How the work ended." } as const;
const cause = {
  ...text,
  description: "Why the work was terminated: `max-hold`, `revoked`, `signal` or `shutdown`.",
} as const;
const inUse = listOf({ oneOf: [ref("Lock"), ref("Semaphore")] });

const sessionFields = {
  sessionRef,
  state: literal("live"),
  ...lease,
  expiresInMs: count,
  label: text,
  metadata: strings,
  createdAt: wallTime,
  clusterTimeMs: count,
  revision,
} as const;

const slots = {
  ...listOf(count),
  description: "Slot numbers of the permits, if the claim requested `slots`.",
};
const ended = listOf(ref("EndedHold"));
const revokes = listOf(shape({ claimId: text, ...revoke }));

const mutualExclusion = {
  type: "string",
  enum: ["by fence only"],
  description:
    "The caller asserted that the holder has stopped, so the cluster did not wait for its lease to expire.",
} as const;

const historyCoverage = {
  node: { ...text, description: "The node that responded." },
  revision,
  at: { ...wallTime, description: "The node's time when it began to read." },
  omitted: {
    ...count,
    description: "Number of short, uneventful claims on the requested names that are left out.",
  },
  gaps: { ...listOf(ref("HistoryGap")), description: "Periods from which this response may lack claims." },
} as const;

const historyCaveats = {
  completeUntil: { ...wallTime, description: "The node may not know what happened after this time." },
  mayOmitMore: { type: "boolean", description: "`omitted` is a lower bound." },
  mayOmitLive: {
    type: "boolean",
    description: "Live claims may be missing: there are too many, or the node is catching up.",
  },
} as const;

const recordedClaim = {
  resources: listOf({ oneOf: [shape({ lock: text, mode }), shape({ semaphore: text, permits: count })] }),
  label: text,
  requestedAt: wallTime,
  waitedMs: count,
  ...claimIdentity,
} as const;

const recordedClaimDetails = {
  token,
  fence,
  heldSince: wallTime,
  heldMs: count,
  standby: { type: "boolean", description: "The claim waited as a standby." },
  estimated: {
    type: "boolean",
    description: "The node did not see the request, so `requestedAt` may be off by the length of an outage.",
  },
} as const;

/** Keyed by schema name in the OpenAPI document. */
export const responseSchemas = {
  Session: shape(sessionFields, {
    sessionId: {
      type: "string",
      description: "Present only if the request identified the session by its ID.",
    },
    token,
    lockDelayMs: count,
    claims: listOf(ref("Claim")),
    claimCount: count,
    ended,
    revokes,
  }),
  EndedSession: shape(
    {
      sessionRef,
      state: literal("ended"),
      reason: { type: "string", enum: ["expired", "closed", "killed"] },
      endedAt: wallTime,
      revision,
    },
    {
      token,
      createdAt: wallTime,
      lostHolds: {
        type: "boolean",
        description:
          "The session belonged to a named holder, and one or more holds were lost when the session ended.",
      },
      holdsInUse: {
        ...count,
        description:
          "Number of the closed session's holds whose resources stay unavailable until a step has stopped.",
      },
      note: text,
      mutualExclusion,
    },
  ),
  EndedHold: shape(
    { claimId: text, reason: text, revision },
    { names: listOf(text), note: { ...text, description: "The operator's reason for ending the hold." } },
  ),
  KeepAlive: shape({
    sessionRef,
    ...lease,
    clusterTimeMs: count,
    revision,
    ended,
    revokes,
    configurationIndex: {
      ...count,
      description: "The cluster's `configuration.index`. When it changes, fetch the members again.",
    },
    keepAliveNodes: {
      ...count,
      description: "The number of nodes to rotate keepalives over: 3, or 1 if connections are scarce.",
    },
  }),
  Sessions: page("Session"),
  SessionClaims: shape(
    { sessionRef, revision, claims: listOf(ref("Claim")) },
    {
      more: {
        type: "boolean",
        description: "More results are available. Poll again immediately from this revision.",
      },
      forgotten: {
        type: "boolean",
        description:
          "Some claims that ended after `since` are no longer retained. Any claim that is neither listed nor live has ended.",
      },
    },
  ),
  Resource: {
    oneOf: [
      shape({ lock: text, mode }, { sequencer: text, note, noteOmitted }),
      shape({ semaphore: text, permits: count }, { slots, sequencer: text }),
    ],
  },
  Claim: { oneOf: [ref("HeldClaim"), ref("WaitingClaim"), ref("EndedClaim")] },
  HeldClaim: shape(
    {
      ...claimIdentity,
      state: literal("held"),
      resources,
      fence,
      waitedMs: count,
      heldMs: count,
      heldSince: wallTime,
      revision,
    },
    { owner: text, maxHoldLeftMs: count, revoke: shape(revoke), mutualExclusion },
  ),
  WaitingClaim: shape(
    {
      ...claimIdentity,
      state: literal("waiting"),
      resources,
      position: { type: "integer", minimum: 1 },
      waitedMs: count,
      waitLeftMs: count,
      blockedBy: listOf(ref("Blocker")),
      queueLength: count,
      revision,
    },
    { owner: text, reason: text, availableInMs, delayedBy },
  ),
  EndedClaim: shape(
    { ...claimIdentity, state: literal("ended"), reason: text, revision },
    {
      fence,
      heldMs: count,
      mutualExclusion,
      ack,
      hint: { ...text, description: "Set if a release seems to have used a lock's name as the claim ID." },
    },
  ),
  Blocker: shape(
    { ...claimIdentity, label: text, metadata: strings },
    { token, name: text, owner: text, heldMs: count, metadataOmitted, waitsFor, waiting },
  ),
  Wait: shape(
    { waitedMs: count, reason: text, blockedBy: listOf(ref("Blocker")), queueLength: count },
    { lock: text, semaphore: text, availableInMs, delayedBy },
  ),
  Lock: shape(
    {
      lock: text,
      state: { type: "string", enum: ["free", "held", "delayed"] },
      holders: listOf(
        shape(holder, {
          fence: holderFence,
          token,
          owner: text,
          metadataOmitted,
          revoke: shape(revoke),
          waitsFor,
          waiting,
          lease: holderLease,
        }),
      ),
      queueLength: count,
      revision,
    },
    {
      mode,
      queue: listOf(shape({ ...queued, mode }, { token, owner: text, standby, lease: holderLease })),
      waitedMs,
      blockedOn,
      availableInMs,
      delayedBy,
      handBacks,
      note,
      noteFence: { ...fence, description: "Fencing token of the hold that wrote the note." },
      noteAt: wallTime,
      ...holderPaging,
    },
  ),
  HandBack: shape(
    { fence, leftMs: { ...count, description: "Time remaining in the hand-back." } },
    { token, claimId: text, sessionRef, label: text },
  ),
  EndedHandBack: shape(
    {
      name: text,
      fence,
      ended: { type: "boolean", description: "False if there was no such hand-back, as after a retry." },
      delayMs: { ...count, description: "Time remaining in this hold's lock-delay or minimum hold time." },
      revision,
    },
    { mutualExclusion },
  ),
  Locks: page("Lock"),
  NoteReservation: shape({
    claimId: text,
    done: {
      type: "boolean",
      description: "True if the job is already recorded as done. No space is reserved in that case.",
    },
    note: { ...text, description: "The current note, or an empty string if there is none." },
  }),
  Note: shape(
    {
      lock: text,
      note: text,
      noteAt: wallTime,
      keys: { ...count, description: "Number of retained `--once` keys." },
      bytes: { ...count, description: "Size that counts toward the memory budget for notes." },
    },
    { token: { ...text, description: "Name of the access token that last wrote the note." } },
  ),
  Notes: page("Note"),
  RemovedNotes: shape({
    removed: count,
    more: { type: "boolean", description: "True if more notes match. Send the request again." },
  }),
  Semaphore: shape(
    {
      semaphore: text,
      capacity: count,
      available: {
        ...integer,
        description: "Free permits. Negative if the capacity was reduced below the number held.",
      },
      cooling: count,
      isSet: { type: "boolean", description: "True if the semaphore persists until it is deleted." },
      holders: listOf(
        shape(
          { ...holder, permits: count },
          {
            fence: holderFence,
            token,
            slots,
            owner: text,
            metadataOmitted,
            revoke: shape(revoke),
            waitsFor,
            waiting,
            lease: holderLease,
          },
        ),
      ),
      queueLength: count,
      revision,
    },
    {
      queue: listOf(
        shape({ ...queued, permits: count }, { token, owner: text, standby, lease: holderLease }),
      ),
      waitedMs,
      blockedOn,
      handBacks,
      ...holderPaging,
    },
  ),
  Semaphores: page("Semaphore"),
  DeletedSemaphore: shape({ semaphore: text, state: literal("deleted"), revision }),
  Check: shape({ results: listOf(ref("CheckResult")), revision }),
  CheckResult: shape(
    {
      status: {
        type: "string",
        enum: ["current", "superseded", "released", "expired", "unknown", "malformed"],
        description: "Any status other than `current` means that the sequencer is not valid.",
      },
    },
    { name: text, fence: count, currentFence: count },
  ),
  Batch: shape({ results: listOf(shape({ status: integer, body: { type: "object" } })) }),
  Cluster: shape(
    {
      node: { type: "string", description: "The node that reports this view." },
      term: count,
      members: listOf(ref("Member")),
      configuration: ref("Configuration"),
      clusterTimeMs: count,
      revision,
      counts: shape(
        {
          sessions: count,
          claimsHeld: count,
          claimsWaiting: count,
          locks: count,
          semaphores: count,
          logBytes: count,
        },
        {
          delays: {
            ...count,
            description: "Ended holds in their lock-delay, hand-back or minimum hold time.",
          },
          notes: count,
          noteBytes: count,
          noteBytesMax: { ...count, description: "Memory budget for notes while this node is the leader." },
        },
      ),
    },
    {
      clusterId: text,
      name: text,
      leader: text,
      settings: numbers,
      joining: listOf(ref("Joiner")),
      memory: ref("Memory"),
      load: ref("Load"),
      quotas: {
        ...listOf(ref("Quota")),
        description:
          "The cluster's quotas, then the five fullest of single access tokens and sessions that are over 75% used. Only the 10,000 oldest sessions are checked, and only for a caller that may read all names.",
      },
    },
  ),
  Quota: shape(
    {
      limit: {
        ...text,
        description:
          "The `limit` of a `quota` problem, or `metadata` for the length of all labels and metadata.",
      },
      used: { ...count, description: "The count that the limit is enforced on." },
      max: count,
    },
    {
      token: {
        ...text,
        description: "The access token that is limited, or that opened the limited session.",
      },
      sessionRef,
      consumers: {
        ...listOf(shape({ name: text, used: count })),
        description: "The five largest consumers: access tokens, `(redis)` or `(no-token)`. May be 2 s old.",
      },
    },
  ),
  Load: shape(
    {
      busyPercent: {
        ...count,
        description:
          "Median share of time in which the leader's event loop worked or its cgroup was throttled. All figures cover about the last 10 s.",
      },
      millicores: { ...count, description: "CPU time that the leader's process used." },
      requestsPerSecond: {
        ...count,
        description: "Requests served or rejected, in any protocol. Each operation of a batch counts too.",
      },
    },
    {
      quotaMillicores: { ...count, description: "The CPU quota of the leader's cgroup, if it has one." },
      topToken: {
        ...shape({ name: text, percent: count, requestsPerSecond: count }),
        description: "The access token that sent more than half of the requests, and at least 50 per second.",
      },
    },
  ),
  Memory: shape({
    source: {
      type: "string",
      description: "What sets the budget: `node.memoryBytes`, `cgroup`, `host` or `heap`.",
    },
    totalBytes: { ...count, description: "Memory for this node and its snapshot process together." },
    usedBytes: { ...count, description: "Estimated memory of the state that counts against `usedBytesMax`." },
    usedBytesMax: { ...count, description: "Memory budget for the state while this node is the leader." },
    kinds: { ...numbers, description: "Estimated bytes by kind of record, whether or not they count." },
    consumers: {
      ...listOf(shape({ name: text, bytes: count })),
      description: "The five largest consumers: access tokens, `(redis)` or `(no-token)`.",
    },
    textLength: { ...count, description: "Total length of all labels, owners and metadata." },
    textLengthMax: count,
    rememberedClaims: count,
  }),
  Configuration: shape({
    index: { ...count, description: "Index of the log entry that contains the configuration." },
    phase: { type: "string", enum: ["at-rest", "catching-up", "joint"] },
    committed: { type: "boolean" },
    quorum: { ...count, description: "Quorum size of the target configuration." },
  }),
  Joiner: shape({ id: text, incarnation: text, peer: text, http: text }),
  MembersChange: shape({
    state: { type: "string", enum: ["started", "done", "dry-run"] },
    configuration: { ...count, description: "Log index of the current configuration." },
    before: ref("Quorum"),
    after: ref("Quorum"),
  }),
  Quorum: shape({
    members: listOf(text),
    quorum: { ...count, description: "Number of members that must be running and able to reach each other." },
    mayFail: { ...count, description: "Number of member failures that the cluster tolerates." },
  }),
  Member: shape(
    {
      id: text,
      incarnation: { type: "string", description: "Unique ID of the member's data directory." },
      role: { type: "string", enum: ["leader", "follower", "learner"] },
      state: { type: "string", enum: ["up", "down"] },
    },
    {
      http: text,
      problems: {
        ...listOf(shape({ code: text, detail: text })),
        description: `What is wrong with a running member. \`code\` is one of ${memberProblemCodes.map((code) => `\`${code}\``).join(", ")}; later releases may add more.`,
      },
      leaving: { type: "boolean", description: "The membership change in progress removes this member." },
      release: {
        ...text,
        description: "The member's Holdfast version. Absent if it is disconnected.",
      },
      match: count,
      lagEntries: count,
      fetchedBytes: {
        ...count,
        description: "Download progress, in bytes, of the snapshot that the member needs to catch up.",
      },
      lastContactMs: count,
      lapses: {
        ...count,
        description:
          "How often the reporting node has lost contact with this member in the last ten minutes. Absent if never.",
      },
      certificateExpiresAt: wallTime,
    },
  ),
  HandOver: shape({ state: { type: "string", enum: ["started", "done"] }, target: text }),
  Settings: shape({ settings: numbers, revision }),
  Health: shape({ status: { type: "string", enum: ["ok", "ready"] } }),
  Unready: shape({ status: literal("unready"), reasons: listOf(text) }),
  /** `Metrics`, `Page`, `PageFile` and `Backup` are not JSON responses. */
  Metrics: { type: "string" },
  Page: { type: "string" },
  PageFile: { type: "string" },
  /** Binary data. */
  Backup: { type: "string" },
  BackupConfirmation: shape({ node: text }),
  Snapshot: shape({
    node: text,
    index: { ...count, description: "Index of the last log entry that the snapshot includes." },
    bytes: count,
  }),
  Oldest: shape(
    {
      held: inUse,
      waited: inUse,
      clusterTimeMs: count,
      revision,
      closed: {
        ...inUse,
        description:
          "Resources that are not held but are unavailable, because the previous holder may still be active.",
      },
    },
    {
      more: {
        type: "boolean",
        description: "A list was truncated to fewer than `limit` entries to keep the response small.",
      },
    },
  ),
  Changes: shape(
    { revision, changes: listOf(ref("Change")) },
    {
      revoked: {
        ...listOf(ref("Revoked")),
        description:
          "Holds that an operator has revoked and that are in their grace period. Absent if there are none.",
      },
      notes: { ...listOf(ref("Noted")), description: "Notes written by holders. Absent if there are none." },
      more: {
        type: "boolean",
        description: "More changes are available. Poll again immediately from this revision.",
      },
      forgotten: {
        type: "boolean",
        description:
          "This node does not retain every change after `since`, so some changes before the first listed one are missing.",
      },
      unchanged: {
        type: "boolean",
        description:
          "True if the revision still equals `since` (no writes, including renewals) and all members are up.",
      },
    },
  ),
  Change: shape(
    {
      revision,
      at: wallTime,
      state: { type: "string", enum: ["waiting", "held", "ended"], description: "New state of the claim." },
      resources: changedResources,
      label: text,
      ...claimIdentity,
    },
    {
      reason: { ...text, description: "Why the claim ended." },
      note: { ...text, description: "The operator's reason for ending the claim." },
      token,
      owner: text,
      fence,
      waitedMs: count,
      heldMs: count,
      value: {
        ...text,
        description: "The new value of a Redis string, one character per byte. Requires `values=true`.",
      },
    },
  ),
  Revoked: shape(
    {
      revision,
      at: wallTime,
      state: { type: "string", enum: ["revoked"] },
      revoke: shape(revoke),
      resources: changedResources,
      label: text,
      ...claimIdentity,
    },
    { token, owner: text, fence },
  ),
  Noted: shape(
    {
      revision,
      at: wallTime,
      state: literal("noted"),
      resources: listOf(shape({ lock: text, mode })),
      note: { ...text, description: "The new note. Empty if the note was removed." },
      label: text,
      fence,
      ...claimIdentity,
    },
    { token, owner: text },
  ),
  History: shape(
    { ...historyCoverage, items: listOf(ref("FinishedClaim")) },
    {
      ...historyCaveats,
      live: { ...listOf(ref("LiveClaim")), description: "Present on the first page, with `live=true`." },
      cursor: {
        ...text,
        description: "Cursor for the next page, valid on any node. Even an empty page may have one.",
      },
    },
  ),
  HistoryStats: shape(
    {
      ...historyCoverage,
      items: listOf(ref("NameStats")),
      more: { ...count, description: "Number of rows beyond `limit`." },
    },
    {
      ...historyCaveats,
      countedSince: {
        ...wallTime,
        description: "Some claims between this time and `since` are counted too.",
      },
      countedUntil: {
        ...wallTime,
        description: "Some claims between `until` and this time are counted too.",
      },
      mayOmitRefusals: { type: "boolean", description: "`refusals` is a lower bound." },
    },
  ),
  NameStats: shape(
    {
      name: text,
      kind: {
        type: "string",
        enum: ["name", "group", "others"],
        description:
          "One name, names that differ in an ID (`orders/*`), or the rest of a prefix (`users/**`).",
      },
      holds: count,
      heldMs: count,
      waitedMs: { ...count, description: "The sum of all waits, except those of standbys." },
      medianWaitMs: { ...count, description: "Accurate to 7% if there are many different waits." },
      longestWaitMs: count,
      timeouts: count,
      losses: count,
      failures: { ...count, description: "Number of holds whose work failed or was terminated." },
      refusals: { ...count, description: "Number of failed try-locks." },
      live: { ...count, description: "Number of counted claims that have not ended." },
    },
    {
      partial: {
        type: "boolean",
        description: "A row of kind `others` may count some of this row's claims instead.",
      },
    },
  ),
  LiveClaim: shape(
    { state: { type: "string", enum: ["waiting", "held"] }, ...recordedClaim },
    recordedClaimDetails,
  ),
  FinishedClaim: shape(
    {
      ...recordedClaim,
      endedAt: wallTime,
      reason: { ...text, description: "Why the claim ended." },
      revision,
    },
    {
      ...recordedClaimDetails,
      exitCode: { ...count, description: "The exit code that the holder reported with its release." },
      outcome,
      cause,
      jobKey: { ...text, description: "The key of a job that runs once." },
      revokeReason: {
        ...text,
        description:
          "The operator's reason for revoking the claim, followed by the name of the operator's token.",
      },
    },
  ),
  Job: shape(
    {
      name: text,
      state: { type: "string", enum: ["overdue", "failing", "running", "ok"] },
      overdueAfterMs: {
        ...count,
        description: "Measured from the last success, or from the schedule's `dueAt`.",
      },
      overdueAt: { ...wallTime, description: "The job is overdue after this time, unless it succeeds." },
      failures: { ...count, description: "The number of unsuccessful runs since the last success." },
      runs: {
        ...listOf(ref("JobRun")),
        description: "The most recent runs, newest first. Skips are left out.",
      },
    },
    {
      lastSuccessAt: wallTime,
      lastOutcome: outcome,
      lastDurationMs: count,
      runningSince: wallTime,
      running: {
        ...listOf(ref("RunningAttempt")),
        description: "The latest attempts in progress, newest first.",
      },
      schedule: ref("JobSchedule"),
    },
  ),
  JobSchedule: shape(
    {
      expression: text,
      timeZone: text,
      dueAt: { ...wallTime, description: "The scheduled time for which the job must succeed next." },
    },
    {
      doneKey: { ...text, description: "The highest key that has succeeded." },
      superseded: { ...count, description: "The number of scheduled times that later ones have superseded." },
      supersededKey: { ...text, description: "The last of those times." },
    },
  ),
  RunningAttempt: shape({ attemptId: text, host, startedAt: wallTime }, { jobKey: text }),
  AttemptStart: shape(
    {
      claimId: text,
      due: {
        type: "boolean",
        description: "False if the job is done. The work must be skipped then.",
      },
      warnings: listOf(shape({ code: text, message: text })),
    },
    {
      jobKey: { ...text, description: "With a schedule, the key to record after a success." },
      note: { ...text, description: "With `once` or a schedule, the lock's note." },
      reason: {
        type: "string",
        enum: skipReasons,
        description:
          "Why the job is not due: it was the last to succeed, another key has succeeded since, or a higher number has.",
      },
    },
  ),
  JobRun: shape(
    { outcome, startedAt: wallTime, durationMs: count },
    {
      cause,
      exitCode: count,
      attemptId: text,
      jobKey: text,
      host,
      manual: {
        type: "boolean",
        description:
          "True for work that was not declared as the job. Only releases before 0.9.0 counted that.",
      },
      error: { ...text, description: "The end of the latest unsuccessful run's stderr, if it was kept." },
    },
  ),
  Jobs: shape(
    {
      items: listOf(ref("Job")),
      counts: {
        ...shape({ overdue: count, failing: count, running: count, ok: count }),
        description: "The number of matching jobs in each state, on all pages.",
      },
      at: { ...wallTime, description: "The time for which the states were computed." },
    },
    { cursor: { ...text, description: "Cursor for the next page. Absent on the last page." } },
  ),
  RemovedJob: shape({
    name: text,
    removed: { type: "boolean", description: "False if there was no such job." },
    revision,
  }),
  HistoryGap: shape(
    {
      reason: {
        ...text,
        description:
          "`snapshot`, `restored`, `write-error`, `overload`, `damaged`, `rotated` or `rotated-short`.",
      },
      to: wallTime,
      afterRevision: count,
      throughRevision: count,
    },
    { from: { ...wallTime, description: "Absent if the gap reaches back to the beginning." } },
  ),
  Token: shape(
    {
      name: text,
      grants,
      createdAt: wallTime,
      revision,
      sessionsMax: { ...count, description: "Maximum number of live sessions for this token." },
      claimsMax: { ...count, description: "Maximum number of live claims for this token." },
      counts: {
        ...shape({ sessions: count, claims: count }),
        description: "Current usage. `claims` includes ended claims whose resources are still unavailable.",
      },
    },
    {
      expiresAt: wallTime,
      oldSecretUntil: {
        ...wallTime,
        description: "The previous secret is also accepted until this time.",
      },
      token: { type: "string", description: "The secret. Returned only by the request that generates it." },
    },
  ),
  DeletedToken: shape({ name: text, state: literal("deleted"), revision }),
  Tokens: page("Token"),
  EndedSessions: shape({
    name: text,
    ended: { ...count, description: "Number of sessions that this request ended." },
    left: { ...count, description: "Number of sessions remaining. Send the request again until it is 0." },
  }),
  Whoami: shape(
    { grants },
    {
      name: text,
      id: { type: "string", description: "Public part of the token, shown in listings and logs." },
      subject: { type: "string", description: "The `sub` claim, if the caller sent a JWT." },
      expiresAt: wallTime,
    },
  ),
  OpenApi: shape({ openapi: text, info: { type: "object" }, paths: { type: "object" } }),
  Problem: shape(
    {
      type: text,
      title: text,
      status: integer,
      detail: {
        type: "string",
        description: "Human-readable explanation, including how to resolve the problem.",
      },
      instance: { type: "string", description: "The request ID." },
      code: { type: "string", enum: errorCodes },
      retryable: { type: "boolean" },
    },
    {
      retryAfterMs: count,
      errors: listOf(
        shape(
          { path: text, message: text },
          {
            unknown: { type: "boolean", description: "True if this node does not recognize the field." },
            max: { ...count, description: "The limit that the value exceeds." },
          },
        ),
      ),
      missing: { type: "string", enum: ["session", "claim", "semaphore"] },
      reason: text,
      claimId: text,
      sessionId: {
        type: "string",
        description: "The session ID that the server generated for this request.",
      },
      claim: ref("Claim"),
      ended: ref("EndedSession"),
      blockedBy: listOf(ref("Blocker")),
      queueLength: count,
      availableInMs,
      delayedBy,
      verbs: listOf(text),
      allow: listOf(text),
      leader: text,
      leaderUrl: text,
      forgotten: { type: "boolean" },
      ack,
      limit: text,
      max: count,
      name: text,
      is: { type: "string", enum: ["lock", "semaphore"] },
      permits: count,
      capacity: count,
      holders: count,
      needs: shape({ role: { type: "string", enum: roles } }, { names: text }),
    },
  ),
} as const satisfies Readonly<Record<string, Schema>>;

export type ResponseName = keyof typeof responseSchemas;

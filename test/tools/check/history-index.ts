/**
 * Indexes a history by claim and by session, and tracks the highest revision known at each point in time. All
 * checkers use this index. The index infers only what the Guarantees page promises to an external observer,
 * and reports no findings itself.
 */
import type {
  Acquire,
  ClaimTarget,
  Close,
  History,
  KeepAlive,
  Kill,
  ObservedClaim,
  Open,
  Operation,
  Release,
  SessionEndedResult,
  Shrink,
} from "./history.ts";

/** What one response reported about one claim. */
export interface ClaimObservation {
  readonly operation: Operation;
  readonly as: "held" | "waiting" | "ended";
  /** The grant's fencing token, if the response includes it. */
  readonly fence: number | undefined;
  /** True if the response shows that the claim is or was held. */
  readonly wasHeld: boolean;
  /** Set only for a held claim. */
  readonly permits: number | undefined;
  /** The end reason, if the response includes it. */
  readonly reason: string | undefined;
  /** The revision at which the claim was granted, was last shrunk, or ended. */
  readonly claimRevision: number | undefined;
  /** For reads, the exact revision at which this state was observed. */
  readonly exactRevision: number | undefined;
}

export interface ClaimHistory {
  readonly claimId: string;
  /** In send order. */
  readonly acquires: readonly Acquire[];
  readonly releases: readonly Release[];
  readonly shrinks: readonly Shrink[];
  readonly observations: readonly ClaimObservation[];
  /** Taken from the first acquire. */
  readonly sessionId: string | undefined;
  readonly requested: ClaimTarget | undefined;
  readonly fence: number | undefined;
}

/**
 * A response that proves the session was live. The proof applies to the moment the request's log entry was
 * applied. The lease of `ttlMs` starts no earlier than `sentAt`.
 */
export interface Renewal {
  readonly operation: Open | KeepAlive;
  readonly sentAt: number;
  readonly respondedAt: number;
  readonly ttlMs: number;
}

export interface ObservedSessionEnd {
  readonly operation: Operation;
  readonly respondedAt: number;
  readonly reason: SessionEndedResult["reason"];
  readonly endRevision: number | undefined;
}

export interface SessionHistory {
  readonly sessionId: string;
  readonly refs: ReadonlySet<string>;
  readonly opens: readonly Open[];
  readonly keepAlives: readonly KeepAlive[];
  readonly closes: readonly Close[];
  /** Includes kill requests whose ref appears in no response. Such requests may target this session. */
  readonly kills: readonly Kill[];
  readonly renewals: readonly Renewal[];
  /** Every response that reports the session as ended. */
  readonly ends: readonly ObservedSessionEnd[];
}

export interface HistoryIndex {
  readonly claims: ReadonlyMap<string, ClaimHistory>;
  readonly sessions: ReadonlyMap<string, SessionHistory>;
  /** Every resource name that was requested or read. */
  readonly names: readonly string[];
  /** Returns the claims on a resource, ordered by first send time. */
  claimsOf(name: string): readonly ClaimHistory[];
  /** Returns the highest revision that any client received before `time`, or 0 if there is none. */
  floorBefore(time: number): number;
}

const known = new WeakMap<History, HistoryIndex>();

/**
 * Returns the index of a history. The index is cached, so a history must not change once it has been checked.
 */
export function historyIndexOf(history: History): HistoryIndex {
  const found = known.get(history);
  if (found !== undefined) return found;
  const index = buildIndex(history);
  known.set(history, index);
  return index;
}

/** Error codes that result from an applied entry or a linearizable read (Guarantees §1 rule 1). */
const decided: ReadonlySet<string> = new Set([
  "session-conflict",
  "claim-conflict",
  "claim-ended",
  "claim-lost",
  "not-holder",
  "already-held",
  "already-waiting",
  "capacity-conflict",
  "exceeds-capacity",
]);

/**
 * Returns true if the response's revision is meaningful. The revision in a 503 is not, because any node may
 * return a 503 with any revision.
 */
export function isDecided({ response, revision }: Operation): boolean {
  if (response === undefined || revision === undefined) return false;
  return response.kind !== "denied" || decided.has(response.code);
}

/**
 * Returns true if two holds on one resource are mutually exclusive. Semaphore holds conflict only if their
 * total exceeds the capacity.
 */
export function isConflict(a: ClaimTarget, b: ClaimTarget): boolean {
  return a.mode === "exclusive" || b.mode === "exclusive";
}

/**
 * Returns the earliest time at which the session could have expired. Returns -Infinity if no renewal was
 * acknowledged. A TTL starts no earlier than the renewal's send time. The clock that measures the TTL runs
 * fast by at most `drift`.
 */
export function earliestExpiry({ renewals }: SessionHistory, drift: number): number {
  return renewals.reduce(
    (latest, { sentAt, ttlMs }) => Math.max(latest, sentAt + ttlMs * (1 - drift)),
    -Infinity,
  );
}

/**
 * Returns the earliest time at which the claim could have ended. Considers only `reason` if it is given, and
 * otherwise any cause that the history allows. Returns Infinity if nothing in the history can end the claim.
 */
export function earliestEnd(history: History, claim: ClaimHistory, reason?: string): number {
  const { sessions } = historyIndexOf(history);
  const session = claim.sessionId === undefined ? undefined : sessions.get(claim.sessionId);
  const begun = claim.acquires[0]?.sentAt ?? -Infinity;
  const released = firstSent(claim.releases);
  const left = Math.min(...claim.acquires.map(({ leftAt = Infinity }) => leftAt));
  const causes: Record<string, number> = {
    released,
    cancelled: Math.min(released, left),
    "session-expired": session === undefined ? begun : earliestExpiry(session, history.drift),
    "session-closed": session === undefined ? begun : firstSent(session.closes),
    "session-killed": session === undefined ? begun : firstSent(session.kills),
    "max-hold": ownDeadline(claim, history.drift, (acquire) => acquire.maxHoldMs),
    "wait-timeout":
      claim.fence === undefined ? ownDeadline(claim, history.drift, ({ waitMs }) => waitMs) : Infinity,
  };
  // A release also cancels a claim whose acquire is still waiting for a connection in the client.
  if (reason === "cancelled" && released < begun) return released;
  const known = reason === undefined ? undefined : causes[reason];
  if (known !== undefined) return Math.max(begun, known);
  return reason === undefined ? Math.max(begun, Math.min(...Object.values(causes))) : begun;
}

function ownDeadline(
  { acquires }: ClaimHistory,
  drift: number,
  duration: (acquire: Acquire) => number | undefined,
): number {
  const sentAt = firstSent(acquires);
  const shortest = acquires.reduce(
    (least, acquire) => Math.min(least, duration(acquire) ?? Infinity),
    Infinity,
  );
  // Cluster time is truncated to whole milliseconds, so a duration can appear up to 1 ms longer than it was.
  return sentAt + shortest * (1 - drift) - 1;
}

/** Returns the claims that a rejection lists as blocking holders. */
export function blockingHolders({ response }: Acquire): readonly string[] {
  if (response?.kind !== "refused" || response.code !== "locked") return [];
  return response.reason === "held" || response.reason === "capacity" ? response.blockedBy : [];
}

export function firstSent(operations: readonly Operation[]): number {
  return operations.reduce((first, { sentAt }) => Math.min(first, sentAt), Infinity);
}

/** Returns an observation that shows the claim as ended, preferring one that includes the end revision. */
export function endOf({ observations }: ClaimHistory): ClaimObservation | undefined {
  const ends = observations.filter(({ as }) => as === "ended");
  return ends.find(({ claimRevision }) => claimRevision !== undefined) ?? ends[0];
}

/** Groups items in order of first occurrence. `Map.groupBy` is missing from the oldest supported Node.js. */
export function groupBy<T>(all: readonly T[], keyOf: (one: T) => string): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>();
  for (const one of all) listIn(groups, keyOf(one)).push(one);
  return groups;
}

// ---- building the index -----------------------------------------------------------------------------------

interface Draft {
  readonly acquires: Acquire[];
  readonly releases: Release[];
  readonly shrinks: Shrink[];
  readonly observations: ClaimObservation[];
}

function buildIndex(history: History): HistoryIndex {
  const operations = [...history.operations].sort((a, b) => a.sentAt - b.sentAt || a.id - b.id);
  const claims = new Map<string, ClaimHistory>();
  const byName = new Map<string, ClaimHistory[]>();
  for (const [claimId, draft] of draftClaims(operations)) {
    const [first] = draft.acquires;
    const fence = draft.observations.find((observation) => observation.fence !== undefined)?.fence;
    const requested = first?.requested;
    const claim: ClaimHistory = { claimId, ...draft, sessionId: first?.sessionId, requested, fence };
    claims.set(claimId, claim);
    if (requested !== undefined) listIn(byName, requested.name).push(claim);
  }
  for (const operation of operations) if (operation.kind === "look-name") listIn(byName, operation.name);
  for (const list of byName.values()) list.sort((a, b) => firstSent(a.acquires) - firstSent(b.acquires));
  return {
    claims,
    sessions: collectSessions(operations),
    names: [...byName.keys()],
    claimsOf: (name) => byName.get(name) ?? [],
    floorBefore: floors(operations),
  };
}

function listIn<T>(map: Map<string, T[]>, key: string): T[] {
  const found = map.get(key);
  if (found !== undefined) return found;
  const list: T[] = [];
  map.set(key, list);
  return list;
}

function draftClaims(operations: readonly Operation[]): Map<string, Draft> {
  const drafts = new Map<string, Draft>();
  const draftOf = (claimId: string): Draft => {
    const found = drafts.get(claimId);
    if (found !== undefined) return found;
    const draft: Draft = { acquires: [], releases: [], shrinks: [], observations: [] };
    drafts.set(claimId, draft);
    return draft;
  };
  for (const operation of operations) {
    if (operation.kind === "acquire") draftOf(operation.claimId).acquires.push(operation);
    if (operation.kind === "release") draftOf(operation.claimId).releases.push(operation);
    if (operation.kind === "shrink") draftOf(operation.claimId).shrinks.push(operation);
    const isRetry = operation.kind === "acquire" && draftOf(operation.claimId).acquires[0] !== operation;
    for (const [claimId, observation] of observationsIn(operation)) {
      if (isRetry && "claimId" in operation && claimId !== operation.claimId) continue;
      draftOf(claimId).observations.push(observation);
    }
  }
  return drafts;
}

type Seen = readonly [claimId: string, observation: ClaimObservation];

const emptyObservation = {
  fence: undefined,
  wasHeld: false,
  permits: undefined,
  reason: undefined,
  claimRevision: undefined,
  exactRevision: undefined,
};

/** Returns all claim observations in an operation's response. */
function observationsIn(operation: Operation): readonly Seen[] {
  const { response, revision } = operation;
  if (response === undefined) return [];
  switch (operation.kind) {
    case "acquire":
      return acquireObservations(operation);
    case "shrink":
    case "look-claim": {
      const shown = operation.response;
      if (shown === undefined || shown.kind === "gone") return [];
      const { claimId } = operation;
      if (shown.kind === "denied") return deniedObservation(operation, claimId, shown.code);
      const exactRevision = operation.kind === "look-claim" ? revision : undefined;
      return [[claimId, { ...toObservation(operation, shown), exactRevision }]];
    }
    case "release": {
      const result = operation.response;
      if (result === undefined || result.kind === "gone" || result.kind === "denied") return [];
      const { reason, claimRevision } = result;
      const wasHeld = result.kind === "lost" || reason === "released";
      return [
        [operation.claimId, { ...emptyObservation, operation, as: "ended", reason, claimRevision, wasHeld }],
      ];
    }
    case "keepalive":
      if (operation.response?.kind !== "renewed") return [];
      return operation.response.ended.map(({ claimId, reason, revision: claimRevision }): Seen => {
        return [
          claimId,
          { ...emptyObservation, operation, as: "ended", reason, claimRevision, wasHeld: true },
        ];
      });
    case "look-name":
      if (operation.response?.kind !== "shown") return [];
      return [
        ...operation.response.holders.map(({ claimId, fence, permits }): Seen => {
          const as = "held";
          const held = { operation, as, fence, permits, wasHeld: true, exactRevision: revision } as const;
          return [claimId, { ...emptyObservation, ...held }];
        }),
        ...operation.response.queue.map((claimId): Seen => {
          return [claimId, { ...emptyObservation, operation, as: "waiting", exactRevision: revision }];
        }),
      ];
    case "check": {
      if (operation.response?.kind !== "checked" || operation.response.status !== "current") return [];
      const { fence, claimId } = operation;
      const held = { operation, as: "held", fence, wasHeld: true, exactRevision: revision } as const;
      return [[claimId, { ...emptyObservation, ...held }]];
    }
    default:
      return [];
  }
}

function acquireObservations(operation: Acquire): readonly Seen[] {
  const { response, claimId } = operation;
  if (response === undefined || response.kind === "gone") return [];
  if (response.kind === "denied") return deniedObservation(operation, claimId, response.code);
  if (response.kind === "refused") {
    const reason = response.code === "locked" ? "refused" : "wait-timeout";
    return [[claimId, { ...emptyObservation, operation, as: "ended", reason }], ...blockers(operation)];
  }
  return [[claimId, toObservation(operation, response)]];
}

/**
 * A blocker listed in the first rejection held the resource at the time of that response. A replayed
 * rejection describes an earlier time.
 */
function blockers(operation: Acquire): readonly Seen[] {
  return blockingHolders(operation).map((claimId): Seen => {
    return [claimId, { ...emptyObservation, operation, as: "held", wasHeld: true }];
  });
}

/** A 409 `claim-ended` or `claim-lost` also reveals the claim's state. */
function deniedObservation(operation: Operation, claimId: string, code: string): readonly Seen[] {
  if (code !== "claim-ended" && code !== "claim-lost") return [];
  return [[claimId, { ...emptyObservation, operation, as: "ended", wasHeld: code === "claim-lost" }]];
}

function toObservation(operation: Operation, shown: ObservedClaim): ClaimObservation {
  switch (shown.kind) {
    case "held": {
      const { fence, permits, claimRevision } = shown;
      return { ...emptyObservation, operation, as: "held", fence, permits, claimRevision, wasHeld: true };
    }
    case "waiting":
      return { ...emptyObservation, operation, as: "waiting" };
    default: {
      const { reason, fence, claimRevision } = shown;
      return {
        ...emptyObservation,
        operation,
        as: "ended",
        reason,
        fence,
        claimRevision,
        wasHeld: fence !== undefined,
      };
    }
  }
}

function collectSessions(operations: readonly Operation[]): Map<string, SessionHistory> {
  const owners = new Map<string, string>();
  const sessions = new Map<string, Operation[]>();
  for (const operation of operations) {
    if ("sessionId" in operation) listIn(sessions, operation.sessionId).push(operation);
    if (operation.kind !== "open" || operation.response?.kind !== "live") continue;
    owners.set(operation.response.sessionRef, operation.sessionId);
  }
  const kills = operations.filter((operation) => operation.kind === "kill");
  const bySessionId = new Map<string, SessionHistory>();
  for (const [sessionId, own] of sessions) {
    const possibleKills = kills.filter(
      ({ sessionRef }) => (owners.get(sessionRef) ?? sessionId) === sessionId,
    );
    // The response to a kill request with an unknown ref implies nothing about this session.
    const known = possibleKills.filter(({ sessionRef }) => owners.has(sessionRef));
    bySessionId.set(sessionId, sessionHistory(sessionId, own, possibleKills, known));
  }
  return bySessionId;
}

function sessionHistory(
  sessionId: string,
  own: readonly Operation[],
  kills: readonly Kill[],
  known: readonly Kill[],
): SessionHistory {
  const opens = own.filter((operation) => operation.kind === "open");
  const keepAlives = own.filter((operation) => operation.kind === "keepalive");
  const refs = opens.flatMap(({ response }) => (response?.kind === "live" ? [response.sessionRef] : []));
  return {
    sessionId,
    refs: new Set(refs),
    opens,
    keepAlives,
    closes: own.filter((operation) => operation.kind === "close"),
    kills,
    renewals: [...opens, ...keepAlives].flatMap(renewalIn),
    ends: [...own, ...known].flatMap(sessionEndsIn),
  };
}

function renewalIn(operation: Open | KeepAlive): readonly Renewal[] {
  const { response, sentAt, respondedAt } = operation;
  if (respondedAt === undefined || (response?.kind !== "live" && response?.kind !== "renewed")) return [];
  return [{ operation, sentAt, respondedAt, ttlMs: response.ttlMs }];
}

function sessionEndsIn(operation: Operation): readonly ObservedSessionEnd[] {
  const { response, respondedAt } = operation;
  if (response === undefined || respondedAt === undefined) return [];
  switch (response.kind) {
    case "gone":
      return [{ operation, respondedAt, reason: response.reason, endRevision: response.endRevision }];
    case "closed":
    case "killed":
      return [{ operation, respondedAt, reason: response.kind, endRevision: response.endRevision }];
    default:
      return [];
  }
}

function floors(operations: readonly Operation[]): (time: number) => number {
  const completed = operations
    .filter(isDecided)
    .map(({ respondedAt = Infinity, revision = 0 }) => ({ respondedAt, revision }))
    .sort((a, b) => a.respondedAt - b.respondedAt);
  const highest: number[] = [];
  for (const { revision } of completed) highest.push(Math.max(revision, highest[highest.length - 1] ?? 0));
  return (time) => {
    let low = 0;
    let high = completed.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((completed[middle]?.respondedAt ?? Infinity) < time) low = middle + 1;
      else high = middle;
    }
    return highest[low - 1] ?? 0;
  };
}

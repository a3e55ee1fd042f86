/**
 * Mutations for testing the checkers. Each mutation makes a valid history invalid in one specific way. It
 * searches for a point where the change is certain to violate a rule. Without such a point, the mutation
 * returns undefined.
 */

import { latestExpiryMs } from "./expiry.ts";
import type {
  Acquire,
  ClaimTarget,
  GetClaimOperation,
  GetResourceOperation,
  History,
  LeaseInterval,
  ObservedClaim,
  Operation,
  Use,
} from "./history.ts";
import { type ClaimHistory, earliestEnd, endOf, historyIndexOf } from "./history-index.ts";
import { noteRule } from "./notes.ts";
import { rerunRule } from "./once.ts";
import { latestCancelMs, unattendedRule } from "./unattended.ts";

export interface Mutation {
  readonly name: string;
  /** Every mutated history violates at least one of these rules. */
  readonly rules: readonly string[];
  /** In at least some histories, only this checker must detect the mutation. */
  readonly soleDetector?: string;
  readonly mutate: (history: History, random: () => number) => History | undefined;
}

export const mutations: readonly Mutation[] = [
  { name: "two claims with the same fencing token", rules: ["I3-one-fence"], mutate: duplicateFence },
  { name: "decreasing fencing tokens", rules: ["I3-fences"], mutate: swapFences },
  {
    name: "two conflicting holds on one lock",
    rules: ["I1-exclusion"],
    mutate: (history, random) => intrude(history, random, "lock"),
  },
  {
    name: "more permits held than the capacity",
    rules: ["I2-permits"],
    mutate: (history, random) => intrude(history, random, "pool"),
  },
  {
    name: "a grant while another holder's lease is valid",
    rules: ["L5-linearizability"],
    soleDetector: "linearizability",
    mutate: takeOver,
  },
  { name: "a holder listed after its release", rules: ["I4-one-end", "witness-look"], mutate: showReleased },
  { name: "a holder missing from a read", rules: ["witness-look"], mutate: hideHolder },
  { name: "a stale response", rules: ["witness-order"], soleDetector: "witness", mutate: stale },
  { name: "a rejection for a free lock", rules: ["witness-refusal"], mutate: rejectFreeLock },
  { name: "more permits granted than requested", rules: ["I2-over-release"], mutate: addPermit },
  {
    name: "a shrink that keeps too many permits",
    rules: ["I2-over-release"],
    soleDetector: "permits",
    mutate: growByShrink,
  },
  { name: "an overtaken waiter", rules: ["I6-fifo"], soleDetector: "fifo", mutate: overtake },
  {
    name: "a claim that is granted twice",
    rules: ["I9-same-claim"],
    soleDetector: "exactly-once",
    mutate: grantTwice,
  },
  { name: "an ended claim that is held again", rules: ["I4-one-end"], mutate: revive },
  {
    name: "a claim with two end reasons",
    rules: ["I4-one-end"],
    soleDetector: "exactly-once",
    mutate: endTwice,
  },
  {
    name: "a client-side lease that lasts too long",
    rules: ["I10-lease-validity"],
    soleDetector: "lease-validity",
    mutate: extendLease,
  },
  { name: "an accepted stale write", rules: ["I11-fenced"], soleDetector: "fenced", mutate: acceptStale },
  { name: "a lost update", rules: ["I11-lost-update"], soleDetector: "fenced", mutate: loseUpdate },
  { name: "a lost note", rules: [noteRule], soleDetector: "notes", mutate: loseNote },
  { name: "a recorded job that runs again", rules: [rerunRule], soleDetector: "once", mutate: rerunJob },
  {
    name: "a session that expires early",
    rules: ["L9-never-early"],
    soleDetector: "expiry",
    mutate: expireEarly,
  },
  {
    name: "an abandoned session that keeps its lock",
    rules: ["L10-never-late"],
    soleDetector: "expiry",
    mutate: holdForever,
  },
  {
    name: "an unpolled waiter that stays queued",
    rules: [unattendedRule],
    soleDetector: "unattended",
    mutate: waitForever,
  },
  {
    name: "a hold cancelled after it was reported",
    rules: ["L12-given-back-unheard"],
    mutate: cancelReportedHold,
  },
  {
    name: "a session renewed after it ended",
    rules: ["truth-gone"],
    soleDetector: "truth",
    mutate: liveAgain,
  },
  { name: "a known session reported as unknown", rules: ["truth-gone"], mutate: forget },
  { name: "a grant to an ended session", rules: ["I5-dead-session"], mutate: grantToDead },
  { name: "a grant during lock-delay", rules: ["I8-lock-delay"], mutate: skipDelay },
  { name: "an internal error", rules: ["truth-code"], soleDetector: "truth", mutate: fail },
  { name: "a clean release reported as lost", rules: ["truth-lost"], mutate: reportLost },
  { name: "a claim that ends without a cause", rules: ["truth-cause"], mutate: endWithoutCause },
];

// ---- helpers ----------------------------------------------------------------------------------------------

function pick<T>(all: readonly T[], random: () => number): T | undefined {
  return all[Math.floor(random() * all.length)];
}

function replaced(history: History, changed: Operation): History {
  return { ...history, operations: history.operations.map((one) => (one.id === changed.id ? changed : one)) };
}

type Bare<T> = T extends unknown ? Omit<T, "id"> : never;

function added(history: History, operation: Bare<Operation>): History {
  const id = Math.max(...history.operations.map((one) => one.id)) + 1;
  return { ...history, operations: [...history.operations, { ...operation, id } as Operation] };
}

/** Appends a read that reports the hold as ended for the given reason. */
function shownEnded(
  history: History,
  { claimId, response }: ReturnType<typeof heldAcquires>[number],
  reason: string,
): History {
  const { time, revision } = highest(history);
  return added(history, {
    kind: "look-claim",
    client: "observer",
    claimId,
    sentAt: time + 1,
    respondedAt: time + 2,
    revision,
    response: { kind: "ended", reason, fence: response.fence, claimRevision: revision },
  });
}

function claimsIn(history: History): readonly ClaimHistory[] {
  return [...historyIndexOf(history).claims.values()];
}

function isHeld(
  operation: Operation,
): operation is Acquire & { readonly response: Extract<ObservedClaim, { kind: "held" }> } {
  return operation.kind === "acquire" && operation.response?.kind === "held";
}

function heldAcquires(
  history: History,
): readonly (Acquire & { readonly response: Extract<ObservedClaim, { kind: "held" }> })[] {
  const seen = new Set<string>();
  return history.operations.filter(isHeld).filter(({ claimId }) => seen.size < seen.add(claimId).size);
}

function highest(history: History): {
  readonly revision: number;
  readonly fence: number;
  readonly time: number;
} {
  const { operations } = history;
  return {
    revision: Math.max(0, ...operations.map(({ revision = 0 }) => revision)),
    fence: Math.max(0, ...claimsIn(history).map(({ fence = 0 }) => fence)),
    time: Math.max(...operations.map(({ sentAt, respondedAt = 0 }) => Math.max(sentAt, respondedAt))),
  };
}

function withFences(history: History, fenceOf: (fence: number) => number): History {
  const text = JSON.stringify(history.operations, (key, value: unknown) =>
    key === "fence" && typeof value === "number" ? fenceOf(value) : value,
  );
  return { ...history, operations: JSON.parse(text) as readonly Operation[] };
}

/** Truncates the history at `time`, dropping responses that had not arrived by then. */
function prefix(history: History, time: number): History {
  const operations = history.operations
    .filter(({ sentAt }) => sentAt <= time)
    .map((operation): Operation => {
      if ((operation.respondedAt ?? Infinity) <= time) return operation;
      return { ...operation, respondedAt: undefined, revision: undefined, response: undefined };
    });
  return { ...history, operations, leaseIntervals: [], uses: [], abandoned: [], unattended: [] };
}

function acquireOf(requested: ClaimTarget, overrides: Partial<Acquire>): Bare<Acquire> {
  return {
    kind: "acquire",
    client: "intruder",
    sessionId: "session-intruder",
    claimId: "claim-intruder",
    requested,
    capacity: undefined,
    waitMs: 0,
    maxHoldMs: undefined,
    owner: undefined,
    queuedAt: undefined,
    leftAt: undefined,
    sentAt: 0,
    respondedAt: undefined,
    revision: undefined,
    response: undefined,
    ...overrides,
  };
}

// ---- fences and holds -------------------------------------------------------------------------------------

function duplicateFence(history: History, random: () => number): History | undefined {
  const [a, b] = [pick(heldAcquires(history), random), pick(heldAcquires(history), random)];
  if (a === undefined || b === undefined || a.claimId === b.claimId) return undefined;
  return withFences(history, (fence) => (fence === a.response.fence ? b.response.fence : fence));
}

function swapFences(history: History, random: () => number): History | undefined {
  const [a, b] = [pick(heldAcquires(history), random), pick(heldAcquires(history), random)];
  if (a === undefined || b === undefined || a.response.claimRevision === b.response.claimRevision)
    return undefined;
  const swap = new Map([
    [a.response.fence, b.response.fence],
    [b.response.fence, a.response.fence],
  ]);
  return withFences(history, (fence) => swap.get(fence) ?? fence);
}

/** Grants the whole resource to another client between a grant and its release. */
function intrude(history: History, random: () => number, prefixed: string): History | undefined {
  const held = heldAcquires(history).flatMap((acquire) => {
    const release = history.operations.find(
      (one) => one.kind === "release" && one.claimId === acquire.claimId && one.response?.kind === "ended",
    );
    const { respondedAt = Infinity, requested, response, claimId } = acquire;
    const isShrunk = (historyIndexOf(history).claims.get(claimId)?.shrinks.length ?? 0) > 0;
    if (release?.kind !== "release" || release.response?.kind !== "ended" || isShrunk) return [];
    const hasGap =
      release.sentAt - respondedAt > 10 && release.response.claimRevision > response.claimRevision + 1;
    return hasGap && requested.name.startsWith(prefixed) ? [acquire] : [];
  });
  const victim = pick(held, random);
  if (victim === undefined) return undefined;
  const { respondedAt = 0, response, requested } = victim;
  const permits = history.capacities.get(requested.name) ?? 1;
  const mode = requested.mode === "permits" ? "permits" : "exclusive";
  const claimRevision = response.claimRevision + 0.5;
  return added(
    history,
    acquireOf(
      { ...requested, mode, permits },
      {
        sentAt: respondedAt + 2,
        respondedAt: respondedAt + 4,
        revision: claimRevision,
        response: { kind: "held", fence: response.fence + 0.5, claimRevision, permits },
      },
    ),
  );
}

/** Grants a lock to another client although the hold has not ended and its session was just renewed. */
function takeOver(history: History, random: () => number): History | undefined {
  const victim = pick(heldAcquires(history), random);
  if (victim?.requested.mode !== "exclusive") return undefined;
  const time = victim.respondedAt ?? 0;
  const until = prefix(history, time);
  const claim = historyIndexOf(until).claims.get(victim.claimId);
  if (claim === undefined || endOf(claim) !== undefined || earliestEnd(until, claim) <= time + 20)
    return undefined;
  const { revision, fence } = highest(until);
  const claimRevision = revision + 1;
  return added(
    until,
    acquireOf(victim.requested, {
      sentAt: time + 5,
      respondedAt: time + 15,
      revision: claimRevision,
      response: { kind: "held", fence: fence + 1, claimRevision, permits: 1 },
    }),
  );
}

function resourceReads(
  history: History,
): readonly (GetResourceOperation & { readonly response: { readonly kind: "shown" } })[] {
  return history.operations.filter(
    (
      one,
    ): one is GetResourceOperation & {
      readonly response: Extract<GetResourceOperation["response"], { kind: "shown" }>;
    } => one.kind === "look-name" && one.response?.kind === "shown",
  );
}

function showReleased(history: History, random: () => number): History | undefined {
  const read = pick(resourceReads(history), random);
  if (read?.response?.kind !== "shown") return undefined;
  const claim = historyIndexOf(history)
    .claimsOf(read.name)
    .find(({ claimId, fence, observations }) => {
      const hasEnded = observations.some(({ reason, operation }) => {
        return reason === "released" && (operation.respondedAt ?? Infinity) < read.sentAt;
      });
      return (
        fence !== undefined &&
        hasEnded &&
        read.response?.kind === "shown" &&
        !read.response.queue.includes(claimId)
      );
    });
  if (claim?.fence === undefined) return undefined;
  const holder = { claimId: claim.claimId, fence: claim.fence, permits: 1 };
  return replaced(history, { ...read, response: { ...read.response, state: "held", holders: [holder] } });
}

function hideHolder(history: History, random: () => number): History | undefined {
  const read = pick(resourceReads(history), random);
  if (read?.response?.kind !== "shown") return undefined;
  const { response, revision = 0 } = read;
  const hidden = response.holders.find(({ claimId }) => {
    const { observations = [] } = historyIndexOf(history).claims.get(claimId) ?? {};
    const isGranted = observations.some(
      ({ as, claimRevision }) => as === "held" && (claimRevision ?? Infinity) <= revision,
    );
    return (
      isGranted &&
      observations.some(({ as, claimRevision }) => as === "ended" && (claimRevision ?? 0) > revision)
    );
  });
  if (hidden === undefined) return undefined;
  const holders = response.holders.filter((holder) => holder !== hidden);
  const state = holders.length === 0 ? "free" : response.state;
  return replaced(history, { ...read, response: { ...response, holders, state } });
}

/** Gives a response a lower revision than one returned before its request was sent. */
function stale(history: History, random: () => number): History | undefined {
  const reads = history.operations.filter(
    ({ kind, response }) => kind === "keepalive" && response?.kind === "renewed",
  );
  const read = pick(reads, random);
  const floor = read === undefined ? 0 : historyIndexOf(history).floorBefore(read.sentAt);
  if (read?.kind !== "keepalive" || read.response?.kind !== "renewed" || floor < 12) return undefined;
  if (read.response.ended.length > 0) return undefined;
  return replaced(history, { ...read, revision: floor - 1 });
}

function rejectFreeLock(history: History): History | undefined {
  const { revision, time } = highest(history);
  return added(
    history,
    acquireOf(
      { name: "lock/nobody", mode: "exclusive", permits: 1 },
      {
        sentAt: time + 1,
        respondedAt: time + 2,
        revision: revision + 1,
        response: { kind: "refused", code: "locked", reason: "held", blockedBy: [] },
      },
    ),
  );
}

// ---- permits ----------------------------------------------------------------------------------------------

function addPermit(history: History, random: () => number): History | undefined {
  const acquire = pick(
    heldAcquires(history).filter(({ requested }) => requested.mode === "permits"),
    random,
  );
  if (acquire === undefined) return undefined;
  return replaced(history, {
    ...acquire,
    response: { ...acquire.response, permits: acquire.requested.permits + 1 },
  });
}

function growByShrink(history: History, random: () => number): History | undefined {
  const shrinks = history.operations.filter((one) => one.kind === "shrink" && one.response?.kind === "held");
  const shrink = pick(shrinks, random);
  if (shrink?.kind !== "shrink" || shrink.response?.kind !== "held") return undefined;
  return replaced(history, {
    ...shrink,
    response: { ...shrink.response, permits: shrink.response.permits + 1 },
  });
}

// ---- order and identity -----------------------------------------------------------------------------------

/**
 * Takes two granted claims and rewrites the later claim. It then appears to have been queued before the
 * earlier claim was requested.
 */
function overtake(history: History, random: () => number): History | undefined {
  const first = pick(heldAcquires(history), random);
  if (first === undefined) return undefined;
  const later = heldAcquires(history).filter(({ requested, response, claimId }) => {
    const isShared = requested.mode === "shared" && first.requested.mode === "shared";
    const { acquires = [] } = historyIndexOf(history).claims.get(claimId) ?? {};
    return (
      requested.name === first.requested.name &&
      !isShared &&
      response.fence > first.response.fence &&
      acquires.length === 1
    );
  });
  const waiter = pick(later, random);
  if (waiter === undefined || historyIndexOf(history).claims.get(first.claimId)?.acquires[0]?.id !== first.id)
    return undefined;
  return replaced(history, {
    ...waiter,
    waitMs: 60_000,
    sentAt: first.sentAt - 2,
    queuedAt: first.sentAt - 1,
  });
}

/** Adds a retry of a completed acquire that returns a different grant. */
function grantTwice(history: History, random: () => number): History | undefined {
  const acquire = pick(heldAcquires(history), random);
  if (acquire === undefined) return undefined;
  const { respondedAt = 0, response } = acquire;
  return added(history, {
    ...acquire,
    sentAt: respondedAt + 1,
    respondedAt: respondedAt + 2,
    response: { ...response, fence: response.fence + 0.5 },
  });
}

function revive(history: History, random: () => number): History | undefined {
  const ended = claimsIn(history).filter(({ fence, observations }) => {
    return (
      fence !== undefined &&
      observations.some(({ as, claimRevision }) => as === "ended" && claimRevision !== undefined)
    );
  });
  const claim = pick(ended, random);
  if (claim?.fence === undefined) return undefined;
  const { revision, time } = highest(history);
  return added(history, {
    kind: "look-claim",
    client: "observer",
    claimId: claim.claimId,
    sentAt: time + 1,
    respondedAt: time + 2,
    revision,
    response: { kind: "held", fence: claim.fence, claimRevision: revision, permits: 1 },
  });
}

function endTwice(history: History, random: () => number): History | undefined {
  const released = history.operations.filter(
    (one) => one.kind === "release" && one.response?.kind === "ended",
  );
  const release = pick(released, random);
  if (
    release?.kind !== "release" ||
    release.response?.kind !== "ended" ||
    release.response.reason !== "released"
  )
    return undefined;
  const { claimId, respondedAt = 0, revision = 0, response } = release;
  const fence = historyIndexOf(history).claims.get(claimId)?.fence;
  if (fence === undefined) return undefined;
  const read: Bare<GetClaimOperation> = {
    kind: "look-claim",
    client: "observer",
    claimId,
    sentAt: respondedAt + 1,
    respondedAt: respondedAt + 2,
    revision: Math.max(revision, historyIndexOf(history).floorBefore(respondedAt + 1)),
    response: { kind: "ended", reason: "cancelled", fence, claimRevision: response.claimRevision },
  };
  return added(history, read);
}

// ---- lease intervals and resource accesses ----------------------------------------------------------------

function extendLease(history: History, random: () => number): History | undefined {
  const { leaseIntervals } = history;
  const pairs = leaseIntervals.flatMap((first) => {
    const next = leaseIntervals.find((other) => isNext(first, other));
    return next === undefined ? [] : [{ first, next }];
  });
  const pair = pick(pairs, random);
  if (pair === undefined) return undefined;
  const longer = { ...pair.first, to: pair.next.from + 1 };
  return { ...history, leaseIntervals: leaseIntervals.map((one) => (one === pair.first ? longer : one)) };
}

function isNext(first: LeaseInterval, other: LeaseInterval): boolean {
  const isExclusive = first.requested.mode === "exclusive" || other.requested.mode === "exclusive";
  return (
    first.requested.name === other.requested.name &&
    isExclusive &&
    other.from >= first.to &&
    other.to > other.from + 1
  );
}

function acceptStale(history: History, random: () => number): History | undefined {
  const use = pick(
    history.uses.filter(({ accepted }) => !accepted),
    random,
  );
  return use === undefined ? undefined : withUse(history, use, { ...use, accepted: true });
}

function loseUpdate(history: History, random: () => number): History | undefined {
  const accepted = history.uses.filter((use) => use.accepted && use.mode === "exclusive" && use.read > 0);
  const use = pick(accepted, random);
  return use === undefined ? undefined : withUse(history, use, { ...use, read: use.read - 1 });
}

/** Confirms a note write to the holder, but gives the next holder an empty note. */
function loseNote(history: History, random: () => number): History | undefined {
  const hold = pick(
    heldAcquires(history).filter(({ requested }) => requested.mode === "exclusive"),
    random,
  );
  if (hold === undefined) return undefined;
  const { name } = hold.requested;
  const { fence } = hold.response;
  const next = { name, fence: fence + 1, text: "", how: "seen" } as const;
  return { ...history, notes: [{ name, fence, text: "done", how: "written" }, next] };
}

function rerunJob(history: History, random: () => number): History | undefined {
  const hold = pick(heldAcquires(history), random);
  if (hold === undefined) return undefined;
  const { client, sentAt: at, requested } = hold;
  const call = { client, name: requested.name, key: "today", calledAt: at };
  const first = {
    ...call,
    workAt: at + 1,
    succeededAt: at + 2,
    end: { kind: "recorded", at: at + 3 },
  } as const;
  return { ...history, jobs: [first, { ...call, workAt: at + 4 }] };
}

function withUse(history: History, use: Use, changed: Use): History {
  return { ...history, uses: history.uses.map((one) => (one === use ? changed : one)) };
}

// ---- sessions ---------------------------------------------------------------------------------------------

function expireEarly(history: History, random: () => number): History | undefined {
  const renewals = [...historyIndexOf(history).sessions.values()].flatMap((session) => session.renewals);
  const renewal = pick(renewals, random);
  if (renewal === undefined) return undefined;
  const time = renewal.respondedAt;
  const until = prefix(history, time);
  const { revision } = highest(until);
  return added(until, {
    kind: "keepalive",
    client: renewal.operation.client,
    sessionId: renewal.operation.sessionId,
    seen: undefined,
    sentAt: time + 1,
    respondedAt: time + 10,
    revision: revision + 1,
    response: { kind: "gone", reason: "expired", endRevision: revision + 1 },
  });
}

/** Reports a hold as live long after its session was abandoned in a healthy cluster. */
function holdForever(history: History, random: () => number): History | undefined {
  const acquire = pick(heldAcquires(history), random);
  if (acquire === undefined) return undefined;
  const time = acquire.respondedAt ?? 0;
  const until = prefix(history, time);
  const { sessionId, claimId, response } = acquire;
  const session = historyIndexOf(until).sessions.get(sessionId);
  const ttlMs = Math.max(...(session?.renewals.map((renewal) => renewal.ttlMs) ?? []));
  if (ttlMs === -Infinity) return undefined;
  const claim = historyIndexOf(until).claims.get(claimId);
  if (claim === undefined || endOf(claim) !== undefined) return undefined;
  const late = time + latestExpiryMs(ttlMs, history.drift) + 1;
  const read: Bare<GetClaimOperation> = {
    kind: "look-claim",
    client: "observer",
    claimId,
    sentAt: late,
    respondedAt: late + 1,
    revision: highest(until).revision,
    response,
  };
  const healthy = [{ from: 0, to: Infinity }];
  return added({ ...until, healthy, abandoned: [{ sessionId, at: time }] }, read);
}

/**
 * Reports an unpolled claim of a live session as waiting long after its grace period, in a healthy cluster.
 */
function waitForever(history: History, random: () => number): History | undefined {
  const acquire = pick(heldAcquires(history), random);
  const renewal = acquire && historyIndexOf(history).sessions.get(acquire.sessionId)?.renewals[0];
  if (acquire === undefined || renewal === undefined) return undefined;
  const { time, revision } = highest(history);
  const late = time + latestCancelMs(1_000, history.drift) + 1;
  const read: Bare<GetClaimOperation> = {
    kind: "look-claim",
    client: "observer",
    claimId: "claim-intruder",
    sentAt: late,
    respondedAt: late + 1,
    revision,
    response: { kind: "waiting" },
  };
  const waits = acquireOf(acquire.requested, {
    sentAt: time,
    queuedAt: time,
    waitMs: 1_000_000,
    leftAt: time,
  });
  const unattended = [{ claimId: "claim-intruder", at: time, graceMs: 1_000 }];
  return added(added({ ...history, healthy: [{ from: 0, to: Infinity }], unattended }, waits), read);
}

function cancelReportedHold(history: History, random: () => number): History | undefined {
  const acquire = pick(heldAcquires(history), random);
  if (acquire === undefined) return undefined;
  return shownEnded(replaced(history, { ...acquire, leftAt: acquire.sentAt }), acquire, "cancelled");
}

function liveAgain(history: History, random: () => number): History | undefined {
  const sessions = [...historyIndexOf(history).sessions.values()];
  const endedSession = pick(
    sessions.filter(({ ends }) => ends.some(({ reason }) => reason !== "unknown")),
    random,
  );
  if (endedSession === undefined) return undefined;
  const { revision, time } = highest(history);
  return added(history, {
    kind: "keepalive",
    client: "revenant",
    sessionId: endedSession.sessionId,
    seen: undefined,
    sentAt: time + 1,
    respondedAt: time + 2,
    revision,
    response: { kind: "renewed", ttlMs: 6_000, leaseMs: 5_400, ended: [] },
  });
}

function forget(history: History, random: () => number): History | undefined {
  const { revision, time } = highest(history);
  const sessions = [...historyIndexOf(history).sessions.values()].filter(
    ({ renewals }) => renewals.length > 0,
  );
  const session = pick(sessions, random);
  if (session === undefined) return undefined;
  return added(history, {
    kind: "close",
    client: "forgotten",
    sessionId: session.sessionId,
    sentAt: time + 1,
    respondedAt: time + 2,
    revision,
    response: { kind: "gone", reason: "unknown", endRevision: undefined },
  });
}

function grantToDead(history: History, random: () => number): History | undefined {
  const sessions = [...historyIndexOf(history).sessions.values()];
  const dead = pick(
    sessions.filter(({ ends }) => ends.some(({ endRevision }) => endRevision !== undefined)),
    random,
  );
  if (dead === undefined) return undefined;
  const { revision, fence, time } = highest(history);
  const claimRevision = revision + 1;
  return added(
    history,
    acquireOf(
      { name: "lock/fresh", mode: "exclusive", permits: 1 },
      {
        sessionId: dead.sessionId,
        sentAt: time + 1,
        respondedAt: time + 2,
        revision: claimRevision,
        response: { kind: "held", fence: fence + 1, claimRevision, permits: 1 },
      },
    ),
  );
}

function skipDelay(history: History, random: () => number): History | undefined {
  const unclean = ["session-expired", "session-killed", "max-hold"];
  const lost = claimsIn(history).filter((claim) => {
    const { requested, fence } = claim;
    return (
      requested?.mode === "exclusive" && fence !== undefined && unclean.includes(endOf(claim)?.reason ?? "")
    );
  });
  const claim = pick(lost, random);
  if (claim?.requested === undefined || claim.fence === undefined) return undefined;
  const time = earliestEnd(history, claim, endOf(claim)?.reason);
  const response = { kind: "held", fence: claim.fence + 0.5, claimRevision: 0, permits: 1 } as const;
  return added(history, acquireOf(claim.requested, { sentAt: time, respondedAt: time + 5, response }));
}

// ---- responses --------------------------------------------------------------------------------------------

function fail(history: History): History | undefined {
  const { time } = highest(history);
  return added(history, {
    kind: "look-name",
    client: "observer",
    name: "lock/a",
    sentAt: time + 1,
    respondedAt: time + 2,
    revision: undefined,
    response: { kind: "denied", code: "internal" },
  });
}

function reportLost(history: History, random: () => number): History | undefined {
  const released = history.operations.filter(
    (one) => one.kind === "release" && one.response?.kind === "ended",
  );
  const release = pick(released, random);
  if (release?.kind !== "release" || release.response?.kind !== "ended") return undefined;
  return replaced(history, { ...release, response: { ...release.response, kind: "lost" } });
}

function endWithoutCause(history: History, random: () => number): History | undefined {
  const live = heldAcquires(history).filter(({ maxHoldMs }) => maxHoldMs === undefined);
  const acquire = pick(live, random);
  return acquire === undefined ? undefined : shownEnded(history, acquire, "max-hold");
}

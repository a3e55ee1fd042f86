/**
 * Reads and writes the environment variables that a run passes to its command, and through it to nested runs.
 * They are a protocol between releases: the enclosing run may be older or newer than the nested one.
 */
import type { EnclosingClaims } from "../../clients/typescript/jobs/index.ts";
import type { HeldClaim } from "../claims.ts";

/** What this process has inherited. Nothing is validated, and lists are outermost first. */
export interface Enclosing extends EnclosingClaims {
  /** Also set by users, to share a session without an enclosing run. */
  readonly sessionId: string | undefined;
  /** The session that a run has opened, and closes when it ends. */
  readonly runSessionId: string | undefined;
  readonly owner: string | undefined;
  /** The innermost run's claim. */
  readonly claimId: string | undefined;
  /** The innermost run's first lock or semaphore. */
  readonly lock: string | undefined;
  readonly endpoints: readonly string[];
}

/** What a run passes on. */
export interface CommandContext {
  readonly held: HeldClaim;
  /** Replaces the note in the grant. */
  readonly note?: string | undefined;
  readonly sessionId: string;
  readonly owner: string;
  /** The IDs of all claims that enclose the command, outermost first. */
  readonly claimIds: readonly string[];
  readonly endpoints: readonly string[];
  readonly isMonitored: boolean;
  /** The key of a scheduled job. */
  readonly scheduledAt?: string | undefined;
}

export function readEnclosing(environment: NodeJS.ProcessEnv): Enclosing {
  return {
    sessionId: environment["HOLDFAST_SESSION"],
    runSessionId: environment["HOLDFAST_RUN_SESSION"],
    owner: environment["HOLDFAST_OWNER"],
    claimId: environment["HOLDFAST_CLAIM"],
    lock: environment["HOLDFAST_LOCK"],
    claimIds: environment["HOLDFAST_CLAIMS"]?.split(" ") ?? [],
    monitoredClaimIds: environment["HOLDFAST_MONITORED"]?.split(" ") ?? [],
    endpoints: environment["HOLDFAST_ENDPOINTS"]?.split(",") ?? [],
  };
}

/**
 * Builds the command's environment. Every variable that describes the hold is either set or removed, because
 * values inherited from an enclosing run would be wrong.
 */
export function commandEnvironment(
  {
    held: { hold, view },
    sessionId,
    owner,
    claimIds,
    endpoints,
    isMonitored,
    scheduledAt,
    note,
  }: CommandContext,
  environment: NodeJS.ProcessEnv,
): NodeJS.ProcessEnv {
  const { names, sequencers } = hold;
  // A covering claim may include other resources, so find the requested one.
  const [name = ""] = names;
  const lock = view.resources.flatMap((one) => ("lock" in one && one.lock === name ? [one] : []))[0];
  const { HOLDFAST_NODE_OPTIONS, ...inherited } = environment;
  const { runSessionId, monitoredClaimIds } = readEnclosing(environment);
  const isOfRun = hold.policy.closesSession || runSessionId === sessionId;
  return {
    ...inherited,
    // The standalone archive hides NODE_OPTIONS from its bundled Node.js (release.mjs). Restore the variable
    // for the command.
    ...(HOLDFAST_NODE_OPTIONS !== undefined && { NODE_OPTIONS: HOLDFAST_NODE_OPTIONS }),
    HOLDFAST_LOCK: name,
    HOLDFAST_MODE: lock?.mode ?? "semaphore",
    HOLDFAST_FENCE: String(hold.fence),
    HOLDFAST_SEQUENCER: sequencers[name],
    HOLDFAST_SEQUENCERS: names.length === 1 ? undefined : names.map((each) => sequencers[each]).join(" "),
    HOLDFAST_SLOT: hold.slots[0]?.toString(),
    HOLDFAST_SLOTS: hold.slots.length === 0 ? undefined : hold.slots.join(","),
    // A semaphore has no note, so the enclosing lock's is passed on.
    HOLDFAST_NOTE: (lock === undefined ? inherited["HOLDFAST_NOTE"] : (note ?? lock.note)) ?? "",
    HOLDFAST_CLAIM: hold.claimId,
    HOLDFAST_CLAIMS: claimIds.join(" "),
    HOLDFAST_SESSION: sessionId,
    HOLDFAST_RUN_SESSION: isOfRun ? sessionId : undefined,
    HOLDFAST_ENDPOINTS: endpoints.join(","),
    HOLDFAST_OWNER: owner,
    HOLDFAST_SCHEDULED_AT: scheduledAt ?? inherited["HOLDFAST_SCHEDULED_AT"],
    // Keeps a nested run under the same hold from ending this run's attempt.
    ...(isMonitored && {
      HOLDFAST_MONITORED: [...monitoredClaimIds, hold.claimId].join(" "),
    }),
  };
}

/** Adds the marker of a run's processes. Keeps the markers of enclosing runs, to which they belong too. */
export function withProcessMarker(environment: NodeJS.ProcessEnv, marker: string): NodeJS.ProcessEnv {
  return {
    ...environment,
    HOLDFAST_RUNS: `${environment["HOLDFAST_RUNS"] ?? ""} ${marker}`.trim(),
  };
}

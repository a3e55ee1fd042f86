/**
 * The replicated state machine, and the entry point of this folder. Applying an entry has four steps:
 *
 *   entry ──▶ 1 cluster time      now = the entry's timestamp, which never decreases
 *             2 due deadlines     in (deadline, kind, id) order, each with its grants, within the work
 *                                 budget; then any left over that the command refers to (`expiry.ts`)
 *             3 the command       on a session, claim, semaphore, token, Redis keys, settings or time
 *             4 grants            of whatever the command freed
 *         ──▶ outcome, changed claims
 *
 * Pure and deterministic: the same entries produce byte-identical state on every replica (Guarantees rules 4,
 * 7, I12). It reads no clock, randomness or configuration, only the entry and the state.
 */
import { assert, present, unreachable } from "../../base/assert.ts";
import { compareStrings } from "../../base/order.ts";
import { acquire, cancel, release, shrink } from "./claims.ts";
import type { BootstrapCommand, Command, SetSettingsCommand } from "./commands.ts";
import { dropStaleMarks, endDueBefore, sweep, sweepAll } from "./expiry.ts";
import { grantAvailable } from "./grants.ts";
import { reportJob, startAttempt } from "./jobs/attempts.ts";
import { removeJob, startJob } from "./jobs/jobs.ts";
import { changeKeys } from "./keys.ts";
import { forgetClaims } from "./limits/forget-claims.ts";
import { pruneTombstones } from "./limits/prune-tombstones.ts";
import { deleteToken, setToken } from "./limits/tokens.ts";
import { withResolvedNames } from "./names.ts";
import { removeNotes, reserveNote, writeNote } from "./notes/lock-notes.ts";
import { separateKeysFromNotes, trimNoteNames } from "./notes/note-store.ts";
import { type OldRules, oldRulesOf } from "./old-rules.ts";
import type { Outcome } from "./outcomes.ts";
import type { ClaimChange, LiveResource, MachineState, Touched } from "./records.ts";
import { endHandBack, revoke } from "./revoke.ts";
import { deleteSemaphore, setSemaphore } from "./semaphores/semaphores.ts";
import { closeSession, keepAlive, killSession, migrateNamedHolders, openSession } from "./sessions.ts";
import { settingErrorsOf } from "./settings.ts";
import { migrateLostHolders } from "./tombstones.ts";

/**
 * The newest lock machine version. Any change to the effect of an entry must increment this version. The
 * old behavior stays for lower versions, under a flag in `old-rules.ts`.
 */
export const newestVersion = 15;

/**
 * The data was written by a newer release of Holdfast. It is not corrupt, and this build must not modify it.
 */
export class NewerVersionError extends Error {
  override readonly name = "NewerVersionError";
}

/** Throws NewerVersionError if this build does not support the lock machine version. */
export function checkVersion(version: number, known: number): void {
  if (version <= known) return;
  throw new NewerVersionError(
    `the cluster runs lock machine version ${version}, but this build supports only up to ${known}`,
  );
}

/**
 * A log entry as the lock machine sees it. `command` is absent for the no-op entry that starts a term and for
 * configuration entries.
 */
export interface AppliedEntry {
  readonly index: number;
  /** The entry's timestamp, in milliseconds of cluster time. */
  readonly time: number;
  readonly command: Command | undefined;
  readonly isConfiguration?: boolean;
}

export interface Applied {
  readonly outcome: Outcome;
  /** The claims that changed, in order. Valid until the next `apply`. */
  readonly changes: readonly ClaimChange[];
}

/**
 * Applies the next entry. Throws if the entry is out of order or an invariant is violated. If the entry
 * raises the version above `known`, throws NewerVersionError and leaves the state unchanged.
 */
export function apply(state: MachineState, entry: AppliedEntry, known = newestVersion): Applied {
  const { index, time, command } = entry;
  const { revision, now } = state;
  if (command?.kind === "raise-version") checkVersion(command.version, known);
  assert(index === revision + 1, "entries must be applied in order, exactly once", { index, revision });
  assert(time >= now, "cluster time must not decrease", { time, now });
  assert(command !== undefined || time === now, "an entry without a command must not advance cluster time");
  state.table.tidy(revision);
  state.revision = index;
  state.now = time;
  state.changes = [];
  // Even for an empty set, `clear` allocates.
  if (state.settled.size > 0) state.settled.clear();
  const isNoop = entry.isConfiguration === true && !oldRulesOf(state).membershipGivesGrace;
  const outcome = isNoop ? ({ kind: "done" } as const) : applyCommand(state, command);
  return { outcome, changes: state.changes };
}

function applyCommand(state: MachineState, command: Command | undefined): Outcome {
  if (command === undefined) {
    // This is the no-op entry that starts a term, and the failover grace period is measured from it. No time
    // passes, because the entry repeats the previous timestamp. Any expired deadlines that are still
    // unhandled because of the work budget belong to the previous term, so handle them first, without a grace
    // period.
    if (state.settings !== undefined) sweepAll(state);
    state.termStart = state.now;
    return { kind: "done" };
  }
  if (command.kind === "found") return bootstrap(state, command);
  state.wallMs = command.wallMs;
  if (state.settings === undefined) return { kind: "not-founded" };
  // This precedes the sweep, which may grant claims.
  if (command.kind === "raise-fence") state.fence = Math.max(state.fence, command.fence);
  state.budgetLeft = state.settings.sweepBudget;
  sweep(state);
  pruneTombstones(state);
  dropStaleMarks(state);
  const touched = new Set<LiveResource>();
  const resolved = withResolvedNames(state, command);
  endDueBefore(state, resolved, touched);
  const outcome = execute(state, resolved, touched);
  grantAvailable(state, touched);
  return outcome;
}

function execute(
  state: MachineState,
  command: Exclude<Command, BootstrapCommand>,
  touched: Touched,
): Outcome {
  switch (command.kind) {
    case "advance-time":
    case "raise-fence":
      return { kind: "done" };
    case "open-session":
      return openSession(state, command, touched);
    case "keep-alive":
      return { kind: "keep-alive", items: command.items.map((item) => keepAlive(state, item, touched)) };
    case "close-session":
      return closeSession(state, command, touched);
    case "kill-session":
    case "kill-gone-session":
      return killSession(state, command, touched);
    case "revoke":
      return revoke(state, command, touched);
    case "end-hand-back":
      return endHandBack(state, command, touched);
    case "acquire":
      return acquire(state, command, touched);
    case "release":
      return release(state, command, touched);
    case "shrink":
      return shrink(state, command, touched);
    case "write-note":
      return writeNote(state, command);
    case "reserve-note":
      return reserveNote(state, command);
    case "remove-notes":
      return removeNotes(state, command);
    case "start-attempt":
      return startAttempt(state, command);
    case "start-job":
      return startJob(state, command);
    case "report-job":
      return reportJob(state, command);
    case "remove-job":
      return removeJob(state, command);
    case "forget-claims":
      return forgetClaims(state, command);
    case "cancel":
      return cancel(state, command, touched);
    case "set-semaphore":
      return setSemaphore(state, command, touched);
    case "delete-semaphore":
      return deleteSemaphore(state, command, touched);
    case "set-settings":
      return setSettings(state, command);
    case "set-token":
      return setToken(state, command);
    case "delete-token":
      return deleteToken(state, command.name);
    case "change-keys":
      return changeKeys(state, command, touched);
    case "raise-version":
      return raiseVersion(state, command.version, touched);
    default:
      return unreachable(command);
  }
}

/**
 * Returns true once this cluster's `found` command has been applied. A restored state already has its
 * backup's settings, but still needs that command. The command sets the new cluster ID and raises the fencing
 * token counter (Guarantees §6).
 */
export function hasBootstrapped(
  { settings, clusterId }: Readonly<MachineState>,
  expectedClusterId: string,
): boolean {
  return settings !== undefined && clusterId === expectedClusterId;
}

/**
 * How far a restore advances the fencing token counter if the clock cannot vouch for the tokens that the old cluster
 * issued after the backup. This allows for a million tokens per second for an hour.
 */
export const fenceLeap = 2 ** 32;

function bootstrap(state: MachineState, command: Extract<Command, BootstrapCommand>): Outcome {
  const isClockBehind = command.wallMs < state.wallMs || command.firstFence <= state.fence;
  state.wallMs = command.wallMs;
  if (hasBootstrapped(state, command.clusterId)) return { kind: "done" };
  // An unconditional leap would overtake the clock, and two restores of one backup would then issue the same tokens.
  const isRestored = state.settings !== undefined;
  if (isRestored && isClockBehind && !oldRulesOf(state).restoreAlwaysLeaps) state.fence += fenceLeap;
  state.settings ??= command.settings;
  state.clusterId = command.clusterId;
  state.fence = Math.max(state.fence, command.firstFence);
  return { kind: "done" };
}

function raiseVersion(state: MachineState, version: number, touched: Touched): Outcome {
  // Two leaders may each have proposed a version, and the later entry may carry the lower one.
  const raised = Math.max(state.version, version);
  const [before, after] = [oldRulesOf(state), oldRulesOf({ version: raised })];
  const ends = (rule: keyof OldRules): boolean => before[rule] && !after[rule];
  if (ends("dueClaimStallsQueues")) for (const resource of resourcesWithWaiters(state)) touched.add(resource);
  if (ends("keyAndNoteNamesAreUntrimmed")) trimNoteNames(state);
  if (ends("jobKeyIsNote")) separateKeysFromNotes(state);
  state.version = raised;
  if (!after.namedHolderWaitsOnce) migrateNamedHolders(state);
  migrateLostHolders(state);
  return { kind: "done" };
}

/** Returns the resources that have waiters, in an order that is the same on all members. */
function resourcesWithWaiters({ resources }: MachineState): readonly LiveResource[] {
  const awaited = [...resources.busy()].filter(({ queue }) => queue.size > 0);
  return awaited.sort((a, b) => compareStrings(a.name, b.name));
}

/**
 * Applies the setting changes atomically. They take effect with the next entry and do not affect existing
 * grants.
 */
function setSettings(state: MachineState, { changes }: SetSettingsCommand): Outcome {
  const settings = { ...present(state.settings, "settings"), ...Object.fromEntries(changes) };
  const errors = settingErrorsOf(settings, state.version);
  if (errors.length > 0) return { kind: "settings-refused", faults: errors };
  state.settings = settings;
  return { kind: "settings", settings };
}

/**
 * Returns how often the leader must log the cluster time while any deadline is pending (Guarantees rule 5).
 */
export function timeLogIntervalMs(state: MachineState): number {
  let shortest = Infinity;
  for (const ttlMs of state.ttlCounts.keys()) shortest = Math.min(shortest, ttlMs);
  return Math.min(Math.max(shortest / 4, 1_000), 60_000);
}

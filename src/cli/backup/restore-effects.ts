/** Lists the locks that a restore leaves blocked and the jobs that it affects, with the commands that fix them. */
import { present } from "../../base/assert.ts";
import { compareStrings } from "../../base/order.ts";
import { printable } from "../../base/printable.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import { handBackEnd, lockDelayOf, minHoldEnd } from "../../core/locks/endings.ts";
import { isOverdue, type JobStatus, jobStatusesOf, runningSinceOf } from "../../core/locks/jobs/job-state.ts";
import { type Barrier, keysSessionId, type MachineState } from "../../core/locks/records.ts";
import { stepsEnd } from "../../core/locks/step-leases.ts";
import { forceUnlockCommand } from "../force-unlock.ts";
import { age } from "../messages.ts";

export interface RestoreEffects {
  /** Longest first. */
  readonly blocked: Listing<BlockedHold>;
  readonly jobs: Listing<AffectedJob>;
}

interface Listing<Item> {
  readonly count: number;
  /** At most `itemsMax`. */
  readonly items: readonly Item[];
}

interface BlockedHold {
  readonly names: readonly string[];
  readonly fence: number;
  readonly label: string | undefined;
  /** Counted from the start of the new cluster. */
  readonly blockedMs: number;
  readonly command: string;
}

interface AffectedJob {
  readonly name: string;
  readonly reason: "was running" | "is overdue";
  /** Explains the state. Recording a success instead would hide a run that was missed during the outage. */
  readonly command: string;
}

type PredictedBarrier = Pick<Barrier, "fence" | "resources" | "session" | "delayUntil" | "handBackUntil">;

const itemsMax = 1_000;
const linesMax = 20;

export function previewRestore(state: MachineState, nowWallMs: number): RestoreEffects {
  const jobs = jobStatusesOf(state)
    .filter((job) => runningSinceOf(job) !== undefined || isOverdue(job, nowWallMs))
    .sort((a, b) => compareStrings(a.name, b.name))
    .map(affectedJobOf);
  return { blocked: listBlocked(state), jobs: { count: jobs.length, items: jobs.slice(0, itemsMax) } };
}

function affectedJobOf(job: JobStatus): AffectedJob {
  const { name } = job;
  // A leading space, which the cluster trims, keeps the name from being parsed as an option.
  const operand = shellQuote(name.replace(/^-/, " -"));
  return {
    name,
    reason: runningSinceOf(job) === undefined ? "is overdue" : "was running",
    command: `holdfast why ${operand}`,
  };
}

function listBlocked(state: MachineState): Listing<BlockedHold> {
  const longest: BlockedHold[] = [];
  const trim = (): void =>
    void longest.sort((a, b) => b.blockedMs - a.blockedMs || a.fence - b.fence).splice(itemsMax);
  let count = 0;
  let cutoffMs = 0;
  for (const barrier of barriersAfterRestore(state)) {
    if (barrier.handBackUntil <= Math.max(barrier.delayUntil, state.now)) continue;
    count++;
    if (barrier.handBackUntil - state.now <= cutoffMs) continue;
    if (longest.push(blockedHoldOf(barrier, state.now)) < 2 * itemsMax) continue;
    trim();
    cutoffMs = present(longest.at(-1), "the shortest listed hold").blockedMs;
  }
  trim();
  return { count, items: longest };
}

/** Predicts the result of `prepareRestore`. Running it would unpack every hold, which multiplies the memory needed. */
function* barriersAfterRestore(state: MachineState): Generator<PredictedBarrier, void> {
  yield* state.barriers.values();
  // Longest first, so that most holds are only counted.
  for (const session of [...state.sessions.values()].sort((a, b) => b.expiresAt - a.expiresAt)) {
    if (session.id === keysSessionId) continue;
    for (const claim of session.claims.some(Infinity)) {
      const { grant, resources } = claim;
      if (grant === undefined) continue;
      const delayUntil = Math.max(state.now + lockDelayOf(state, claim), minHoldEnd(claim));
      const leaseUntil = handBackEnd(state, claim, { reason: "session-killed", at: state.now });
      const handBackUntil = Math.max(leaseUntil, stepsEnd(state, grant.fence));
      yield { fence: grant.fence, resources, session, delayUntil, handBackUntil };
    }
  }
}

function blockedHoldOf(
  { resources, fence, session, handBackUntil }: PredictedBarrier,
  nowMs: number,
): BlockedHold {
  const names = resources.map(({ resource }) => resource.name);
  const command = forceUnlockCommand(present(names[0], "a hold's first resource"), fence, "restored");
  return { names, fence, label: session?.label, blockedMs: handBackUntil - nowMs, command };
}

export function formatRestoreEffects({ blocked, jobs }: RestoreEffects): readonly string[] {
  return [
    ...section(
      "These locks stay blocked after the cluster starts. Once you are sure that a holder has stopped, run its command:",
      blocked,
      ({ names, blockedMs, label }) =>
        `${names.join(" + ")}: ${age(blockedMs)}${label ? `, held by ${label}` : ""}`,
    ),
    ...section(
      "These jobs will be failing or overdue until their next success. Check each job's own logs, and run it if its latest run is missing:",
      jobs,
      ({ name, reason }) => `${name} ${reason}`,
    ),
    ...(jobs.count === 0
      ? []
      : ["Remove a job that was retired since the backup with `holdfast jobs rm NAME`."]),
  ];
}

/** Clients choose names and labels, so a command's line has nothing but the quoted command. */
function section<Item extends { readonly command: string }>(
  heading: string,
  { count, items }: Listing<Item>,
  describe: (item: Item) => string,
): readonly string[] {
  if (count === 0) return [];
  const lines = items.slice(0, linesMax).flatMap((item) => [`  # ${describe(item)}`, `  ${item.command}`]);
  const more = count > linesMax ? [`  # and ${count - linesMax} more`] : [];
  return [heading, ...lines.map(printable), ...more];
}

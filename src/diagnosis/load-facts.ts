/** Loads what `explain.ts` needs. The status page reads from its own node, and `holdfast why` from the leader. */
import { resourceNameOf } from "../api/names.ts";
import type { JobsView, JobView, OldestView } from "../api/types.ts";
import { those } from "./explanation.ts";
import {
  type AttentionFacts,
  type ClusterFacts,
  describeScope,
  isAfterLoss,
  kindOf,
  longWaitMs,
  type NamedView,
  type NameFacts,
} from "./facts.ts";
import { counted } from "./format.ts";
import { hasLeaderContact } from "./health.ts";

/** Resolves with the response's body, or with undefined if there is no such object. */
export type ReadView = <View extends object>(
  path: string,
  query?: Readonly<Record<string, string>>,
) => Promise<View | undefined>;

/** Of jobs, and of locks. */
const listedMax = 10;

export const uncheckedWithoutLeader =
  "Jobs and locks were not checked, which requires contact with a leader.";

export async function loadAttentionFacts(
  read: ReadView,
  source: ClusterFacts,
  scope: readonly string[],
): Promise<AttentionFacts & { readonly oldest?: OldestView | undefined }> {
  if (scope.length === 0) return { ...source, names: [], omitted: those(describeScope(scope)) };
  const [jobs, oldest] = await Promise.all([
    read<JobsView>("v1/jobs", { limit: `${listedMax}` }),
    read<OldestView>("v1/oldest", { limit: "100" }),
  ]);
  if (!hasLeaderContact(source.cluster))
    return {
      ...source,
      jobs,
      oldest,
      names: [],
      omitted: those(uncheckedWithoutLeader, describeScope(scope)),
    };
  const jobPaths =
    jobs?.items.filter((job) => isUnsettled(job, jobs.at)).map(({ name }) => pathOf("lock", name)) ?? [];
  const lockPaths = [
    ...new Set(suspectsIn(oldest, jobs).map((item) => pathOf(kindOf(item), resourceNameOf(item)))),
  ].filter((path) => !jobPaths.includes(path));
  const names = those(
    ...(await Promise.all(
      [...jobPaths, ...lockPaths.slice(0, listedMax)].map((path) => loadName(read, path, jobs)),
    )),
  );
  const items = names.map(({ item }) => item);
  const awaited = items.some(hasOwnerlessBlocker) ? await loadAwaited(read, oldest, items) : undefined;
  const [longestQueue] = [...(oldest?.waited ?? [])].sort((a, b) => b.queueLength - a.queueLength);
  const listed = names.filter(({ job }) => job?.state === "overdue" || job?.state === "failing").length;
  const unlisted = jobs === undefined ? 0 : jobs.counts.overdue + jobs.counts.failing - listed;
  const omitted = those(
    describeScope(scope),
    lockPaths.length > listedMax && "More locks have waiters or are blocked, and were not checked.",
    unlisted > 0 && `${counted(unlisted, "more job is", "more jobs are")} overdue or failing.`,
  );
  return { ...source, jobs, oldest, names, awaited, longestQueue, omitted };
}

/** Loads `NameFacts.awaited`, if the explanation of this resource needs it. A busy node may reject the scan. */
export async function loadAwaitedFor(read: ReadView, item: NamedView): Promise<NameFacts["awaited"]> {
  if (!hasOwnerlessBlocker(item)) return undefined;
  return read<OldestView>("v1/oldest", { limit: "100" })
    .then((oldest) => loadAwaited(read, oldest, [item]))
    .catch(() => undefined);
}

/** The cluster does not report what such a holder waits for. */
function hasOwnerlessBlocker({ queueLength, holders }: NamedView): boolean {
  return queueLength > 0 && holders.some(({ owner, lease }) => owner === undefined && lease?.named === false);
}

async function loadAwaited(
  read: ReadView,
  oldest: OldestView | undefined,
  known: readonly NamedView[],
): Promise<readonly NamedView[]> {
  const paths = (oldest?.waited ?? [])
    .slice(0, listedMax)
    .filter((item) => known.every((other) => resourceNameOf(other) !== resourceNameOf(item)))
    .map((item) => pathOf(kindOf(item), resourceNameOf(item)));
  return those(...known, ...(await Promise.all(paths.map((path) => read<NamedView>(path)))));
}

function pathOf(kind: string, name: string): string {
  return `v1/${kind}s/${encodeURIComponent(name)}`;
}

function isUnsettled({ state, schedule }: JobView, now: string): boolean {
  return state !== "ok" || (schedule !== undefined && Date.parse(schedule.dueAt) < Date.parse(now));
}

function suspectsIn(oldest: OldestView | undefined, jobs: JobsView | undefined): readonly NamedView[] {
  const { waited = [], closed = [], held = [] } = oldest ?? {};
  const hasLongWait = ({ waitedMs = 0 }: NamedView): boolean => waitedMs >= longWaitMs;
  const mayBeJob = (item: NamedView): boolean =>
    jobs?.cursor !== undefined || jobIn(jobs, item) !== undefined;
  return [
    ...waited.filter((item) => hasLongWait(item) && "lock" in item),
    ...closed.filter(
      (item) => isAfterLoss(item) && (!("lock" in item) || (item.availableInMs ?? 0) >= longWaitMs),
    ),
    // A job's runs wait as standbys, which `waited` leaves out.
    ...held.filter((item) => hasLongWait(item) && mayBeJob(item)),
    // A long wait for a semaphore is usually ordinary contention, which must not crowd out the rest.
    ...waited.filter((item) => hasLongWait(item) && "semaphore" in item),
  ];
}

function jobIn(jobs: JobsView | undefined, item: NamedView): JobView | undefined {
  return jobs?.items.find(({ name }) => name === resourceNameOf(item));
}

/** A list has neither the queue, the holders' leases nor the hand-backs. */
async function loadName(
  read: ReadView,
  path: string,
  jobs: JobsView | undefined,
): Promise<NameFacts | undefined> {
  const item = await read<NamedView>(path);
  if (item === undefined) return undefined;
  const job = jobIn(jobs, item);
  if (job !== undefined || jobs?.cursor === undefined) return { item, job };
  return { item, job: jobIn(await read<JobsView>("v1/jobs", { name: resourceNameOf(item) }), item) };
}

/** Loads what `explain.ts` needs. The status page reads from its own node, and `holdfast why` from the leader. */
import type { ClusterView, JobsView, OldestView } from "../../../api/types.ts";
import { isAfterLoss } from "./components.ts";
import { longWaitMs } from "./explain-lock.ts";
import { those } from "./explanation.ts";
import { type AttentionFacts, itemName, kindOf, type NamedView } from "./model.ts";

/** Resolves with the response's body, or with undefined if there is no such object or route. */
export type ReadView = <View extends object>(
  path: string,
  query?: Readonly<Record<string, string>>,
) => Promise<View | undefined>;

/** Of jobs, and of locks. */
const listedMax = 10;

export async function loadAttentionFacts(
  read: ReadView,
  cluster: ClusterView,
): Promise<AttentionFacts & { readonly oldest: OldestView | undefined }> {
  const [jobs, oldest] = await Promise.all([
    read<JobsView>("v1/jobs", { limit: `${listedMax}` }),
    read<OldestView>("v1/oldest", { limit: "100" }),
  ]);
  const waited = oldest?.waited.filter(({ waitedMs = 0 }) => waitedMs >= longWaitMs) ?? [];
  const blocked =
    oldest?.closed?.filter(
      (item) => isAfterLoss(item) && (!("lock" in item) || (item.availableInMs ?? 0) >= longWaitMs),
    ) ?? [];
  const paths = [
    ...new Set(
      [...waited, ...blocked].map((item) => `v1/${kindOf(item)}s/${encodeURIComponent(itemName(item))}`),
    ),
  ];
  // A list has neither the holders' leases nor the hand-backs.
  const names = await Promise.all(paths.slice(0, listedMax).map((path) => read<NamedView>(path)));
  const omitted = those(paths.length > listedMax && "More locks have long waits or are blocked.");
  return { cluster, jobs, oldest, names: those(...names), omitted };
}

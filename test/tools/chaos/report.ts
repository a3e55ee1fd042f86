/** Pure functions that format the results of a run: the final statistics, and the timeline of a failure. */
import { formatFindings } from "../check/format.ts";
import type { Operation } from "../check/history.ts";
import type { Figures } from "./figures.ts";
import { type ChaosCheck, type CompletedFault, formatInjection, type RunResult } from "./run.ts";
import { type FaultKind, faultKinds } from "./schedule.ts";
import type { TimelineEvent } from "./timeline.ts";

export interface FaultCount {
  installed: number;
  skipped: number;
  indeterminate: number;
}

export type FaultCounts = Readonly<Record<FaultKind, Readonly<FaultCount>>>;

export function countsOf(done: readonly CompletedFault[]): FaultCounts {
  const counts = Object.fromEntries(
    faultKinds.map((kind) => [kind, { installed: 0, skipped: 0, indeterminate: 0 }]),
  ) as Record<FaultKind, FaultCount>;
  for (const { fault, injection } of done) counts[fault.kind][injection.kind]++;
  return counts;
}

export function formatRunResult(result: {
  readonly seed: number;
  readonly nodes: number;
  readonly figures: Figures;
  readonly checks: readonly ChaosCheck[];
  readonly faults: FaultCounts;
  readonly kept: string | undefined;
}): string {
  const { seed, nodes, figures, checks, faults, kept } = result;
  const { operations, unknown, perSecondBefore, perSecondDuring, grants, uses, refusedUses, seconds } =
    figures;
  const sum = (of: keyof FaultCount) => faultKinds.reduce((total, kind) => total + faults[kind][of], 0);
  const byKind = faultKinds
    .filter((kind) => sumOf(faults[kind]) > 0)
    .map((kind) => {
      const { installed, skipped, indeterminate } = faults[kind];
      const rest = [
        ...(skipped > 0 ? [`${skipped} skipped`] : []),
        ...(indeterminate > 0 ? [`${indeterminate} indeterminate`] : []),
      ];
      return `${kind} ${installed}${rest.length > 0 ? ` (${rest.join(", ")})` : ""}`;
    });
  const share = ((unknown / Math.max(1, operations)) * 100).toFixed(2);
  return [
    `seed ${seed}, ${nodes} nodes, ${seconds} s`,
    `  faults: ${sum("installed")} injected, ${sum("skipped")} skipped, ${sum("indeterminate")} indeterminate; ` +
      `${figures.leaderHits} hit the leader`,
    `  ${byKind.join(", ")}`,
    `  ${operations} operations, ${share}% unknown; ${perSecondBefore.toFixed(0)} op/s before the faults, ` +
      `${perSecondDuring.toFixed(0)} op/s during ${figures.safeSeconds.toFixed(0)} s of faults that left a quorum`,
    `  longest outage ${figures.longestOutageMs} ms; leader available ${figures.recoveryMs ?? "–"} ms after the last fault`,
    `  ${grants} grants observed, ${uses} uses of the resource, ${refusedUses} rejected`,
    ...checks.filter(({ isKept }) => !isKept).map(({ name, detail }) => `  FAILED: ${name}: ${detail}`),
    ...(kept === undefined ? [] : [`  artifacts saved in ${kept}`]),
    "",
  ].join("\n");
}

function sumOf({ installed, skipped, indeterminate }: FaultCount): number {
  return installed + skipped + indeterminate;
}

/** Formats the checks and the faults, followed by a chronological list of all events. */
export function formatTimeline({ timeline, history, done, checks, findings }: RunResult): string {
  const operations = history.operations.flatMap(eventsOf);
  const holds = history.leaseIntervals.flatMap(
    ({ client, claimId, fence, requested, from, to }): TimelineEvent[] => [
      {
        at: from,
        who: client,
        text: `holds ${claimId} (${requested.mode} ${requested.name}, fence ${fence})`,
      },
      { at: to, who: client, text: `no longer holds ${claimId}` },
    ],
  );
  const uses = history.uses.map(
    ({ client, name, mode, fence, at, accepted, read, wrote }): TimelineEvent => ({
      at,
      who: "resource",
      text: `${accepted ? "accepted" : "REJECTED"} ${mode} ${name} from ${client}, fence ${fence}, ${read} to ${wrote}`,
    }),
  );
  return [
    ...checks.map(({ name, isKept, detail }) => `${isKept ? "ok" : "FAILED"}: ${name}: ${detail}`),
    formatFindings(history, findings),
    ...done.map(
      ({ fault, injection }) => `fault ${fault.index} ${fault.kind}: ${formatInjection(injection)}`,
    ),
    "",
    formatEvents([...timeline.events, ...operations, ...holds, ...uses]),
  ].join("\n");
}

/** Formats the events in chronological order, with times in seconds since the first event. */
export function formatEvents(moments: readonly TimelineEvent[]): string {
  const sorted = moments.toSorted((a, b) => a.at - b.at);
  const start = sorted[0]?.at ?? 0;
  const lines = sorted.map(({ at, who, text }) => {
    const seconds = ((at - start) / 1_000).toFixed(4).padStart(10);
    return `${seconds} ${who.padEnd(9)} ${text}\n`;
  });
  return lines.join("");
}

function eventsOf(operation: Operation): readonly TimelineEvent[] {
  const { id, client, sentAt, respondedAt, revision, response, ...rest } = operation;
  const sent: TimelineEvent = { at: sentAt, who: client, text: `#${id} ${JSON.stringify(rest)}` };
  if (respondedAt === undefined) return [{ ...sent, text: `${sent.text} (no response)` }];
  return [
    sent,
    {
      at: respondedAt,
      who: client,
      text: `#${id} response at revision ${revision}: ${JSON.stringify(response)}`,
    },
  ];
}

/**
 * Measures the leader's load over its last ten seconds: whether it is short of CPU time, and which access token sends
 * most of the requests. Followers also use the shortage, to wait longer for this leader (`core/raft/silence.ts`).
 *
 * The leader is busy while its event loop works, and while the kernel throttles it. The event loop alone would miss a
 * quota, because a process that is throttled while it polls for events counts as idle.
 */
import type { ClusterView } from "../../api/types.ts";
import type { MemberProblem } from "../../base/member-problems.ts";
import { RequestCounts } from "./request-counts.ts";

export type LoadReport = NonNullable<ClusterView["load"]>;

/** Totals since the process started. */
export interface ProcessTimes {
  readonly elapsedMs: number;
  /** The time that the event loop has not spent waiting for events. */
  readonly busyMs: number;
  readonly cpuMs: number;
}

/** The process's cgroup. It is looked up once per window, because quotas change and processes move. */
export interface CpuCgroup {
  /** Infinity without a quota. */
  readonly quotaMillicores: number;
  /** A total, which includes the effect of a quota that neighbors have used up. */
  readonly throttledMs: () => number;
}

interface Sample extends ProcessTimes {
  readonly throttledMs: number;
  readonly requests: RequestCounts;
}

const windowSamples = 10;
/** The shortage ends well below the level at which it begins, so that a borderline load does not flap. */
const shortPercent = 85;
const recoveredPercent = 70;
/** Fewer requests do not explain a shortage. Without this floor, a metrics scraper could be blamed for one. */
const topRequestsPerSecondMin = 50;

export class LeaderLoad {
  readonly #findCgroup: () => CpuCgroup;
  #cgroup: CpuCgroup = { quotaMillicores: Infinity, throttledMs: () => 0 };
  #throttledMs = 0;
  #sampleCount = 0;
  #requests = new RequestCounts();
  #last: ProcessTimes | undefined;
  #samples: readonly Sample[] = [];
  #report: LoadReport | undefined;
  #isShort = false;

  constructor(findCgroup: () => CpuCgroup) {
    this.#findCgroup = findCgroup;
  }

  /** Undefined unless this node is the leader, and has run for a whole window. */
  get report(): LoadReport | undefined {
    return this.#report;
  }

  problems(): readonly MemberProblem[] {
    return this.#isShort ? ["cpu-short"] : [];
  }

  recordRequest(token: string | undefined): void {
    this.#requests.add(token);
  }

  /** Must be called about once per second. Followers sample too, so that frequent elections do not hide an overload. */
  sample(now: ProcessTimes, isLeader: boolean): void {
    const throttledMs = Math.max(0, this.#cgroup.throttledMs() - this.#throttledMs);
    this.#throttledMs += throttledMs;
    if (this.#sampleCount++ % windowSamples === 0) {
      this.#cgroup = this.#findCgroup();
      this.#throttledMs = this.#cgroup.throttledMs();
    }
    if (this.#last !== undefined) {
      const sample = { ...intervalOf(this.#last, now), throttledMs, requests: this.#requests };
      this.#samples = [...this.#samples, sample].slice(-windowSamples);
    }
    this.#last = now;
    this.#requests = new RequestCounts();
    const isReported = isLeader && this.#samples.length === windowSamples;
    this.#report = isReported ? reportOf(this.#samples, this.#cgroup.quotaMillicores) : undefined;
    this.#isShort = (this.#report?.busyPercent ?? 0) >= (this.#isShort ? recoveredPercent : shortPercent);
  }
}

function intervalOf(last: ProcessTimes, now: ProcessTimes): ProcessTimes {
  return {
    elapsedMs: Math.max(1, now.elapsedMs - last.elapsedMs),
    busyMs: now.busyMs - last.busyMs,
    cpuMs: now.cpuMs - last.cpuMs,
  };
}

function reportOf(samples: readonly Sample[], quotaMillicores: number): LoadReport {
  const sum = (of: (sample: Sample) => number): number => samples.reduce((all, each) => all + of(each), 0);
  const seconds = sum(({ elapsedMs }) => elapsedMs) / 1_000;
  const total = sum(({ requests }) => requests.total);
  const [name, count] = topTokenOf(samples);
  const isMost = count > total / 2 && count / seconds >= topRequestsPerSecondMin;
  const busyShareOf = ({ busyMs, throttledMs, elapsedMs }: Sample): number =>
    Math.min(1, (busyMs + throttledMs) / elapsedMs);
  return {
    // A pause is one sample however long it lasts, so it cannot move the median.
    busyPercent: Math.round(100 * medianOf(samples.map(busyShareOf))),
    millicores: Math.round(sum(({ cpuMs }) => cpuMs) / seconds),
    ...(quotaMillicores < Infinity && { quotaMillicores: Math.round(quotaMillicores) }),
    requestsPerSecond: Math.round(total / seconds),
    ...(isMost && {
      topToken: {
        name,
        percent: Math.round((100 * count) / total),
        requestsPerSecond: Math.round(count / seconds),
      },
    }),
  };
}

function topTokenOf(samples: readonly Sample[]): readonly [name: string, count: number] {
  const totals = new Map<string, number>();
  for (const { requests } of samples)
    for (const [name, count] of requests.byToken) totals.set(name, (totals.get(name) ?? 0) + count);
  return [...totals].reduce((top, each) => (each[1] > top[1] ? each : top), ["", 0]);
}

/** Returns the lower median. */
function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}

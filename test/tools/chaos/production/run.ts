/** One production run: installs the releases, starts everything, plays the schedule, and checks the ledger. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { HistoryStatsView, HistoryView, JobsView } from "../../../../src/api/types.ts";
import { createPrng } from "../../../../src/base/prng.ts";
import { pause } from "../../../support/wait.ts";
import { formatExit, type Member } from "../members.ts";
import { Timeline } from "../timeline.ts";
import * as checks from "./check-ledger.ts";
import { compareHistory, compareJobs, compareStatistics } from "./check-reports.ts";
import { prioritizeNetwork } from "./cpu-shares.ts";
import type { World } from "./events.ts";
import { LedgerFile } from "./ledger-file.ts";
import { install, languages, memoryLimitMiB, previousCommit } from "./releases.ts";
import { Replica, type ReplicaOptions } from "./replica.ts";
import { findGrowth, folderMiB, sampleEveryMs, totalMemoryMiB, type Usage, usageOf } from "./resources.ts";
import { playSchedule } from "./schedule.ts";
import { startSite } from "./site.ts";
import { Tenant } from "./tenant.ts";
import { Workload } from "./workload.ts";
import type { Workspace } from "./workspace.ts";

export interface ProductionOptions {
  readonly seed: number;
  readonly minutes: number;
  readonly release: string | undefined;
  /** The names of the events to play after the upgrade. */
  readonly events: readonly string[];
  readonly workspace: Workspace;
  readonly progress: (text: string) => void;
}

/** The violations of each check. */
export type Verdict = Readonly<Record<string, readonly string[]>>;

export async function runProfile({
  seed,
  minutes,
  release,
  events,
  workspace,
  progress,
}: ProductionOptions): Promise<Verdict> {
  progress("building and installing the releases");
  const installing = install(previousCommit, workspace.path("previous"));
  // Both would build the same files.
  if (release === previousCommit) await installing;
  const [previous, candidate] = await Promise.all([
    installing,
    install(release, workspace.path("candidate")),
  ]);
  const timeline = new Timeline(Date.now);
  workspace.defer(() =>
    save(
      workspace,
      "timeline.txt",
      timeline.events.map(({ at, who, text }) => `${at} ${who} ${text}\n`).join(""),
    ),
  );
  const file = new LedgerFile(join(workspace.artifacts, "ledger.txt"));
  workspace.defer(() => file.close());
  workspace.defer(prioritizeNetwork());
  const site = await startSite({ seed, workspace, timeline, previous, candidate });

  const violations: World["violations"] = { events: [], missingAlerts: [], falseAlerts: [] };
  const report = (text: string): void => void violations.events.push(text);
  const createReplica = (options: ReplicaOptions): Replica => new Replica(options, { site, file, report });
  const replicas = planReplicas(seed).map(createReplica);
  const [workload, tenant] = [new Workload(seed, replicas), new Tenant(site)];
  const world: World = { site, ledger: file.ledger, replicas, workload, tenant, violations, createReplica };
  for (const replica of replicas) replica.start(replica.options.client === "crowd" ? candidate : previous);
  workload.start();
  // One connection cannot reach the limit of pending requests.
  void Promise.all([tenant.run(), tenant.run()]);
  const usage = sampleUsage(world);
  await playSchedule(world, file, { durationMs: minutes * 60_000, names: events }, (text) => {
    timeline.add("chaos", text);
    progress(text);
  });
  const growth = findGrowth(usage.series);
  workload.stop();
  await Promise.all(replicas.map((replica) => replica.stop({ isDrained: true })));
  // Lets the followers apply the last releases.
  await pause(1_000);

  const { ledger } = file;
  progress(
    `${ledger.tasks.size} calls, ${ledger.holds.length} holds, ${ledger.events.size} events; a node peaked at ${usage.peakMiB} MiB`,
  );
  progress(`the controller's longest pause was ${ledger.longestGapMs} ms`);
  const reports = await checkReports(world);
  const exits = site.members.unexpected.map(
    ({ id, exit, logTail }) => `${id}: ${formatExit(exit)}\n${logTail}`,
  );
  for (const [address, bridge] of site.bridges)
    if (usageOf(bridge?.child.pid) === undefined)
      exits.push(`the bridge at ${address} exited; see bridges.log`);
  return {
    "no two conflicting holders": checks.findConflicts(ledger),
    "fencing tokens only rise": checks.findStaleFences(ledger),
    "no lock is lost, except in a long outage": checks.findLosses(ledger),
    "work resumes within seconds of a recovery": checks.findSlowRecoveries(ledger),
    "every key soon has a worker again": checks.findIdleKeys(ledger),
    "no recorded job runs again": checks.findRepeatedJobs(ledger),
    "no unfinished job is recorded": checks.findFalseSuccesses(ledger),
    "calls fail only as far as a fault explains": checks.findErrors(ledger),
    "every application is served, and no lock leaks": checks.findStarvation(ledger),
    ...reports,
    "each lasting fault fires its alert": violations.missingAlerts,
    "a healthy period fires no alert": violations.falseAlerts,
    "memory, threads, descriptors and disk use level off": growth,
    "nodes stay within their memory limit": usage.peakMiB > memoryLimitMiB ? [`${usage.peakMiB} MiB`] : [],
    "every event completes, and no process crashes": [...exits, ...violations.events],
  };
}

function planReplicas(seed: number): readonly ReplicaOptions[] {
  const random = createPrng(seed, "replicas");
  return [
    ...languages.flatMap((client) => {
      const keepsExternal = random.chance(0.5);
      return [false, true].map((isExternal) => ({
        client,
        isExternal,
        isLongLived: isExternal === keepsExternal,
      }));
    }),
    { client: "crowd", isExternal: false, isLongLived: true },
    { client: "redis", isExternal: false, isLongLived: true },
    { client: "zookeeper", isExternal: false, isLongLived: true },
  ];
}

/** The result keeps changing until the run ends. */
function sampleUsage({ site: { workspace, members, longLived, bridges }, replicas }: World) {
  const usage = { series: new Map<string, Usage[]>(), peakMiB: 0 };
  const sample = (name: string, pid: number | undefined, diskMiB = 0): void => {
    const [key, current] = [`${name} (process ${pid})`, usageOf(pid, diskMiB)];
    if (current && !usage.series.get(key)?.push(current)) usage.series.set(key, [current]);
  };
  workspace.every(sampleEveryMs, () => {
    for (const { name, pid, isPrevious } of replicas) sample(isPrevious ? `previous ${name}` : name, pid);
    for (const bridge of bridges.values()) sample("bridge", bridge?.child.pid);
    for (const { id, node } of members.all) {
      sample(`node ${id}`, node.pid, id === longLived.id ? folderMiB(node.dataPath) : 0);
      usage.peakMiB = Math.max(usage.peakMiB, totalMemoryMiB(node.pid));
    }
  });
  workspace.defer(() => save(workspace, "usage.json", JSON.stringify(Object.fromEntries(usage.series))));
  return usage;
}

/** Asks every member, because each keeps its own history. */
async function checkReports({ site, ledger }: World): Promise<Verdict> {
  const failure = (error: unknown): readonly string[] => [String(error)];
  const onEach = async (
    check: (member: Member) => Promise<readonly string[]>,
  ): Promise<readonly string[]> => {
    const results = site.members.all.map(async (member) =>
      (await check(member).catch(failure)).map((text) => `${member.id}: ${text}`),
    );
    return (await Promise.all(results)).flat();
  };
  const get = async <T>(member: Member, path: string): Promise<T> => {
    const body = await member.get<T>(path, 60_000);
    if (body === undefined) throw new Error(`GET ${path} failed`);
    save(site.workspace, `${member.id}-history.jsonl`, `${JSON.stringify(body)}\n`);
    return body;
  };
  // First, because the jobs have stopped and will soon be overdue.
  const jobs = await get<JobsView>(await site.members.leader(), "/v1/jobs").then(
    (view) => compareJobs(ledger, view),
    failure,
  );
  return {
    "the history agrees with the ledger": await onEach(async (member) => {
      const path = "/v1/history?prefix=app/&limit=1000";
      const pages = [await get<HistoryView>(member, path)];
      for (const { cursor } of pages)
        if (cursor) pages.push(await get(member, `${path}&cursor=${encodeURIComponent(cursor)}`));
      return compareHistory(ledger, pages);
    }),
    "the statistics agree with the ledger": await onEach(async (member) =>
      compareStatistics(
        ledger,
        await get<HistoryStatsView>(member, "/v1/history/stats?prefix=app/&live=true"),
      ),
    ),
    "the job records agree with the ledger": jobs,
  };
}

function save({ artifacts }: Workspace, name: string, text: string): void {
  writeFileSync(join(artifacts, name), text, { flag: "a" });
}

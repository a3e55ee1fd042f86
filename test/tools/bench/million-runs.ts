/**
 * W5: the cluster holds a million locks. Measures a follower's startup time with 100,000 log entries to
 * replay after its snapshot. Also measures the leader's longest event loop pause under load, with and without
 * a snapshot in progress. The first pause measurement runs all nodes on this machine. The second runs only
 * the leader and the clients.
 */

import type { ClusterNode } from "../../support/cluster.ts";
import { batchOf, openSessions, Poster } from "./batches.ts";
import { BenchCluster, type ClusterOptions } from "./cluster.ts";
import { delayResetSeconds, parseMaxEventLoopDelay, resetEventLoopDelay } from "./event-loop-delay.ts";
import { type LoadRun, runLoad } from "./load-run.ts";
import type { Progress, Step } from "./progress.ts";
import type { MillionResult, MillionRound, MillionWindow } from "./result.ts";
import type { PairsSpec } from "./spec.ts";

export interface MillionPlan {
  readonly locks: number;
  readonly rounds: number;
  readonly library: string;
}

const sessions = 1_000;
const clients = 64;
const pairsPerSecond = 1_000;
const warmupMs = 2_000;
const entriesBehind = 100_000;
const starts = 7;
/**
 * Returns the number of single-node rounds. In these rounds, only the leader's own snapshot affects the
 * measurement. The number is odd, so that the median is a measured value.
 */
function roundsAlone(rounds: number): number {
  return 2 * rounds - 1;
}

/** A window must outlast the snapshot. For a million locks, that takes 23 to 46 s, and the window 50 s. */
function windowMs(locks: number): number {
  return 10_000 + Math.ceil(locks / 10_000) * 400;
}

export function millionSteps({ locks, rounds }: MillionPlan): readonly Step[] {
  const window = delayResetSeconds + (warmupMs + windowMs(locks)) / 1_000;
  const round = locks / 60_000 + 2 * window;
  return [
    { title: `W5, acquiring ${locks} locks`, seconds: locks / 7_000 + locks / 40_000 },
    { title: "W5, restarting a follower", seconds: entriesBehind / 7_000 + starts * (2 + locks / 200_000) },
    { title: "W5, with and without a snapshot, three nodes", seconds: rounds * round },
    { title: "W5, with and without a snapshot, single node", seconds: roundsAlone(rounds) * round },
  ];
}

export async function runMillion(
  plan: MillionPlan,
  options: ClusterOptions,
  progress: Progress,
): Promise<MillionResult> {
  const cluster = await BenchCluster.start(options);
  progress.begin();
  const poster = new Poster(cluster);
  const sessionIds = await openSessions(poster, sessions);
  await fill(poster, sessionIds, plan.locks);
  await Promise.all(cluster.nodes.map(takeSnapshot));

  progress.begin();
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader);
  if (follower === undefined) throw new Error("the cluster has no follower");
  await appendEntries(poster, sessionIds, follower);
  const start = await restart(cluster, follower);
  progress.note(`ready after ${start.readyMs.map((ms) => ms.toFixed(0)).join(", ")} ms`);

  progress.begin();
  const rounds = await runRounds(cluster, plan, { ...options, rounds: plan.rounds, progress });

  progress.begin();
  await cluster.removeAllExcept(await cluster.leader());
  const alone = await runRounds(cluster, plan, { ...options, rounds: roundsAlone(plan.rounds), progress });
  await cluster.destroy();
  return { locks: plan.locks, sessions, start, rounds, alone };
}

async function runRounds(
  cluster: BenchCluster,
  plan: MillionPlan,
  { rounds, progress, cleanUps }: ClusterOptions & { readonly rounds: number; readonly progress: Progress },
): Promise<readonly MillionRound[]> {
  const leader = await cluster.leader();
  const window = async (onStart: () => void): Promise<MillionWindow> => {
    await resetEventLoopDelay(() => worstTurnMs(leader));
    const { pairs, usage } = await runLoad(specFor(leader, plan), { cluster, leader, cleanUps, onStart });
    return { ...figuresOf(pairs), peakRssBytes: usage.peakRssBytes, worstTurnMs: await worstTurnMs(leader) };
  };
  const done: MillionRound[] = [];
  while (done.length < rounds) {
    // Snapshot every node now, so that no automatic snapshot starts during a window.
    await Promise.all(cluster.nodes.filter(({ pid }) => pid !== undefined).map(takeSnapshot));
    const without = await window(() => {});
    let snapshotting: Promise<MillionRound["snapshot"]> | undefined;
    const during = await window(() => {
      snapshotting = takeSnapshot(leader);
    });
    if (snapshotting === undefined) throw new Error("the load process never opened its window");
    const snapshot = await snapshotting;
    if (snapshot.ms > windowMs(plan.locks))
      throw new Error(`the snapshot took ${snapshot.ms.toFixed(0)} ms, longer than its window`);
    if ((await cluster.leader()) !== leader) throw new Error("the leader changed during a round");
    done.push({ without, during, snapshot });
    const [before, duringSnapshot] = [without, during].map(({ worstTurnMs }) => worstTurnMs.toFixed(0));
    progress.note(`longest event loop pause: ${before} ms, or ${duringSnapshot} ms during a snapshot`);
  }
  return done;
}

let serial = 0;

function specFor(leader: ClusterNode, { library, locks }: MillionPlan): PairsSpec {
  const prefix = `beside-${++serial}`;
  const { endpoint } = leader;
  return {
    work: "pairs",
    via: "net",
    library,
    endpoint,
    clients,
    warmupMs,
    windowMs: windowMs(locks),
    prefix,
    pairsPerSecond,
  };
}

function figuresOf(pairs: LoadRun["pairs"]): Omit<MillionWindow, "worstTurnMs"> {
  if (pairs === undefined) throw new Error("the load process returned no result");
  const { elapsedMs, pairMs } = pairs;
  return { operationsPerSecond: (2 * pairs.pairs * 1_000) / elapsedMs, pairMs };
}

/** Acquires `locks` locks, spread evenly over the sessions. */
async function fill(poster: Poster, sessionIds: readonly string[], locks: number): Promise<void> {
  const held = (i: number) => ({
    op: "acquire",
    sessionId: sessionIds[i % sessions],
    claimId: `held-${i}`,
    lock: `held/lock/${i}`,
  });
  await inBatches(locks, (from, to) => batchOf(poster, range(from, to).map(held)));
}

/**
 * Acquires and releases locks until `node` has `entriesBehind` log entries after its snapshot. Never exceeds
 * that number.
 */
async function appendEntries(
  poster: Poster,
  sessionIds: readonly string[],
  node: ClusterNode,
): Promise<void> {
  const pairs = Math.floor((entriesBehind - (await entriesBehindSnapshot(node))) / 2);
  const claim = (i: number) => ({ sessionId: sessionIds[i % sessions], claimId: `brief-${i}` });
  await inBatches(Math.max(0, pairs), async (from, to) => {
    const claims = range(from, to).map((i) => ({ i, claim: claim(i) }));
    await batchOf(
      poster,
      claims.map(({ i, claim }) => ({ op: "acquire", ...claim, lock: `brief/lock/${i}` })),
    );
    await batchOf(
      poster,
      claims.map(({ claim }) => ({ op: "release", ...claim })),
    );
  });
}

function range(from: number, to: number): readonly number[] {
  return Array.from({ length: to - from }, (_, i) => from + i);
}

/** Runs `work` on ranges of at most 250 items, eight ranges at a time. */
async function inBatches(count: number, work: (from: number, to: number) => Promise<void>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) {
      const from = next;
      next = Math.min(count, from + 250);
      await work(from, next);
    }
  };
  await Promise.all(Array.from({ length: 8 }, worker));
}

async function takeSnapshot(node: ClusterNode): Promise<MillionRound["snapshot"]> {
  const began = performance.now();
  const response = await fetch(`http://${node.endpoint}/v1/cluster:snapshot`, { method: "POST" });
  const text = await response.text();
  if (!response.ok)
    throw new Error(`the snapshot request returned ${response.status}: ${text.slice(0, 600)}`);
  return { ms: performance.now() - began, bytes: (JSON.parse(text) as { bytes: number }).bytes };
}

async function worstTurnMs(node: ClusterNode): Promise<number> {
  const text = await (await fetch(`http://${node.endpoint}/metrics`)).text();
  const worst = parseMaxEventLoopDelay(text);
  if (worst === undefined) throw new Error(`${node.id} does not report its event loop delay`);
  return worst;
}

async function restart(cluster: BenchCluster, follower: ClusterNode): Promise<MillionResult["start"]> {
  const entriesBehind = await entriesBehindSnapshot(follower);
  const readyMs: number[] = [];
  while (readyMs.length < starts) readyMs.push(await timeRestart(cluster, follower));
  return { readyMs, entriesBehind };
}

async function entriesBehindSnapshot(node: ClusterNode): Promise<number> {
  const text = await (await fetch(`http://${node.endpoint}/metrics`)).text();
  const value = (name: string): number => Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]);
  return value("holdfast_raft_applied_index") - value("holdfast_snapshot_index");
}

export async function timeRestart(cluster: BenchCluster, node: ClusterNode): Promise<number> {
  await cluster.stop(node);
  const began = performance.now();
  cluster.startNode(node);
  await cluster.ready(node);
  return performance.now() - began;
}

/** Gives a single node the snapshot and the log with which W5 restarts a follower. */
export async function fillForRestart(cluster: BenchCluster, locks: number): Promise<void> {
  const [poster, node] = [new Poster(cluster), await cluster.leader()];
  const sessionIds = await openSessions(poster, sessions);
  await fill(poster, sessionIds, locks);
  await takeSnapshot(node);
  await appendEntries(poster, sessionIds, node);
}

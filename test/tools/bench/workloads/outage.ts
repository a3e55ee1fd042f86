/** Interrupts the service for holders and elections of several kinds of client at once. */
import { pause, until } from "../../../support/wait.ts";
import type { Settings } from "../settings.ts";
import { type BenchClient, clientOf } from "../testbed/build-clients.ts";
import type { Holders } from "../testbed/holders.ts";
import type { Testbed } from "../testbed/testbed.ts";
import { canHold, type Figures, type Workload } from "./workload.ts";

export const outage: Workload = {
  kind: "destructive",
  defaults: "tls,clients=100,victims=all,fault=stop,seconds=10.5,settle=15,rounds=1",
  help: `The victims (all, followers, or with fault=drop the clients) fail for that many seconds.
Holdfast's sessions are spread over its four libraries and the CLI. Each also runs an election.`,
  supports: canHold,
  measure,
};

const holdfastClients = ["typescript", "python", "go", "java", "cli"] as const;
/** Few, because each is a process. */
const cliHolders = 4;
/** A leader and a standby. */
const candidates = 2;
const recoveryMsMax = 40_000;

async function measure(bed: Testbed, settings: Settings): Promise<Figures> {
  const kinds = settings.system === "Holdfast" ? holdfastClients : [clientOf(settings)];
  await bed.system.prepare?.(bed.member(await bed.servers.leader()));
  const groups = await Promise.all(
    kinds.map((kind) => startGroup(bed, kind, holdersOf(kind, kinds, settings.clients))),
  );
  const probe = await bed.startProbe();
  // Loads the library. The probe's shared client must start after the outage, without any back-off.
  probe.send("hold", "warm-up");
  await pause(1_000 * settings.settle);
  for (const group of groups) group.checkHealthy();
  const heal = bed.inject(await bed.servers.leader());
  const faultMs = performance.now();
  await pause(1_000 * settings.seconds);
  heal();
  const backMs = await nextCommit(bed);
  // Leases that were not renewed in time may end after the recovery.
  await observeRecovery(groups, probe, Math.max(faultMs + 18_000, backMs + 3_000));
  const [held = [], lost = []] = (["held", "lost"] as const).map((kind) =>
    groups.flatMap((group) => group.events(kind)),
  );
  // What has not recovered counts with the end of the observation.
  const secondsUntil = (times: readonly (number | undefined)[]): number =>
    Math.max(0, ...times.map((atMs = performance.now()) => atMs - backMs)) / 1_000;
  return {
    "outage (s)": (backMs - faultMs) / 1_000,
    "locks held": new Set(held.map(({ name }) => name)).size,
    "locks lost": new Set(lost.map(({ name }) => name)).size,
    ...(lost.length > 0 && {
      "first loss (s)": Math.min(...lost.map(({ atMs }) => atMs - faultMs)) / 1_000,
      "then until every election has a leader (s)": secondsUntil(groups.map(electedAtMs)),
      "then until every lock is usable (s)": secondsUntil(
        groups.flatMap(lostLocksOf).map((name) => grantedAtMs(probe, name)),
      ),
    }),
    "client lag (ms)": Math.max(...groups.map((group) => group.lagMs(faultMs))),
  };
}

/** The libraries share the sessions that the elections and the CLI leave. */
function holdersOf(kind: BenchClient, kinds: readonly BenchClient[], sessions: number): number {
  if (kind === "cli") return cliHolders;
  const libraries = kinds.filter((each) => each !== "cli");
  const left = sessions - candidates * kinds.length - (kinds.includes("cli") ? cliHolders : 0);
  return Math.max(1, Math.floor((left + libraries.indexOf(kind)) / libraries.length));
}

async function startGroup(bed: Testbed, kind: BenchClient, holders: number): Promise<Holders> {
  const group = await bed.startHolders(holders, kind);
  for (let i = 0; i < candidates; i++) group.send("elect", electionOf(group));
  await until(() => electedAtMs(group) !== undefined);
  return group;
}

/** Returns when the cluster next commits a write. Attempts overlap, so that a stuck one does not add to the outage. */
async function nextCommit({ servers, system }: Testbed): Promise<number> {
  const commitsMs: number[] = [];
  await until(async () => {
    for (const member of servers.members) {
      system.commit?.(member).then(
        () => commitsMs.push(performance.now()),
        () => {},
      );
      await pause(100);
    }
    return commitsMs.length > 0;
  }, recoveryMsMax);
  return Math.min(...commitsMs);
}

/** Waits, at least until `earliestMs`, for a leader in every election and for the probe to get every lost lock. */
async function observeRecovery(
  groups: readonly Holders[],
  probe: Holders,
  earliestMs: number,
): Promise<void> {
  const requested = new Set<string>();
  for (const untilMs = performance.now() + recoveryMsMax; performance.now() < untilMs; await pause(100)) {
    const blocked = groups.flatMap(lostLocksOf).filter((name) => grantedAtMs(probe, name) === undefined);
    for (const name of blocked.filter((each) => !requested.has(each))) {
      requested.add(name);
      probe.send("probe", name);
    }
    const [error] = probe.events("error");
    if (error !== undefined) throw new Error(`the probe failed to acquire ${error.name}: ${error.message}`);
    const hasLeaders = groups.every((group) => electedAtMs(group) !== undefined);
    if (performance.now() > earliestMs && blocked.length === 0 && hasLeaders) return;
  }
}

function electionOf({ kind }: Holders): string {
  return `${kind}-election`;
}

/** Returns undefined while the election has no leader. */
function electedAtMs(group: Holders): number | undefined {
  const terms = (kind: "held" | "lost") =>
    group.events(kind).filter(({ name }) => name === electionOf(group));
  return terms("held")[terms("lost").length]?.atMs;
}

function lostLocksOf(group: Holders): readonly string[] {
  return group.events("lost").flatMap(({ name }) => (name === electionOf(group) ? [] : name));
}

function grantedAtMs(probe: Holders, lock: string): number | undefined {
  return probe.events("held").find(({ name }) => name === lock)?.atMs;
}

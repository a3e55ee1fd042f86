/** Interrupts the service for holders and elections of several kinds of client at once. */
import { pause, until } from "../../../support/wait.ts";
import type { Clients } from "./clients.ts";
import type { ClientKind, OutageFault } from "./options.ts";
import { secondsSince } from "./report.ts";
import { type Context, holdersHost, nodeHosts, pauseUntil, probeHost, Testbed } from "./testbed.ts";

interface Outage {
  readonly fault: OutageFault;
  readonly lengthMs: number;
}

/** Few, because each is a process. */
const cliHolders = 4;
/** A leader and a standby. */
const candidates = 2;
const recoveryMsMax = 40_000;

export async function runOutages(context: Context, kinds: readonly ClientKind[]): Promise<void> {
  const { faults, lengthsMs, settleMs, count } = context.options;
  const outages = lengthsMs.flatMap((lengthMs) => faults.map((fault) => ({ fault, lengthMs })));
  while (outages.length > 0) {
    const bed = await Testbed.start(context, kinds);
    await bed.subject.prepare?.(bed.member(await bed.servers.leader()));
    const groups = await Promise.all(
      kinds.map((kind) => startGroup(bed, kind, holdersOf(kind, kinds, count))),
    );
    let healthyMs = performance.now();
    for (let outage = outages.shift(); outage !== undefined; outage = outages.shift()) {
      const probe = await bed.startClients(bed.subject.probe, probeHost);
      // Loads the library. The probe's shared client must start after the outage, without any back-off.
      probe.send("hold", `warm-up-${outages.length}`);
      await until(() => probe.events("held").length > 0);
      await pauseUntil(healthyMs + settleMs);
      healthyMs = await runOutage(context, bed, { ...outage, groups, probe });
      probe.stop();
      if (groups.some((group) => group.events("lost").length + group.events("error").length > 0)) break;
    }
  }
}

/** The libraries share the sessions that the elections and the CLI leave. */
function holdersOf(kind: ClientKind, kinds: readonly ClientKind[], sessions: number): number {
  if (kind === "cli") return cliHolders;
  const libraries = kinds.filter((each) => each !== "cli");
  const left = sessions - candidates * kinds.length - (kinds.includes("cli") ? cliHolders : 0);
  return Math.max(1, Math.floor((left + libraries.indexOf(kind)) / libraries.length));
}

async function startGroup(bed: Testbed, kind: ClientKind, holders: number): Promise<Clients> {
  const group = await bed.startHolders(kind, holders);
  for (let i = 0; i < candidates; i++) group.send("elect", electionOf(group));
  await until(() => electedAtMs(group) !== undefined);
  return group;
}

/** Returns when the service was back. */
async function runOutage(
  context: Context,
  bed: Testbed,
  {
    fault,
    lengthMs,
    groups,
    probe,
  }: Outage & { readonly groups: readonly Clients[]; readonly probe: Clients },
): Promise<number> {
  const [early] = groups.flatMap((group) => group.events("lost"));
  if (early !== undefined) throw new Error(`${early.name} was lost before the fault: ${early.message}`);
  context.report.progress(`${fault} for ${lengthMs / 1_000} s`);
  const heal = await inject(context, bed, fault);
  const faultMs = performance.now();
  await pause(lengthMs);
  heal();
  const backMs = await nextCommit(bed);
  // Leases that were not renewed in time may end after the recovery.
  await observeRecovery(groups, probe, Math.max(faultMs + 18_000, backMs + 3_000));
  for (const group of groups) {
    const lost = group.events("lost");
    const usable = lostLocksOf(group).map((name) => grantedAtMs(probe, name) ?? Number.POSITIVE_INFINITY);
    context.report.add(group, {
      fault,
      "outage (s)": secondsSince(faultMs, backMs),
      held: new Set(group.events("held").map(({ name }) => name)).size,
      lost: new Set(lost.map(({ name }) => name)).size,
      "first loss (s)": lost[0] && secondsSince(faultMs, lost[0].atMs),
      "leader after (s)": secondsSince(backMs, electedAtMs(group)),
      "locks usable after (s)": usable.length === 0 ? undefined : secondsSince(backMs, Math.max(...usable)),
      "client lag (ms)": group.lagMs(faultMs),
    });
  }
  return backMs;
}

/** Returns the function that ends the fault. */
async function inject({ network }: Context, { servers }: Testbed, fault: OutageFault): Promise<() => void> {
  const leader = await servers.leader();
  if (fault === "drop") {
    network.setConnected(holdersHost, false);
    return () => network.setConnected(holdersHost, true);
  }
  const victims = nodeHosts.filter((index) => fault !== "stop-two" || index !== leader);
  const nodeFault = fault === "restart" ? "kill" : "stop";
  for (const index of victims) servers.inject(nodeFault, index);
  return () => {
    for (const index of victims) servers.revert(nodeFault, index);
  };
}

/** Returns when the cluster next commits a write. Attempts overlap, so that a stuck one does not add to the outage. */
async function nextCommit({ servers, subject }: Testbed): Promise<number> {
  const commitsMs: number[] = [];
  await until(async () => {
    for (const member of servers.members) {
      subject.commit(member).then(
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
  groups: readonly Clients[],
  probe: Clients,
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

function electionOf({ kind }: Clients): string {
  return `${kind}-election`;
}

/** Returns undefined while the election has no leader. */
function electedAtMs(group: Clients): number | undefined {
  const terms = (kind: "held" | "lost") =>
    group.events(kind).filter(({ name }) => name === electionOf(group));
  return terms("held")[terms("lost").length]?.atMs;
}

function lostLocksOf(group: Clients): readonly string[] {
  return group.events("lost").flatMap(({ name }) => (name === electionOf(group) ? [] : name));
}

function grantedAtMs(probe: Clients, lock: string): number | undefined {
  return probe.events("held").find(({ name }) => name === lock)?.atMs;
}

/** Kills the leader, or all nodes, under a crowd of idle holders while each node has a CPU quota. */
import { isListening } from "../../../support/ports.ts";
import { pause, until } from "../../../support/wait.ts";
import { measureIdleCores } from "../processes.ts";
import type { Clients } from "./clients.ts";
import type { ClientKind } from "./options.ts";
import { type Row, secondsSince } from "./report.ts";
import { type Context, nodeHosts, pauseUntil, probeHost, Testbed } from "./testbed.ts";

interface Crowd {
  readonly bed: Testbed;
  readonly holders: Clients;
  readonly probe: Clients;
}

/** By this time after the fault, every client that has not renewed its 15 s session has given up. */
const observeMs = 20_000;

export async function runFailovers(context: Context, kind: ClientKind): Promise<void> {
  const { options, report } = context;
  for (let round = 1; round <= options.rounds; ) {
    const bed = await Testbed.start(context, [kind]);
    const holders = await bed.startHolders(kind, options.count);
    const probe = await bed.startClients(bed.subject.probe, probeHost);
    probe.send("probe", "warm-up");
    await until(() => probe.events("held").length > 0);
    report.progress(`${options.count} locks are held`);
    await pause(options.settleMs);
    let idle: string | undefined = await measureIdle(bed);
    // A smaller crowd would have an easier round, so a loss ends this one.
    do {
      const row = await runRound(context, { bed, holders, probe }, round === options.rounds);
      report.add(holders, { round: round++, ...row, "idle millicores, leader first": idle });
      idle = undefined;
    } while (round <= options.rounds && holders.events("lost").length === 0);
  }
}

async function measureIdle({ servers }: Testbed): Promise<string> {
  const leader = await servers.leader();
  const cores = await Promise.all(servers.pids.map((pid) => measureIdleCores([pid], 5_000)));
  return [...cores.splice(leader, 1), ...cores].map((each) => Math.round(1_000 * Number(each))).join(" ");
}

async function runRound({ options }: Context, { bed, holders, probe }: Crowd, isLast: boolean): Promise<Row> {
  const { servers, subject } = bed;
  const leader = await servers.leader();
  const term = await subject.termOf(bed.member(leader));
  const victims = options.restartsAll ? nodeHosts : [leader];
  for (const index of nodeHosts) bed.throttle(index);
  await pause(500 + 100 * Math.random());
  const [early] = holders.events("lost");
  if (early !== undefined) throw new Error(`${early.name} was lost before the fault: ${early.message}`);
  const connectionsBefore = bed.countConnections();
  for (const index of victims) servers.inject("kill", index);
  const faultMs = performance.now();
  const grant = probeUntilGranted(probe, faultMs);
  await pause(options.downMs);
  const connectionsWhileDown = bed.countConnections();
  await Promise.all(victims.map((index) => restart(bed, index)));
  const settledMs = performance.now() + options.settleMs;
  await pauseUntil(faultMs + observeMs);
  if (options.restartsAll || (!isLast && holders.events("lost").length === 0)) await pauseUntil(settledMs);
  const connections =
    (options.restartsAll ? bed.countConnections() : connectionsWhileDown) - connectionsBefore;
  // Overloaded nodes would not report their role in time.
  bed.unthrottle();
  const elections = (await subject.termOf(bed.member(await servers.leader()))) - term;
  return {
    "locks lost": holders.events("lost").length,
    "new connections per client": Number((connections / options.count).toFixed(2)),
    "next grant (s)": secondsSince(faultMs, await grant),
    elections,
    "client lag (ms)": holders.lagMs(faultMs),
  };
}

/** Returns the time of the first grant. Attempts overlap, because one may be stuck at the dead leader. */
async function probeUntilGranted(probe: Clients, faultMs: number): Promise<number | undefined> {
  const prefix = `probe-${Math.round(faultMs)}-`;
  for (let i = 0; performance.now() < faultMs + observeMs; i++) {
    probe.send("probe", `${prefix}${i}`);
    await pause(250);
    const grant = probe.events("held").find(({ name }) => name.startsWith(prefix));
    if (grant !== undefined) return grant.atMs;
  }
  return undefined;
}

/** The quota applies once the node listens, so that it limits the handshakes but not the runtime's startup. */
async function restart(bed: Testbed, index: number): Promise<void> {
  bed.servers.revert("kill", index);
  await until(() => isListening(bed.member(index)), 60_000);
  bed.throttle(index);
}

/**
 * One cluster and its clients. Hosts 0 to 2 of the private network run the nodes. The holders have a host of their
 * own, so that their packets can be dropped and their connections counted.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { present } from "../../../../src/base/assert.ts";
import { pause, until } from "../../../support/wait.ts";
import type { Network } from "../peers/network.ts";
import { environment, run } from "../peers/programs.ts";
import { Servers } from "../peers/servers.ts";
import type { Command, Member } from "../peers/system.ts";
import type { CleanUps } from "../processes.ts";
import { Clients } from "./clients.ts";
import type { ClientKind, Options } from "./options.ts";
import { Quota } from "./quota.ts";
import type { Report } from "./report.ts";
import { createSubject, type Subject } from "./subjects.ts";

export interface Context {
  readonly options: Options;
  readonly network: Network;
  readonly programs: ReadonlyMap<ClientKind, Command>;
  /** Running these destroys the current testbed. */
  readonly cleanUps: CleanUps;
  readonly report: Report;
}

export const nodeHosts = [0, 1, 2] as const;
export const holdersHost = 3;
export const probeHost = 4;
/** Runs the benchmark itself and the load balancer. */
export const ownHost = 5;

/** The longest renewal interval of any client with a 15 s session. */
const renewalCycleMs = 5_000;
const concurrentStarts = 4;

export class Testbed {
  readonly subject: Subject;
  readonly servers: Servers;
  readonly #context: Context;
  readonly #directory = mkdtempSync(join(tmpdir(), "holdfast-bench-"));
  readonly #quotas: Quota[] = [];
  #addresses: readonly string[] = [];

  private constructor(context: Context, kinds: readonly ClientKind[]) {
    this.#context = context;
    this.subject = createSubject(kinds, context.options, context.network.hostOf(ownHost));
    this.servers = new Servers(this.subject, context.network);
    context.cleanUps.add(async () => {
      await this.servers.kill();
      for (const quota of this.#quotas) await until(() => quota.maybeRemove());
      await rm(this.#directory, { recursive: true, force: true });
    });
  }

  /** Replaces the current testbed with a new cluster of the system that `kinds` are clients of. */
  static async start(context: Context, kinds: readonly ClientKind[]): Promise<Testbed> {
    await context.cleanUps.runAll();
    context.report.progress(`starting a cluster for ${kinds.join(", ")}`);
    const bed = new Testbed(context, kinds);
    await bed.servers.start(bed.#directory);
    const tlsPort = context.options.speaksTls ? bed.subject.tlsPort : undefined;
    bed.#addresses = bed.servers.members.map(({ host, port }) => `${host}:${tlsPort ?? port}`);
    if (context.options.hasBalancer) bed.#addresses = [bed.#startBalancer()];
    else if (context.options.hasAliases) bed.#addresses = bed.#startPortForwards();
    return bed;
  }

  member(index: number): Member {
    return present(this.servers.members[index], "the member");
  }

  async startClients(kind: ClientKind, host = holdersHost): Promise<Clients> {
    const { options, network, programs } = this.#context;
    const urls = this.#addresses.map((address) => `${options.speaksTls ? "https" : "http"}://${address}`);
    const variables = { HOLDFAST_ENDPOINTS: urls.join(), HOLDFAST_CA: join(this.#directory, "tls/ca.crt") };
    const command = network.onHost(host, present(programs.get(kind), "the program"));
    const clients = new Clients(kind, this.#spawn(command, variables));
    await clients.ready();
    return clients;
  }

  /** Resolves once all hold their lock. Their starts are spread over at least one renewal cycle. */
  async startHolders(kind: ClientKind, count: number): Promise<Clients> {
    const clients = await this.startClients(kind);
    const held = (): number => {
      const [error] = clients.events("error");
      if (error !== undefined) throw new Error(`${error.name} failed to start: ${error.message}`);
      return clients.events("held").length;
    };
    for (let i = 0; i < count; i++) {
      clients.send("hold", `${kind}-${i}`);
      // The first client loads the library. Others that waited for it would all renew at the same time.
      await until(() => held() > Math.max(0, i - concurrentStarts));
      await pause(renewalCycleMs / count);
    }
    await until(() => held() === count);
    return clients;
  }

  throttle(index: number): void {
    const { millicores } = this.#context.options;
    if (millicores === undefined) return;
    this.#quotas[index] ??= new Quota();
    this.#quotas[index].apply(present(this.servers.pids[index], "the node's PID"), millicores);
  }

  unthrottle(): void {
    for (const quota of this.#quotas) quota.lift();
  }

  /** Returns how many connections the holders have opened so far, without the refused ones. */
  countConnections(): number {
    const counters = run(this.#context.network.onHost(holdersHost, ["grep", "^Tcp:", "/proc/net/snmp"]));
    const [names = [], values = []] = counters.split("\n").map((line) => line.split(" "));
    return Number(values[names.indexOf("ActiveOpens")]) - Number(values[names.indexOf("AttemptFails")]);
  }

  /** Returns the load balancer's address, and removes the clients' routes to the nodes. */
  #startBalancer(): string {
    const { network } = this.#context;
    const address = `${network.hostOf(ownHost)}:7400`;
    const servers = this.#addresses.map((each, i) => `server n${i + 1} ${each}`);
    this.#startHaproxy([
      `listen nodes\nbind ${address}\nbalance roundrobin\noption redispatch 1`,
      ...servers,
    ]);
    for (const host of [holdersHost, probeHost])
      for (const node of nodeHosts)
        run(network.onHost(host, ["ip", "route", "replace", "unreachable", network.hostOf(node)]));
    return address;
  }

  /** Returns a second address for each node. */
  #startPortForwards(): readonly string[] {
    const aliases = nodeHosts.map((i) => `${this.#context.network.hostOf(ownHost)}:${7400 + i}`);
    this.#startHaproxy(
      this.#addresses.map((each, i) => `listen n${i}\nbind ${aliases[i]}\nserver node ${each}`),
    );
    return aliases;
  }

  #startHaproxy(lines: readonly string[]): void {
    const file = join(this.#directory, "haproxy.cfg");
    const defaults = "defaults\nmode tcp\ntimeout connect 3s\ntimeout client 10m\ntimeout server 10m";
    writeFileSync(file, `${[defaults, ...lines].join("\n")}\n`);
    this.#spawn(["haproxy", "-db", "-f", file]).stderr.pipe(process.stderr);
  }

  #spawn([program, ...args]: Command, variables = {}): ChildProcessWithoutNullStreams {
    // Its own process group includes the `holdfast` commands that it starts.
    const child = spawn(program, args, { env: { ...environment, ...variables }, detached: true });
    this.#context.cleanUps.add(async () => {
      if (child.pid !== undefined && (child.exitCode ?? child.signalCode) === null)
        process.kill(-child.pid, "SIGKILL");
    });
    return child;
  }
}

export function pauseUntil(atMs: number): Promise<void> {
  return pause(Math.max(0, atMs - performance.now()));
}

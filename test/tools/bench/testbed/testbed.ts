/** One subject's cluster and its clients. All testbeds share the network's hosts, and use different ports. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { present } from "../../../../src/base/assert.ts";
import { freePorts, isListening } from "../../../support/ports.ts";
import { pause, until } from "../../../support/wait.ts";
import type { Settings } from "../settings.ts";
import { cliOf, writeClusterFile } from "../systems/holdfast.ts";
import type { Server, System } from "../systems/system.ts";
import { systems } from "../systems/systems.ts";
import { type BenchClient, buildClient, clientOf } from "./build-clients.ts";
import { Holders } from "./holders.ts";
import { LoadProcess } from "./load-process.ts";
import type { BenchNetwork } from "./network.ts";
import { type CommandLine, environment, run } from "./programs.ts";
import { Quota } from "./quota.ts";
import { isRunning, Servers } from "./servers.ts";
import { Traffic } from "./traffic.ts";

/**
 * Hosts 0 to 2 run the nodes. The clients have their own, so that their packets can be dropped and their
 * connections counted. `own` runs the benchmark, its probe, the traffic process and HAProxy.
 */
export const hosts = { clients: 3, clientsOfBalancer: 4, own: 5 } as const;

const clusterSettings = [
  "system",
  "build",
  "nodes",
  "tls",
  "token",
  "history",
  "connections",
  "address",
] as const;
/** The longest renewal interval of any client with a 15 s session. */
const renewalCycleMs = 5_000;
const concurrentStarts = 8;

export class Testbed {
  readonly system: System;
  readonly servers: Servers;
  /** The processes that `startHolders` has started. */
  readonly holders: Holders[] = [];
  /** `host:port` for clients: one per member, or the load balancer's. */
  addresses: readonly string[] = [];
  readonly #network: BenchNetwork;
  readonly #settings: Settings;
  readonly #clientsHost: number;
  readonly #directory = mkdtempSync(join(tmpdir(), "holdfast-bench-"));
  readonly #children: ChildProcessWithoutNullStreams[] = [];
  readonly #loads = new Map<string, LoadProcess>();
  readonly #quotas: Quota[] = [];
  #token: string | undefined;

  constructor(network: BenchNetwork, settings: Settings) {
    this.#network = network;
    this.#settings = settings;
    this.#clientsHost = settings.address === "balancer" ? hosts.clientsOfBalancer : hosts.clients;
    this.system = systems[settings.system];
    this.servers = new Servers(this.system, network);
  }

  async start(): Promise<void> {
    const { system, nodes, tls, token, build, address } = this.#settings;
    const members: Server[] = [];
    for (let i = 0; i < (system === "Redis" ? 1 : nodes); i++) {
      const [port = 0, spare = 0, first = 0, second = 0] = await freePorts(4);
      const [id, host] = [`n${i + 1}`, this.#network.hostOf(i)];
      const tlsPort = system === "Holdfast" ? port : spare;
      members.push({ id, host, port, tlsPort, peerPorts: [first, second], data: join(this.#directory, id) });
    }
    const security = { tls: "tls", hosts: this.#network.hostOf(hosts.own) };
    run([
      ...cliOf(build),
      "cert",
      "--config",
      writeClusterFile(present(members[0], "a member"), members, { security }),
    ]);
    await this.servers.start(members, this.#settings);
    if (tls && token) this.#token = await this.system.createToken?.(this.member(await this.servers.leader()));
    this.addresses = members.map(({ host, port, tlsPort }) => `${host}:${tls ? tlsPort : port}`);
    if (address === "aliases") await this.#startHaproxy(this.addresses.map((each) => [each]));
    if (address !== "balancer") return;
    await this.#startHaproxy([this.addresses]);
    for (const { host } of members)
      this.#network.runIsolated(this.#clientsHost, ["ip", "route", "replace", "unreachable", host]);
  }

  matches(settings: Settings): boolean {
    return clusterSettings.every((key) => settings[key] === this.#settings[key]);
  }

  async destroy(): Promise<void> {
    // A child's process group includes the `holdfast` commands that it has started.
    const running = this.#children.filter((child) => child.pid !== undefined && isRunning(child));
    for (const { pid } of running) process.kill(-Number(pid), "SIGKILL");
    await Promise.all([this.servers.kill(), ...running.map((child) => once(child, "exit"))]);
    for (const quota of this.#quotas.splice(0)) await until(() => quota.maybeRemove());
    await rm(this.#directory, { recursive: true, force: true });
  }

  member(index: number): Server {
    return present(this.servers.members[index], "the member");
  }

  /** Starts the load process on first use. */
  load(settings: Settings): LoadProcess {
    const command = buildClient("load", clientOf(settings), settings);
    const load = this.#loads.get(command.join()) ?? new LoadProcess(this.spawn(command));
    this.#loads.set(command.join(), load);
    return load;
  }

  /** Starts the client that acquires locks after a fault. */
  startProbe(): Promise<Holders> {
    return this.#startClients(clientOf({ ...this.#settings, client: "typescript" }), hosts.own);
  }

  /** Runs on another host than the holders, so that a fault of theirs does not affect it. */
  async startTraffic(): Promise<Traffic> {
    const { traffic: kind, deadline, system } = this.#settings;
    const program = buildClient(
      "traffic",
      kind === "http" ? "http" : clientOf(this.#settings),
      this.#settings,
    );
    const args = [kind, String(1_000 * deadline), system];
    const traffic = new Traffic(this.spawn([...program, ...args], hosts.own));
    await until(() => traffic.latest().atMs > 0);
    return traffic;
  }

  /** Resolves once all hold their lock. Their starts are spread over at least one renewal cycle. */
  async startHolders(count: number, client = clientOf(this.#settings)): Promise<Holders> {
    const holders = await this.#startClients(client, this.#clientsHost);
    const held = (): number => {
      holders.checkHealthy();
      return holders.events("held").length;
    };
    for (let i = 0; i < count; i++) {
      if (i > 0) await pause(renewalCycleMs / count);
      holders.send("hold", `${client}-${i}`);
      // The first client loads the library. Others that waited for it would all renew at the same time.
      await until(() => held() > Math.max(0, i - concurrentStarts));
    }
    await until(() => held() === count);
    this.holders.push(holders);
    return holders;
  }

  /** Injects the fault of the settings, and returns the function that ends it. */
  inject(leader: number): () => void {
    const { fault, victims } = this.#settings;
    if (fault === "reset") this.#resetConnections();
    if (fault === "reset" || fault === "none") return () => {};
    const all = [...this.servers.members.keys()];
    const followers = all.filter((index) => index !== leader);
    const indexes = { leader: [leader], followers, all, clients: [this.#clientsHost] }[victims];
    for (const index of indexes) this.servers.inject(fault, index);
    return () => {
      for (const index of indexes) this.servers.revert(fault, index);
    };
  }

  /** The quota applies once a node listens, so that it limits the handshakes but not the runtime's startup. */
  async throttle(weight = 1): Promise<void> {
    if (this.#settings.millicores === 0) return;
    const apply = async (pid: number, index: number): Promise<void> => {
      const quota = (this.#quotas[index] ??= new Quota());
      await until(() => isListening(this.member(index)), 60_000);
      quota.setWeight(weight);
      quota.apply(pid, this.#settings.millicores);
    };
    await Promise.all(this.servers.pids.map(apply));
  }

  unthrottle(): void {
    for (const quota of this.#quotas) quota.lift();
  }

  /** Returns how many connections the clients have opened so far, without the refused ones. */
  countConnections(): number {
    const counters = this.#network.runIsolated(this.#clientsHost, ["grep", "^Tcp:", "/proc/net/snmp"]);
    const [names = [], values = []] = counters.split("\n").map((line) => line.split(" "));
    return Number(values[names.indexOf("ActiveOpens")]) - Number(values[names.indexOf("AttemptFails")]);
  }

  /** Starts a process with a client's environment. */
  spawn(command: CommandLine, host = this.#clientsHost): ChildProcessWithoutNullStreams {
    const urls = this.addresses.map((address) => `${this.#settings.tls ? "https" : "http"}://${address}`);
    const env = {
      ...environment,
      HOLDFAST_ENDPOINTS: urls.join(),
      HOLDFAST_CA: join(this.#directory, "tls/ca.crt"),
      HOLDFAST_TOKEN: this.#token,
    };
    const [program, ...args] = this.#network.onHost(host, command);
    const child = spawn(program, args, { env, detached: true });
    this.#children.push(child);
    return child;
  }

  /** Aborts every connection of the clients' host, which sends a reset to the nodes. */
  #resetConnections(): void {
    const command = ["ss", "--kill", "--no-header", "--numeric", "--tcp", "state", "established"] as const;
    if (this.#network.runIsolated(this.#clientsHost, command) === "")
      throw new Error(
        "no connection was reset: fault=reset needs root, and a kernel with CONFIG_INET_DIAG_DESTROY",
      );
  }

  async #startClients(client: BenchClient, host: number): Promise<Holders> {
    const holders = new Holders(client, this.spawn(buildClient("holders", client, this.#settings), host));
    await holders.ready();
    return holders;
  }

  /** Replaces the addresses with one for each group of backends. */
  async #startHaproxy(groups: readonly (readonly string[])[]): Promise<void> {
    const [host, ports] = [this.#network.hostOf(hosts.own), await freePorts(groups.length)];
    const lines = [
      "defaults\nmode tcp\ntimeout connect 3s\ntimeout client 10m\ntimeout server 10m",
      "balance roundrobin\noption redispatch 1",
      ...groups.flatMap((backends, i) => [
        `listen group${i}\nbind ${host}:${ports[i]}`,
        ...backends.map((backend, j) => `server n${j} ${backend}`),
      ]),
    ];
    const file = join(this.#directory, "haproxy.cfg");
    writeFileSync(file, `${lines.join("\n")}\n`);
    this.spawn(["haproxy", "-db", "-f", file], hosts.own).stderr.pipe(process.stderr);
    for (const port of ports) await until(() => isListening({ host, port }));
    this.addresses = ports.map((port) => `${host}:${port}`);
  }
}

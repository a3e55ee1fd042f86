/**
 * The clients of one cluster, and their routes to it. The clients of a language share a driver process, except that
 * those behind a load balancer have their own, in which the members' advertised names do not resolve.
 */
import { present, unreachable } from "../../../src/base/assert.ts";
import { Driver, type DriverCommand } from "../driver.ts";
import { canReplaceHosts, HostNames } from "../host-names.ts";
import { startBalancer } from "./balancer.ts";
import { type Cell, shortTimeoutMs } from "./cells.ts";
import { cli } from "./selection.ts";
import { type SickCluster, serviceName } from "./sick-cluster.ts";

/** One client in a driver's process. */
export interface Client {
  readonly driver: Driver;
  /** Unique in its cluster, so it also serves as the name of a lock. */
  readonly name: string;
  /** Further clients of the same cell, which start to wait only after the fault. */
  readonly latecomers?: readonly Client[];
}

export type DriverCommands = ReadonlyMap<Cell["client"], DriverCommand>;

/** The product's defaults, which a driver would replace. */
export const defaultTtlMs = 15_000;
const libraryTimeoutMs = 10_000;
const cliTimeoutMs = 30_000;

export function needsHostNames({ endpoints }: Cell): boolean {
  return endpoints === "one name" || endpoints === "a load balancer";
}

export class Fleet {
  readonly #cluster: SickCluster;
  readonly #commands: DriverCommands;
  readonly #drivers = new Map<string, Driver>();
  readonly #cleanups: (() => void)[] = [];
  #opened = 0;

  constructor(cluster: SickCluster, commands: DriverCommands) {
    this.#cluster = cluster;
    this.#commands = commands;
  }

  /** Creates the cell's client, which does not contact the cluster yet. */
  async open(cell: Cell): Promise<Client> {
    const driver = await this.#driverOf(cell);
    const open = () => this.#open(driver, cell, timeoutMsOf(cell));
    const latecomers: Client[] = [];
    while (latecomers.length < latecomersOf(cell)) latecomers.push(await open());
    return { ...(await open()), latecomers };
  }

  close(): void {
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
  }

  async #open(driver: Driver, cell: Cell, timeoutMs: number): Promise<Client> {
    const name = `client-${++this.#opened}`;
    const endpoints = await this.#endpointsOf(cell);
    await driver.call("open", { client: name, endpoints, ttlMs: defaultTtlMs, timeoutMs });
    return { driver, name };
  }

  async #driverOf(cell: Cell): Promise<Driver> {
    const isBalanced = cell.endpoints === "a load balancer";
    const key = `${cell.client} ${isBalanced}`;
    const running = this.#drivers.get(key);
    if (running !== undefined) return running;
    const command = present(this.#commands.get(cell.client), "a driver");
    const wrapped = canReplaceHosts ? this.#hostNames(isBalanced).wrap(command) : command;
    const driver = new Driver(wrapped, this.#cluster.environment);
    this.#drivers.set(key, driver);
    this.#cleanups.unshift(() => driver.signal("SIGKILL"));
    if (cell.client !== cli) await this.#warmUp(driver, cell);
    return driver;
  }

  /** Has a throwaway client load the runtime's code, so that no cell measures that. */
  async #warmUp(driver: Driver, cell: Cell): Promise<void> {
    const { name: client } = await this.#open(driver, cell, 3 * libraryTimeoutMs);
    await driver.release(await driver.lock(client, { client }));
    await driver.send("health", { client }).reply;
    await driver.call("close", { client });
  }

  #hostNames(isBalanced: boolean): HostNames {
    const names = new HostNames([]);
    this.#cleanups.push(() => names.remove());
    const direct = this.#cluster.members.flatMap(({ host, advertisedHost }) =>
      [advertisedHost, serviceName].map((name) => [host, name] as const),
    );
    names.define(isBalanced ? [["127.0.0.1", serviceName]] : direct);
    return names;
  }

  async #endpointsOf({ endpoints }: Cell): Promise<readonly string[]> {
    const { scheme, members } = this.#cluster;
    const urls = members.map(({ advertisedHost, port }) => `${scheme}://${advertisedHost}:${port}`);
    switch (endpoints) {
      case "all addresses":
        return urls;
      case "one address":
        return urls.slice(0, 1);
      case "one name":
        return [`${scheme}://${serviceName}:${members[0]?.port}`];
      case "a load balancer": {
        const balancer = await startBalancer(members);
        this.#cleanups.push(balancer.close);
        return [`${scheme}://${serviceName}:${balancer.port}`];
      }
      default:
        return unreachable(endpoints);
    }
  }
}

/** Only with all addresses can a served client be at a healthy follower. Each picks its node at random. */
function latecomersOf({ client, age, endpoints, operation }: Cell): number {
  return operation === "wait" && endpoints === "all addresses" && age !== "new" && client !== cli ? 3 : 0;
}

function timeoutMsOf({ client, operation }: Cell): number {
  if (operation === "try-lock") return shortTimeoutMs;
  if (client !== cli) return libraryTimeoutMs;
  return operation === "health" ? shortTimeoutMs : cliTimeoutMs;
}

/**
 * Simulates one cluster's network. There is one proxy per ordered pair of members, and one in front of each
 * member's API. A link is directed and belongs to a pair of members, not to a connection. Cutting a → b
 * blocks traffic from a to b on every connection, regardless of which side dialed. The network does not
 * interpret the traffic.
 */
import { createProxy, type Flow, type Proxy, Valve } from "./proxy.ts";

export interface MemberPorts {
  readonly id: string;
  /** The ports on which the process listens. */
  readonly peerPort: number;
  readonly httpPort: number;
}

export type Undo = () => void;

export class Network {
  readonly #ids: readonly string[];
  readonly #valves = new Map<string, Valve>();
  /** Keyed by `dialer>target`. A dialer is a member, `clients`, or `bootstrap` for all initial members. */
  readonly #proxies = new Map<string, Proxy>();

  private constructor(ids: readonly string[]) {
    this.#ids = ids;
  }

  static async open(members: readonly MemberPorts[]): Promise<Network> {
    const network = new Network(members.map(({ id }) => id));
    for (const { id, peerPort, httpPort } of members) {
      for (const other of members) if (other.id !== id) await network.#add(other.id, id, peerPort);
      await network.#add("bootstrap", id, peerPort);
      await network.#add("clients", id, httpPort);
    }
    return network;
  }

  async #add(dialer: string, target: string, port: number): Promise<void> {
    const proxy = await createProxy({
      target: { host: "127.0.0.1", port },
      up: this.#valve(dialer, target),
      down: this.#valve(target, dialer),
    });
    this.#proxies.set(`${dialer}>${target}`, proxy);
  }

  #valve(from: string, to: string): Valve {
    const key = `${from}>${to}`;
    const valve = this.#valves.get(key) ?? new Valve();
    this.#valves.set(key, valve);
    return valve;
  }

  #proxy(dialer: string, target: string): Proxy {
    const proxy = this.#proxies.get(`${dialer}>${target}`);
    if (proxy === undefined) throw new Error(`no link from ${dialer} to ${target}`);
    return proxy;
  }

  /** Returns the address that `dialer` must dial to reach `target`. */
  peerAddress(dialer: string, target: string): string {
    return this.#proxy(dialer, target).address;
  }

  clientAddress(target: string): string {
    return this.#proxy("clients", target).address;
  }

  /** The number of connections that clients have ever opened. */
  get clientDials(): number {
    return this.#ids.reduce((sum, id) => sum + this.#proxy("clients", id).accepted, 0);
  }

  /** Applies a fault to the traffic from `from` to `to`. The name `clients` stands for all clients. */
  disturb(from: string, to: string, fault: Partial<Flow>): Undo {
    return this.#valve(from, to).apply(fault);
  }

  disturbBoth(a: string, b: string, fault: Partial<Flow>): Undo {
    return combineUndos([this.disturb(a, b, fault), this.disturb(b, a, fault)]);
  }

  /** Partitions the two groups from each other, in both directions. */
  split(one: readonly string[], other: readonly string[], passes: Flow["passes"]): Undo {
    return combineUndos(one.flatMap((a) => other.map((b) => this.disturbBoth(a, b, { passes }))));
  }

  /** Resets all connections between the two members, regardless of which one dialed. */
  reset(a: string, b: string): void {
    this.#proxies.get(`${a}>${b}`)?.reset();
    this.#proxies.get(`${b}>${a}`)?.reset();
  }

  /** Closes the connections that `dialer` has opened to `target`, and every new one until undone. */
  blockDial(dialer: string, target: string): Undo {
    return this.#proxy(dialer, target).block();
  }

  /** Records whether a member is listening, so that connections to a dead member are refused. */
  setUp(id: string, isUp: boolean): void {
    for (const dialer of [...this.#ids, "clients"]) {
      this.#proxies.get(`${dialer}>${id}`)?.setTargetUp(isUp);
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.close()));
  }
}

export function combineUndos(undos: readonly Undo[]): Undo {
  return () => {
    for (const undo of undos) undo();
  };
}

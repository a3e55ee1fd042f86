/** The environment of one scenario: a cluster, an operator, and the drivers and proxies that it starts. */
import { randomUUID } from "node:crypto";
import { Cluster } from "../support/cluster.ts";
import { pause } from "../support/wait.ts";
import { Driver, type DriverCommand } from "./driver.ts";
import type { Feature } from "./features.ts";
import type { HostNames } from "./host-names.ts";
import { Operator } from "./operator.ts";
import type { PrivateNetwork } from "./private-network.ts";
import { ClientProxy } from "./proxy.ts";

export interface Scenario {
  /** The rule, as a sentence whose subject is the client. */
  readonly title: string;
  readonly needs?: readonly Feature[];
  /** True if the scenario takes too much time for the gate. */
  readonly isCostly?: true;
  /** Why the scenario cannot run on this machine, or undefined if it can. */
  readonly skipReason?: string | undefined;
  /** If set, the scenario gets a cluster of its own, which it may damage. Otherwise scenarios share one. */
  readonly cluster?: () => Promise<Cluster>;
  /** Setup that does not count toward the scenario's time limit. */
  readonly prepare?: (scene: Scene) => Promise<void>;
  /** Replaces the time limit that detects a hang. */
  readonly timeoutMs?: number;
  readonly run: (scene: Scene) => Promise<void>;
}

export interface ClientOptions {
  readonly ttlMs?: number;
  readonly as?: string;
  /** True if the scenario will send `set-clock`. */
  readonly setsClock?: boolean;
  /** The URLs of the nodes that the client is configured with. Default: all. */
  readonly nodeUrls?: readonly string[];
  readonly timeoutMs?: number;
  /** A file for the driver's token supplier. */
  readonly tokenFile?: string;
  readonly handlesSigterm?: boolean;
  /** If set, the client reaches the proxy by these names. */
  readonly hostNames?: HostNames;
  /** If set, the client runs in this network, and uses the default endpoints. */
  readonly network?: PrivateNetwork;
  /** Rewrites each endpoint as the user might have typed it. */
  readonly spell?: (url: string) => string;
  /** The URLs of nodes that will join later. */
  readonly laterUrls?: readonly string[];
  /** Added to the driver's environment. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** The shortest TTL that the default timing allows, for scenarios that wait for a lease to run out. */
export const shortTtlMs = 6_000;
/** No keepalive is due during a scenario with this TTL. */
export const longTtlMs = 900_000;
/** Detects a hang. It is not a limit on speed. */
const hangTimeoutMs = 45_000;

/** The remembered claims of a session, beyond which the cluster forgets the oldest. */
export const rememberedClaims = 16;

/** Without a lock-delay, nothing but the client's own caution separates two holders. */
export function startCluster(size: 1 | 3 = 3, edit = (yaml: string) => yaml): Promise<Cluster> {
  const strict = (yaml: string): string =>
    yaml
      .replace("lockDelayMs: 5000", "lockDelayMs: 0")
      .replace("rememberedClaimsPerSession: 1024", `rememberedClaimsPerSession: ${rememberedClaims}`);
  return Cluster.start({ size, edit: (yaml) => edit(strict(yaml)) });
}

export class Scene {
  readonly cluster: Cluster;
  readonly operator: Operator;
  /** The prefix of all names that this scenario uses. */
  readonly prefix = `${randomUUID().slice(0, 8)}/`;
  readonly #command: DriverCommand;
  readonly #ended = new AbortController();
  readonly #cleanups: (() => unknown)[] = [];
  #awaited: string | undefined;
  #hangTimer: NodeJS.Timeout | undefined;

  constructor(cluster: Cluster, command: DriverCommand) {
    this.cluster = cluster;
    this.operator = new Operator(cluster, this.#ended.signal);
    this.#command = command;
  }

  name(suffix: string): string {
    return this.prefix + suffix;
  }

  /** Starts a driver behind its own proxy. */
  async client(options: ClientOptions = {}): Promise<{ client: Driver; proxy: ClientProxy }> {
    // A process can take seconds to start, so each gets the whole time limit. A loop in `until` must still end.
    if (this.#awaited === undefined) this.#hangTimer?.refresh();
    const { ttlMs = longTtlMs, as, setsClock, nodeUrls = this.cluster.urls, environment } = options;
    const { timeoutMs, tokenFile, handlesSigterm, hostNames, spell = (url) => url, laterUrls = [] } = options;
    const proxy = await ClientProxy.start([...this.cluster.urls, ...laterUrls], hostNames !== undefined);
    const endpoints = nodeUrls.map((url) => spell(proxy.urlOf(url))).join();
    const client = new Driver((options.network ?? hostNames)?.wrap(this.#command) ?? this.#command, {
      HOLDFAST_ENDPOINTS: endpoints,
      ...environment,
    });
    this.defer(() => client.signal("SIGKILL"));
    this.defer(() => proxy.close());
    const opened = await client.call("open", { ttlMs, as, setsClock, timeoutMs, tokenFile, handlesSigterm });
    client.features = opened["features"] as readonly Feature[];
    return { client, proxy };
  }

  /**
   * Waits until a client with a short `timeoutMs` has a session. A process's first request also loads code and
   * connects, which can take longer than that timeout.
   */
  warmUp(client: Driver): Promise<void> {
    return this.until("a session", async () => {
      // The lock is outside the scenario's prefix.
      const hold = await client.request(`warm-up/${randomUUID()}`).reply;
      if (hold.error === undefined) await client.release(hold);
      return hold.error === undefined;
    });
  }

  /** Polls until `condition` holds. `what` is reported if the scenario hangs. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const before = this.#awaited;
    this.#awaited = what;
    while (!(await condition())) {
      this.#ended.signal.throwIfAborted();
      await pause(25);
    }
    this.#awaited = before;
  }

  untilQueued(name: string, count = 1): Promise<void> {
    return this.until(`${count} waiters`, async () => (await this.operator.lock(name)).queueLength >= count);
  }

  /** Fails at once if the call has ended without the event. Only `lost` can follow a success. */
  untilEvent(client: Driver, call: { readonly id: number }, name: string): Promise<void> {
    return this.until(`the event "${name}"`, () => {
      if (client.eventsOf(call).some(({ event }) => event === name)) return true;
      const reply = client.replies.get(call.id);
      if (reply === undefined || (reply.error === undefined && name === "lost")) return false;
      if (reply.error === undefined) throw new Error(`the call returned without the event "${name}"`);
      throw new Error(`the client failed before the event "${name}": ${reply.error}: ${reply["message"]}`);
    });
  }

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  /** Runs the scenario, and then stops everything that it started. */
  async play({ prepare, run, timeoutMs = hangTimeoutMs }: Scenario): Promise<void> {
    const awaited = (): string => this.#awaited ?? "a response from the driver, or the rival's grant";
    try {
      await prepare?.(this);
      const hang = new Promise<never>((_, reject) => {
        this.#hangTimer = setTimeout(
          () => reject(new Error(`timed out waiting for ${awaited()}`)),
          timeoutMs,
        );
      });
      await Promise.race([run(this), hang]);
    } finally {
      clearTimeout(this.#hangTimer);
      this.#hangTimer = undefined;
      this.#ended.abort();
      for (const cleanup of this.#cleanups) await cleanup();
    }
  }
}

/** Runs a scenario on `shared`, unless it needs a cluster of its own. */
export async function runScenario(
  scenario: Scenario,
  command: DriverCommand,
  shared: Cluster,
): Promise<void> {
  const own = await scenario.cluster?.();
  try {
    await new Scene(own ?? shared, command).play(scenario);
  } finally {
    await own?.destroy();
  }
}

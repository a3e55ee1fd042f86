/**
 * The agents of one MCP client. They share a session, but their locks conflict just like those of agents in
 * different clients. A call without an agent name is never attributed to an existing agent, because a client
 * may run several conversations concurrently and requests do not identify their conversation.
 */
import { randomBytes } from "node:crypto";
import type { ClusterView } from "../../api/types.ts";
import type { Holdfast } from "../../clients/typescript/holdfast.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { type ClusterRead, HolderLookup } from "./holders.ts";
import { Holdings, type HoldingsOptions } from "./holdings.ts";
import type { ResourceResolver } from "./lock-names.ts";
import { cloneName } from "./repository.ts";
import { type Agent, type ClusterAddress, holdsOrAwaits } from "./tools.ts";

export interface AgentsOptions extends Pick<Agent, "explain">, Omit<HoldingsOptions, "agent"> {
  readonly holdfast: Holdfast;
  readonly resolver: ResourceResolver;
  readonly read: ClusterRead;
}

/** Maximum time to delay a response while fetching the cluster name. */
const clusterTimeoutMs = 2_000;

export class Agents {
  readonly #options: AgentsOptions;
  readonly #agents = new Map<string, Agent>();
  #isClusterReported = false;

  constructor(options: AgentsOptions) {
    this.#options = options;
  }

  /**
   * Returns the agent with this name. If `name` is empty, creates a new agent and assigns it a name to use in
   * later calls.
   */
  of(name: string): Agent {
    if (name !== "") return this.#agents.get(name) ?? this.#create(name, name);
    const assignedName = `agent-${randomBytes(3).toString("hex")}`;
    const agent = this.#create(assignedName, this.#freeLabel());
    const isBusy = (other: Agent): boolean => other.holdings !== agent.holdings && holdsOrAwaits(other);
    return {
      ...agent,
      newcomer: {
        name: assignedName,
        hasCompany: () => [...this.#agents.values()].some(isBusy),
        leave: async () => {
          this.#agents.delete(assignedName);
          const { holdings } = agent;
          const resources = [...holdings.held.map(({ resource }) => resource), ...holdings.awaited];
          await Promise.all(resources.map((resource) => holdings.release(resource).catch(() => undefined)));
        },
      },
    };
  }

  /**
   * The label is visible to other clients. An assigned name must stay private, because it authenticates the
   * caller.
   */
  #create(name: string, label: string): Agent {
    const { holdfast, resolver, read, explain } = this.#options;
    const holdings = new Holdings(holdfast, {
      ...this.#options,
      agent: label,
      clone: cloneName(resolver.root),
    });
    const others = new HolderLookup({ read, resolver, holdings });
    const agent = { holdings, others, resolver, explain, cluster: () => this.#cluster() };
    this.#agents.set(name, agent);
    return agent;
  }

  /**
   * Returns an unused label. Most clients have a single conversation, which needs no label beyond the
   * client's own.
   */
  #freeLabel(): string {
    const used = new Set([...this.#agents.values()].map(({ holdings }) => holdings.agent));
    if (!used.has("")) return "";
    let number = 2;
    while (used.has(`unnamed ${number}`)) number++;
    return `unnamed ${number}`;
  }

  /** Returns the cluster's name and address on the first call, and undefined after that. */
  async #cluster(): Promise<ClusterAddress | undefined> {
    if (this.#isClusterReported) return undefined;
    this.#isClusterReported = true;
    const view = this.#options.read<ClusterView>("/v1/cluster").catch(() => undefined);
    const { name, node, members } = (await Promise.race([view, sleep(clusterTimeoutMs)])) ?? {};
    const address = members?.find(({ id }) => id === node)?.http;
    return name === undefined || address === undefined ? undefined : { name, address };
  }

  /** Cancels all waiting claims. */
  async stopWaiting(): Promise<void> {
    await Promise.all([...this.#agents.values()].map(({ holdings }) => holdings.stopWaiting()));
  }

  /** Releases all locks immediately, without reporting them as lost. */
  async close(): Promise<void> {
    for (const { holdings } of this.#agents.values()) holdings.releaseAll();
    await this.#options.holdfast.close();
  }
}

/**
 * Three nodes with the real request handlers and both ends of the proxy link, in virtual time. Raft is scripted, so
 * that each node learns of a leader change, or of a lost connection, at a time of its own.
 */
import { present } from "../../../src/base/assert.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import { defaultSettings } from "../../../src/core/locks/settings.ts";
import { createContext } from "../../../src/server/frontend/handlers/context.ts";
import type { HttpServerOptions, OtherMembers } from "../../../src/server/frontend/handlers/contract.ts";
import type { HttpContext } from "../../../src/server/frontend/handlers/exchange.ts";
import { immediateQueue } from "../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { defaultLimits } from "../../../src/server/frontend/listener/limits.ts";
import type { ProxyClock } from "../../../src/server/frontend/proxy/clock.ts";
import { ForwardedClients } from "../../../src/server/frontend/proxy/forwarded-clients.ts";
import {
  type ForwardedFrames,
  type ForwardedResponses,
  Forwarding,
} from "../../../src/server/frontend/proxy/forwarding.ts";
import type { HoldfastNode, NotLeading } from "../../../src/server/node/contract.ts";
import { createScheduler } from "./scheduler.ts";

interface Connection {
  readonly ends: readonly [ProxyNode, ProxyNode];
  /** The ends that have not noticed a loss. */
  readonly openAt: Set<ProxyNode>;
  readonly delayMs: number;
  isBroken: boolean;
}

export class ProxyCluster {
  readonly scheduler = createScheduler(() => undefined);
  readonly clock: ProxyClock = {
    nowMs: () => this.scheduler.now,
    afterTask: (run) => this.scheduler.after(0, run),
    afterTurn: (run) => this.scheduler.after(0, run),
    after: (ms, run) => {
      let isCanceled = false;
      this.scheduler.after(ms, () => isCanceled || run());
      return () => {
        isCanceled = true;
      };
    },
  };
  readonly random: Prng;
  /** The first node is the initial leader. */
  readonly nodes: readonly [ProxyNode, ProxyNode, ProxyNode];
  readonly #connections: Connection[] = [];
  readonly #log: ((text: string) => void) | undefined;
  #term = 1;

  constructor(random: Prng, log?: (text: string) => void) {
    this.random = random;
    this.#log = log;
    this.nodes = [new ProxyNode("n1", this), new ProxyNode("n2", this), new ProxyNode("n3", this)];
    for (const from of this.nodes) for (const to of this.nodes) if (from !== to) this.#dial([from, to]);
  }

  note(text: string): void {
    this.#log?.(`${this.scheduler.now} ${text}`);
  }

  advance(ms: number): void {
    this.scheduler.runUntil(this.scheduler.now + ms, () => false);
  }

  #dial(ends: Connection["ends"]): void {
    this.#connections.push({
      ends,
      openAt: new Set(ends),
      delayMs: this.random.pick([1, 20, 300]),
      isBroken: false,
    });
  }

  /** Returns the oldest connection that `from` takes for open. */
  connection(from: ProxyNode, to: string): Connection | undefined {
    return this.#connections.find(
      ({ ends, openAt }) => openAt.has(from) && ends.some(({ name }) => name === to),
    );
  }

  send(from: ProxyNode, to: string, text: string): boolean {
    const connection = this.connection(from, to);
    if (connection === undefined || from.isCongested) return false;
    from.messagesSent++;
    this.note(`${from.name}>${to} ${connection.isBroken ? "loses" : "sends"} ${text}`);
    if (connection.isBroken) return true;
    const receiver = present(
      connection.ends.find((end) => end !== from),
      "the other end",
    );
    this.scheduler.after(connection.delayMs, () => {
      if (connection.openAt.has(receiver)) receiver.handleMessage(from.name, JSON.parse(text));
    });
    return true;
  }

  breakConnection(): void {
    const working = this.#connections.filter(({ isBroken }) => !isBroken);
    if (working.length === 0) return;
    const connection = this.random.pick(working);
    connection.isBroken = true;
    const [one, two] = connection.ends;
    for (const end of connection.ends)
      this.scheduler.after(this.#noticeMs(), () => {
        const peer = end === one ? two : one;
        this.note(`${end.name} notices a lost connection to ${peer.name}`);
        connection.openAt.delete(end);
        end.outbound.handlePeerDisconnect(peer.name);
        end.inbound.handlePeerDisconnect(peer.name);
      });
    this.scheduler.after(this.random.pick([10, 1_500]), () => this.#dial(connection.ends));
  }

  /** Starts a new term. As in Raft, the winner is the first to know that it leads. */
  elect(winner: ProxyNode, afterMs: number): void {
    const term = ++this.#term;
    for (const node of this.nodes) {
      const learn = (leader: string | undefined): void => {
        if (term < node.term) return;
        this.note(`${node.name} has leader ${leader ?? "none"} in term ${term}`);
        node.term = term;
        node.leader = leader;
      };
      const knownMs = afterMs + (node === winner ? 0 : 1 + this.#noticeMs());
      this.scheduler.after(Math.min(this.#noticeMs(), knownMs - 1), () => learn(undefined));
      this.scheduler.after(knownMs, () => learn(winner.name));
    }
  }

  #noticeMs(): number {
    return this.random.pick([0, 30, 400, 2_000]);
  }
}

export class ProxyNode {
  readonly name: string;
  readonly context: HttpContext;
  readonly outbound: Forwarding;
  readonly inbound: ForwardedClients;
  leader: string | undefined = "n1";
  term = 1;
  /** While true, the transport accepts no messages from this node. */
  isCongested = false;
  messagesSent = 0;

  constructor(name: string, cluster: ProxyCluster) {
    const { clock, random } = cluster;
    this.name = name;
    const node = createScriptedNode(this, cluster);
    const options: HttpServerOptions = {
      name,
      node: () => node,
      starting: () => "starting",
      urlOf: (member) => `http://${member}`,
      listen: { host: "", port: 0 },
      bodyBytes: 65_536,
      batchBytes: 65_536,
      connections: 1_000,
      internalError: (error) => {
        throw error;
      },
    };
    const members: OtherMembers = {
      redirectedClients: 0,
      leader: () => {
        const member = this.leader;
        if (member === undefined || member === name) return undefined;
        return cluster.connection(this, member) && member;
      },
      send: (to, text) => cluster.send(this, to, text),
    };
    const randomHex = (bytes: number): string =>
      random
        .uint32()
        .toString(16)
        .padStart(2 * bytes, "0");
    this.context = createContext(options, defaultLimits, { after: clock.after, randomHex }, immediateQueue);
    this.outbound = new Forwarding(this.context, members, clock);
    this.inbound = new ForwardedClients(this.context, members, { newId: () => name, clock });
  }

  handleMessage(from: string, message: ForwardedFrames | ForwardedResponses): void {
    if ("frames" in message) this.inbound.handleMessage(from, message);
    else this.outbound.handleMessage(from, message);
  }
}

const state = { ...createLockState(), settings: defaultSettings };

/** Returns a node without sessions. So `not-found` is the response that only a leader can give. */
function createScriptedNode(self: ProxyNode, { scheduler, random }: ProxyCluster): HoldfastNode {
  const notLeading: HoldfastNode["notLeading"] = () =>
    self.leader === self.name ? undefined : { kind: "not-leader", leader: self.leader };
  const applied = { kind: "applied", outcome: { kind: "session-unknown" }, revision: 1 } as const;
  const write = (_: unknown, reply: (result: typeof applied | NotLeading) => void): void => {
    const elsewhere = notLeading();
    if (elsewhere !== undefined) reply(elsewhere);
    else scheduler.after(random.pick([1, 500]), () => reply(notLeading() ?? applied));
  };
  const node: Partial<HoldfastNode> = {
    applyDeferred: () => undefined,
    get term() {
      return self.term;
    },
    clusterId: "simulated",
    get isServing() {
      return notLeading() === undefined;
    },
    notLeading,
    propose: write,
    keepAlive: write,
    staleView: () => ({ state, clusterTimeMs: 0, revision: 1 }),
  };
  return node as HoldfastNode;
}

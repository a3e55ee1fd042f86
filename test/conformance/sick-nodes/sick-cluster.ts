/**
 * A cluster of real nodes with the default timing, which suffers one fault. n1 leads until then, and n2 is the
 * follower that gets sick. All nodes serve the same port on different loopback addresses, so one name can stand for all.
 */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { present, unreachable } from "../../../src/base/assert.ts";
import { ClusterNode, eventually } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { pause } from "../../support/wait.ts";
import { Network } from "../../tools/chaos/network.ts";
import { canReplaceHosts } from "../host-names.ts";
import { DirectOperator } from "./direct-operator.ts";
import type { Fault } from "./selection.ts";

export interface Member {
  readonly id: string;
  /** The IP address and port of its API. */
  readonly host: string;
  readonly port: number;
  /** A name if drivers can have their own `/etc/hosts`, which can then hide the member. Otherwise `host`. */
  readonly advertisedHost: string;
  readonly peerPort: number;
  readonly node: ClusterNode;
}

interface View {
  readonly leader?: string;
}

/** The name of the whole cluster, which the nodes accept and their certificates cover. */
export const serviceName = "holdfast.test";

/** A node's first second takes a whole core, which it would not share with the clients in production. */
const startupMs = 1_000;

const sickIds = { "the leader": ["n1"], "its follower": ["n2"], "two of five": ["n2", "n1"] };

export class SickCluster {
  readonly scheme: string;
  readonly #fault: Fault;
  readonly #program: string;
  readonly #directory = mkdtempSync(join(tmpdir(), "holdfast-sick-"));
  readonly #ended = new AbortController();
  #members: readonly Member[] = [];
  #operator: DirectOperator | undefined;
  #network: Network | undefined;
  #election: Promise<void> | undefined;

  /** The nodes run the program of the checkout `build`. */
  constructor(fault: Fault, build: string) {
    this.scheme = fault.tls ? "https" : "http";
    this.#fault = fault;
    this.#program = join(build, "bin/holdfast.js");
  }

  /** Those that get sick come first. */
  get members(): readonly Member[] {
    return [...this.#sick, ...this.#healthy];
  }

  get #sick(): readonly Member[] {
    return sickIds[this.#fault.sick].flatMap((id) => this.#members.filter((member) => member.id === id));
  }

  get #healthy(): readonly Member[] {
    return this.#members.filter((member) => !this.#sick.includes(member));
  }

  /** It uses only the healthy nodes. */
  get operator(): DirectOperator {
    return present(this.#operator, "the operator of a started cluster");
  }

  /** The variables that give a client access. */
  get environment(): Readonly<Record<string, string>> {
    if (!this.#fault.tls) return {};
    return { HOLDFAST_CA: this.#path("tls/ca.crt"), HOLDFAST_TOKEN_FILE: this.#path("tls/admin.token") };
  }

  async start(): Promise<void> {
    const [port = 0, ...peerPorts] = await freePorts(1 + this.#fault.members);
    this.#members = peerPorts.map((peerPort, i) => this.#createMember(i, port, peerPort));
    if (this.#fault.fault === "cut off")
      this.#network = await Network.open(this.#members.map((member) => ({ ...member, httpPort: port })));
    for (const member of this.#members) this.#configure(member, () => "bootstrap");
    if (this.#fault.tls) await this.#run("cert", "--config", this.#path("n1.yaml"));
    this.#operator = this.#createOperator();
    await Promise.all(this.#members.map(({ id }) => this.#init(id, id)));
    if (this.#fault.fault === "not joined")
      await Promise.all(this.#sick.map(({ id }) => this.#init(id, `${id}-empty`, "--join")));
    await this.#startNodes();
    if (this.#network !== undefined) await this.#separateLinks(this.#network);
    await this.restoreLeader();
  }

  /** Makes n1 the leader. A busy machine can cause an election at any time. */
  async restoreLeader(): Promise<void> {
    const isLeader = async (): Promise<boolean> => {
      if ((await this.operator.request<View>("GET", "cluster")).leader === "n1") return true;
      await this.operator.request("POST", "cluster:transfer-leadership", { to: "n1" });
      return false;
    };
    await eventually(isLeader, () => "n1 did not become the leader");
  }

  /** Resolves once the fault is in effect. */
  async injectFault(): Promise<void> {
    await Promise.all(this.#sick.map((member) => this.#sicken(member)));
  }

  /** Resolves once every healthy node knows a healthy leader. All callers share one poll, to spare the nodes. */
  untilElected(): Promise<void> {
    this.#election ??= this.#pollUntilElected();
    return this.#election;
  }

  saveLogs(directory: string): void {
    mkdirSync(directory, { recursive: true });
    for (const { id, node } of this.#members) writeFileSync(join(directory, `${id}.log`), node.stderr);
  }

  async destroy(): Promise<void> {
    this.#ended.abort();
    await Promise.all(this.#members.map(({ node }) => node.kill()));
    await this.#network?.close();
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }

  async #pollUntilElected(): Promise<void> {
    for (const member of this.#healthy)
      await this.#until(member, "find a healthy leader", async () => {
        const response = await this.operator
          .send("GET", `${member.node.url}/v1/cluster`)
          .catch(() => undefined);
        return this.#healthy.some(({ id }) => id === (response?.view as View | undefined)?.leader);
      });
  }

  async #sicken(member: Member): Promise<void> {
    const { id, node } = member;
    const { fault } = this.#fault;
    switch (fault) {
      case "killed":
        return node.kill();
      case "hung":
        return node.signal("SIGSTOP");
      case "cut off": {
        const others = this.#members.filter((other) => other !== member).map((other) => other.id);
        return void present(this.#network, "the network").split([id], others, "swallow");
      }
      case "not joined":
        await node.kill();
        this.#startNode(member, `${id}-empty`);
        await this.#until(member, "respond", async () => (await this.#readinessOf(member)) !== undefined);
        return pause(startupMs);
      default:
        return unreachable(fault);
    }
  }

  #createMember(index: number, port: number, peerPort: number): Member {
    const id = `n${index + 1}`;
    // These addresses share equally many bits with 127.0.0.1, so resolvers keep their order (RFC 6724 §6, rule 9).
    const host = `127.0.0.${11 + index}`;
    const url = `${this.scheme}://${host}:${port}`;
    const node = new ClusterNode({ id, url, directory: this.#directory, config: this.#path(`${id}.yaml`) });
    return {
      id,
      host,
      port,
      advertisedHost: canReplaceHosts ? `${id}.${serviceName}` : host,
      peerPort,
      node,
    };
  }

  /** `dialerOf` selects the network's proxy through which `self` reaches a member. */
  #configure(self: Member, dialerOf: (member: Member) => string): void {
    const file = {
      clusterName: "sick",
      members: this.#members.map((member) => ({
        id: member.id,
        peer: this.#network?.peerAddress(dialerOf(member), member.id) ?? `127.0.0.1:${member.peerPort}`,
        http: `${member.advertisedHost}:${member.port}`,
      })),
      listen: { http: `${self.host}:${self.port}`, peer: `127.0.0.1:${self.peerPort}` },
      security: {
        hosts: [serviceName, ...this.#members.map(({ host }) => host)].join(),
        ...(this.#fault.tls ? { tls: "tls" } : { open: true }),
      },
    };
    // JSON is valid YAML.
    writeFileSync(this.#path(`${self.id}.yaml`), JSON.stringify(file));
  }

  /** Restarts the nodes with a proxy for each pair. The bootstrap needed the same addresses in all files. */
  async #separateLinks(network: Network): Promise<void> {
    await Promise.all(this.#members.map(({ node }) => node.kill()));
    for (const self of this.#members) {
      // After a failed dial, a node tries the advertised address, which would bypass the cut.
      network.blockDial("bootstrap", self.id);
      this.#configure(self, (member) => (member === self ? "bootstrap" : self.id));
    }
    await this.#startNodes();
  }

  async #startNodes(): Promise<void> {
    for (const member of this.#members) this.#startNode(member, member.id);
    for (const member of this.#members)
      await this.#until(member, "become ready", async () => (await this.#readinessOf(member)) === 200);
  }

  /** Returns the status of `/readyz`, or undefined without a response. */
  async #readinessOf({ node }: Member): Promise<number | undefined> {
    return (await this.operator.send("GET", `${node.url}/readyz`).catch(() => undefined))?.status;
  }

  #startNode({ node }: Member, data: string): void {
    node.start({ program: [this.#program], data: this.#path(data), hasOwnSession: true });
  }

  async #until({ id, node }: Member, what: string, condition: () => Promise<boolean>): Promise<void> {
    const failure = (): string => `${id} did not ${what}: ${node.stderr}`;
    await eventually(() => (node.isRunning ? condition() : Promise.reject(new Error(failure()))), failure);
  }

  #createOperator(): DirectOperator {
    const read = (name: string): string => readFileSync(this.#path(`tls/${name}`), "utf8").trim();
    const credentials = this.#fault.tls ? { ca: read("ca.crt"), token: read("admin.token") } : undefined;
    return new DirectOperator(
      this.#healthy.map(({ node }) => node.url),
      credentials,
      this.#ended.signal,
    );
  }

  #init(id: string, data: string, ...flags: readonly string[]): Promise<unknown> {
    return this.#run(
      "init",
      "--config",
      this.#path(`${id}.yaml`),
      "--id",
      id,
      "--data",
      this.#path(data),
      ...flags,
    );
  }

  #run(...args: readonly string[]): Promise<unknown> {
    return promisify(execFile)(process.execPath, [this.#program, ...args]);
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}

/**
 * A cluster in virtual time whose members can become sick. Virtual members have no connections and do not proxy, so
 * this file models both: a client keeps one connection per endpoint until it discards it. TLS and WebSockets are left
 * to the tests on real nodes.
 */
import type { ClientHost } from "../../../src/clients/typescript/transport/host.ts";
import {
  type ClientHttpRequest,
  type ClientHttpResponse,
  slowMs,
} from "../../../src/clients/typescript/transport/http-types.ts";
import { idOf } from "../../../src/testing/member.ts";
import type { Cell } from "../../conformance/sick-nodes/cells.ts";
import { World } from "./world.ts";

/** The endpoint of a name or a load balancer. */
export const serviceUrl = "http://service";
const never = new Promise<never>(() => undefined);

export class SickWorld extends World {
  readonly names: readonly string[];
  readonly #faults = new Map<string, Cell["fault"]>();
  #sickAtMs = 0;

  constructor(size: Cell["members"], seed: number) {
    super({ members: size, seed });
    this.names = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    for (const name of this.names) {
      const member = this.member(name);
      const receive = member.receive.bind(member);
      const reaches = (other: string) => !this.#faults.has(name) && !this.#faults.has(other);
      member.receive = (from, message) => void (reaches(from.split("@")[0] ?? "") && receive(from, message));
      member.peers = () =>
        this.names
          .filter((other) => other !== name)
          .map((other) => ({
            name: other,
            member: idOf(other),
            connected: this.member(other).isUp,
            lastContactMs: reaches(other) ? 0 : this.nowMs - this.#sickAtMs,
            knownVersion: undefined,
            revision: 0,
          }));
    }
  }

  get leader(): string | undefined {
    return this.names.find((name) => !this.#faults.has(name) && this.member(name).isLeading);
  }

  sicken(names: readonly string[], fault: Cell["fault"]): void {
    this.#sickAtMs = this.nowMs;
    for (const name of names) {
      this.#faults.set(name, fault);
      if (fault === "killed" || fault === "not joined") this.member(name).kill();
    }
  }

  /** `order` has the members as the name resolves, or as the load balancer takes them in turn. */
  createClientHost(endpoints: Cell["endpoints"], order: readonly string[]): ClientHost {
    const machine = this.createHost();
    const isBalanced = endpoints === "a load balancer";
    let [backends, connected] = [order, undefined as string | undefined];
    const moveLast = (name: string) => (backends = [...backends.filter((each) => each !== name), name]);
    const disconnect = (origin: string) => void (origin === serviceUrl && (connected = undefined));
    const connect = (): string => {
      if (connected !== undefined && this.#faults.get(connected) !== "killed") return connected;
      connected = backends.find((name) => this.#faults.get(name) !== "killed") ?? "";
      if (isBalanced) moveLast(connected);
      return connected;
    };
    const exchange: ClientHost["exchange"] = (url, { ending = {}, ...request }) => {
      const { origin, hostname, pathname, search } = new URL(url);
      const name = origin === serviceUrl ? connect() : hostname;
      const inner = { end: undefined as unknown as () => void };
      return new Promise((resolve, reject) => {
        const isDropped = isBalanced && origin !== serviceUrl;
        ending.end = () => {
          inner.end?.();
          reject(Object.assign(new Error("aborted"), { isSent: !isDropped }));
        };
        ending.demote = () => void (origin === serviceUrl && !isBalanced && moveLast(name));
        if (isDropped) machine.after(slowMs, () => request.unreached?.());
        else this.#serve(name, pathname + search, { ...request, ending: inner }).then(resolve, reject);
      });
    };
    return {
      readClocks: () => machine.readClocks(),
      after: (ms, run) => machine.after(ms, run),
      random: () => this.random.next(),
      exchange,
      discardSilent: disconnect,
      closeIdle: disconnect,
    };
  }

  async #serve(name: string, target: string, request: ClientHttpRequest): Promise<ClientHttpResponse> {
    const fault = () => this.#faults.get(name);
    if (fault() === "hung") return never;
    if (fault() === "not joined") return noLeader(name, { reason: "not-started" });
    let response = await this.host.exchange(`http://${name}${target}`, request);
    if (response.status === 307) response = await this.#proxy(name, response, request);
    if (fault() === "killed" || fault() === "not joined") throw new Error("socket hang up");
    return fault() === "hung" ? never : response;
  }

  /** The follower responds with 503 once it has lost that leader. */
  #proxy(
    name: string,
    redirect: ClientHttpResponse,
    request: ClientHttpRequest,
  ): Promise<ClientHttpResponse> {
    const location = String(redirect.headers["location"]);
    const leader = new URL(location).hostname;
    const isLinked = () => !this.#faults.has(name) && !this.#faults.has(leader);
    return new Promise((resolve) => {
      let cancel = (): void => undefined;
      const check = async (): Promise<void> => {
        const view = await this.host.exchange(`http://${name}/v1/cluster`, {}).catch(() => undefined);
        if (JSON.parse(view?.text ?? "{}").leader === leader) cancel = this.host.after(100, check);
        else resolve(noLeader(name));
      };
      const watch = (): void => void (isLinked() ? (cancel = this.host.after(slowMs, watch)) : check());
      watch();
      if (!isLinked()) return;
      this.host.exchange(location, request).then(
        (response) => {
          if (!isLinked()) return;
          cancel();
          resolve({ ...response, headers: { ...response.headers, "holdfast-node": name } });
        },
        () => resolve(noLeader(name)),
      );
    });
  }
}

function noLeader(name: string, fields: object = {}): ClientHttpResponse {
  const text = JSON.stringify({ code: "no-leader", detail: "There is no leader.", ...fields });
  return { status: 503, headers: { "holdfast-node": name }, text };
}

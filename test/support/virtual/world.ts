/**
 * The real cluster in virtual time, with client processes whose requests a test can fail. `run.ts` starts the
 * CLI in such a process, and `library.ts` the client library.
 */
import type { JobsView, LockView } from "../../../src/api/types.ts";
import { createPrng } from "../../../src/base/prng.ts";
import { createRequests } from "../../../src/clients/typescript/routing/requests.ts";
import type { ApiRequest } from "../../../src/clients/typescript/routing/try.ts";
import { sleep } from "../../../src/clients/typescript/transport/abort.ts";
import type { ClientHost } from "../../../src/clients/typescript/transport/host.ts";
import type {
  ClientHttpRequest,
  ClientHttpResponse,
  Ending,
} from "../../../src/clients/typescript/transport/http-types.ts";
import { type TestClusterOptions, VirtualCluster, type VirtualHost } from "../../../src/testing/cluster.ts";

export interface SentRequest {
  /** A verb such as `keepalive`, or else the method and collection, such as `DELETE claims`. */
  readonly kind: string;
  readonly origin: string;
  readonly path: string;
  readonly body: Record<string, unknown>;
  readonly atMs: number;
}

export type RequestFault =
  | "undelivered"
  /** Applied, but the response is lost. */
  | "no-response"
  /** Applied, but the connection breaks. */
  | "reset"
  /** The request arrives late, even if the client has given up by then. */
  | { readonly requestDelayMs: number }
  | { readonly responseDelayMs: number }
  /** Not applied. */
  | { readonly status: number; readonly body: object };

export type Faults = (request: SentRequest) => RequestFault | undefined;

/** A period in which a command or callback relies on a lock. */
export interface WorkSpan {
  readonly lock: string;
  readonly fence: number;
  readonly startMs: number;
  endMs: number;
  /** False if it was interrupted, or has not ended. */
  isFinished: boolean;
}

export function failing(kind: string, fault: RequestFault, times = Infinity): Faults {
  let count = 0;
  return (request) => (request.kind === kind && count++ < times ? fault : undefined);
}

export async function createWorld(options: TestClusterOptions = {}): Promise<World> {
  const world = new World({ members: 1, ...options });
  await world.begin();
  return world;
}

export class World extends VirtualCluster {
  readonly endpoints = ["http://n1"];
  readonly spans: WorkSpan[] = [];
  readonly random = createPrng(1);
  /** Never paused or partitioned. */
  readonly host = this.createHost();
  readonly #requests = createRequests({ endpoints: this.endpoints, timeoutMs: 10_000, host: this.host });

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return sleep(ms, signal, this.host);
  }

  beginWork(lock: string, fence: number): WorkSpan {
    const span = { lock, fence, startMs: this.nowMs, endMs: Infinity, isFinished: false };
    this.spans.push(span);
    return span;
  }

  async waitFor(condition: () => unknown, stepMs = 50): Promise<void> {
    const untilMs = this.nowMs + 900_000;
    await this.advance(0);
    while (!condition()) {
      if (this.nowMs > untilMs) throw new Error(`still false after 15 virtual minutes: ${String(condition)}`);
      await this.advance(stepMs);
    }
  }

  /** Sends an operator's request, which must succeed. */
  async request<View>(
    method: ApiRequest["method"],
    path: string,
    body?: Record<string, unknown>,
  ): Promise<View> {
    const response = await this.until(this.#requests.request({ method, path, ...(body && { body }) }));
    if (response.status >= 300) throw new Error(response.text);
    return response.body as View;
  }

  lock(name: string): Promise<LockView> {
    return this.request("GET", `/v1/locks/${name}`);
  }

  async job(name: string) {
    return (await this.request<JobsView>("GET", `/v1/jobs?name=${name}`)).items[0];
  }

  override async revoke(name: string, inMs = 0): Promise<void> {
    const [holder] = (await this.lock(name)).holders;
    await this.request("POST", `/v1/claims/${holder?.claimId}:revoke`, { reason: "a test", inMs });
  }

  async killSession(name: string): Promise<void> {
    const [holder] = (await this.lock(name)).holders;
    await this.request("POST", `/v1/sessions/${holder?.sessionRef}:kill`, { reason: "a test" });
  }
}

export class VirtualProcess {
  readonly machine: VirtualHost;
  readonly host: ClientHost;
  readonly requests: SentRequest[] = [];
  faults: Faults | undefined;
  readonly #world: World;
  readonly #connections = new Set<Ending>();
  #hasExited = false;

  constructor(world: World, faults?: Faults) {
    const machine = world.createHost();
    const digit = () => world.random.between(0, 15).toString(16);
    this.#world = world;
    this.machine = machine;
    this.faults = faults;
    this.host = {
      readClocks: () => machine.readClocks(),
      after: (ms, run) => machine.after(ms, run),
      exchange: (url, request) => this.#exchange(url, request),
      random: () => world.random.next(),
      randomHex: (bytes) => Array.from({ length: 2 * bytes }, digit).join(""),
    };
  }

  sent(kind: string): readonly SentRequest[] {
    return this.requests.filter((request) => request.kind === kind);
  }

  /** The reports that record a job as done. */
  get records(): readonly SentRequest[] {
    return this.sent("report").filter(({ body }) => body["once"] === true);
  }

  /** Closes the connections. No timer or response reaches the process afterward. */
  exit(): void {
    this.#hasExited = true;
    this.machine.pause();
    for (const connection of this.#connections) connection.end?.();
  }

  #exchange(url: string, request: ClientHttpRequest): Promise<ClientHttpResponse> {
    const { origin, pathname: path } = new URL(url);
    const kind = path.split(":")[1] ?? `${request.method} ${path.split("/")[2]}`;
    const sent = { kind, origin, path, body: JSON.parse(request.body ?? "{}"), atMs: this.#world.nowMs };
    return new Promise((resolve, reject) => {
      if (this.#hasExited) return;
      this.requests.push(sent);
      const fault = this.faults?.(sent);
      const ending: Ending = {};
      this.#connections.add(ending);
      const fail = (error: unknown) => void (this.#hasExited || reject(error));
      const hangUp = () => {
        fail(Object.assign(new Error("socket hang up"), { code: "ECONNRESET", isSent: true }));
        ending.end?.();
      };
      const deliver = (respond: (response: ClientHttpResponse) => unknown) =>
        void this.machine
          .exchange(url, { ...request, ending })
          .then(respond, fail)
          .finally(() => this.#connections.delete(ending));
      if (request.ending !== undefined) request.ending.end = hangUp;
      if (fault === undefined) return deliver(resolve);
      if (fault === "undelivered") return;
      if (fault === "no-response") return deliver(() => undefined);
      if (fault === "reset") return deliver(hangUp);
      if ("requestDelayMs" in fault)
        return void this.#world.host.after(fault.requestDelayMs, () => deliver(resolve));
      if ("responseDelayMs" in fault)
        return deliver((response) => this.machine.after(fault.responseDelayMs, () => resolve(response)));
      const { status, body } = fault;
      const text = JSON.stringify({ status, detail: "Injected.", ...body });
      this.machine.after(1, () => resolve({ status, headers: { "holdfast-node": "n1" }, text }));
    });
  }
}

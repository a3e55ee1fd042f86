/**
 * W4: clients that keep acquiring and releasing locks while a node is killed or hangs. Each attempt has a
 * timeout. After a failure, the client pauses and tries another node. An attempt follows redirects, except to
 * an address that just timed out. Retries reuse the same IDs. The clients record the time of each successful
 * acquire, and the main process analyzes those times.
 */
import { type HttpResponse, headerOf } from "../http-response.ts";
import { type FailoverSpec, hostClockMs, type LoadEvent, pause } from "../spec.ts";
import { Connection, encodeHttpRequest, type Request } from "./connection.ts";
import { type BenchResponse, ClientScript } from "./requests.ts";

/** Rejects on the first invalid response. */
export async function runFailover(spec: FailoverSpec, emit: (event: LoadEvent) => void): Promise<void> {
  const clients = Array.from({ length: spec.clients }, (_, i) => new Client(spec, i));
  await Promise.all(clients.map((client) => client.open()));
  const loops = Promise.all(clients.map((client) => client.loop()));
  await Promise.race([loops, pause(spec.warmupMs)]);
  emit({ kind: "start" });
  await Promise.race([loops, pause(spec.windowMs)]);
  const endedMs = hostClockMs();
  emit({ kind: "end" });
  for (const client of clients) client.stop();
  await loops;
  emit({
    kind: "failover",
    result: {
      acquired: clients.map(({ acquired }) => acquired),
      endedMs,
      failedAttempts: clients.reduce((sum, { failedAttempts }) => sum + failedAttempts, 0),
    },
  });
}

class Client {
  readonly acquired: number[] = [];
  failedAttempts = 0;
  readonly #spec: FailoverSpec;
  readonly #script: ClientScript;
  readonly #connections = new Map<string, Connection>();
  #endpoint: string;
  /**
   * The endpoint on which the last attempt timed out. The client avoids this endpoint until `untilMs`, even
   * if redirected to it.
   */
  #hung: { readonly endpoint: string; readonly untilMs: number } | undefined;
  #isStopped = false;
  #renewAtMs = 0;

  constructor(spec: FailoverSpec, index: number) {
    this.#spec = spec;
    this.#script = new ClientScript(spec.prefix, index);
    this.#endpoint = spec.endpoints[0] ?? "";
  }

  async open(): Promise<void> {
    const sent = performance.now();
    const response = await this.#retry(this.#script.open());
    if (response !== undefined) this.#renewAtMs = sent + this.#script.checkOpened(response);
  }

  stop(): void {
    this.#isStopped = true;
    for (const connection of this.#connections.values()) connection.destroy();
  }

  async loop(): Promise<void> {
    while (!this.#isStopped) {
      if (performance.now() >= this.#renewAtMs) await this.#renew();
      const held = await this.#retry(this.#script.acquire(), this.#script.acquireAgain());
      if (held === undefined) return;
      this.#script.checkAcquired(held);
      this.acquired.push(Math.round(hostClockMs() * 10) / 10);
      const released = await this.#retry(this.#script.release());
      if (released === undefined) return;
      this.#script.checkReleased(released);
    }
  }

  async #renew(): Promise<void> {
    const sent = performance.now();
    const response = await this.#retry(this.#script.renew());
    if (response !== undefined) this.#renewAtMs = sent + this.#script.checkRenewed(response);
  }

  /** Retries until a node responds. Returns undefined if the run stops first. */
  async #retry(request: Request, retryRequest: Request = request): Promise<BenchResponse | undefined> {
    for (let next = request; !this.#isStopped; next = retryRequest) {
      const response = await this.#attempt(next);
      if (response !== undefined) return response;
      this.failedAttempts++;
      await pause(this.#spec.pauseMs);
    }
    return undefined;
  }

  async #attempt(request: Request): Promise<BenchResponse | undefined> {
    const until = performance.now() + this.#spec.attemptMs;
    for (let hops = 0; hops < 3; hops++) {
      const response = await this.#send(request, until);
      if (response === "timeout") {
        this.#hung = { endpoint: this.#endpoint, untilMs: performance.now() + 4 * this.#spec.attemptMs };
        break;
      }
      if (response === "broken" || response.status === 503) break;
      if (response.status !== 307) return response;
      const leader = /^http:\/\/([^/]+)/.exec(headerOf(response, "location") ?? "")?.[1];
      if (leader === undefined || this.#isHung(leader)) break;
      this.#endpoint = leader;
    }
    this.#switchEndpoint();
    return undefined;
  }

  #isHung(endpoint: string): boolean {
    return this.#hung?.endpoint === endpoint && performance.now() < this.#hung.untilMs;
  }

  #switchEndpoint(): void {
    const { endpoints } = this.#spec;
    const from = endpoints.indexOf(this.#endpoint);
    for (let step = 1; step <= endpoints.length; step++) {
      const next = endpoints[(from + step) % endpoints.length];
      if (next === undefined || this.#isHung(next)) continue;
      this.#endpoint = next;
      return;
    }
  }

  #send(request: Request, untilMs: number): Promise<HttpResponse | "timeout" | "broken"> {
    const endpoint = this.#endpoint;
    const connection = this.#connection(endpoint);
    return new Promise((resolve) => {
      const timer = setTimeout(
        () => {
          connection.destroy();
          resolve(this.#isStopped ? "broken" : "timeout");
        },
        Math.max(0, untilMs - performance.now()),
      );
      const end = (result: HttpResponse | "broken") => {
        clearTimeout(timer);
        resolve(result);
      };
      connection.send(encodeHttpRequest(request, endpoint), { response: end, broken: () => end("broken") });
    });
  }

  #connection(endpoint: string): Connection {
    const known = this.#connections.get(endpoint);
    if (known !== undefined && !known.isBroken) return known;
    const connection = new Connection(endpoint);
    this.#connections.set(endpoint, connection);
    return connection;
  }
}

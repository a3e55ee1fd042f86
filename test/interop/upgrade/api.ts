/**
 * Sends requests to a cluster whose nodes are restarting. As the protocol requires, a request with an unknown
 * outcome is retried with the same IDs.
 */
import { connect } from "node:net";
import { type Cluster, eventually } from "../../support/cluster.ts";

/** The union of the response fields that the upgrade test reads. */
export interface Body {
  readonly code?: string;
  readonly state?: string;
  readonly fence?: number;
  readonly revision?: number;
  readonly sessionRef?: string;
  readonly resources?: readonly Granted[];
}

export interface Granted {
  readonly lock?: string;
  readonly mode?: string;
  readonly semaphore?: string;
  readonly permits?: number;
  readonly slots?: readonly number[];
  readonly note?: string;
}

export class Api {
  readonly #cluster: Cluster;
  #nextNode = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /**
   * `request` is a method and a path. Throws unless the response has one of the `expected` statuses or error
   * codes.
   */
  async send(request: string, body?: object, expected: readonly (number | string)[] = [200]): Promise<Body> {
    const [method = "", path = ""] = request.split(" ");
    const content = body && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    const { status, result } = await this.#retryUntilDecided(request, async (url) => {
      const response = await fetch(url + path, { method, ...content });
      const result = (await response.json()) as Body;
      return response.status === 503 ? undefined : { status: response.status, result };
    });
    if (expected.includes(status) || expected.includes(result.code ?? "")) return result;
    throw new Error(`${request} ${JSON.stringify(body)} returned ${status} ${JSON.stringify(result)}`);
  }

  /** Sends an idempotent Redis command, and returns the last line of its reply. */
  redis(...args: readonly string[]): Promise<string> {
    return this.#retryUntilDecided(args.join(" "), async (url) => {
      const socket = connect(Number(new URL(url).port), "127.0.0.1").setEncoding("utf8");
      socket.write(`*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join("")}`);
      let reply = "";
      for await (const text of socket) {
        reply += text;
        const line = /^(?:\$\d+\r\n(.*)|(\$-1|[-+:].*))\r\n$/.exec(reply);
        if (line !== null) return reply.startsWith("-TRYAGAIN") ? undefined : (line[1] ?? line[2]);
      }
      return undefined;
    });
  }

  #retryUntilDecided<T>(request: string, attempt: (url: string) => Promise<T | undefined>): Promise<T> {
    const { urls } = this.#cluster;
    let failure: unknown = "the cluster is unavailable";
    const next = (): Promise<T | undefined> =>
      attempt(urls[this.#nextNode++ % urls.length] ?? "").catch((error: unknown) => {
        failure = error;
        return undefined;
      });
    return eventually(next, () => `${request} got no definite response: ${failure}`);
  }
}

/** An operator that also speaks TLS, and reaches nodes by IP address, whatever names they advertise. */
import { once } from "node:events";
import { type IncomingMessage, Agent as PlainAgent, request } from "node:http";
import { Agent as TlsAgent } from "node:https";
import { json } from "node:stream/consumers";
import { timeoutSignal } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import { Operator } from "../operator.ts";

export interface Credentials {
  readonly ca: string;
  readonly token: string;
}

export class DirectOperator extends Operator {
  readonly #urls: readonly string[];
  readonly #signal: AbortSignal;
  readonly #agent: PlainAgent;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(urls: readonly string[], credentials: Credentials | undefined, signal: AbortSignal) {
    super({ urls }, signal);
    this.#urls = urls;
    this.#signal = signal;
    this.#agent = credentials
      ? new TlsAgent({ keepAlive: true, ca: credentials.ca })
      : new PlainAgent({ keepAlive: true });
    this.#headers = {
      "holdfast-pass-on": "yes",
      ...(credentials && { "holdfast-token": credentials.token }),
    };
  }

  /** Tries the nodes in turn, until one gives a definitive response. */
  override async request<View>(method: string, path: string, body?: object): Promise<View> {
    for (let attempt = 0; ; attempt++) {
      this.#signal.throwIfAborted();
      const urls = this.#urls.filter((url) => !this.avoided.has(url));
      const url = `${urls[attempt % urls.length]}/v1/${path}`;
      const response = await this.send(method, url, body).catch(() => undefined);
      if (response !== undefined && response.status !== 307 && response.status < 500)
        return response.view as View;
      await pause(50);
    }
  }

  /** Sends one request to one node. */
  async send(method: string, url: string, body?: object): Promise<{ status: number; view: unknown }> {
    const headers = { ...this.#headers, ...(body && { "content-type": "application/json" }) };
    const { protocol } = new URL(url);
    const sent = request(url, {
      protocol,
      method,
      headers,
      agent: this.#agent,
      signal: timeoutSignal(3_000),
    });
    sent.on("error", () => undefined).end(body && JSON.stringify(body));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return { status: response.statusCode ?? 500, view: await json(response) };
  }
}

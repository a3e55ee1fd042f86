/**
 * A TCP proxy between one client and all nodes, for faults that affect only that client. It replaces the nodes'
 * addresses in responses with its own, so that redirects and member discovery cannot bypass it. Responses are
 * plaintext over both HTTP and WebSockets, so faults can be triggered by their content.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

interface Link {
  readonly nodeUrl: string;
  readonly client: Socket;
  readonly node: Socket;
  /** Writes that are held back while the node is unreachable. */
  readonly backlog: (() => void)[];
  isDropped?: true;
  gatewayTimer?: NodeJS.Timeout | undefined;
}

interface Trigger {
  readonly pattern: RegExp;
  readonly drops: boolean;
  readonly delayMs?: number;
  readonly fire: (text: string) => void;
}

export interface Gateway {
  /** The number of requests that still get a 502. */
  failures: number;
  /** A request without a response for this long gets a 504. */
  readonly timeoutMs: number;
}

/** A response of the proxy itself. Without `json`, its body is HTML. */
export interface OwnResponse {
  readonly status: string;
  readonly json?: object;
}

/** As long as `127.0.0.1`, so that the lengths in headers and frames stay correct. */
export const hostNameOf = (index: number): string => `n${index + 1}.h.test`;

export class ClientProxy {
  responseDelayMs = 0;
  /** The total time for which `responseDelayMs` has held back at least one response. */
  delayedMs = 0;
  #delayedUntilMs = 0;
  /** Replaces the value in keepalive responses. */
  keepAliveNodes: 1 | undefined;
  /** Shortens the value in responses, so that a client with a long TTL renews often. */
  renewAfterMs: 100 | undefined;
  /** Totals since the start. Requests are counted by their responses, because a client masks its frames. */
  readonly used = { connections: 0, requests: 0 };
  /** The number of responses that have said `held`. */
  grants = 0;
  /** The number of requests sent on connections that `dropSilently` had dropped. */
  droppedRequests = 0;
  /** If set, new connections are reset. */
  isDown = false;
  /** True once a request has carried a token. */
  hasSeenToken = false;
  /** If set, the proxy behaves like a load balancer without WebSocket support. */
  gateway: Gateway | undefined;
  /** Each new connection takes one of these URLs in place of its node's, like a TCP load balancer's stray backend. */
  strays: string[] = [];
  /** The proxy's URL for each node's URL. */
  readonly #urls = new Map<string, string>();
  readonly #servers: Server[] = [];
  readonly #links = new Set<Link>();
  readonly #triggers = new Set<Trigger>();
  #unreachable: readonly string[] = [];
  /** The URL that takes the place of each diverted node. */
  readonly #diverted = new Map<string, string>();
  #own: (OwnResponse & { readonly requests: string[] }) | undefined;

  /** With `usesNames`, the proxy's URLs have the host names of `hostNameOf`. */
  static async start(nodeUrls: readonly string[], usesNames = false): Promise<ClientProxy> {
    const proxy = new ClientProxy();
    for (const [i, nodeUrl] of nodeUrls.entries()) {
      const port = await proxy.#listen(nodeUrl, "127.0.0.1", 0);
      proxy.#urls.set(nodeUrl, `http://${usesNames ? hostNameOf(i) : "127.0.0.1"}:${port}`);
    }
    return proxy;
  }

  async #listen(nodeUrl: string, address: string, port: number): Promise<number> {
    const server = createServer({ noDelay: true }, (client) => this.#accept(nodeUrl, client));
    this.#servers.push(server);
    await once(server.listen(port, address), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Breaks all connections, and listens on the same ports of another loopback address. */
  async moveTo(address: string): Promise<void> {
    const before = this.#servers.splice(0);
    for (const [nodeUrl, url] of this.#urls) await this.#listen(nodeUrl, address, Number(new URL(url).port));
    for (const server of before) server.close();
    this.reset();
  }

  /** Makes the node advertise another URL, whose port must have five digits. Returns the proxy's own. */
  advertise(nodeUrl: string, url: string): string {
    const own = this.urlOf(nodeUrl);
    this.#urls.set(nodeUrl, url);
    return own;
  }

  urlOf(nodeUrl: string): string {
    return this.#urls.get(nodeUrl) ?? nodeUrl;
  }

  get connections(): number {
    return this.#links.size;
  }

  /** Stops all traffic to and from these nodes, without closing any connection. */
  partition(nodeUrls: readonly string[] = [...this.#urls.keys()]): void {
    this.#unreachable = nodeUrls;
  }

  /** Discards all further traffic on the open connections, like a NAT that has forgotten them. */
  dropSilently(): void {
    for (const link of this.#links) link.isDropped = true;
  }

  /** Delivers the traffic that was held back, as TCP would. */
  heal(): void {
    this.#unreachable = [];
    for (const link of this.#links) for (const write of link.backlog.splice(0)) write();
  }

  /** Breaks the connections to these nodes, and connects their addresses to `url` from now on. */
  divert(nodeUrls: readonly string[], url: string): void {
    for (const nodeUrl of nodeUrls) this.#diverted.set(nodeUrl, url);
    for (const link of this.#links) if (nodeUrls.includes(link.nodeUrl)) this.#close(link);
  }

  /**
   * Breaks all connections and responds to every request itself, until it is called with undefined. Returns a
   * list that collects those requests.
   */
  respondItself(response: OwnResponse | undefined): readonly string[] {
    this.#own = response && { ...response, requests: [] };
    if (response !== undefined) this.reset();
    return this.#own?.requests ?? [];
  }

  /** Breaks all connections, and discards the traffic that was held back. */
  reset(): void {
    for (const link of this.#links) this.#close(link);
  }

  /** Resolves when the client next sends something. */
  async nextRequest(): Promise<void> {
    await Promise.race([...this.#links].map(({ client }) => once(client, "data")));
  }

  /** Resolves with the next response that matches, just after it was delivered. */
  response(pattern: RegExp): Promise<string> {
    return new Promise((fire) => this.#triggers.add({ pattern, drops: false, fire }));
  }

  /** Breaks the connection instead of delivering the next response that matches. */
  dropResponse(pattern: RegExp): Promise<string> {
    return new Promise((fire) => this.#triggers.add({ pattern, drops: true, fire }));
  }

  /** Partitions the client at the next response that matches, and delivers only that one, after `delayMs`. */
  async partitionAt(pattern: RegExp, delayMs: number): Promise<void> {
    await new Promise((fire) => this.#triggers.add({ pattern, drops: false, delayMs, fire }));
    this.partition();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    this.reset();
  }

  #accept(nodeUrl: string, client: Socket): void {
    if (this.isDown) return void client.resetAndDestroy();
    this.used.connections++;
    const { port } = new URL(this.strays.shift() ?? this.#diverted.get(nodeUrl) ?? nodeUrl);
    const node = connect({ host: "127.0.0.1", port: Number(port), noDelay: true });
    const link: Link = { nodeUrl, client, node, backlog: [] };
    this.#links.add(link);
    const respond = (write: () => void): void => {
      if (this.responseDelayMs === 0) this.#forward(link, write);
      else this.#delay(() => this.#forward(link, write));
    };
    client.on("data", (bytes) => this.#forward(link, () => this.#sendRequest(link, bytes)));
    // A WebSocket's control frames are shorter.
    client.on("data", (bytes) => void (link.isDropped && bytes.length > 32 && this.droppedRequests++));
    client.on("close", () => this.#forward(link, () => this.#close(link)));
    node.on("data", (bytes) => respond(() => this.#sendResponse(link, bytes)));
    node.on("close", () => respond(() => client.end()));
    for (const socket of [client, node]) socket.on("error", () => undefined);
  }

  #delay(forward: () => void): void {
    const untilMs = performance.now() + this.responseDelayMs;
    this.delayedMs += Math.min(this.responseDelayMs, untilMs - this.#delayedUntilMs);
    this.#delayedUntilMs = untilMs;
    setTimeout(forward, this.responseDelayMs);
  }

  #forward(link: Link, write: () => void): void {
    if (link.isDropped) return;
    if (this.#unreachable.includes(link.nodeUrl)) link.backlog.push(write);
    else write();
  }

  #sendRequest(link: Link, bytes: Buffer): void {
    const { gateway } = this;
    this.hasSeenToken ||= bytes.includes("hft_");
    if (this.#own !== undefined) {
      this.#own.requests.push(bytes.toString("latin1"));
      return this.#reject(link, this.#own.status, this.#own.json);
    }
    if (gateway !== undefined && link.gatewayTimer === undefined) {
      if (/^upgrade: websocket/im.test(bytes.toString("latin1")))
        return this.#reject(link, "400 Bad Request");
      if (gateway.failures-- > 0) return this.#reject(link, "502 Bad Gateway");
      link.gatewayTimer = setTimeout(() => this.#reject(link, "504 Gateway Timeout"), gateway.timeoutMs);
    }
    // The nodes reject host names that are not in the cluster file.
    link.node.write(bytes.toString("latin1").replace(/^host: n\d\.h\.test/im, "host: 127.0.0.1"), "latin1");
  }

  #reject({ client, node }: Link, status: string, json?: object): void {
    const [type, page] = json
      ? ["application/json", JSON.stringify(json)]
      : ["text/html", `<html>${status}</html>`];
    const headers = `content-type: ${type}\r\ncontent-length: ${page.length}\r\nconnection: close`;
    client.end(`HTTP/1.1 ${status}\r\n${headers}\r\n\r\n${page}`);
    node.destroy();
  }

  #sendResponse(link: Link, bytes: Buffer): void {
    clearTimeout(link.gatewayTimer);
    link.gatewayTimer = undefined;
    if (!link.client.writable) return;
    let text = bytes.toString("latin1");
    this.used.requests += text.match(/^HTTP\/1\.1 [2-5]|\{"n":\d+,/g)?.length ?? 0;
    this.grants += text.match(/"state":"held"/g)?.length ?? 0;
    // All ports have five digits, so the lengths in headers and frames stay correct.
    for (const [nodeUrl, url] of this.#urls) text = text.replaceAll(nodeUrl, url);
    if (this.keepAliveNodes) text = text.replace(/(?<="keepAliveNodes":)\d/g, `${this.keepAliveNodes}`);
    if (this.renewAfterMs)
      text = text.replace(/(?<="renewAfterMs":)\d{3,}/g, ({ length }) =>
        `${this.renewAfterMs}`.padEnd(length),
      );
    const trigger = [...this.#triggers].find(({ pattern }) => pattern.test(text));
    if (trigger?.drops === true) this.#close(link);
    else if (trigger?.delayMs) setTimeout(() => link.client.write(text, "latin1"), trigger.delayMs);
    else link.client.write(text, "latin1");
    if (trigger === undefined) return;
    this.#triggers.delete(trigger);
    trigger.fire(text);
  }

  #close(link: Link): void {
    clearTimeout(link.gatewayTimer);
    link.client.destroy();
    link.node.destroy();
    this.#links.delete(link);
  }
}

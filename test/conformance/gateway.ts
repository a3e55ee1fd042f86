/**
 * An HTTP gateway between one client and a node, for faults that depend on what a request does. It sees the acquires
 * and releases in single requests and in batches alike. It supports no WebSockets, and hides the nodes' addresses.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { Driver } from "./driver.ts";
import type { ClientOptions, Scene } from "./scene.ts";

export interface Operation {
  readonly op: "acquire" | "release";
  readonly claimId: string;
  readonly lock?: string;
  readonly waitMs?: number | undefined;
}

export interface GatewayResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly body: string;
}

/** A request with at least one operation. */
export interface Intercepted {
  readonly operations: readonly Operation[];
  readonly isBatch: boolean;
  forward(): Promise<GatewayResponse>;
}

/** Returns undefined to break the connection. */
export type Interceptor = (
  request: Intercepted,
) => Promise<GatewayResponse | undefined> | GatewayResponse | undefined;

export class Gateway {
  intercept: Interceptor = (each) => each.forward();
  /** Replaces the response to each request for a claim or a session's claims. */
  pollResponse: GatewayResponse | undefined;
  /** May replace the response to each `:start-attempt`. */
  interceptStart: () => GatewayResponse | undefined = () => undefined;
  /** Every operation that has arrived, including retries. */
  readonly operations: Operation[] = [];
  /** The number of requests whose connection the client has closed before the response. */
  abandoned = 0;
  #url = "";
  /** A slow request of the warm-up may have a duplicate that arrives later. */
  #warmUpIds: readonly string[] = [];
  readonly #nodeUrls: readonly string[];

  constructor(nodeUrls: readonly string[]) {
    this.#nodeUrls = nodeUrls;
  }

  /** Starts a driver behind a new gateway, and opens its session. */
  static async start(
    scene: Scene,
    options: ClientOptions = {},
  ): Promise<{ client: Driver; gateway: Gateway }> {
    const gateway = new Gateway(scene.cluster.urls);
    const server = createServer((incoming, outgoing) => {
      gateway.#serve(incoming, outgoing).catch(() => outgoing.destroy());
    });
    scene.defer(() => server.close().closeAllConnections());
    await once(server.listen(0, "127.0.0.1"), "listening");
    gateway.#url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { client } = await scene.client({
      ...options,
      environment: { ...options.environment, HOLDFAST_ENDPOINTS: gateway.#url },
    });
    await scene.warmUp(client);
    gateway.#warmUpIds = gateway.operations.splice(0).map(({ claimId }) => claimId);
    return { client, gateway };
  }

  async #serve(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    if (incoming.headers.upgrade !== undefined) return void outgoing.writeHead(400).end();
    const body = await text(incoming);
    const operations = operationsIn(incoming, body).filter(
      ({ claimId }) => !this.#warmUpIds.includes(claimId),
    );
    const forward = (): Promise<GatewayResponse> => this.#forward(incoming, body);
    this.operations.push(...operations);
    const isBatch = incoming.url === "/v1/batch";
    const isPoll = incoming.method === "GET" && /\/claims[/?]/.test(incoming.url ?? "");
    const start = incoming.url?.endsWith(":start-attempt") ? this.interceptStart() : undefined;
    const response = await (operations.length === 0
      ? ((isPoll ? this.pollResponse : start) ?? forward())
      : this.intercept({ operations, isBatch, forward }));
    if (incoming.socket.destroyed && operations.length > 0) this.abandoned++;
    if (response === undefined) return void outgoing.destroy();
    const headers = { ...response.headers, "content-length": Buffer.byteLength(response.body) };
    outgoing.writeHead(response.status, headers as Record<string, number>).end(response.body);
  }

  async #forward({ method, url, headers }: IncomingMessage, body: string): Promise<GatewayResponse> {
    const sent = request(`${this.#nodeUrls[0]}${url}`, { method, headers }).end(body);
    const [received] = (await once(sent, "response")) as [IncomingMessage];
    const hidden = this.#nodeUrls.reduce(
      (all, each) => all.replaceAll(each, this.#url),
      await text(received),
    );
    return { status: received.statusCode ?? 0, headers: received.headers, body: hidden };
  }
}

function operationsIn({ method, url = "" }: IncomingMessage, body: string): readonly Operation[] {
  const fieldsOf = ({
    op,
    claimId,
    lock,
    waitMs,
    resources,
  }: Operation & { resources?: Operation[] }): Operation => ({
    op,
    claimId,
    waitMs,
    lock: lock ?? resources?.[0]?.lock ?? decodeURIComponent(/locks\/(.*):acquire/.exec(url)?.[1] ?? ""),
  });
  if (url === "/v1/batch") return JSON.parse(body).operations.map(fieldsOf);
  if (method === "POST" && /^\/v1\/claims$|:acquire$/.test(url))
    return [fieldsOf({ ...JSON.parse(body), op: "acquire" })];
  const claimId = method === "DELETE" ? /^\/v1\/claims\/([^?]+)/.exec(url)?.[1] : undefined;
  return claimId === undefined ? [] : [{ op: "release", claimId }];
}

/** A node's rejection of the whole request. */
export function problem(status: number, code: string, fields: object = {}): GatewayResponse {
  const headers = { "content-type": "application/problem+json", "holdfast-node": "n1" };
  return {
    status,
    headers,
    body: JSON.stringify({ status, code, detail: code, retryAfterMs: 100, ...fields }),
  };
}

/** Gives each operation this result. */
export function resultForEach(
  { isBatch, operations }: Intercepted,
  result: GatewayResponse,
): GatewayResponse {
  if (!isBatch) return result;
  const results = operations.map(() => ({ status: result.status, body: JSON.parse(result.body) }));
  return { status: 200, headers: result.headers, body: JSON.stringify({ results }) };
}

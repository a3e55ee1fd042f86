/** An HTTP stub server that returns scripted responses and records its requests. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export interface StubRequest {
  readonly method: string;
  readonly url: string;
  readonly body: string;
  readonly session: string | undefined;
  readonly isUrgent?: true;
}

export type StubResponse =
  | {
      readonly status: number;
      readonly body?: unknown;
      readonly headers?: Readonly<Record<string, string>>;
      /** Omits the header that identifies a node. */
      readonly isForeign?: true;
    }
  /** Never responds. */
  | "silence"
  /** Closes the connection. */
  | "hang-up";

export interface Stub {
  readonly origin: string;
  readonly requests: readonly StubRequest[];
  close(): Promise<void>;
}

export async function createStub(
  respond: (request: StubRequest, count: number) => StubResponse,
): Promise<Stub> {
  const requests: StubRequest[] = [];
  const server = createServer((request, response) => void serve(request, response));
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    let body = "";
    for await (const chunk of request.setEncoding("utf8")) body += chunk;
    const { method = "", url = "", headers } = request;
    const recorded: StubRequest = {
      method,
      url,
      body,
      session: headers["holdfast-session"] as string | undefined,
      ...(headers["holdfast-urgent"] === "yes" && { isUrgent: true }),
    };
    requests.push(recorded);
    const reply = respond(recorded, requests.length);
    if (reply === "silence") return;
    if (reply === "hang-up") {
      request.socket.destroy();
      return;
    }
    response.writeHead(reply.status, {
      "content-type": "application/json",
      ...(reply.isForeign !== true && { "holdfast-node": "stub" }),
      ...reply.headers,
    });
    response.end(typeof reply.body === "string" ? reply.body : JSON.stringify(reply.body ?? {}));
  };
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { origin: originOf(server), requests, close: () => closeServer(server) };
}

/** Returns an origin on which nothing is listening. */
export async function unreachableOrigin(): Promise<string> {
  const stub = await createStub(() => "silence");
  await stub.close();
  return stub.origin;
}

function originOf(server: Server): string {
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function closeServer(server: Server): Promise<void> {
  server.closeAllConnections();
  return new Promise((resolve) => server.close(() => resolve()));
}

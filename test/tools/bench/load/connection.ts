/**
 * A minimal HTTP client and request encoder, built on `node:net`. It is minimal so that the benchmark
 * measures the server and not the client. The client uses one keep-alive connection with one request in
 * flight. It never retries or follows redirects.
 */
import { connect, type Socket } from "node:net";
import { type HttpResponse, ResponseParser } from "../http-response.ts";

export interface ResponseCallbacks {
  readonly response: (response: HttpResponse) => void;
  /**
   * Called at most once, if the connection fails or receives an invalid response. No response is delivered
   * afterward.
   */
  readonly broken: (error: Error) => void;
}

export class Connection {
  readonly #socket: Socket;
  readonly #parser = new ResponseParser();
  #pending: ResponseCallbacks | undefined;
  #broken: Error | undefined;

  /**
   * `endpoint` is `host:port`. A request sent before the connection is established is buffered until then.
   */
  constructor(endpoint: string) {
    const colon = endpoint.lastIndexOf(":");
    this.#socket = connect({ host: endpoint.slice(0, colon), port: Number(endpoint.slice(colon + 1)) });
    this.#socket.setNoDelay(true);
    this.#socket.on("data", (chunk) => this.#handleData(chunk));
    this.#socket.on("error", (error) => this.#break(error));
    this.#socket.on("close", () => this.#break(new Error("the connection was closed")));
  }

  /** `request` is the complete request, in ASCII. The previous response must have been received. */
  send(request: string, callbacks: ResponseCallbacks): void {
    if (this.#broken !== undefined) return callbacks.broken(this.#broken);
    if (this.#pending !== undefined) throw new Error("a request is already in flight on this connection");
    this.#pending = callbacks;
    this.#socket.write(request, "latin1");
  }

  /** Closes the connection without calling the pending callbacks. */
  destroy(): void {
    this.#pending = undefined;
    this.#broken ??= new Error("the connection was destroyed by the client");
    this.#socket.destroy();
  }

  #handleData(chunk: Buffer): void {
    try {
      for (const response of this.#parser.push(chunk)) {
        const callbacks = this.#pending;
        this.#pending = undefined;
        if (callbacks === undefined) throw new Error(`unsolicited response: ${response.head}`);
        callbacks.response(response);
      }
    } catch (error) {
      this.#break(error instanceof Error ? error : new Error(String(error)));
    }
  }

  #break(error: Error): void {
    if (this.#broken !== undefined) return;
    this.#broken = error;
    this.#socket.destroy();
    const callbacks = this.#pending;
    this.#pending = undefined;
    callbacks?.broken(error);
  }
}

export interface Request {
  readonly method: "POST" | "DELETE";
  readonly path: string;
  /** The session ID for the `Holdfast-Session` header. */
  readonly session?: string;
  /** The JSON body, which must contain only ASCII characters. */
  readonly body?: string;
}

export function encodeHttpRequest({ method, path, session, body }: Request, endpoint: string): string {
  const credentials = session === undefined ? "" : `Holdfast-Session: ${session}\r\n`;
  const content =
    body === undefined ? "" : `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n`;
  return `${method} ${path} HTTP/1.1\r\nHost: ${endpoint}\r\n${credentials}${content}\r\n${body ?? ""}`;
}

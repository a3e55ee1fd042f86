/**
 * Newline-delimited JSON-RPC 2.0. Dispatches requests to their handlers and writes the responses. A cancelled
 * request is aborted and gets no response. Contains no method-specific logic.
 */
import { errorMessageOf } from "../../base/error-message.ts";
import { isObject } from "../../base/json.ts";

/**
 * An error response for an invalid request. Any other error thrown by a handler is reported as an internal
 * error.
 */
export class RpcError extends Error {
  override readonly name = "RpcError";
  readonly code: number;
  /** Additional details for the client. */
  readonly data: Params | undefined;

  constructor(code: number, message: string, data?: Params) {
    super(message);
    this.code = code;
    this.data = data;
  }
}

export const errorCodes = {
  parse: -32700,
  invalidRequest: -32600,
  noMethod: -32601,
  invalidParams: -32602,
  internal: -32603,
} as const;

export type Params = Readonly<Record<string, unknown>>;

/** `signal` is aborted when the caller cancels the request. */
export type RpcMethod = (params: Params, signal: AbortSignal) => unknown;

type Id = string | number;
type Reply = Readonly<Record<string, unknown>>;

export interface RpcOptions {
  readonly methods: ReadonlyMap<string, RpcMethod>;
  /** Writes one line, including its newline. */
  readonly write: (line: string) => void;
}

export class Rpc {
  readonly #options: RpcOptions;
  readonly #running = new Map<Id, AbortController>();
  readonly #inFlight = new Set<Promise<void>>();
  /** Buffered input after the last complete line. */
  #rest = "";

  constructor(options: RpcOptions) {
    this.#options = options;
  }

  /** Consumes input in chunks of any size. */
  receive(text: string): void {
    if (!text.includes("\n")) {
      this.#rest += text;
      return;
    }
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line.trim() === "") continue;
      const handling = this.#handleLine(line).finally(() => this.#inFlight.delete(handling));
      this.#inFlight.add(handling);
    }
  }

  notify(method: string, params: Params): void {
    this.#write({ jsonrpc: "2.0", method, params });
  }

  /** Resolves once all in-flight requests have completed. */
  async settled(): Promise<void> {
    await Promise.all(this.#inFlight);
  }

  /** Aborts all in-flight requests without responding to them. */
  abort(): void {
    for (const controller of this.#running.values()) controller.abort();
  }

  #write(message: Reply | readonly Reply[]): void {
    this.#options.write(`${JSON.stringify(message)}\n`);
  }

  async #handleLine(line: string): Promise<void> {
    let message: unknown;
    try {
      message = JSON.parse(line);
    } catch {
      return this.#write(failure(null, errorCodes.parse, "Invalid JSON."));
    }
    if (!Array.isArray(message) || message.length === 0) {
      const reply = await this.#replyTo(message);
      if (reply !== undefined) this.#write(reply);
      return;
    }
    // Protocol versions before 2025-06-18 allow batches.
    const replies = await Promise.all(message.map((one) => this.#replyTo(one)));
    const responses = replies.filter((reply) => reply !== undefined);
    if (responses.length > 0) this.#write(responses);
  }

  async #replyTo(message: unknown): Promise<Reply | undefined> {
    if (!isObject(message) || message["jsonrpc"] !== "2.0")
      return failure(null, errorCodes.invalidRequest, 'A message must be an object with "jsonrpc": "2.0".');
    const { id, method, params = {} } = message;
    if (typeof method !== "string") {
      // Ignore responses, because this server never sends requests.
      if ("result" in message || "error" in message) return undefined;
      return failure(isId(id) ? id : null, errorCodes.invalidRequest, "A request must have a method.");
    }
    if (id === undefined) {
      if (method === "notifications/cancelled" && isObject(params)) this.#cancel(params["requestId"]);
      return undefined;
    }
    if (!isId(id)) return failure(null, errorCodes.invalidRequest, "The id must be a string or a number.");
    if (!isObject(params)) return failure(id, errorCodes.invalidParams, "params must be an object.");
    return this.#run(id, method, params);
  }

  #cancel(id: unknown): void {
    if (isId(id)) this.#running.get(id)?.abort();
  }

  async #run(id: Id, method: string, params: Params): Promise<Reply | undefined> {
    const run = this.#options.methods.get(method);
    if (run === undefined) return failure(id, errorCodes.noMethod, `Unknown method: ${method}.`);
    const controller = new AbortController();
    this.#running.set(id, controller);
    try {
      const result = await run(params, controller.signal);
      return controller.signal.aborted ? undefined : { jsonrpc: "2.0", id, result };
    } catch (error) {
      if (controller.signal.aborted) return undefined;
      if (error instanceof RpcError) return failure(id, error.code, error.message, error.data);
      return failure(id, errorCodes.internal, errorMessageOf(error));
    } finally {
      if (this.#running.get(id) === controller) this.#running.delete(id);
    }
  }
}

function failure(id: Id | null, code: number, message: string, data?: Params): Reply {
  return { jsonrpc: "2.0", id, error: { code, message, ...(data === undefined ? {} : { data }) } };
}

function isId(value: unknown): value is Id {
  return typeof value === "string" || typeof value === "number";
}

/** Creates records on one node as fast as a WebSocket allows, with the largest strings that the API accepts. */
import { once } from "node:events";
import { WebSocket } from "ws";
import { pause } from "./wait.ts";

export interface FillResponse {
  readonly n: number;
  readonly status: number;
  readonly body: {
    readonly code?: string;
    readonly reason?: string;
    readonly limit?: string;
    readonly sessionRef?: string;
    readonly warnings?: readonly unknown[];
  };
}

/** The node has reached a quota or its memory budget. */
export class Full extends Error {}

/** Returns a unique string of this many UTF-8 bytes. One letter makes V8 store it with two bytes per character. */
export const wide = (i: number | string, bytes: number): string => `ж${i}-`.padEnd(bytes - 1, "x");
/** Returns a unique session, claim or attempt ID. */
export const idOf = (i: number | string): string => `${i}-`.padEnd(64, "x");

const concurrency = 100;

export class Filler {
  readonly #socket: WebSocket;
  readonly #pending = new Map<number, (response: FillResponse | undefined) => void>();
  readonly #sessions = new Map<number, Promise<FillResponse>>();
  #last = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on("message", (bytes) => {
      for (const response of [JSON.parse(bytes.toString()) as FillResponse | FillResponse[]].flat()) {
        this.#pending.get(response.n)?.(response);
        this.#pending.delete(response.n);
      }
    });
    socket.on("error", () => socket.terminate());
    socket.on("close", () => {
      for (const resolve of this.#pending.values()) resolve(undefined);
    });
  }

  static async connect(url: string): Promise<Filler> {
    const socket = new WebSocket(`${url.replace("http", "ws")}/v1/connect`, "holdfast.1");
    await once(socket, "open");
    return new Filler(socket);
  }

  /** Retries while the node is only busy. Throws `Full`, or an error unless the status is below 300 or `expected`. */
  async send(method: string, path: string, body: object, expected = 200): Promise<FillResponse> {
    const n = ++this.#last;
    const response = await new Promise<FillResponse | undefined>((resolve) => {
      this.#pending.set(n, resolve);
      const frame = JSON.stringify({ n, method, path: `/v1/${path}`, body });
      this.#socket.send(frame, (error) => error && resolve(undefined));
    });
    if (response === undefined) throw new Error("the connection has closed");
    const { code, reason, limit } = response.body ?? {};
    if (response.status < 300 || response.status === expected) return response;
    if (code === "quota" || reason === "claims" || reason === "notes") throw new Full(limit ?? reason);
    if (response.status !== 503) throw new Error(JSON.stringify(response).slice(0, 1_000));
    await pause(100);
    return this.send(method, path, body, expected);
  }

  open(sessionId: string, fields: object = {}): Promise<FillResponse> {
    const body = { sessionId, ttlMs: 3_600_000, lockDelayMs: 60_000, label: wide(sessionId, 257), ...fields };
    return this.send("POST", "sessions", body);
  }

  /** Returns the session for record `i`. It serves 1,000, so that the limit of ended claims per session never applies. */
  async session(i: number): Promise<{ readonly sessionId: string; readonly sessionRef: string }> {
    const group = Math.floor(i / 1_000);
    const sessionId = idOf(`group${group}`);
    const opened = this.#sessions.get(group) ?? this.open(sessionId);
    this.#sessions.set(group, opened);
    return { sessionId, sessionRef: (await opened).body.sessionRef ?? "" };
  }

  async acquire(i: number, fields: object, expected?: number): Promise<void> {
    const { sessionId } = await this.session(i);
    await this.send("POST", "claims", { sessionId, claimId: idOf(i), ...fields }, expected);
  }

  /** Calls a verb of claim `i`, or releases it. */
  async onClaim(i: number, verb: string, fields: object = {}): Promise<FillResponse> {
    const body = { sessionId: (await this.session(i)).sessionId, ...fields };
    return verb === "release"
      ? this.send("DELETE", `claims/${idOf(i)}`, body)
      : this.send("POST", `claims/${idOf(i)}:${verb}`, body);
  }
}

export interface Filled {
  readonly count: number;
  /** The limit that rejected a record, or undefined if all were accepted. */
  readonly limit: string | undefined;
}

/** Adds up to `countMax` records. Only a rejection with no other request in flight means that the node is full. */
export async function fill(countMax: number, add: (i: number) => Promise<unknown>): Promise<Filled> {
  let [next, count] = [0, 0];
  const work = async (): Promise<string | undefined> => {
    try {
      for (; next < countMax; count++) await add(next++);
      return undefined;
    } catch (error) {
      if (error instanceof Full) return error.message;
      throw error;
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  const limit = await work();
  return { count, limit };
}

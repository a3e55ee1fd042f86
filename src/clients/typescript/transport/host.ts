/**
 * The client's abstraction over its environment: clocks, timers and requests. Tests replace it to control
 * time. Only `connection.ts` bypasses it.
 */
import { randomBytes } from "node:crypto";
import type { TokenSource } from "./credentials.ts";
import type { ClockSample } from "./elapsed.ts";
import { readHostClocks } from "./host-clock.ts";
import { exchange } from "./http.ts";
import type { ClientHttpRequest, ClientHttpResponse } from "./http-types.ts";
import { closeIdle } from "./pools.ts";
import { clearInterval, clearTimeout, setInterval, setTimeout } from "./timers.ts";

export interface ClientHost {
  readClocks(): ClockSample;
  /**
   * Calls `run` after `ms` milliseconds, and returns a function that cancels the timer. If `isIdle` is set,
   * the timer does not keep the process alive.
   */
  after(ms: number, run: () => void, isIdle?: boolean): () => void;
  /** Keeps the process alive until the returned function is called. */
  stay?(): () => void;
  /**
   * Sends one HTTP request and resolves with the complete response, without following redirects. Rejects with
   * an HttpFailure if there is no response.
   */
  exchange(url: string, request: ClientHttpRequest): Promise<ClientHttpResponse>;
  /** Returns the order in which a client tries the endpoints. Default: the given order. */
  inOrder?(endpoints: readonly string[]): readonly string[];
  /** Returns hex-encoded random bytes for IDs. Default: the system's secure generator. */
  randomHex?(bytes: number): string;
  /** Returns a number between 0 and 1 for retry jitter. Default: `Math.random`. */
  random?(): number;
  /**
   * Returns true if the transport uses pings to detect dead connections. Nodes may then hold a request open
   * indefinitely. Default: false.
   */
  holdsRequests?(): boolean;
  /** After a timeout, stops using a node's connections that are idle or have been silent for `silentMs`. */
  discardSilent?(origin: string, silentMs: number): void;
  /** Closes the connections to a node that are not in use. */
  closeIdle?(origin: string): void;
  /** Starts the renewal thread. Default: a worker that all of the process's clients share. */
  readonly startThread?: (onExit: (error?: unknown) => void) => HostThread;
  /** Closes any connections that the host keeps open. */
  close?(): void;
  /**
   * The CA that signs the nodes' certificates, as PEM data or a file path. Default: HOLDFAST_CA, or else
   * Node.js's default CAs.
   */
  readonly ca?: string | undefined;
  /**
   * The token sent with every request. Default: HOLDFAST_TOKEN, or else the contents of the file at
   * HOLDFAST_TOKEN_FILE.
   */
  readonly token?: string | TokenSource | undefined;
}

export interface HostThread {
  postMessage(message: unknown, transfer?: readonly object[]): void;
  terminate(): unknown;
}

export function randomHex(host: ClientHost, bytes: number): string {
  return host.randomHex?.(bytes) ?? randomBytes(bytes).toString("hex");
}

/**
 * Returns a random factor between 0.5 and 1 for a retry delay, so that clients do not all retry at the same
 * time.
 */
export function jitter(host: ClientHost): number {
  return 0.5 + (host.random?.() ?? Math.random()) / 2;
}

/**
 * The maximum delay that the platform's timers support. A timer with a longer delay would fire immediately.
 */
const timerMsMax = 2 ** 31 - 1;

/** Not `NodeJS.Timeout`, because users may lack those types. */
interface Timer {
  unref(): unknown;
}

/** Implements `ClientHost.after` with the given timers. */
export function afterOn(timers: {
  setTimeout(run: () => void, ms: number): Timer;
  clearTimeout(timer: unknown): void;
}): ClientHost["after"] {
  return (ms, run, isIdle = false) => {
    let timer: Timer;
    const wait = (leftMs: number): void => {
      timer = timers.setTimeout(
        () => (leftMs > timerMsMax ? wait(leftMs - timerMsMax) : run()),
        Math.min(leftMs, timerMsMax),
      );
      if (isIdle) timer.unref();
    };
    wait(ms);
    return () => timers.clearTimeout(timer);
  };
}

export const machineHost: ClientHost = {
  readClocks: readHostClocks,
  after: afterOn({ setTimeout, clearTimeout }),
  stay() {
    const timer = setInterval(() => undefined, timerMsMax);
    return () => clearInterval(timer);
  },
  exchange,
  discardSilent: (origin) => closeIdle(origin),
  closeIdle,
  inOrder: shuffled,
};

/**
 * Shuffles the endpoints. Otherwise all clients would connect to the first node, and would all fail over to
 * the second node together.
 */
function shuffled<T>(items: readonly T[]): readonly T[] {
  const keyed = items.map((item) => ({ item, key: Math.random() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

/** Returns a `ClientHost` backed by the real machine, configured with a CA and a token. */
export function hostTrusting({ ca, token }: Pick<ClientHost, "ca" | "token">): ClientHost {
  if (ca === undefined && token === undefined) return machineHost;
  const close = (origin: string): void => closeIdle(origin, ca);
  return {
    ...machineHost,
    ca,
    token,
    discardSilent: close,
    closeIdle: close,
    exchange: (url, request) => exchange(url, { ...request, ca, token }),
  };
}

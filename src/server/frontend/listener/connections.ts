/**
 * Tracks all open connections on the port. Closes those that time out (`timeouts.ts`). When total memory use
 * is too high, also closes the connections that use the most memory.
 */
import type { Socket } from "node:net";
import type { PortTls } from "../../certs/reloader.ts";
import { violatesTlsPolicy } from "./authenticate.ts";
import type { ListenerLimits, OnLimit } from "./limits.ts";
import { type Activity, ProgressTimeout } from "./timeouts.ts";

const checkEveryMs = 100;
/**
 * Maximum fraction of time spent checking connections. With many connections, each check takes longer, so
 * checks run less often.
 */
const checkTimeShare = 1 / 100;
const checkEveryMsMax = 1_000;

interface Connection {
  readonly timeout: ProgressTimeout;
  readonly activity: () => Activity | undefined;
  /**
   * Undefined for HTTP connections, because the HTTP server sends its own error response to clients that do
   * not use TLS.
   */
  readonly isBarred: (() => boolean) | undefined;
}

export class Connections {
  readonly #tls: PortTls | undefined;
  readonly #limits: ListenerLimits;
  readonly #onLimit: OnLimit | undefined;
  readonly #open = new Set<Socket>();
  /** Excludes idle HTTP connections. A holder has one to each node, so checking them would be most of the work. */
  readonly #watched = new Map<Socket, Connection>();
  #timer: NodeJS.Timeout | undefined;

  constructor(tls: PortTls | undefined, limits: ListenerLimits, onLimit?: OnLimit) {
    this.#onLimit = onLimit;
    this.#tls = tls;
    this.#limits = limits;
  }

  add(socket: Socket): void {
    this.#open.add(socket);
    socket.once("close", () => this.#open.delete(socket));
  }

  /** Checks a connection regularly, until it closes or `activity` returns undefined. */
  watch(socket: Socket, { isHttp }: { readonly isHttp: boolean }, activity: Connection["activity"]): void {
    const isBarred = isHttp ? undefined : () => violatesTlsPolicy({ tls: this.#tls }, socket);
    this.#watched.set(socket, { timeout: new ProgressTimeout(this.#limits), activity, isBarred });
    if (this.#timer === undefined) this.#checkAfter(checkEveryMs);
  }

  closeAll(): void {
    clearTimeout(this.#timer);
    for (const socket of this.#open) socket.destroy();
  }

  #checkAfter(ms: number): void {
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      // Stop the timer, so that an idle node does not wake up needlessly.
      if (this.#watched.size === 0) return;
      const begunMs = performance.now();
      this.#check(begunMs);
      const pauseMs = (performance.now() - begunMs) / checkTimeShare;
      this.#checkAfter(Math.min(Math.max(checkEveryMs, pauseMs), checkEveryMsMax));
    }, ms).unref();
  }

  #check(nowMs: number): void {
    const sizes: { readonly bytes: number; readonly socket: Socket }[] = [];
    let keptBytes = 0;
    for (const [socket, { timeout, activity, isBarred }] of this.#watched) {
      const now = socket.destroyed ? undefined : activity();
      if (now === undefined) {
        this.#watched.delete(socket);
        continue;
      }
      if (timeout.hasExpired(now, nowMs) || isBarred?.()) socket.destroy();
      const bytes = socket.writableLength + now.keptBytes;
      keptBytes += bytes;
      if (bytes > 0) sizes.push({ bytes, socket });
    }
    if (keptBytes <= this.#limits.keptBytes) return;
    // The largest consumers are clients that do not read their responses or that pipeline too many requests.
    for (const { bytes, socket } of sizes.sort((a, b) => b.bytes - a.bytes)) {
      this.#onLimit?.(
        "overloaded",
        "buffers",
        `Closed a connection from ${socket.remoteAddress} with ${bytes} buffered bytes.`,
      );
      socket.destroy();
      keptBytes -= bytes;
      if (keptBytes <= this.#limits.keptBytes) return;
    }
  }
}

/**
 * Tracks all open connections on the port, and checks the busy ones regularly. When total memory use
 * is too high, closes the connections that use the most memory.
 */
import type { Socket } from "node:net";
import type { ListenerLimits, OnLimit } from "./limits.ts";

const checkEveryMs = 100;
/**
 * Maximum fraction of time spent checking connections. With many connections, each check takes longer, so
 * checks run less often.
 */
const checkTimeShare = 1 / 100;
const checkEveryMsMax = 1_000;

/** Returns the bytes that a connection keeps outside its socket's buffer, or undefined if it is idle. May close it. */
type Check = (socket: Socket, nowMs: number) => number | undefined;

export class Connections {
  readonly #limits: ListenerLimits;
  readonly #onLimit: OnLimit | undefined;
  readonly #open = new Set<Socket>();
  /** Excludes idle HTTP connections. A holder has one to each node, so checking them would be most of the work. */
  readonly #watched = new Map<Socket, Check>();
  #timer: NodeJS.Timeout | undefined;

  constructor(limits: ListenerLimits, onLimit?: OnLimit) {
    this.#onLimit = onLimit;
    this.#limits = limits;
  }

  add(socket: Socket): void {
    this.#open.add(socket);
    socket.once("close", () => this.#open.delete(socket));
  }

  /** Checks a connection regularly, until it closes or `check` returns undefined. */
  watch(socket: Socket, check: Check): void {
    this.#watched.set(socket, check);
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
    for (const [socket, check] of this.#watched) {
      const heldBytes = socket.destroyed ? undefined : check(socket, nowMs);
      if (heldBytes === undefined) {
        this.#watched.delete(socket);
        continue;
      }
      const bytes = socket.writableLength + heldBytes;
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

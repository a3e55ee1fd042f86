/**
 * A TCP proxy that injects link faults without root privileges. In either direction, data can be forwarded,
 * delayed, throttled, held or dropped. The proxy never alters or reorders data. A stream that has lost data
 * is never resumed. As with TCP, its connection is reset as soon as the link heals. Unlike in a real
 * partition, new connections over a cut link are still accepted, but they receive nothing.
 */
import { connect, createServer, type Server, type Socket } from "node:net";

export interface Flow {
  /**
   * `all`: data is forwarded. `hold`: data is buffered until the link heals (a short outage, bridged by TCP
   * retransmission). `swallow`: data is dropped (a long outage, or a middlebox that lost the connection's
   * state).
   */
  readonly passes: "all" | "hold" | "swallow";
  /** Latency added to each chunk. */
  readonly delayMs: number;
  readonly bytesPerSecond: number;
}

const openFlow: Flow = { passes: "all", delayMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY };

/** One direction of one link. Faults may overlap, in which case the most severe effect applies. */
export class Valve {
  readonly #faults = new Set<Partial<Flow>>();
  readonly #pipes = new Set<() => void>();
  #flow: Flow = openFlow;

  get flow(): Flow {
    return this.#flow;
  }

  /** Applies a fault. Returns an idempotent function that undoes it. */
  apply(fault: Partial<Flow>): () => void {
    const applied = { ...fault };
    this.#faults.add(applied);
    this.#change();
    return () => {
      if (this.#faults.delete(applied)) this.#change();
    };
  }

  /** Calls `changed` after every change. Returns a function that unsubscribes. */
  watch(changed: () => void): () => void {
    this.#pipes.add(changed);
    return () => void this.#pipes.delete(changed);
  }

  #change(): void {
    const all = [...this.#faults];
    const worst = (passes: Flow["passes"]) => all.some((one) => one.passes === passes);
    this.#flow = {
      passes: worst("swallow") ? "swallow" : worst("hold") ? "hold" : "all",
      delayMs: all.reduce((sum, { delayMs = 0 }) => sum + delayMs, 0),
      bytesPerSecond: Math.min(
        ...all.map(({ bytesPerSecond }) => bytesPerSecond ?? Number.POSITIVE_INFINITY),
      ),
    };
    for (const changed of this.#pipes) changed();
  }
}

export interface ProxyOptions {
  readonly target: { readonly host: string; readonly port: number };
  /** The direction from the client to the target. */
  readonly up: Valve;
  /** The direction from the target to the client. */
  readonly down: Valve;
}

export interface Proxy {
  /** The `host:port` on which the proxy listens. Never changes. */
  readonly address: string;
  /** The number of open connections. */
  readonly connections: number;
  /** The number of connections that it has ever accepted. */
  readonly accepted: number;
  /**
   * While the target is down, the proxy also refuses connections. The exception is when the link to the
   * target is cut.
   */
  setTargetUp(isUp: boolean): void;
  /** Resets every connection. */
  reset(): void;
  /** Resets every connection, including new ones, until the returned function is called. */
  block(): () => void;
  close(): Promise<void>;
}

export async function createProxy(options: ProxyOptions): Promise<Proxy> {
  const proxy = new TcpProxy(options);
  await proxy.open();
  return proxy;
}

class TcpProxy implements Proxy {
  accepted = 0;
  readonly #options: ProxyOptions;
  readonly #server: Server;
  readonly #pairs = new Set<Pair>();
  readonly #unwatch: () => void;
  #port = 0;
  #isTargetUp = true;
  #isBlocked = false;
  #isClosed = false;

  constructor(options: ProxyOptions) {
    this.#options = options;
    // Allow half-open sockets, so that a FIN in one direction does not cut off data still queued in the
    // other.
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#accept(socket));
    this.#server.on("error", () => {});
    this.#unwatch = options.up.watch(() => this.#updateListening());
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  get connections(): number {
    return this.#pairs.size;
  }

  open(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen(this.#port, "127.0.0.1", () => {
        this.#server.off("error", reject);
        const address = this.#server.address();
        if (typeof address === "object" && address !== null) this.#port = address.port;
        resolve();
      });
    });
  }

  setTargetUp(isUp: boolean): void {
    this.#isTargetUp = isUp;
    this.#updateListening();
  }

  #updateListening(): void {
    const shouldListen = !this.#isClosed && (this.#isTargetUp || this.#options.up.flow.passes !== "all");
    if (shouldListen && !this.#server.listening) this.#server.listen(this.#port, "127.0.0.1");
    if (!shouldListen && this.#server.listening) this.#server.close();
  }

  block(): () => void {
    this.#isBlocked = true;
    this.reset();
    return () => {
      this.#isBlocked = false;
    };
  }

  #accept(socket: Socket): void {
    this.accepted++;
    if (this.#isBlocked) return void socket.destroy();
    const pair: Pair = new Pair(socket, this.#options, () => this.#pairs.delete(pair));
    if (!pair.isOver) this.#pairs.add(pair);
  }

  reset(): void {
    for (const pair of this.#pairs) pair.reset();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#unwatch();
    this.reset();
    if (!this.#server.listening) return;
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }
}

/** One proxied connection: the accepted socket, the dialed socket, and a pipe in each direction. */
class Pair {
  readonly #near: Socket;
  readonly #options: ProxyOptions;
  readonly #ended: () => void;
  readonly #unwatch: () => void;
  #far: Socket | undefined;
  #pipes: readonly Pipe[] = [];
  #isBroken = false;
  isOver = false;

  constructor(near: Socket, options: ProxyOptions, ended: () => void) {
    this.#near = near;
    this.#options = options;
    this.#ended = ended;
    near.pause();
    near.on("error", () => {});
    near.on("close", () => this.#lost(near));
    const { up, down } = options;
    const unwatch = [up.watch(() => this.#changed()), down.watch(() => this.#changed())];
    this.#unwatch = () => {
      for (const stop of unwatch) stop();
    };
    this.#changed();
  }

  #changed(): void {
    if (this.isOver) return;
    const { up, down } = this.#options;
    if (this.#far === undefined && up.flow.passes === "all") this.#dial();
    // If one side closed while the link was cut, propagate the close now.
    if (this.#isBroken && up.flow.passes === "all" && down.flow.passes === "all") return this.reset();
    for (const pipe of this.#pipes) pipe.changed();
  }

  #dial(): void {
    const far = connect({ ...this.#options.target, allowHalfOpen: true, noDelay: true });
    this.#far = far;
    far.on("error", () => {});
    far.on("close", () => this.#lost(far));
    far.once("connect", () => {
      if (this.isOver) return;
      const { up, down } = this.#options;
      const onDataLoss = () => this.reset();
      this.#pipes = [new Pipe(this.#near, far, up, onDataLoss), new Pipe(far, this.#near, down, onDataLoss)];
    });
  }

  /** Called when one side closes. The other side is notified, unless the link toward that side is cut. */
  #lost(side: Socket): void {
    if (this.isOver) return;
    const { up, down } = this.#options;
    const valve = side === this.#near ? up : down;
    const canPropagate =
      valve.flow.passes === "all" && !this.#pipes.some((pipe) => pipe.isFrom(side) && pipe.isBusy);
    if (canPropagate || this.#far === undefined) return this.reset();
    this.#isBroken = true;
    const pipe = this.#pipes.find((one) => one.isFrom(side));
    pipe?.whenEmpty(() => this.reset());
  }

  reset(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#unwatch();
    for (const pipe of this.#pipes) pipe.stop();
    for (const socket of [this.#near, this.#far]) {
      if (socket === undefined || socket.destroyed) continue;
      // Do not reset a socket that is still connecting or has a pending FIN. A connecting socket has nothing
      // to reset. With a pending FIN, the reset fails with EINVAL. Node then never closes the socket and
      // spins forever at process exit.
      if (socket.connecting || (socket.writableEnded && !socket.writableFinished)) socket.destroy();
      else socket.resetAndDestroy();
    }
    this.#ended();
  }
}

interface Piece {
  /** Undefined marks the end of the stream. */
  readonly chunk: Buffer | undefined;
  readonly dueAt: number;
}

const queuedBytesMax = 4 * 1024 * 1024;

/** One direction of one connection. */
class Pipe {
  readonly #source: Socket;
  readonly #sink: Socket;
  readonly #valve: Valve;
  readonly #onDataLoss: () => void;
  readonly #queue: Piece[] = [];
  #queuedBytes = 0;
  /** The earliest time at which the throttled link can send again. */
  #freeAt = 0;
  #hasHole = false;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;
  #onEmpty: (() => void) | undefined;

  constructor(source: Socket, sink: Socket, valve: Valve, onDataLoss: () => void) {
    this.#source = source;
    this.#sink = sink;
    this.#valve = valve;
    this.#onDataLoss = onDataLoss;
    source.on("data", (chunk) => this.#enqueue(chunk));
    source.on("end", () => this.#enqueue(undefined));
    sink.on("drain", () => this.#resume());
    source.resume();
  }

  isFrom(socket: Socket): boolean {
    return socket === this.#source;
  }

  get isBusy(): boolean {
    return this.#queue.length > 0;
  }

  /** Calls `empty` once, when the queue has drained. */
  whenEmpty(empty: () => void): void {
    this.#onEmpty = empty;
    this.#pump();
  }

  #enqueue(chunk: Buffer | undefined): void {
    if (this.#isStopped) return;
    const { passes, delayMs, bytesPerSecond } = this.#valve.flow;
    if (passes === "swallow") {
      this.#hasHole = true;
      return;
    }
    const now = performance.now();
    const bytes = chunk?.length ?? 0;
    this.#freeAt = Math.max(this.#freeAt, now) + (bytes / bytesPerSecond) * 1_000;
    // Preserve order, even if a delay was just removed.
    const dueAt = Math.max(this.#freeAt + delayMs, this.#queue.at(-1)?.dueAt ?? 0);
    this.#queue.push({ chunk, dueAt });
    this.#queuedBytes += bytes;
    if (this.#queuedBytes > queuedBytesMax) this.#source.pause();
    this.#pump();
  }

  #pump(): void {
    clearTimeout(this.#timer);
    if (this.#isStopped || this.#valve.flow.passes !== "all") return;
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      const waitMs = first.dueAt - performance.now();
      if (waitMs > 0.5) {
        this.#timer = setTimeout(() => this.#pump(), waitMs);
        return;
      }
      this.#queue.shift();
      this.#write(first.chunk);
    }
    const empty = this.#onEmpty;
    this.#onEmpty = undefined;
    empty?.();
  }

  #write(chunk: Buffer | undefined): void {
    if (this.#sink.destroyed || this.#sink.writableEnded) return;
    if (chunk === undefined) {
      this.#sink.end();
      return;
    }
    this.#queuedBytes -= chunk.length;
    if (!this.#sink.write(chunk)) this.#source.pause();
    else this.#resume();
  }

  #resume(): void {
    if (this.#queuedBytes <= queuedBytesMax && !this.#sink.writableNeedDrain) this.#source.resume();
  }

  changed(): void {
    const { passes } = this.#valve.flow;
    if (passes === "swallow" && this.#queue.length > 0) {
      this.#queue.length = 0;
      this.#queuedBytes = 0;
      this.#hasHole = true;
    }
    if (passes !== "all") return;
    if (this.#hasHole) this.#onDataLoss();
    else this.#pump();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }
}

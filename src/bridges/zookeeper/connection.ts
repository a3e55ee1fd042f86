/**
 * One client connection: the handshake, and then requests, whose responses keep their order, except for
 * pings. Consecutive writes are submitted together, and a read waits for the writes before it. If the outcome
 * of a request is unknown, the connection is closed, which ZooKeeper clients report as a connection loss.
 */
import type { Socket } from "node:net";
import { errorMessageOf } from "../../base/error-message.ts";
import { contenderAt, joinsQueue } from "./contenders.ts";
import type { BridgeContext } from "./context.ts";
import type { Draft } from "./draft.ts";
import { BridgeLease } from "./lease.ts";
import { parentOf } from "./paths.ts";
import {
  type ConnectRequest,
  type Deletion,
  decodeRequest,
  encodeDeletions,
  encodeEvent,
  encodeHandshake,
  encodeResponse,
  expiredHandshake,
  type NumberedRequest,
  type ReadRequest,
  Rejection,
  type Request,
  type ResponseBody,
  type WatchedEvent,
  type WriteRequest,
} from "./protocol.ts";
import { read } from "./reads.ts";
import { RecipeLocks } from "./recipe-locks.ts";
import type { ZNodeWatcher } from "./watches.ts";
import {
  checkConnection,
  closeSession,
  deleteAll,
  deletionsMax,
  moveSession,
  openSession,
  type Writer,
  write,
} from "./writes.ts";

/** Beyond this, no more requests are read, which bounds the work that one client can queue. */
const backlogBytesMax = 256 * 1_024;

export class ZooKeeperConnection implements ZNodeWatcher {
  readonly locks: RecipeLocks;
  readonly #bridge: BridgeContext;
  readonly #socket: Socket;
  readonly #handshake: ConnectRequest;
  readonly #lease: BridgeLease;
  /** The number that the cluster has recorded for this connection. */
  #number = 0;
  #isClosing = false;
  /** The lock whose contender the previous request has deleted, if any. */
  #leftLock: string | undefined;
  #leaseTimer: NodeJS.Timeout | undefined;
  #inheritTimer: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** Resolves when all requests so far have been handled. */
  #handled: Promise<void> = Promise.resolve();
  #backlogBytes = 0;

  constructor(bridge: BridgeContext, socket: Socket, handshake: ConnectRequest) {
    this.#bridge = bridge;
    this.#socket = socket;
    this.#handshake = handshake;
    this.#lease = new BridgeLease(bridge.requests, handshake);
    this.locks = new RecipeLocks(bridge.tree, this.#lease, {
      isCurrent: () => this.#isCurrent,
      rivalLeft: (path) => this.#announceRivalLeft(path),
      failed: (error) => this.#fail(error),
    });
  }

  get sessionId(): number {
    return this.#lease.sessionId;
  }

  /**
   * Records this connection in the cluster. Returns false, and tells the client, if its session has expired.
   */
  async open(): Promise<boolean> {
    const lease = this.#lease;
    const number = this.#handshake.sessionId === 0 ? await this.#openSession() : await this.#moveSession();
    this.#number = number ?? 0;
    if (this.#number > 1) await this.locks.inherit();
    // Opening may have taken much of the lease.
    await lease.touch();
    if (number === undefined || lease.isLost) {
      this.#socket.end(expiredHandshake);
      await lease.close();
      return false;
    }
    return true;
  }

  /** Completes the handshake, and joins the bridge's connections, which receive the tree's changes. */
  start(): void {
    this.closeIfReplaced();
    if (this.#socket.destroyed) return;
    this.#bridge.connections.set(this.sessionId, this);
    this.#socket.write(encodeHandshake(this.#lease));
    this.locks.resume();
    if (this.#number > 1) this.#keepInheriting();
    this.#closeIfExpired();
  }

  /** Must be called when the socket has closed. The session lives on until it expires. */
  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#leaseTimer);
    clearTimeout(this.#inheritTimer);
    this.locks.stop();
    const { connections } = this.#bridge;
    if (connections.get(this.sessionId) === this) connections.delete(this.sessionId);
    this.#bridge.watches.removeAll(this);
  }

  /** Closes the connection if its session has ended or moved to another one. */
  closeIfReplaced(): void {
    if (!this.#isClosing && !this.#isCurrent) this.#close();
  }

  notify(event: WatchedEvent): void {
    this.#socket.write(encodeEvent(event));
  }

  #fail(error: unknown): void {
    if (!this.#socket.destroyed) this.#bridge.log(`${this.#socket.remoteAddress}: ${errorMessageOf(error)}`);
    this.#close();
  }

  /** Accepts requests that have arrived together. Resolves when the connection can take more. */
  async receive(messages: readonly Buffer[]): Promise<void> {
    if (messages.length === 0) return;
    const requests = messages.map(decodeRequest);
    const bytes = messages.reduce((sum, { length }) => sum + length, 0);
    this.#backlogBytes += bytes;
    this.#handled = Promise.all([
      this.#handlePings(requests),
      this.#handled.then(() => this.#handle(requests)),
    ])
      .then(() => void (this.#backlogBytes -= bytes))
      .catch((error: unknown) => this.#fail(error));
    if (this.#backlogBytes > backlogBytesMax) await this.#handled;
  }

  /** Resolves when no request is in flight. */
  idle(): Promise<void> {
    return this.#handled;
  }

  /** Clients match a ping's response by its fixed xid, so it may overtake other responses. */
  async #handlePings(requests: readonly NumberedRequest[]): Promise<void> {
    for (const { xid, request } of requests) if (request.kind === "ping") await this.#respond(xid, () => []);
  }

  async #handle(requests: readonly NumberedRequest[]): Promise<void> {
    // A write must not follow an earlier one whose outcome is unknown.
    if (this.#isStopped) return;
    let confirmation: Promise<void> | undefined;
    const confirm = (): Promise<void> => (confirmation ??= this.#bridge.feed.confirm());
    let responded: Promise<unknown> = Promise.resolve();
    for (const { xid, request } of requests) {
      if (request.kind === "ping") continue;
      const leftLock = this.#leftLock;
      this.#leftLock = request.kind === "delete" ? contenderAt(request.path)?.parent : undefined;
      if (isWrite(request)) {
        const result = this.#write(request);
        responded = Promise.all([result, responded]).then(([body]) => this.#respond(xid, () => body));
        continue;
      }
      await responded;
      if (this.#isStopped) return;
      if (request.kind === "close") return this.#closeSession(xid);
      if (request.kind === "unsupported") await this.#respond(xid, () => request.rejection);
      else if (request.kind === "delete-all") await this.#deleteAll(xid, request.deletions);
      else await this.#read(xid, request, confirm, leftLock);
    }
    await responded;
  }

  #write(request: WriteRequest): Promise<ResponseBody | Rejection> {
    const { committer, tree, nodesMax } = this.#bridge;
    const canLinger = (): boolean => joinsQueue(tree, request);
    const result = committer.submit((draft) => write(draft, this.#writer, request, nodesMax), {
      lane: this,
      canLinger,
    });
    return result.catch(onlyRejection);
  }

  /** Deviates: a transaction that needs several commits is not atomic. zkCli sends 1,000 deletions at a time. */
  async #deleteAll(xid: number, deletions: readonly Deletion[]): Promise<void> {
    const submit = (part: readonly Deletion[]) =>
      this.#submit((draft) => deleteAll(draft, this.#writer, part)).catch(onlyRejection);
    const failure = await submit(deletions);
    for (let at = deletionsMax; failure === undefined && at < deletions.length; at += deletionsMax)
      // An error response would claim that nothing was deleted, so close the connection instead.
      if ((await submit(deletions.slice(at, at + deletionsMax))) !== undefined)
        throw new Error(`a transaction failed after deleting ${at} of ${deletions.length} nodes`);
    await this.#respond(xid, () =>
      failure instanceof Rejection ? failure : encodeDeletions(deletions.length, failure),
    );
  }

  #submit<Result>(change: (draft: Draft) => Result): Promise<Result> {
    return this.#bridge.committer.submit(change, { lane: this });
  }

  get #isCurrent(): boolean {
    return this.#bridge.tree.sessions.get(this.sessionId) === this.#number;
  }

  get #writer(): Writer {
    const writeLockIn = (parent: string) => this.locks.writeLockIn(parent);
    return { sessionId: this.sessionId, connection: this.#number, writeLockIn };
  }

  async #openSession(): Promise<number> {
    const label = `ZooKeeper client ${this.#socket.remoteAddress}:${this.#socket.remotePort}`;
    const fence = await this.#lease.open(this.#handshake.timeoutMs, label);
    return this.#submit((draft) => openSession(draft, this.sessionId, fence));
  }

  async #moveSession(): Promise<number | undefined> {
    await this.#lease.touch();
    if (this.#lease.isLost) return undefined;
    return this.#submit((draft) => moveSession(draft, this.sessionId));
  }

  async #closeSession(xid: number): Promise<void> {
    this.#isClosing = true;
    let isClosed = await this.#submit((draft) => {
      checkConnection(draft, this.#writer);
      return closeSession(draft, this.sessionId);
    });
    while (!isClosed) isClosed = await this.#submit((draft) => closeSession(draft, this.sessionId));
    await this.#lease.close();
    this.#socket.end(encodeResponse(xid, this.#bridge.tree.zxid, []));
  }

  async #read(
    xid: number,
    request: ReadRequest,
    confirm: () => Promise<void>,
    leftLock: string | undefined,
  ): Promise<void> {
    const { tree, watches } = this.#bridge;
    const { locks } = this;
    const compute = (): ResponseBody => read({ tree, watches, locks, watcher: this }, request);
    if (request.kind === "set-watches") {
      await confirm();
      // A watch may be on a rival.
      await Promise.allSettled(locks.pending());
      // Clients ignore the result of this request, so a rejection must close the connection.
      return this.#respond(xid, compute);
    }
    // A lock recipe needs no more than ZooKeeper guarantees: that a read reflects the session's own writes.
    const isRecipeRead = request.path === leftLock || this.#isContending(request.path);
    if (request.kind === "sync" || !isRecipeRead) await confirm();
    // A contender that sees no predecessor takes the lock, so it must first be known whether it has a rival.
    const pending = request.kind.startsWith("get-children") ? () => locks.pending(request.path) : undefined;
    try {
      await this.#respond(xid, compute, pending);
    } catch (error) {
      const rejection = onlyRejection(error);
      await this.#respond(xid, () => rejection);
    }
  }

  /**
   * Returns true if `path` is a lock for which this session has a contender, or a contender for such a lock.
   */
  #isContending(path: string): boolean {
    const lock = contenderAt(path)?.parent ?? path;
    for (const own of this.#bridge.tree.ephemeralsOf(this.sessionId))
      if (parentOf(own) === lock && contenderAt(own) !== undefined) return true;
    return false;
  }

  /**
   * Waits until nothing is pending. Then computes and sends the result in one step, which no event can split.
   */
  async #respond(
    xid: number,
    compute: () => ResponseBody | Rejection,
    pending: () => readonly Promise<void>[] = () => [],
  ): Promise<void> {
    const socket = this.#socket;
    if (socket.writableNeedDrain) await drained(socket);
    do {
      await Promise.all(pending());
      await this.#lease.touch();
    } while (pending().length > 0 && !this.#isStopped);
    if (this.#lease.isLost) this.#close();
    if (this.#isStopped || !socket.writable) return;
    const result = compute();
    if (result instanceof Rejection && result.message !== "") {
      this.#bridge.counts.rejections++;
      this.#bridge.log(result.message);
    }
    socket.write(encodeResponse(xid, this.#bridge.tree.zxid, result));
  }

  #announceRivalLeft(path: string): void {
    if (this.locks.virtualNode(path) !== undefined) return;
    this.#bridge.watches.fireFor(this, { kind: "deleted", path });
    this.#bridge.watches.fireFor(this, { kind: "childrenChanged", path: parentOf(path) });
  }

  /** Finds the claims that earlier connections make late, as often as the client sends pings. */
  #keepInheriting(): void {
    if (this.#isStopped) return;
    this.#inheritTimer = setTimeout(async () => {
      // The next round retries. If the session has ended, the lease closes the connection.
      await this.locks.inherit().catch(() => undefined);
      this.#keepInheriting();
    }, this.#lease.timeoutMs / 3);
  }

  /** Events alone could keep a client connected after its lease has run out. */
  #closeIfExpired(): void {
    const { leftMs } = this.#lease;
    if (leftMs <= 0) this.#close();
    else this.#leaseTimer = setTimeout(() => this.#closeIfExpired(), leftMs);
  }

  #close(): void {
    this.#socket.destroy();
    this.stop();
  }
}

function isWrite(request: Request): request is WriteRequest {
  return request.kind === "create" || request.kind === "delete" || request.kind === "set-data";
}

/** Returns a Rejection, and throws any other error. */
function onlyRejection(error: unknown): Rejection {
  if (error instanceof Rejection) return error;
  throw error;
}

function drained(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      socket.off("drain", finish).off("close", finish);
      resolve();
    };
    socket.on("drain", finish).on("close", finish);
  });
}

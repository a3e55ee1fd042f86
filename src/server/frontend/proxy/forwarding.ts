/**
 * Lets clients of `GET /v1/connect` stay connected to a follower, and carries proxied HTTP requests too. The follower forwards their frames to the
 * leader over a single connection and relays the responses, so most clients do not notice a leader change.
 * The leader's side is in `forwarded-clients.ts`.
 *
 *      client ─ frame ─▶ this node ─ {link, frames: [[client, text, who], …], read: [[client, characters], …]} ─▶ leader
 *      client ◀─ frame ─ this node ◀─ {link, answers: [[client, text, done], …]} ─ leader
 *
 * A direct connection to the leader has lower latency. As long as the connection rate is low, new WebSocket
 * clients are therefore redirected to the leader, just as HTTP requests are.
 */

import { urgentHeader } from "../../../api/frames.ts";
import type { RequestClass } from "../../../api/routes.ts";
import type { OtherMembers } from "../handlers/contract.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { type ProxyClock, realClock } from "./clock.ts";

/** The client details that a forwarding member sends to the leader. */
export interface ForwardedCaller {
  readonly address: string;
  readonly headers: Readonly<Record<string, string>>;
}

const forwardedHeaders = ["authorization", "holdfast-token", urgentHeader];

export function forwardedCaller(
  address: string,
  headers: Readonly<Record<string, unknown>>,
): ForwardedCaller {
  const present = forwardedHeaders.filter((name) => headers[name] !== undefined);
  return { address, headers: Object.fromEntries(present.map((name) => [name, String(headers[name])])) };
}

/** A frame to forward, with the classes of its requests. */
export interface ClientFrame {
  readonly text: string;
  readonly requests: readonly { readonly requestClass: RequestClass }[];
}

/**
 * A message from the leader to a forwarding member. `done` is the number of frames that the leader has
 * received from the client if it has responded to all of them, and 0 if any request is still pending.
 */
export interface ForwardedResponses {
  readonly link: number;
  readonly answers: readonly (
    | readonly [client: number, text: string, done: number, reason?: undefined]
    | readonly [client: number, text: null, code: number, reason: string]
  )[];
}

/**
 * A message from a forwarding member to the leader. A null `text` means that the client has disconnected.
 * `caller` is sent with each client's first frame.
 */
export interface ForwardedFrames {
  readonly link: number;
  readonly frames: readonly (readonly [client: number, text: string | null, caller?: ForwardedCaller])[];
  /**
   * Flow control: how many response characters each client has read over this link. The leader stops
   * producing responses for a client that is not reading them. The first message on a link always includes
   * this field, because a leader of 0.8.0 otherwise applies no flow control.
   */
  readonly read?: readonly (readonly [client: number, characters: number])[];
}

/** The close code by which the leader reports that it has dropped the link's clients. */
export const linkLostCode = 1012;

/** A client that is connected to this node. */
export interface ConnectedClient {
  readonly caller: ForwardedCaller;
  /** True for a client that cannot be redirected. */
  readonly requiresProxy?: boolean;
  /** Until this time the client's frames wait for a leader, however long there has been none. */
  readonly holdUntilMs?: number | undefined;
  /** Sends a response frame to the client. */
  send(text: string): void;
  /** Returns true if the client has read nearly all of its responses. */
  isReading(): boolean;
  close(code: number, reason: string): void;
  /** Pauses or resumes reading from the client. */
  pause(): void;
  resume(): void;
  /** Terminates the connection, leaving the outcome of its pending requests unknown. */
  terminate(): void;
  /** Stops forwarding and serves the client locally, starting with these frames. */
  serveLocally(frames: readonly ClientFrame[]): void;
}

/** Forwards one client's frames. */
export interface Forwarder {
  /** Handles a frame from the client. */
  take(frame: ClientFrame): void;
  /** Handles the client's disconnect. */
  end(): void;
}

const pollEveryMs = 50;
/** Poll interval when there are no forwarded clients. It is long so that an idle node rarely wakes up. */
const idlePollMs = 1_000;
/** How long frames wait for a new leader. Elections usually finish within this time. */
export const leaderWaitMs = 1_500;
const redirectWindowMs = 10_000;
/** Approximate maximum size of one message to the leader. */
const charactersMax = 1 << 18;

/** While the leader is not reading, frames that keep or free something are still queued, up to this size. */
const reservedCharactersMax = 1 << 22;

/** Read progress is reported to the leader each time a client has read this many characters. */
const readCharacters = 1 << 17;

/** Maximum number of pending renewals kept per client for resending. */
const resendableMax = 8;

/**
 * Which node serves clients: another member, or one of these.
 * - `here`: this node, which is the leader or must redirect to it.
 * - `electing`: none. The leader was lost within the last `leaderWaitMs`, so all frames wait for the next one.
 * - `leaderless`: none for longer, or since startup. Only clients with a `holdUntilMs` wait.
 */
type ServingNode = "here" | "electing" | "leaderless" | { readonly member: string; readonly term: number };

/** A forwarding link to one leader. It lasts for one term, or until the connection is lost. */
interface Link {
  readonly number: number;
  readonly member: string;
  readonly term: number;
}

/**
 * - `deferrable`: a renewal that can wait for the next poll or for other frames.
 * - `reserved`: keeps or frees something, so it is not held back behind other clients' frames.
 * - `disconnect`: never held back, because it is not sent again.
 * - `cleanup`: a disconnect that cancels nothing and only frees memory, so it waits for other frames.
 */
type FrameKind = "ordinary" | "deferrable" | "reserved" | "record" | "disconnect" | "cleanup";

type Frame = ForwardedFrames["frames"][number];

export class Forwarding {
  readonly clock: ProxyClock;
  readonly #context: HttpContext;
  readonly #members: OtherMembers;
  readonly #clients = new Map<number, ForwardedClient>();
  #cancelPoll: (() => void) | undefined;
  #polledMs = Number.NEGATIVE_INFINITY;
  /** Result of the last poll. */
  #serving: ServingNode = "here";
  #lastId = 0;
  #link: Link | undefined;
  #lastLink: number;
  #outbox: Frame[] = [];
  #characters = 0;
  /** A flush sends the outbox only from this time on. */
  #outboxDueMs = Number.POSITIVE_INFINITY;
  /** True once a message has been sent over this link. */
  #hasSent = false;
  /** Clients with large responses whose read progress has not been reported to the leader yet. */
  readonly #readers = new Set<number>();
  #isFlushDue = false;
  /** True while the leader is not reading fast enough (backpressure). */
  #isStuck = false;
  /** The last time a leader was known. */
  #leaderSeenMs = Number.NEGATIVE_INFINITY;
  #redirected = 0;
  #redirectedSinceMs = Number.NEGATIVE_INFINITY;

  constructor(context: HttpContext, members: OtherMembers, clock = realClock) {
    this.clock = clock;
    this.#context = context;
    this.#members = members;
    // Start at a random number, so that link numbers differ after a restart.
    this.#lastLink = Number.parseInt(context.host.randomHex(5), 16);
    this.#pollAfter(pollEveryMs);
  }

  #pollAfter(ms: number): void {
    this.#cancelPoll?.();
    this.#cancelPoll = this.clock.after(ms, () => {
      this.#poll();
      this.#pollAfter(this.#clients.size > 0 ? pollEveryMs : idlePollMs);
    });
  }

  /**
   * Stops forwarding at shutdown. Clients will reconnect to another node, so their disconnects must not be
   * reported to the leader.
   */
  close(): void {
    this.#cancelPoll?.();
    this.#clients.clear();
  }

  /**
   * Returns true if a new client may stay connected to this node and be forwarded. Returns false if this node
   * should handle the client itself, by serving it or redirecting it to the leader. On a follower, each call
   * counts toward the redirect quota, unless `requiresProxy` is set. `requiresProxy` marks a client that cannot reach
   * the leader and is always forwarded.
   */
  mayStay(requiresProxy = false): boolean {
    if (this.clock.nowMs() - this.#polledMs > 2 * pollEveryMs) this.#poll();
    if (this.#serving === "here") return false;
    if (requiresProxy || this.#serving === "electing") return true;
    return this.#serving !== "leaderless" && !this.#takeRedirect();
  }

  /** False if this node proxies every request. */
  get redirects(): boolean {
    return this.#members.redirectedClients > 0;
  }

  /** Returns true if a request can be forwarded now, or held until a leader is elected. */
  canForward(holdUntilMs?: number): boolean {
    const serving = this.#findServingNode();
    if (serving === "here" || (serving === "leaderless" && !this.#mayHold(holdUntilMs))) return false;
    // A poll visits every held client, so it must not run for each request.
    if (serving !== this.#serving && !this.#isLinkedTo(serving)) this.#poll();
    return true;
  }

  #mayHold(untilMs: number | undefined): boolean {
    return untilMs !== undefined && this.clock.nowMs() < untilMs && !this.#context.isClosing;
  }

  #isLinkedTo(serving: ServingNode): boolean {
    const link = this.#link;
    return typeof serving === "object" && serving.member === link?.member && serving.term === link.term;
  }

  /** Counts a new client, and returns true if it is within the current window's redirect quota. */
  #takeRedirect(): boolean {
    const nowMs = this.clock.nowMs();
    if (nowMs - this.#redirectedSinceMs > redirectWindowMs) {
      this.#redirectedSinceMs = nowMs;
      this.#redirected = 0;
    }
    return ++this.#redirected <= this.#members.redirectedClients;
  }

  /** Starts forwarding a client for which `mayStay` or `canForward` returned true. */
  add(connected: ConnectedClient): Forwarder {
    const id = ++this.#lastId;
    const client = new ForwardedClient(connected, (text, caller, kind) =>
      this.#send(caller === undefined ? [id, text] : [id, text, caller], kind),
    );
    this.#clients.set(id, client);
    if (this.#clients.size === 1) this.#pollAfter(pollEveryMs);
    // Defer the poll until the caller has the returned forwarder, because the poll may stop forwarding and
    // serve the client locally.
    if (this.#link === undefined && connected.holdUntilMs === undefined)
      this.clock.afterTurn(() => this.#poll());
    return {
      take: (frame) => client.take(frame),
      end: () => {
        if (this.#clients.delete(id) && client.isKnown)
          this.#send([id, null], client.hasOnlyRenewalsPending ? "cleanup" : "disconnect");
      },
    };
  }

  #findServingNode(): ServingNode {
    const node = this.#context.options.node();
    const nowMs = this.clock.nowMs();
    if (node === undefined) return "here";
    const isHere = node.notLeading() === undefined;
    const member = isHere ? undefined : this.#members.leader();
    if (!isHere && member === undefined)
      return nowMs - this.#leaderSeenMs < leaderWaitMs ? "electing" : "leaderless";
    this.#leaderSeenMs = nowMs;
    return member === undefined ? "here" : { member, term: node.term };
  }

  #poll(): void {
    const serving = this.#findServingNode();
    this.#serving = serving;
    this.#polledMs = this.clock.nowMs();
    if (this.#isLinkedTo(serving)) return this.#resume();
    this.#unlink();
    if (serving === "electing") return;
    if (typeof serving === "object") this.#link = { number: ++this.#lastLink, ...serving };
    for (const [id, client] of this.#clients) {
      if (serving === "leaderless" && this.#mayHold(client.holdUntilMs)) continue;
      // Clients may have connected while there was no leader. Decide now whether to forward or redirect each
      // of them.
      const isLeaving =
        this.#link === undefined ||
        (client.isNew && client.isWaiting && !client.requiresProxy && this.#takeRedirect());
      if (isLeaving) {
        this.#clients.delete(id);
        client.leave();
      } else client.resume();
    }
    // Renewals that have waited for a leader do not wait for the next poll too.
    this.#flush();
  }

  #unlink(): void {
    if (this.#link === undefined) return;
    this.#link = undefined;
    this.#clearOutbox();
    this.#isStuck = false;
    this.#hasSent = false;
    this.#readers.clear();
    for (const [id, client] of this.#clients) if (!client.handleLinkLost()) this.#clients.delete(id);
  }

  #resume(): void {
    const wasStuck = this.#isStuck;
    this.#flush();
    if (!wasStuck || this.#isStuck) return;
    for (const client of this.#clients.values()) client.resume();
  }

  /** Handles the loss of a connection to the member. Frames or responses may have been lost. */
  handlePeerDisconnect(member: string): void {
    if (this.#link?.member === member) this.#unlink();
  }

  handleMessage(member: string, { link, answers: responses }: ForwardedResponses): void {
    if (this.#link?.member !== member || this.#link.number !== link) return;
    for (const response of responses) {
      if (response[1] === null && response[2] === linkLostCode) return this.#unlink();
      const client = this.#clients.get(response[0]);
      client?.handleResponse(response);
      if (client !== undefined && client.unreported >= readCharacters) this.#readers.add(response[0]);
    }
  }

  /** Queues a frame for the leader. Returns false if the frame must be held back for now. */
  #send(frame: Frame, kind: FrameKind): boolean {
    if (this.#link === undefined) return false;
    if (this.#isStuck) {
      const max = kind === "record" ? reservedCharactersMax / 2 : reservedCharactersMax;
      if (kind === "ordinary" || (frame[1] !== null && this.#characters > max)) return false;
    } else if (kind !== "deferrable" && kind !== "cleanup" && !this.#isFlushDue) {
      this.#isFlushDue = true;
      this.clock.afterTurn(() => this.#flush());
    }
    this.#outbox.push(frame);
    const dueMs = kind === "cleanup" ? this.clock.nowMs() + idlePollMs : Number.NEGATIVE_INFINITY;
    this.#outboxDueMs = Math.min(this.#outboxDueMs, dueMs);
    this.#characters += frame[1]?.length ?? 0;
    if (!this.#isStuck && this.#characters > charactersMax) this.#flush();
    return true;
  }

  #flush(): void {
    this.#isFlushDue = false;
    if (this.#link === undefined) return;
    const { number: link, member } = this.#link;
    const read = this.#read();
    if (!this.#isStuck && read.length === 0 && this.clock.nowMs() < this.#outboxDueMs) return;
    const includesRead = !this.#hasSent || read.length > 0;
    const message: ForwardedFrames = { link, frames: this.#outbox, ...(includesRead && { read }) };
    this.#isStuck = !this.#members.send(member, JSON.stringify(message));
    if (this.#isStuck) return;
    this.#hasSent = true;
    for (const [id] of read) {
      this.#readers.delete(id);
      this.#clients.get(id)?.recordReported();
    }
    this.#clearOutbox();
  }

  #clearOutbox(): void {
    this.#outbox = [];
    this.#characters = 0;
    this.#outboxDueMs = Number.POSITIVE_INFINITY;
  }

  #read(): NonNullable<ForwardedFrames["read"]> {
    const read: (readonly [number, number])[] = [];
    for (const id of this.#readers) {
      const client = this.#clients.get(id);
      const characters = client?.read;
      if (client === undefined) this.#readers.delete(id);
      else if (characters !== undefined) read.push([id, characters]);
    }
    return read;
  }
}

type Send = (text: string, caller: ForwardedCaller | undefined, kind: FrameKind) => boolean;

function isRenewal({ requests }: ClientFrame): boolean {
  return requests.length === 1 && requests[0]?.requestClass === "renewal";
}

function kindOf(frame: ClientFrame): FrameKind {
  const { requests } = frame;
  // A renewal can wait for the next poll, because the leader delays renewals for longer than that to batch
  // them.
  if (isRenewal(frame)) return "deferrable";
  if (requests.some(({ requestClass }) => requestClass === "ordinary")) return "ordinary";
  return requests.some(({ requestClass }) => requestClass === "record") ? "record" : "reserved";
}

/** A client whose frames are forwarded to the leader. */
class ForwardedClient {
  readonly #connected: ConnectedClient;
  readonly #send: Send;
  /** True if the leader knows this client. */
  isKnown = false;
  /** True until the client's first frame has been forwarded. */
  isNew = true;
  /** Frames that have not been sent yet. */
  #waiting: ClientFrame[] = [];
  /** Number of frames sent over this link. */
  #sent = 0;
  /** Number of response characters received over this link, and the number reported to the leader as read. */
  #received = 0;
  #reported = 0;
  /** Pending frames, if all of them are safe to resend. Otherwise undefined. */
  #resendable: ClientFrame[] | undefined = [];

  constructor(connected: ConnectedClient, send: Send) {
    this.#connected = connected;
    this.#send = send;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  get requiresProxy(): boolean {
    return this.#connected.requiresProxy === true;
  }

  get holdUntilMs(): number | undefined {
    return this.#connected.holdUntilMs;
  }

  /** Also true if nothing is pending. */
  get hasOnlyRenewalsPending(): boolean {
    return this.#resendable !== undefined;
  }

  take(frame: ClientFrame): void {
    if (this.isWaiting || !this.#forward(frame)) {
      this.#waiting.push(frame);
      this.#connected.pause();
    }
  }

  #forward(frame: ClientFrame): boolean {
    const isResendable = isRenewal(frame);
    if (!this.#send(frame.text, this.isKnown ? undefined : this.#connected.caller, kindOf(frame)))
      return false;
    this.isKnown = true;
    this.isNew = false;
    this.#sent++;
    // Limit the list's size, in case a client keeps sending without waiting for responses.
    if (isResendable && this.#resendable !== undefined && this.#resendable.length < resendableMax)
      this.#resendable.push(frame);
    else this.#resendable = undefined;
    return true;
  }

  handleResponse([, text, done, reason]: ForwardedResponses["answers"][number]): void {
    if (text === null) return this.#connected.close(done, reason ?? "");
    if (done === this.#sent) this.#resendable = [];
    this.#received += text.length;
    this.#connected.send(text);
  }

  get unreported(): number {
    return this.#received - this.#reported;
  }

  /**
   * Number of response characters that the client has read. Undefined until the client has read nearly all of
   * its responses.
   */
  get read(): number | undefined {
    return this.#connected.isReading() ? this.#received : undefined;
  }

  recordReported(): void {
    this.#reported = this.#received;
  }

  /** Sends the held-back frames now that the leader is reachable again. */
  resume(): void {
    if (!this.isWaiting) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#connected.resume();
    for (const frame of waiting) this.take(frame);
  }

  /**
   * Handles the loss of the link. If the outcome of the client's pending requests is unknown, terminates the
   * client's connection and returns false.
   */
  handleLinkLost(): boolean {
    if (this.#resendable === undefined) {
      this.#connected.terminate();
      return false;
    }
    this.#waiting = [...this.#resendable, ...this.#waiting];
    this.#resendable = [];
    this.#sent = 0;
    this.#received = 0;
    this.#reported = 0;
    this.isKnown = false;
    return true;
  }

  leave(): void {
    this.#connected.resume();
    this.#connected.serveLocally(this.#waiting);
  }
}

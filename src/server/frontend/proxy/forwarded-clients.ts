/**
 * The leader's side of client forwarding (`forwarding.ts`). Each forwarded client gets its own `Frames`, as
 * if it were connected directly. Responses to a member's clients are sent round-robin.
 *
 * The two ends may notice a lost connection at different times, and the member may by then use a new link on another
 * connection. So the leader drops no client without telling the member.
 */

import type { OtherMembers } from "../handlers/contract.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { type FrameCarrier, Frames } from "../handlers/frames.ts";
import { frameCaller } from "../handlers/parse-frame.ts";
import { VouchedFor } from "../listener/authenticate.ts";
import { type ProxyClock, realClock } from "./clock.ts";
import {
  type ForwardedCaller,
  type ForwardedFrames,
  type ForwardedResponses,
  linkLostCode,
} from "./forwarding.ts";

type ForwardedResponse = ForwardedResponses["answers"][number];

interface RemoteClient {
  readonly frames: Frames;
  /** Number of frames received from this client. */
  received: number;
  /** Responses that have not been sent yet. */
  readonly responses: ForwardedResponse[];
  /**
   * `produced` is the number of response characters produced for this client. `read` is the number that the
   * client has read, as reported by the forwarding member.
   */
  produced: number;
  read: number;
}

/**
 * Approximate maximum size of one message to a member, so that one client's short response is not stuck
 * behind other clients' backlog of long responses.
 */
const messageCharacters = 1 << 18;
const droppedPerMessage = 4_096;

/**
 * Retry interval while a member is not reading from its connection. Eventually the member either resumes
 * reading or the connection closes.
 */
const retryMs = 50;

/** A member that is unreachable for this long has lost its connections, and has dropped the link itself. */
const notifyMsMax = 60_000;

/** A member counts its links up from a random 40-bit number, so a slightly lower number is an earlier link. */
const earlierLinksMax = 256;

interface Parts {
  /** Generates a connection ID, which prefixes the connection's request IDs. */
  readonly newId: () => string;
  readonly clock?: ProxyClock;
}

export class ForwardedClients {
  readonly #context: HttpContext;
  readonly #members: OtherMembers;
  readonly #links = new Map<string, LinkFrom>();
  readonly #parts: Parts;

  constructor(context: HttpContext, members: OtherMembers, parts: Parts) {
    this.#context = context;
    this.#members = members;
    this.#parts = parts;
  }

  handleMessage(member: string, message: ForwardedFrames): void {
    const { link } = message;
    let from = this.#links.get(member);
    // A message on a dying connection can arrive after the first message of the next link.
    if (from !== undefined && link < from.number && from.number - link <= earlierLinksMax) return;
    if (from?.number !== link) {
      from?.end();
      from = new LinkFrom(this.#context, link, this.#parts, (text) => this.#members.send(member, text));
      this.#links.set(member, from);
    }
    from.handleMessage(message);
  }

  /** Handles the loss of a connection to a member. Frames or responses may have been lost. */
  handlePeerDisconnect(member: string): void {
    this.#links.get(member)?.handleCut();
  }
}

class LinkFrom {
  readonly number: number;
  readonly #context: HttpContext;
  readonly #newId: () => string;
  readonly #clock: ProxyClock;
  readonly #send: (text: string) => boolean;
  readonly #clients = new Map<number, RemoteClient>();
  /** The clients that this node has closed, until the member reports their disconnect. */
  readonly #closed = new Set<number>();
  /** The dropped clients that the member has yet to be told about, and until when to try. */
  #dropped: number[] = [];
  #notifyUntilMs = Number.POSITIVE_INFINITY;
  /** Client callbacks to run at the end of this event loop iteration. */
  #turn: (() => void)[] = [];
  #isTurnDue = false;
  /** Clients with unsent responses, in round-robin order. */
  readonly #withUnsent = new Set<RemoteClient>();
  /** Total length of the unsent responses. */
  #characters = 0;
  /** The next message to the member, kept until it is sent successfully. */
  #message: string | undefined;
  #isWaiting = false;

  constructor(
    context: HttpContext,
    number: number,
    { newId, clock = realClock }: Parts,
    send: (text: string) => boolean,
  ) {
    this.#context = context;
    this.#newId = newId;
    this.#clock = clock;
    this.number = number;
    this.#send = send;
  }

  handleMessage({ frames, read }: ForwardedFrames): void {
    // This node is no longer the leader. The member will discover the new leader and forward its clients'
    // frames to that leader.
    if (this.#isNotLeader) return this.end();
    for (const [id, characters] of read ?? []) {
      const client = this.#clients.get(id);
      if (client !== undefined) client.read = characters;
    }
    for (const [id, text, caller] of frames) {
      const client = this.#clients.get(id) ?? (caller && this.#add(id, caller));
      if (client === undefined) {
        if (text === null) this.#closed.delete(id);
        // Frames that a closed client had already sent may still arrive.
        else if (!this.#closed.has(id)) this.#reportDropped(id);
        continue;
      }
      if (text === null) {
        this.#clients.delete(id);
        client.frames.handleClose();
        this.#forget(client);
        continue;
      }
      client.received++;
      client.frames.handleFrame(text);
    }
  }

  /** Drops all clients. Earlier closes are reported again, because they may have been lost too. */
  handleCut(): void {
    const ids = [...this.#closed, ...this.#clients.keys()];
    this.end();
    for (const id of ids) this.#reportDropped(id);
  }

  #reportDropped(id: number): void {
    this.#closed.add(id);
    this.#dropped.push(id);
    this.#notifyUntilMs = this.#clock.nowMs() + notifyMsMax;
    this.#endTurnSoon();
  }

  /** Ends a link that the member has replaced, or will replace when it learns of the next leader. */
  end(): void {
    for (const { frames } of this.#clients.values()) frames.handleCut();
    this.#clients.clear();
    this.#closed.clear();
    this.#dropped = [];
    this.#withUnsent.clear();
    this.#characters = 0;
    this.#message = undefined;
  }

  get #isNotLeader(): boolean {
    return this.#context.options.node()?.notLeading() !== undefined;
  }

  #add(id: number, { headers, address }: ForwardedCaller): RemoteClient {
    const carrier: FrameCarrier = {
      nowMs: () => this.#clock.nowMs(),
      afterTurn: (run) => {
        this.#turn.push(run);
        this.#endTurnSoon();
      },
      unread: () => this.#unread(client),
      send: (text) => this.#enqueue(client, [id, text, client.frames.isIdle ? client.received : 0]),
      close: (code, reason) => this.#close(id, client, code, reason),
    };
    const from = frameCaller(this.#context.options, { headers, socket: new VouchedFor(address) });
    const frames = new Frames(this.#context, carrier, this.#newId(), from);
    const client: RemoteClient = { frames, received: 0, responses: [], produced: 0, read: 0 };
    this.#clients.set(id, client);
    return client;
  }

  /**
   * Returns the total size of the client's unread responses. If the member that forwards for this client has
   * itself stopped reading, returns at least the limit, so that the ordinary requests of all its clients are
   * throttled.
   */
  #unread({ produced, read }: RemoteClient): number {
    const { responseBytes } = this.#context.limits;
    const own = produced - read;
    return this.#characters > 2 * responseBytes ? Math.max(own, responseBytes) : own;
  }

  #enqueue(client: RemoteClient, response: ForwardedResponse): void {
    const characters = response[1]?.length ?? 0;
    client.responses.push(response);
    client.produced += characters;
    this.#characters += characters;
    this.#withUnsent.add(client);
    this.#endTurnSoon();
  }

  /** Drops the unsent responses of a disconnected client. */
  #forget(client: RemoteClient): void {
    if (!this.#withUnsent.delete(client)) return;
    for (const [, text] of client.responses) this.#characters -= text?.length ?? 0;
  }

  #endTurnSoon(): void {
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.#clock.afterTurn(() => this.#endTurn());
  }

  #endTurn(): void {
    const turn = this.#turn;
    this.#turn = [];
    for (const run of turn) run();
    this.#isTurnDue = false;
    if (this.#isNotLeader) this.end();
    if (!this.#isWaiting) this.#sendMessages();
  }

  #sendMessages(): void {
    for (;;) {
      this.#message ??= this.#nextMessage();
      if (this.#message === undefined) return;
      if (!this.#send(this.#message)) break;
      this.#message = undefined;
      this.#notifyUntilMs = Number.POSITIVE_INFINITY;
    }
    // A link with clients retries until the connection closes. Without any, there may be no connection to close.
    if (this.#clients.size === 0 && this.#clock.nowMs() > this.#notifyUntilMs) return this.end();
    this.#isWaiting = true;
    this.#clock.after(retryMs, () => {
      this.#isWaiting = false;
      this.#endTurnSoon();
    });
  }

  /** Builds the next message from each client's oldest response, round-robin. */
  #nextMessage(): string | undefined {
    const responses = this.#dropped
      .splice(0, droppedPerMessage)
      .map((id): ForwardedResponse => [id, null, linkLostCode, "lost the connection to the leader"]);
    const before = this.#characters;
    for (const client of this.#withUnsent) {
      const response = client.responses.shift() as ForwardedResponse;
      responses.push(response);
      this.#characters -= response[1]?.length ?? 0;
      this.#withUnsent.delete(client);
      // Re-adding moves the client to the end of the set, where this loop reaches it again.
      if (client.responses.length > 0) this.#withUnsent.add(client);
      if (before - this.#characters >= messageCharacters) break;
    }
    const part: ForwardedResponses = { link: this.number, answers: responses };
    return responses.length === 0 ? undefined : JSON.stringify(part);
  }

  #close(id: number, client: RemoteClient, code: number, reason: string): void {
    this.#clients.delete(id);
    this.#closed.add(id);
    this.#enqueue(client, [id, null, code, reason]);
  }
}

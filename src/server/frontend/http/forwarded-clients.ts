/**
 * The leader's side of client forwarding (`forwarding.ts`). Each forwarded client gets its own `Frames`, as
 * if it were connected directly. Responses to a member's clients are sent round-robin.
 */

import type { OtherMembers } from "../handlers/contract.ts";
import type { HttpContext } from "../handlers/exchange.ts";
import { type FrameCarrier, Frames, isRenewal } from "../handlers/frames.ts";
import { runsWithoutBug } from "../handlers/render/problems.ts";
import { identifyCaller, VouchedFor } from "../listener/authenticate.ts";
import type { ForwardedAnswers, ForwardedCaller, ForwardedFrames } from "./forwarding.ts";
import type { SocketsParts } from "./websockets.ts";

/** RFC 6455 close code for an internal server error. */
const internalErrorCode = 1011;

type ForwardedResponse = ForwardedAnswers["answers"][number];

interface RemoteClient {
  readonly frames: Frames;
  /** Number of frames received from this client. */
  taken: number;
  /** Responses that have not been sent yet. */
  readonly answers: ForwardedResponse[];
  /**
   * Response characters produced for this client (`produced`), and read by it according to its member
   * (`read`).
   */
  said: number;
  read: number;
}

/**
 * Approximate size of one message to a member, so that a short response never waits behind all of other
 * clients' long ones.
 */
const messageCharacters = 1 << 18;

/** Retry interval while a member is not reading. Eventually it either reads or the connection closes. */
const retryMs = 50;

type Parts = Pick<SocketsParts, "newId">;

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

  hear(member: string, message: ForwardedFrames): void {
    const { link } = message;
    let from = this.#links.get(member);
    if (from?.number !== link) {
      from?.end();
      from = new LinkFrom(this.#context, link, this.#parts, (text) => this.#members.send(member, text));
      this.#links.set(member, from);
    }
    from.hear(message);
  }

  /** Handles the loss of a connection to the member, which will register its clients again. */
  cut(member: string): void {
    this.#links.get(member)?.end();
    this.#links.delete(member);
  }
}

class LinkFrom {
  readonly number: number;
  readonly #context: HttpContext;
  readonly #newId: () => string;
  readonly #send: (text: string) => boolean;
  readonly #clients = new Map<number, RemoteClient>();
  /** Client callbacks to run at the end of this event loop iteration. */
  #turn: (() => void)[] = [];
  #isTurnDue = false;
  /** Clients with unsent responses, in round-robin order. */
  readonly #speaking = new Set<RemoteClient>();
  /** Total length of the unsent responses. */
  #characters = 0;
  /** The next message to the member, kept until it is sent successfully. */
  #part: string | undefined;
  #isWaiting = false;
  /** True if the member reports how much its clients have read. Older releases do not. */
  #tellsRead = false;

  constructor(context: HttpContext, number: number, { newId }: Parts, send: (text: string) => boolean) {
    this.#context = context;
    this.#newId = newId;
    this.number = number;
    this.#send = send;
  }

  hear({ frames, read }: ForwardedFrames): void {
    // This node is no longer the leader. The member will discover the new leader and forward there.
    if (this.#isAway) return this.end();
    this.#tellsRead ||= read !== undefined;
    for (const [id, characters] of read ?? []) {
      const client = this.#clients.get(id);
      if (client !== undefined) client.read = characters;
    }
    for (const [id, text, caller] of frames) {
      const client = this.#clients.get(id) ?? (caller && this.#add(id, caller));
      // A client that was closed here may have sent more frames before it was notified.
      if (client === undefined) continue;
      if (text === null) {
        this.#clients.delete(id);
        client.frames.handleClose();
        this.#forget(client);
        continue;
      }
      const take = (isOverloaded: boolean): void => {
        client.taken++;
        this.#guard(id, () => client.frames.take(text, isOverloaded));
      };
      this.#context.inbox.take(isRenewal(text), { handle: () => take(false), refuse: () => take(true) });
    }
  }

  end(): void {
    for (const { frames } of this.#clients.values()) frames.handleCut();
    this.#clients.clear();
    this.#speaking.clear();
    this.#characters = 0;
    this.#part = undefined;
  }

  get #isAway(): boolean {
    return this.#context.options.node()?.notLeading() !== undefined;
  }

  #add(id: number, { headers, address }: ForwardedCaller): RemoteClient {
    const socket = new VouchedFor(address);
    const carrier: FrameCarrier = {
      nowMs: () => performance.now(),
      afterTurn: (run) => {
        this.#turn.push(() => this.#guard(id, run));
        this.#endTurnSoon();
      },
      unread: () => this.#unread(client),
      send: (text) => this.#answer(client, [id, text, client.frames.isIdle ? client.taken : 0]),
      close: (code, reason) => this.#close(id, client, code, reason),
    };
    const identify = () => identifyCaller(this.#context.options, { headers, socket });
    const frames = new Frames(this.#context, carrier, this.#newId(), { identify, address });
    const client: RemoteClient = { frames, taken: 0, answers: [], said: 0, read: 0 };
    this.#clients.set(id, client);
    return client;
  }

  /**
   * Returns the client's unread response size. If the member itself is not reading, all its clients are
   * treated as over the limit.
   */
  #unread({ answers: responses, said: produced, read }: RemoteClient): number {
    if (this.#characters > 2 * this.#context.limits.answersBytes) return Infinity;
    if (this.#tellsRead) return produced - read;
    return responses.reduce((sum, [, text]) => sum + (text?.length ?? 0), 0);
  }

  #answer(client: RemoteClient, response: ForwardedResponse): void {
    const characters = response[1]?.length ?? 0;
    client.answers.push(response);
    client.said += characters;
    this.#characters += characters;
    this.#speaking.add(client);
    this.#endTurnSoon();
  }

  /** Drops the unsent responses of a disconnected client. */
  #forget(client: RemoteClient): void {
    if (!this.#speaking.delete(client)) return;
    for (const [, text] of client.answers) this.#characters -= text?.length ?? 0;
  }

  #endTurnSoon(): void {
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    setImmediate(() => this.#endTurn());
  }

  #endTurn(): void {
    const turn = this.#turn;
    this.#turn = [];
    for (const run of turn) run();
    this.#isTurnDue = false;
    if (this.#isAway) this.end();
    if (!this.#isWaiting) this.#sendParts();
  }

  #sendParts(): void {
    for (;;) {
      this.#part ??= this.#nextPart();
      if (this.#part === undefined) return;
      if (!this.#send(this.#part)) break;
      this.#part = undefined;
    }
    this.#isWaiting = true;
    setTimeout(() => {
      this.#isWaiting = false;
      this.#endTurnSoon();
    }, retryMs);
  }

  /** Builds the next message from each client's oldest response, round-robin. */
  #nextPart(): string | undefined {
    const responses: ForwardedResponse[] = [];
    const before = this.#characters;
    for (const client of this.#speaking) {
      const response = client.answers.shift() as ForwardedResponse;
      responses.push(response);
      this.#characters -= response[1]?.length ?? 0;
      this.#speaking.delete(client);
      // Re-adding moves the client to the end of the set, where this loop reaches it again.
      if (client.answers.length > 0) this.#speaking.add(client);
      if (before - this.#characters >= messageCharacters) break;
    }
    const part: ForwardedAnswers = { link: this.number, answers: responses };
    return responses.length === 0 ? undefined : JSON.stringify(part);
  }

  #close(id: number, client: RemoteClient, code: number, reason: string): void {
    this.#clients.delete(id);
    this.#answer(client, [id, null, code, reason]);
  }

  /** Runs client code so that an error outside a request closes only that client's connection. */
  #guard(id: number, run: () => void): void {
    if (runsWithoutBug(this.#context.options, "connection", run)) return;
    const client = this.#clients.get(id);
    if (client === undefined) return;
    client.frames.handleClose();
    this.#close(id, client, internalErrorCode, "internal error on the leader");
  }
}

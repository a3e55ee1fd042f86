/**
 * The connection of a simulated Redis client. It stays connected to one random member until the connection
 * breaks, and sends one pipeline of requests at a time. A timeout closes the connection, so that a late reply
 * is never matched to another request.
 */
import type { Prng } from "../../../src/base/prng.ts";
import type { SimMember } from "./member.ts";
import type { SimNetwork } from "./network.ts";
import type { ClientProcess, Wait } from "./process.ts";

export interface RedisLineOptions {
  readonly name: string;
  readonly process: ClientProcess;
  readonly random: Prng;
  readonly network: SimNetwork;
  readonly members: readonly SimMember[];
}

interface Socket {
  readonly member: SimMember;
  /** Sends bytes to the member's process. Undefined until the first bytes arrive there. */
  take: ((text: string) => void) | undefined;
  /** Receives the server's output, or undefined when the connection closes. */
  heard: (text: string | undefined) => void;
}

/** The timeout for one pipeline of requests. */
const timeoutMs = 1_500;

export class RedisLine {
  readonly #o: RedisLineOptions;
  #line: Socket | undefined;

  constructor(options: RedisLineOptions) {
    this.#o = options;
  }

  /** True if the connection is established and, as far as the client knows, not broken. */
  get isOpen(): boolean {
    return this.#line !== undefined;
  }

  /**
   * Pipelines the requests. Returns one reply line per request, or undefined if the connection breaks first.
   */
  ask(requests: readonly (readonly string[])[]): Wait<readonly string[] | undefined> {
    return (resume) => {
      const { process } = this.#o;
      const socket = this.#line ?? this.#open();
      let text = "";
      let isFinished = false;
      const finish = (replies: readonly string[] | undefined): void => {
        if (isFinished) return;
        isFinished = true;
        if (replies === undefined) this.#drop(socket);
        resume(replies);
      };
      socket.heard = (part) => {
        if (part === undefined) return finish(undefined);
        text += part;
        // None of these requests has a multi-line reply.
        const replies = text.split("\r\n").slice(0, -1);
        if (replies.length === requests.length) finish(replies);
      };
      this.#send(socket, requests.map(encoded).join(""));
      process.after(timeoutMs, () => finish(undefined));
    };
  }

  #open(): Socket {
    const socket: Socket = {
      member: this.#o.random.pick(this.#o.members),
      take: undefined,
      heard: () => undefined,
    };
    this.#line = socket;
    return socket;
  }

  #send(socket: Socket, text: string): void {
    const { name, network } = this.#o;
    network.carry(name, socket.member.name, () => {
      socket.take ??= socket.member.openRedis((part) => this.#carryBack(socket, part));
      if (socket.take === undefined) this.#carryBack(socket, undefined);
      else socket.take(text);
    });
  }

  #carryBack(socket: Socket, part: string | undefined): void {
    const { name, network, process } = this.#o;
    const { life } = process;
    network.carry(socket.member.name, name, () =>
      process.run(life, () => {
        if (socket !== this.#line) return;
        socket.heard(part);
        if (part === undefined) this.#drop(socket);
      }),
    );
  }

  #drop(socket: Socket): void {
    if (socket === this.#line) this.#line = undefined;
  }

  /** Breaks the connection to a member whose process has died, if the network delivers the reset. */
  handleDeath(member: SimMember): void {
    if (this.#line?.member === member) this.#carryBack(this.#line, undefined);
  }

  /** Drops the connection when the client's process dies. */
  crash(): void {
    this.#line = undefined;
  }
}

/** Encodes one request in RESP. */
export function encoded(args: readonly string[]): string {
  return `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join("")}`;
}

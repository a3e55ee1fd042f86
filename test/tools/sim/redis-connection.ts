/**
 * A simulated Redis client's connection. The client stays connected to one random member until the connection
 * breaks. It sends one pipeline of requests at a time. A timeout closes the connection, so that a late reply
 * is never matched to another request.
 */
import type { Prng } from "../../../src/base/prng.ts";
import type { SimMember } from "./member.ts";
import type { SimNetwork } from "./network.ts";
import type { ClientProcess, Wait } from "./process.ts";

export interface SimRedisConnectionOptions {
  readonly name: string;
  readonly process: ClientProcess;
  readonly random: Prng;
  readonly network: SimNetwork;
  readonly members: readonly SimMember[];
}

interface Socket {
  readonly member: SimMember;
  /** Sends bytes to the member's process. Undefined until the first bytes have reached that process. */
  write: ((text: string) => void) | undefined;
  /** Receives the server's output, or undefined when the connection closes. */
  onData: (text: string | undefined) => void;
}

/** The timeout for one pipeline of requests. */
const timeoutMs = 1_500;

export class SimRedisConnection {
  readonly #o: SimRedisConnectionOptions;
  #socket: Socket | undefined;

  constructor(options: SimRedisConnectionOptions) {
    this.#o = options;
  }

  /** True if the connection is established and, as far as the client knows, not broken. */
  get isOpen(): boolean {
    return this.#socket !== undefined;
  }

  /**
   * Pipelines the requests. Returns one reply line per request, or undefined if the connection breaks first.
   */
  request(requests: readonly (readonly string[])[]): Wait<readonly string[] | undefined> {
    return (resume) => {
      const { process } = this.#o;
      const socket = this.#socket ?? this.#open();
      let text = "";
      let isFinished = false;
      const finish = (replies: readonly string[] | undefined): void => {
        if (isFinished) return;
        isFinished = true;
        if (replies === undefined) this.#drop(socket);
        resume(replies);
      };
      socket.onData = (part) => {
        if (part === undefined) return finish(undefined);
        text += part;
        // None of these requests has a multi-line reply.
        const replies = text.split("\r\n").slice(0, -1);
        if (replies.length === requests.length) finish(replies);
      };
      this.#send(socket, requests.map(encodeRedisRequest).join(""));
      process.after(timeoutMs, () => finish(undefined));
    };
  }

  #open(): Socket {
    const socket: Socket = {
      member: this.#o.random.pick(this.#o.members),
      write: undefined,
      onData: () => undefined,
    };
    this.#socket = socket;
    return socket;
  }

  #send(socket: Socket, text: string): void {
    const { name, network } = this.#o;
    network.carry(name, socket.member.name, () => {
      socket.write ??= socket.member.openRedis((part) => this.#carryBack(socket, part));
      if (socket.write === undefined) this.#carryBack(socket, undefined);
      else socket.write(text);
    });
  }

  #carryBack(socket: Socket, part: string | undefined): void {
    const { name, network, process } = this.#o;
    const { life } = process;
    network.carry(socket.member.name, name, () =>
      process.run(life, () => {
        if (socket !== this.#socket) return;
        socket.onData(part);
        if (part === undefined) this.#drop(socket);
      }),
    );
  }

  #drop(socket: Socket): void {
    if (socket === this.#socket) this.#socket = undefined;
  }

  /** Breaks the connection to a member whose process has died, if the network delivers the reset. */
  handleDeath(member: SimMember): void {
    if (this.#socket?.member === member) this.#carryBack(this.#socket, undefined);
  }

  /** Drops the connection when the client's process dies. */
  crash(): void {
    this.#socket = undefined;
  }
}

/** Encodes one request in RESP. */
export function encodeRedisRequest(args: readonly string[]): string {
  return `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join("")}`;
}

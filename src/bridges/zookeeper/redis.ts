/**
 * A minimal client for the cluster's Redis protocol, whose scripts are the only way to change several keys in
 * one step. It sends one command at a time, and supports only replies that fit on one line.
 */
import { connect, isIP, type Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import type { Requests } from "../../clients/typescript/routing/index.ts";
import { caFor, lookup, reloadCa, reloadToken, tokenFor } from "../../clients/typescript/transport/index.ts";

export interface TextReply {
  readonly isError: boolean;
  readonly text: string;
}

/** A node that takes longer is assumed to be unreachable. */
const replyMsMax = 2_000;

type Nodes = Pick<Requests, "origin" | "endpoints">;

export class RedisClient {
  readonly #nodes: Nodes;
  /** The node that was preferred when the connection was opened. */
  #preferred: string | undefined;
  #socket: Socket | undefined;
  /** The token that the connection has authenticated with. */
  #token: string | undefined;
  /** The number of connections opened since the last reply. */
  #attempts = 0;

  /** Prefers the node that HTTP requests go to, because a follower would have to proxy every command. */
  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** Rejects if the connection fails, in which case the command may or may not have run. */
  async call(words: readonly string[]): Promise<TextReply> {
    await Promise.all([reloadCa(undefined), reloadToken(undefined)]);
    if (this.#preferred !== this.#nodes.origin) this.close();
    const socket = this.#socket ?? this.#connect();
    const token = tokenFor(undefined);
    if (token !== undefined && token !== this.#token) {
      // An open cluster rejects AUTH but accepts the command, so only the command's reply matters.
      const { isError } = await this.#send(socket, ["AUTH", token]);
      if (!isError) this.#token = token;
    }
    return this.#send(socket, words);
  }

  close(): void {
    this.#socket?.destroy();
    this.#socket = undefined;
  }

  #send(socket: Socket, words: readonly string[]): Promise<TextReply> {
    return new Promise((resolve, reject) => {
      if (socket.destroyed) throw new Error("the connection to the cluster was closed");
      const timer = setTimeout(() => socket.destroy(new Error("the node did not respond")), replyMsMax);
      const settle = (reply: TextReply | Error): void => {
        socket.off("reply", settle);
        clearTimeout(timer);
        if (reply instanceof Error) return reject(reply);
        this.#attempts = 0;
        resolve(reply);
      };
      socket.on("reply", settle);
      const encoded = words.map((word) => `$${word.length}\r\n${word}\r\n`);
      socket.write(`*${words.length}\r\n${encoded.join("")}`, "latin1");
    });
  }

  #connect(): Socket {
    const { origin, endpoints } = this.#nodes;
    const origins = [...new Set([origin, ...endpoints])];
    const socket = openSocket(new URL(origins[this.#attempts++ % origins.length] ?? origin));
    let failure = new Error("the connection to the cluster was closed");
    let text = "";
    socket.setNoDelay(true).setEncoding("latin1");
    socket.on("data", (more: string) => {
      text += more;
      if (!text.endsWith("\r\n")) return;
      if (/^[-+:$]/.test(text))
        socket.emit("reply", { isError: text.startsWith("-"), text: text.slice(1, -2) });
      else socket.destroy(new Error("the endpoint does not pass the Redis protocol to a node"));
      text = "";
    });
    socket.on("error", (error) => (failure = error));
    socket.on("close", () => {
      if (this.#socket === socket) this.#socket = undefined;
      socket.emit("reply", failure);
    });
    this.#socket = socket;
    this.#preferred = origin;
    this.#token = undefined;
    return socket;
  }
}

function openSocket({ protocol, hostname, port }: URL): Socket {
  const host = hostname.replace(/^\[|\]$/g, "");
  if (protocol !== "https:") return connect({ host, port: Number(port || 80), lookup });
  const servername = isIP(host) === 0 ? host : undefined;
  return connectSecurely({ host, port: Number(port || 443), lookup, servername, ca: caFor(undefined) });
}

/** The usual Redis lock: `SET … NX PX`, then a compare-and-delete script. It has no queue, so a waiter polls. */
import { createHash } from "node:crypto";
import { connect, type Socket } from "node:net";
import { pause } from "../../../support/wait.ts";
import type { LockClient } from "./spec.ts";

const releaseScript =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';

const digest = createHash("sha1").update(releaseScript).digest("hex");
const pollMs = 10;
let serial = 0;

export function connectToRedis(url: string): LockClient {
  const connection = new RedisConnection(new URL(url).host);
  // Loads the script, so that `EVALSHA` works.
  void connection.call("EVAL", releaseScript, "1", "unused", "");
  return {
    async lock(name) {
      const value = `${++serial}`;
      for (let reply = ""; reply !== "+OK"; ) {
        reply = await connection.call("SET", name, value, "NX", "PX", "15000");
        if (reply === "$-1") await pause(pollMs * (0.5 + Math.random()));
        else if (reply !== "+OK") throw new Error(`acquiring ${name}: ${reply}`);
      }
      return {
        async release() {
          const reply = await connection.call("EVALSHA", digest, "1", name, value);
          if (reply !== ":1") throw new Error(`releasing ${name}: ${reply}`);
        },
      };
    },
  };
}

/** A minimal Redis connection. Supports only single-line replies, which is all that this workload needs. */
class RedisConnection {
  readonly #socket: Socket;
  #buffered = "";
  readonly #pending: ((line: string) => void)[] = [];
  #outgoing = "";

  constructor(endpoint: string) {
    const [host = "", port] = endpoint.split(":");
    this.#socket = connect({ host, port: Number(port), noDelay: true });
    this.#socket.setEncoding("latin1").on("data", (text: string) => {
      const lines = (this.#buffered + text).split("\r\n");
      this.#buffered = lines.pop() ?? "";
      for (const line of lines) this.#pending.shift()?.(line);
    });
    this.#socket.on("close", () =>
      this.#pending.splice(0).forEach((resolve) => resolve("the connection was closed")),
    );
  }

  /** Pipelines the commands issued in the same tick into one write, as real clients do. */
  call(...args: readonly string[]): Promise<string> {
    if (this.#socket.destroyed) return Promise.resolve("the connection was closed");
    if (this.#outgoing === "") queueMicrotask(() => this.#send());
    this.#outgoing += `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join("")}`;
    return new Promise((resolve) => void this.#pending.push(resolve));
  }

  #send(): void {
    this.#socket.write(this.#outgoing, "latin1");
    this.#outgoing = "";
  }
}

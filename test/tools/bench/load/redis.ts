/**
 * Runs W1a as a Redis client would: `SET … NX PX`, then the compare-and-delete release script. Clients either
 * have their own connections or all share one. A shared connection models concurrent callers in a single
 * application.
 */
import { createHash } from "node:crypto";
import { connect, type Socket } from "node:net";
import type { PairsSpec } from "../spec.ts";
import type { Run } from "./pairs.ts";

export const releaseScript =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';

/** A minimal Redis connection. Supports only single-line replies, which is all that this workload needs. */
export class RedisConnection {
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

  close(): void {
    this.#socket.destroy();
  }
}

export function redisCallers(
  run: Run,
  spec: PairsSpec,
): readonly {
  open(): Promise<void>;
  loop(): Promise<void>;
  close(): Promise<void>;
}[] {
  const sha = createHash("sha1").update(releaseScript).digest("hex");
  const shared = spec.via === "redis-shared" ? new RedisConnection(spec.endpoint) : undefined;
  return Array.from({ length: spec.clients }, (_, index) => {
    const line = shared ?? new RedisConnection(spec.endpoint);
    const name = `${spec.prefix}/${index}`;
    return {
      // Load the script, so that `EVALSHA` works.
      open: async () => void (await line.call("EVAL", releaseScript, "1", name, "")),
      async loop() {
        for (let round = 0; !run.isOver; round++) {
          const token = `${index}-${round}`;
          const isCounted = run.isMeasuring;
          const begun = performance.now();
          const setReply = await line.call("SET", name, token, "NX", "PX", "60000");
          const acquired = performance.now();
          const releaseReply = await line.call("EVALSHA", sha, "1", name, token);
          if (setReply !== "+OK" || releaseReply !== ":1")
            throw new Error(`${name}: ${setReply}, then ${releaseReply}`);
          if (!isCounted || !run.isMeasuring) continue;
          run.acquires.push(acquired - begun);
          run.pairs.push(performance.now() - begun);
        }
      },
      close: async () => line.close(),
    };
  });
}

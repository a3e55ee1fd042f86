/** The service that the example applications protect with their locks. It records their writes, and can stall them. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { pause, until } from "../../support/wait.ts";

export class Backend {
  /** The day whose invoices are due, for the applications that schedule themselves. */
  day = "";
  /** The number of times that `day` was read. */
  reads = 0;
  /** Writes under these prefixes get no response for now. */
  stalled: readonly string[] = [];
  /** The writes that overlapped another one, or had an older fencing token. */
  readonly conflicts: string[] = [];
  readonly #writes: string[] = [];
  readonly #busy = new Set<string>();
  readonly #fences = new Map<string, number>();
  readonly #server = createServer(({ method, url = "" }, response) => {
    const [path = "", fence] = url.slice(1).split("?fence=");
    if (method === "POST") return void this.#write(path, Number(fence)).then(() => response.end());
    this.reads++;
    response.end(this.day);
  });

  /** Returns the URL. */
  async listen(): Promise<string> {
    // An application's idle connection must not close just as it is reused.
    this.#server.keepAliveTimeout = 0;
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  writesUnder(prefix: string): readonly string[] {
    return this.#writes.filter((path) => path.startsWith(prefix));
  }

  close(): void {
    this.stalled = [];
    this.#server.close().closeAllConnections();
  }

  async #write(path: string, fence: number): Promise<void> {
    if (this.#busy.has(path) || !(fence > (this.#fences.get(path) ?? 0))) this.conflicts.push(path);
    this.#writes.push(path);
    this.#fences.set(path, fence);
    this.#busy.add(path);
    await pause(2);
    await until(() => !this.stalled.some((prefix) => path.startsWith(prefix)));
    this.#busy.delete(path);
  }
}

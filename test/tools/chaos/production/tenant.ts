/** Tenants that misbehave, each with its own access token. */
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { WebSocket } from "ws";
import { pause } from "../../../support/wait.ts";
import type { Site } from "./site.ts";
import { within } from "./workspace.ts";

/** Always takes per-item locks. During a flood, it queues waiters until the leader rejects them, and keeps trying. */
export class Tenant {
  isFlooding = false;
  readonly #site: Site;
  #isStopped = false;
  #items = 0;

  constructor(site: Site) {
    this.#site = site;
    site.workspace.defer(() => (this.#isStopped = true));
  }

  /** Uses one connection at a time, until the run ends. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      const leader = await this.#site.members.currentLeader();
      if (leader !== undefined && !this.#isStopped)
        await this.#use(new Connection(this.#site, leader.node.endpoint, "tenant"));
      await pause(500);
    }
  }

  /** Returns when the connection fails, or a flood begins or ends. */
  async #use(connection: Connection): Promise<void> {
    const sessionId = randomUUID();
    const { isFlooding } = this;
    await connection.post(["/v1/sessions"], { sessionId, lockDelayMs: 0 });
    while (!connection.isBroken && !this.#isStopped && isFlooding === this.isFlooding) {
      const length = isFlooding && connection.limits.size === 0 ? 100 : 5;
      // A leader that is short of CPU time can reject a batch long before its queue is full.
      connection.limits.clear();
      const paths = Array.from(
        { length },
        () => `/v1/locks/tenant/${isFlooding ? `queue/${sessionId}` : `orders/${++this.#items}`}:acquire`,
      );
      await Promise.all([
        connection.post(paths, { sessionId, ...(isFlooding ? { waitMs: 600_000 } : { maxHoldMs: 1_000 }) }),
        connection.post([`/v1/sessions/${sessionId}:keepalive`]),
      ]);
      if (!isFlooding) await pause(2_000);
      // It abandons its sessions, with their claims.
      if (!isFlooding && connection.sent > 500) break;
    }
    connection.close();
  }
}

/** A budget of 512 MiB allows about 6,000. */
const leakedMax = 10_000;

/** Takes locks and never releases them, until the memory budget rejects more. Returns how many it requested. */
export async function leak(site: Site): Promise<number> {
  const metadata = { order: "x".repeat(3_500) };
  let count = 0;
  for (let sessions = 0; sessions < 20 && count < leakedMax; sessions++) {
    const connection = new Connection(site, (await site.members.leader()).node.endpoint, "leaker");
    const sessionId = randomUUID();
    await connection.post(["/v1/sessions"], { sessionId, ttlMs: 600_000 });
    while (!connection.isBroken && connection.limits.size === 0 && connection.sent < 5_000) {
      const paths = Array.from({ length: 50 }, () => `/v1/locks/leak/${++count}:acquire`);
      await connection.post(paths, { sessionId, metadata });
    }
    connection.close();
    if (connection.limits.has("claims") || connection.limits.has("notes")) return count;
  }
  throw new Error(`the memory budget rejected none of ${count} locks`);
}

class Connection {
  /** The reasons of the rejections. */
  readonly limits = new Set<string>();
  isBroken = false;
  sent = 0;
  readonly #socket: WebSocket;
  readonly #pending = new Set<number>();

  constructor({ workspace }: Site, endpoint: string, token: string) {
    const read = (name: string): string => readFileSync(workspace.path(name), "utf8").trim();
    const options = { ca: read("tls/ca.crt"), headers: { "holdfast-token": read(`${token}.token`) } };
    this.#socket = new WebSocket(`wss://${endpoint}/v1/connect`, "holdfast.1", options);
    this.#socket.on("error", () => {});
    this.#socket.on("message", (data) => {
      for (const { n, status, body } of [JSON.parse(String(data))].flat()) {
        this.#pending.delete(n);
        if (["overloaded", "quota"].includes(body?.code)) this.limits.add(body.reason ?? body.code);
        else if ([307, 404, 410, 503].includes(status) && this.limits.size === 0) this.isBroken = true;
      }
    });
  }

  async post(paths: readonly string[], body: object = {}): Promise<void> {
    const socket = this.#socket;
    await within(2_000, () => socket.readyState !== socket.CONNECTING);
    if (socket.readyState !== socket.OPEN) this.isBroken = true;
    if (this.isBroken) return;
    const requests = paths.map((path) => ({ n: ++this.sent, method: "POST", path, body }));
    for (const { n } of requests) this.#pending.add(n);
    // A frame may not exceed `node.bodyBytes`.
    while (requests.length > 0) socket.send(JSON.stringify(requests.splice(0, 16)));
    if (!(await within(5_000, () => this.#pending.size === 0 || socket.readyState !== socket.OPEN)))
      this.isBroken = true;
  }

  close(): void {
    this.#socket.terminate();
  }
}

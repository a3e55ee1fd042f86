/**
 * A noisy tenant with its own access token. It always takes per-item locks. During a flood, it also queues
 * waiters until the leader rejects them, and then keeps trying.
 */
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { WebSocket } from "ws";
import { pause } from "../../../support/wait.ts";
import type { Site } from "./site.ts";
import { within } from "./workspace.ts";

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
      if (leader !== undefined && !this.#isStopped) await this.#use(leader.node.endpoint);
      await pause(500);
    }
  }

  /** Returns when the connection fails, or a flood begins or ends. */
  async #use(endpoint: string): Promise<void> {
    const read = (name: string): string => readFileSync(this.#site.workspace.path(name), "utf8").trim();
    const options = { ca: read("tls/ca.crt"), headers: { "holdfast-token": read("tenant.token") } };
    const socket = new WebSocket(`wss://${endpoint}/v1/connect`, "holdfast.1", options);
    const pending = new Set<number>();
    let [n, isRejected, isBroken] = [0, false, false];
    socket.on("error", () => {});
    socket.on("message", (data) => {
      for (const response of [JSON.parse(String(data))].flat()) {
        pending.delete(response.n);
        if (["overloaded", "quota"].includes(response.body?.code)) isRejected = true;
        else if ([307, 404, 410, 503].includes(response.status) && !isRejected) isBroken = true;
      }
    });
    const sessionId = randomUUID();
    const send = async (method: string, paths: readonly string[], body: object = {}): Promise<void> => {
      if (socket.readyState !== socket.OPEN) isBroken = true;
      if (isBroken) return;
      const requests = paths.map((path) => ({ n: ++n, method, path, body }));
      for (const request of requests) pending.add(request.n);
      socket.send(JSON.stringify(requests));
      if (!(await within(5_000, () => pending.size === 0 || socket.readyState !== socket.OPEN)))
        isBroken = true;
    };
    await within(2_000, () => socket.readyState !== socket.CONNECTING);
    await send("POST", ["/v1/sessions"], { sessionId, lockDelayMs: 0 });
    for (const { isFlooding } = this; !isBroken && !this.#isStopped && isFlooding === this.isFlooding; ) {
      const length = isFlooding && !isRejected ? 250 : 5;
      const paths = Array.from(
        { length },
        () => `/v1/locks/tenant/${isFlooding ? `queue/${sessionId}` : `orders/${++this.#items}`}:acquire`,
      );
      await Promise.all([
        send("POST", paths, { sessionId, ...(isFlooding ? { waitMs: 600_000 } : { maxHoldMs: 1_000 }) }),
        send("POST", [`/v1/sessions/${sessionId}:keepalive`]),
      ]);
      if (!isFlooding) await pause(800);
      // It abandons its sessions, with their claims.
      if (!isFlooding && n > 500) break;
    }
    socket.terminate();
  }
}

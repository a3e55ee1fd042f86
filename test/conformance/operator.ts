/**
 * The suite's own access to a cluster, over plain HTTP and without any client library. It inspects locks,
 * competes for them, and performs operator actions.
 */
import { randomUUID } from "node:crypto";
import { type Cluster, timeoutSignal } from "../support/cluster.ts";
import { pause } from "../support/wait.ts";

export interface ClaimView {
  readonly claimId: string;
  readonly sessionRef: string;
  readonly label?: string;
  readonly state?: string;
  readonly fence?: number;
  readonly standby?: boolean;
}

export interface LockView {
  readonly state: string;
  readonly holders: readonly ClaimView[];
  readonly queue: readonly ClaimView[];
  readonly queueLength: number;
  readonly note?: string;
}

/** A claim of another session, whose lease outlasts every scenario. */
export interface Rival {
  readonly sessionId: string;
  readonly claimId: string;
  /** Resolves with the fencing token. */
  granted(): Promise<number>;
  /** Waits for the grant, and returns whether the lock's job with this key is recorded. */
  isDone(jobKey: string): Promise<boolean>;
  release(): Promise<void>;
}

export class Operator {
  readonly #cluster: Pick<Cluster, "urls">;
  readonly #signal: AbortSignal;
  /** The nodes that are paused, and would therefore not respond. */
  readonly avoided = new Set<string>();
  /** If false, the operator tries each node until it finds the leader. */
  followsRedirects = true;

  /** All retries and waits end when `signal` is aborted. */
  constructor(cluster: Pick<Cluster, "urls">, signal: AbortSignal) {
    this.#cluster = cluster;
    this.#signal = signal;
  }

  /** Retries until a node gives a definitive response, and returns its body. */
  async request<View = Record<string, unknown>>(method: string, path: string, body?: object): Promise<View> {
    const json = body && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    for (let attempt = 0; ; attempt++) {
      this.#signal.throwIfAborted();
      const urls = this.#cluster.urls.filter((url) => !this.avoided.has(url));
      const redirect = this.followsRedirects ? "follow" : "error";
      const init = { method, ...json, redirect, signal: timeoutSignal(3_000) } as const;
      const response = await fetch(`${urls[attempt % urls.length]}/v1/${path}`, init).catch(() => undefined);
      const view = await response?.json().catch(() => undefined);
      if (response !== undefined && response.status < 500 && view !== undefined) return view as View;
      await pause(50);
    }
  }

  lock(name: string): Promise<LockView> {
    return this.request("GET", `locks/${encodeURIComponent(name)}`);
  }

  async holderOf(name: string): Promise<ClaimView> {
    const [holder] = (await this.lock(name)).holders;
    if (holder === undefined)
      throw new Error(`the client reports that it holds ${name}, but no session does`);
    return holder;
  }

  /** Returns the names of the locks under a prefix that are held. */
  async heldUnder(prefix: string): Promise<readonly string[]> {
    const query = `locks?state=held&limit=1000&prefix=${encodeURIComponent(prefix)}`;
    return (await this.request<{ items: { lock: string }[] }>("GET", query)).items.map(({ lock }) => lock);
  }

  /** Waits for the lock, and returns whether its job with this key is recorded. */
  async isDone(name: string, jobKey: string): Promise<boolean> {
    const rival = await this.compete(name);
    const isDone = await rival.isDone(jobKey);
    await rival.release();
    return isDone;
  }

  /** Queues a claim for an exclusive lock, or acquires the lock if it is free. */
  async compete(name: string, fields: object = {}): Promise<Rival> {
    const [sessionId, claimId] = [randomUUID(), randomUUID()];
    await this.request("POST", "sessions", { sessionId, ttlMs: 600_000, label: "rival" });
    const claim = { sessionId, claimId, waitMs: 600_000, pollMs: 0, onDisconnect: "keep", ...fields };
    await this.request("POST", `locks/${encodeURIComponent(name)}:acquire`, claim);
    const rival: Rival = {
      sessionId,
      claimId,
      granted: async () => {
        for (;;) {
          const { state, fence } = await this.request<ClaimView>("GET", `claims/${claimId}?pollMs=2000`);
          if (state === "held" && fence !== undefined) return fence;
          if (state !== "waiting") throw new Error(`the rival's claim on ${name} is ${state}`);
        }
      },
      isDone: async (jobKey) => {
        await rival.granted();
        const start = { sessionId, attemptId: randomUUID(), once: true, jobKey };
        const view = await this.request("POST", `claims/${claimId}:start-attempt`, start);
        if (view["due"] === undefined) throw new Error(`the rival's start failed: ${JSON.stringify(view)}`);
        return view["due"] === false;
      },
      release: async () => void (await this.request("DELETE", `sessions/${sessionId}`)),
    };
    return rival;
  }
}

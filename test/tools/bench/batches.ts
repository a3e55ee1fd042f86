/**
 * Sends operations in batches, for workloads that populate a cluster. Checks the responses and retries
 * operations whose outcome is unknown.
 */
import type { ClusterNode } from "../../support/cluster.ts";
import { pause } from "../../support/wait.ts";
import type { BenchCluster } from "./cluster.ts";

const attemptsMax = 20;
const retryDelayMs = 200;

/** Sends POST requests to the current leader. */
export class Poster {
  readonly #cluster: BenchCluster;
  #leader: ClusterNode | undefined;

  constructor(cluster: BenchCluster) {
    this.#cluster = cluster;
  }

  /** Retries on failure, which is safe because the IDs in the body make the request idempotent. */
  async post(path: string, body: unknown): Promise<string> {
    for (let attempt = 1; ; attempt++) {
      const leader = this.#leader ?? (await this.#cluster.leader());
      this.#leader = leader;
      const response = await fetch(`http://${leader.endpoint}${path}`, {
        method: "POST",
        redirect: "manual",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(body),
      }).catch(() => undefined);
      const text = (await response?.text()) ?? "";
      if (response?.ok === true) return text;
      if (attempt === attemptsMax)
        throw new Error(`POST ${path} returned ${response?.status}: ${text.slice(0, 600)}`);
      await pause(retryDelayMs);
      this.#leader = undefined;
    }
  }
}

/** Returns the session IDs. */
export async function openSessions(poster: Poster, count: number): Promise<readonly string[]> {
  const ids = Array.from({ length: count }, (_, i) => `held-by-session-${i}`);
  for (const sessionId of ids) await poster.post("/v1/sessions", { sessionId, ttlMs: 86_400_000 });
  return ids;
}

/** Sends the batch, retrying until every operation has succeeded. */
export async function batchOf(poster: Poster, operations: readonly unknown[]): Promise<void> {
  for (;;) {
    const response = await poster.post("/v1/batch", { operations });
    const { results } = JSON.parse(response) as { readonly results: readonly { readonly status: number }[] };
    const failed = results.filter(({ status }) => status !== 200);
    if (failed.length === 0) return;
    // 429 and 5xx are retried: the node was overloaded, or lost leadership mid-request.
    if (failed.some(({ status }) => status >= 400 && status < 500 && status !== 429))
      throw new Error(`an operation was rejected: ${JSON.stringify(failed[0]).slice(0, 600)}`);
    await pause(retryDelayMs);
  }
}

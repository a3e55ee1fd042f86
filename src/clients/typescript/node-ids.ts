/**
 * Maps endpoints to node IDs. A client may reach a node by another name than the one that the cluster
 * advertises, such as `localhost` for `127.0.0.1`, so URLs cannot be compared to find the leader.
 */
import { nodeUrl } from "../../api/endpoints.ts";
import type { MemberView } from "../../api/types.ts";
import { type Attempt, attempt } from "./attempt.ts";
import type { ClientHost } from "./host.ts";

export class NodeIds {
  /** The most recently reported cluster members. */
  members: readonly MemberView[] = [];
  readonly #host: ClientHost;
  /** The ID in the last response to `query`, by origin. */
  readonly #reported = new Map<string, string>();

  constructor(host: ClientHost) {
    this.#host = host;
  }

  /** Returns undefined if the endpoint is not known to be a current member. */
  memberAt(origin: string): MemberView | undefined {
    const { members } = this;
    const reported = this.#reported.get(origin);
    return (
      members.find((one) => advertisedOrigin(one) === origin) ?? members.find(({ id }) => id === reported)
    );
  }

  /** Fetches the endpoint's own view of the cluster, and records which node responded. */
  async query(origin: string, timeoutMs: number, signal?: AbortSignal): Promise<Attempt> {
    // Use plain HTTP, because a follower would redirect a WebSocket to the leader.
    const request = { method: "GET", path: "/v1/cluster", isDirect: true, signal } as const;
    const result = await attempt(this.#host, origin, request, { timeoutMs, onQueued: () => undefined });
    if (result.kind === "response") this.#reported.set(origin, result.node);
    return result;
  }
}

export function advertisedOrigin(member: MemberView | undefined): string | undefined {
  return nodeUrl(member?.http ?? "")?.origin;
}

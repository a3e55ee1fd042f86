/**
 * W8: lightweight clients. Each opens one connection (`GET /v1/connect`) and one session, acquires one lock,
 * and keeps renewing its lease. After a disconnect, the client finds the new leader, as a real client would
 * have to. It then renews its lease immediately.
 */
import { createSecureContext, type SecureContext } from "node:tls";
import { pause } from "../../../support/wait.ts";
import { type CrowdSpec, hostClockMs, type LoadEvent } from "../spec.ts";
import { FrameSocket } from "./frame-socket.ts";

/** Rejects if a client fails to start. */
export async function runCrowd(spec: CrowdSpec, emit: (event: LoadEvent) => void): Promise<void> {
  const begunMs = hostClockMs();
  // X25519 is the key exchange group that clients and nodes negotiate unless a system policy overrides it.
  // Other groups are several times slower.
  const secureContext =
    spec.ca === undefined ? undefined : createSecureContext({ ca: spec.ca, ecdhCurve: "X25519" });
  const clients = Array.from({ length: spec.clients }, (_, i) => new LightClient(spec, i, secureContext));
  await Promise.all(
    clients.map(async (client, i) => {
      await pause((spec.warmupMs * i) / spec.clients);
      await client.begun;
    }),
  );
  const openedMs = hostClockMs() - begunMs;
  emit({ kind: "start" });
  await pause(spec.windowMs);
  emit({ kind: "end" });
  await pause(spec.afterMs);
  const lost = clients.filter(({ isLost }) => isLost).length;
  const backAtMs = clients.flatMap(({ backAtMs, isLost }) => (isLost ? [] : (backAtMs ?? [])));
  const cutOff = clients.filter(({ wasCutOff }) => wasCutOff).length;
  emit({ kind: "crowd", result: { openedMs, cutOff, backAtMs, lost } });
}

interface FrameResponse {
  readonly n: number;
  readonly status: number;
  readonly body: { readonly leaseMs?: number; readonly renewAfterMs?: number; readonly detail?: string };
}

/** The close code sent by a node that is no longer the leader. The close reason is the new leader's URL. */
const movedCode = 4307;

/**
 * The clients use several source addresses, as they would on separate machines. This saves CPU time, because
 * Linux searches linearly for a free local port. With 15,000 connections between the same two addresses, that
 * search dominates the client's CPU time.
 */
const addresses = 20;

const pauseMsMin = 50;
const pauseMsMax = 1_000;

const connecting: (() => void)[] = [];

/**
 * Throttles connection attempts, because thousands of clients share one event loop. If they all connected in
 * the same iteration, none would receive a response until the last had connected.
 */
function scheduleConnect(connect: () => void): void {
  if (connecting.push(connect) === 1) setImmediate(connectNext);
}

function connectNext(): void {
  for (const connect of connecting.splice(0, 4)) connect();
  if (connecting.length > 0) setImmediate(connectNext);
}

class LightClient {
  readonly #spec: CrowdSpec;
  readonly #sessionId: string;
  readonly #name: string;
  readonly #from: { readonly localAddress: string; readonly secureContext?: SecureContext };
  #endpointIndex: number;
  #socket: FrameSocket | undefined;
  #failures = 0;
  #requestCount = 0;
  #sentMs = 0;
  #deadlineMs = Number.POSITIVE_INFINITY;
  /** When the lease is due for renewal. */
  #dueMs = 0;
  #renewal: NodeJS.Timeout | undefined;
  #isBegun = false;
  #isEnded = false;
  wasCutOff = false;
  backAtMs: number | undefined;

  constructor(spec: CrowdSpec, index: number, secureContext: SecureContext | undefined) {
    this.#spec = spec;
    this.#name = `${spec.prefix}/${index}`;
    this.#sessionId = `${spec.prefix}-${index}`.padEnd(32, "-");
    const localAddress = `127.0.0.${2 + (index % addresses)}`;
    this.#from = { localAddress, ...(secureContext && { secureContext }) };
    this.#endpointIndex = spec.isSpread ? index : 0;
  }

  /** True once the client's lease has expired or the cluster has ended its session. */
  get isLost(): boolean {
    return this.#isEnded || hostClockMs() > this.#deadlineMs;
  }

  /** Connects, and resolves once the client holds its lock. Read this getter only once. */
  get begun(): Promise<void> {
    return new Promise((resolve, reject) => this.#connect(resolve, reject));
  }

  #connect(begun: () => void, failed: (error: Error) => void): void {
    const { endpoints, ttlMs } = this.#spec;
    const endpoint = endpoints[this.#endpointIndex % endpoints.length] as string;
    let leader: string | undefined;
    const socket = new FrameSocket(endpoint, this.#from, {
      opened: () => {
        this.#failures = 0;
        if (this.#isBegun) return this.#renew();
        this.#send("POST", "/v1/sessions", { sessionId: this.#sessionId, ttlMs });
        const path = `/v1/locks/${encodeURIComponent(this.#name)}:acquire`;
        this.#send("POST", path, {
          sessionId: this.#sessionId,
          claimId: `c-${this.#name.replace("/", "-")}`,
        });
      },
      // A follower redirects the WebSocket upgrade like any other request.
      rejected: (status, location) => {
        leader = status === 307 ? location : undefined;
      },
      text: (text) => {
        const parsed = JSON.parse(text) as FrameResponse | readonly FrameResponse[];
        const responses = Array.isArray(parsed)
          ? (parsed as readonly FrameResponse[])
          : [parsed as FrameResponse];
        for (const response of responses)
          if (!this.#handleResponse(response, begun, failed)) return socket.destroy();
      },
      closed: (code, reason) => {
        if (this.#isEnded) return;
        clearTimeout(this.#renewal);
        this.wasCutOff ||= this.#isBegun;
        this.#reconnect(code === movedCode ? reason : leader, () => this.#connect(begun, failed));
      },
    });
    this.#socket = socket;
  }

  /** Reconnects to the leader if it is known. Otherwise backs off and then tries another node. */
  #reconnect(leader: string | undefined, connect: () => void): void {
    const { endpoints } = this.#spec;
    const known = leader === undefined ? -1 : endpoints.indexOf(new URL(leader).host);
    if (known >= 0) {
      this.#endpointIndex = known;
      return void setImmediate(connect);
    }
    // Pick a random node. If every client picked the next node in the list, they would all connect to the
    // same node at once.
    this.#endpointIndex += 1 + Math.floor(Math.random() * (endpoints.length - 1));
    const round = Math.floor(this.#failures / endpoints.length);
    const pauseMs = Math.min(pauseMsMax, pauseMsMin * 2 ** round) * (0.5 + Math.random() / 2);
    // Reconnect in order of lease expiry, soonest first, because all clients were disconnected at the same
    // time.
    const isFirstTry = this.#isBegun && this.#failures === 0;
    this.#failures++;
    const waitMs = isFirstTry ? Math.max(pauseMs, (this.#dueMs - hostClockMs()) / 2) : pauseMs;
    setTimeout(() => scheduleConnect(connect), waitMs);
  }

  /** Handles a response. Returns false if the connection should be closed. */
  #handleResponse(
    { status, body }: FrameResponse,
    begun: () => void,
    failed: (error: Error) => void,
  ): boolean {
    // The request had no effect, because this node is not the leader or is not yet serving as leader.
    if (status === 307 || status === 503) return false;
    if (status >= 400) {
      this.#isEnded = true;
      if (!this.#isBegun) failed(new Error(`a client failed to start: ${body.detail}`));
      return false;
    }
    if (body.leaseMs === undefined || body.renewAfterMs === undefined) {
      this.#isBegun = true;
      begun();
      return true;
    }
    if (hostClockMs() < this.#deadlineMs) this.#deadlineMs = this.#sentMs + body.leaseMs;
    if (this.wasCutOff) this.backAtMs ??= hostClockMs();
    clearTimeout(this.#renewal);
    this.#dueMs = this.#sentMs + body.renewAfterMs;
    this.#renewal = setTimeout(() => this.#renew(), this.#dueMs - hostClockMs());
    return true;
  }

  #renew(): void {
    this.#send("POST", `/v1/sessions/${this.#sessionId}:keepalive`, {});
  }

  #send(method: string, path: string, body: object): void {
    this.#sentMs = hostClockMs();
    this.#socket?.send(JSON.stringify({ n: ++this.#requestCount, method, path, body }));
  }
}

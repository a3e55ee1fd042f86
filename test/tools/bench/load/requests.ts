/**
 * Builds the workloads' requests and validates the responses. An invalid response causes an error that quotes
 * the response. Counting invalid responses would make the measurement meaningless.
 */
import type { Request } from "./connection.ts";

/** Longer than a window plus its warm-up. The session is renewed anyway, as a real client's would be. */
const ttlMs = 30_000;

export interface BenchResponse {
  readonly status: number;
  readonly body: string;
}

interface Fields {
  readonly state?: unknown;
  readonly reason?: unknown;
  readonly claimId?: unknown;
  readonly fence?: unknown;
  readonly sessionId?: unknown;
  readonly renewAfterMs?: unknown;
}

/** The state of one client: its session, its lock and its claim IDs. */
export class ClientScript {
  readonly session: string;
  readonly #lock: string;
  readonly #claims: string;
  #claim = 0;
  #fence = 0;

  constructor(prefix: string, client: number) {
    this.session = `${prefix}-session-${client}`.padEnd(16, "-");
    this.#lock = `${prefix}/${client}`;
    this.#claims = `${prefix}-${client}-`;
  }

  open(): Request {
    return { method: "POST", path: "/v1/sessions", body: `{"sessionId":"${this.session}","ttlMs":${ttlMs}}` };
  }

  renew(): Request {
    return { method: "POST", path: `/v1/sessions/${this.session}:keepalive` };
  }

  close(): Request {
    return { method: "DELETE", path: `/v1/sessions/${this.session}` };
  }

  /** Returns the acquire request for a new claim. Use `acquireAgain` to retry that request. */
  acquire(): Request {
    this.#claim++;
    return this.acquireAgain();
  }

  /** Uses `onDisconnect: "keep"`, so that a retry with the same ID gets the result of the first attempt. */
  acquireAgain(): Request {
    const body = `{"sessionId":"${this.session}","claimId":"${this.#claimId}","onDisconnect":"keep"}`;
    return { method: "POST", path: `/v1/locks/${this.#lock}:acquire`, body };
  }

  release(): Request {
    return { method: "DELETE", path: `/v1/claims/${this.#claimId}`, session: this.session };
  }

  get #claimId(): string {
    return `${this.#claims}${this.#claim.toString(36)}`;
  }

  /**
   * Returns the time in ms until the session must be renewed. Like every `check…` method, throws if the
   * response is invalid.
   */
  checkOpened(response: BenchResponse): number {
    const { sessionId, renewAfterMs } = fieldsOf(response);
    const isValid = (response.status === 201 || response.status === 200) && sessionId === this.session;
    if (!isValid || typeof renewAfterMs !== "number") throw unexpectedResponse("opening a session", response);
    return renewAfterMs;
  }

  checkRenewed(response: BenchResponse): number {
    const { renewAfterMs } = fieldsOf(response);
    if (response.status !== 200 || typeof renewAfterMs !== "number")
      throw unexpectedResponse("renewing a session", response);
    return renewAfterMs;
  }

  checkAcquired(response: BenchResponse): void {
    const { state, claimId, fence } = fieldsOf(response);
    const isValid = response.status === 200 && state === "held" && claimId === this.#claimId;
    if (!isValid || typeof fence !== "number") throw unexpectedResponse("an acquire", response);
    if (fence <= this.#fence) throw unexpectedResponse(`an acquire after fence ${this.#fence}`, response);
    this.#fence = fence;
  }

  checkReleased(response: BenchResponse): void {
    const { state, reason, claimId } = fieldsOf(response);
    const isValid = state === "ended" && reason === "released" && claimId === this.#claimId;
    if (response.status !== 200 || !isValid) throw unexpectedResponse("a release", response);
  }
}

function fieldsOf(response: BenchResponse): Fields {
  try {
    return JSON.parse(response.body) as Fields;
  } catch {
    throw unexpectedResponse("a request", response);
  }
}

function unexpectedResponse(operation: string, { status, body }: BenchResponse): Error {
  return new Error(`unexpected response to ${operation}: ${status} ${body.slice(0, 600)}`);
}

/**
 * Records the history of an application that uses the client library, from the requests it sends and the
 * responses it receives. Wraps `ClientHost.exchange`.
 */

import { parseSequencer } from "../../../src/api/sequencer.ts";
import type { HeldClaimView } from "../../../src/api/types.ts";
import type { ClaimTarget, Operation, SessionEndedResult } from "./history.ts";
import {
  type HistoryResponse,
  isUndecided,
  parseAcquireResponse,
  parseCheckResponse,
  parseCloseResponse,
  parseGetClaimResponse,
  parseGetResourceResponse,
  parseKeepAliveResponse,
  parseKillResponse,
  parseOpenResponse,
  parseReleaseResponse,
  revisionOf,
} from "./responses.ts";
import type { HistoryWriter, PendingOperation } from "./writer.ts";

type Body = Readonly<Record<string, unknown>>;
type ResponseHandler = (response: HistoryResponse) => void;
type OperationFields = Parameters<HistoryWriter["call"]>[0];

export interface ExchangeHistoryOptions {
  /** The application's name in the history. */
  readonly name: string;
  readonly history: HistoryWriter;
  /** Called when a node sends a response that violates a rule. */
  readonly broken: (rule: string, detail: string) => void;
  /** Receives each result as soon as the application does. */
  readonly recorder?: {
    /** Called with the final response for a claim. */
    decided(claimId: string, kind: string): void;
    sessionEndReported(sessionRef: string, isUnknown: boolean): void;
  };
}

export interface SentRequest {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly body: unknown;
}

interface RequestedResource {
  readonly lock?: string;
  readonly mode?: "exclusive" | "shared";
  readonly semaphore?: string;
  readonly permits?: number;
  readonly capacity?: number;
}

export class ExchangeHistory {
  readonly #o: ExchangeHistoryOptions;
  /** Operations still waiting for a response, keyed by request. */
  readonly #calls = new Map<string, PendingOperation>();
  /** Refs of live sessions, keyed by session ID. */
  readonly #sessions = new Map<string, string>();
  readonly #sessionOf = new Map<string, string>();
  readonly #fenceOf = new Map<string, number>();
  /** Callbacks that mark a note as written, keyed by the note's text. */
  readonly #notes = new Map<string, () => void>();
  #endedSessionId: string | undefined;

  constructor(options: ExchangeHistoryOptions) {
    this.#o = options;
  }

  get pending(): readonly string[] {
    return [...this.#calls.keys()];
  }

  get sessionRef(): string | undefined {
    return [...this.#sessions.values()].at(-1);
  }

  /** The last session whose end the cluster has reported. */
  get endedSessionId(): string | undefined {
    return this.#endedSessionId;
  }

  sessionOf(claimId: string): string {
    return this.#sessionOf.get(claimId) ?? "";
  }

  /** Records that the process has died. */
  abandon(): void {
    for (const id of this.#sessions.keys()) this.#o.history.abandoned(id);
    this.#sessions.clear();
    this.#calls.clear();
  }

  /** Records an outgoing request. Returns the callback for its response. */
  recordRequest({ method, target, body }: SentRequest): ResponseHandler {
    const [, kind, id = "", verb = ""] =
      /^\/v1\/(sessions|claims|locks|semaphores|sequencers)(?:\/([^/:?]+))?(?::(\w+))?/.exec(target) ?? [];
    const route = `${method} ${kind}${id === "" ? "" : "/id"}${verb}`;
    const handle = this.#handlerFor(route, decodeURIComponent(id), (body ?? {}) as Body);
    return (response) => {
      if (response.status === 500) this.#o.broken("no-500", JSON.stringify(response.body));
      else if (!isUndecided(response)) handle?.(response);
    };
  }

  #handlerFor(route: string, id: string, body: Body): ResponseHandler | undefined {
    const { name: client, recorder, broken } = this.#o;
    const sessionId = String(body["sessionId"]);
    switch (route) {
      case "POST sessions": {
        const fields = { kind: "open", client, sessionId, ttlMs: Number(body["ttlMs"]) } as const;
        return this.#call(`open ${sessionId}`, fields, parseOpenResponse, (result) => {
          if (result.kind === "live") this.#sessions.set(sessionId, result.sessionRef);
        });
      }
      case "POST sessions/idkeepalive": {
        const seen = body["seen"] as number | undefined;
        const fields = { kind: "keepalive", client, sessionId: id, seen } as const;
        return this.#call(`keepalive ${id} ${seen}`, fields, parseKeepAliveResponse, (result) => {
          if (result.kind === "denied") broken("renewals-are-taken", result.code);
          if (result.kind === "gone") this.#handleSessionEnd(id, result);
        });
      }
      case "DELETE sessions/id":
        return this.#call(
          `close ${id}`,
          { kind: "close", client, sessionId: id },
          parseCloseResponse,
          (result) => {
            if (result.kind === "gone") this.#handleSessionEnd(id, result);
            this.#sessions.delete(id);
          },
        );
      case "POST sessions/idkill":
        return this.#call(`kill ${id}`, { kind: "kill", client, sessionRef: id }, parseKillResponse);
      case "POST claims": {
        const claimId = String(body["claimId"]);
        this.#sessionOf.set(claimId, sessionId);
        return this.#acquireHandler(
          claimId,
          this.#pendingOperation(`acquire ${claimId}`, () => parseAcquireRequest(client, body)),
        );
      }
      case "GET claims/id": {
        const pending = this.#calls.get(`acquire ${id}`);
        if (pending === undefined)
          return this.#call(`look ${id}`, { kind: "look-claim", client, claimId: id }, parseGetClaimResponse);
        const acquired = this.#acquireHandler(id, pending);
        return (response) => {
          if (response.status !== 404) acquired(response);
        };
      }
      case "DELETE claims/id": {
        const fields = { kind: "release", client, sessionId, claimId: id } as const;
        return this.#call(`release ${id}`, fields, parseReleaseResponse, (result) => {
          if (result.kind === "gone") this.#handleSessionEnd(sessionId, result);
          recorder?.decided(id, "released");
        });
      }
      case "POST claims/idnote": {
        const [name, text] = [String(body["lock"]), String(body["note"])];
        const fence = this.#fenceOf.get(id) ?? 0;
        const written = this.#notes.get(text) ?? this.#o.history.noteWritten({ name, fence, text });
        this.#notes.set(text, written);
        return ({ status }) => {
          if (status === 200) written();
        };
      }
      case "GET locks/id":
      case "GET semaphores/id":
        return this.#call(`look ${id}`, { kind: "look-name", client, name: id }, parseGetResourceResponse);
      case "POST sequencerscheck": {
        const [text = ""] = body["sequencers"] as readonly string[];
        const { claimId = "", name = "", fence = 0 } = parseSequencer(text) ?? {};
        return this.#call(
          `check ${text}`,
          { kind: "check", client, claimId, name, fence },
          parseCheckResponse,
        );
      }
      default:
        return undefined;
    }
  }

  /** Returns the pending operation for `key`, creating it if needed. A retry reuses the pending operation. */
  #pendingOperation(key: string, fields: () => OperationFields): PendingOperation {
    const pending = this.#calls.get(key) ?? this.#o.history.call(fields());
    this.#calls.set(key, pending);
    return pending;
  }

  #call<T extends NonNullable<Operation["response"]>>(
    key: string,
    fields: OperationFields,
    read: (response: HistoryResponse) => T,
    handle?: (result: T) => void,
  ): ResponseHandler {
    const pending = this.#pendingOperation(key, () => fields);
    return (response) => {
      const result = read(response);
      handle?.(result);
      if (this.#calls.get(key) !== pending) return;
      this.#calls.delete(key);
      pending.complete(result, revisionOf(response));
    };
  }

  #handleSessionEnd(sessionId: string, { reason }: SessionEndedResult): void {
    const ref = this.#sessions.get(sessionId);
    this.#sessions.delete(sessionId);
    if (ref === undefined) return;
    this.#endedSessionId = sessionId;
    this.#o.recorder?.sessionEndReported(ref, reason === "unknown");
  }

  #acquireHandler(claimId: string, pending: PendingOperation): ResponseHandler {
    const key = `acquire ${claimId}`;
    return (response) => {
      if (this.#calls.get(key) !== pending) return;
      const result = parseAcquireResponse(response);
      if (result.kind === "waiting") return pending.queued();
      this.#calls.delete(key);
      pending.complete(result, revisionOf(response));
      this.#o.recorder?.decided(claimId, result.kind);
      if (result.kind === "gone") this.#handleSessionEnd(this.sessionOf(claimId), result);
      if (result.kind === "held") this.#recordGrant(claimId, response);
    };
  }

  #recordGrant(claimId: string, { body }: HistoryResponse): void {
    const { fence, resources } = body as unknown as HeldClaimView;
    this.#fenceOf.set(claimId, fence);
    for (const one of resources)
      if ("lock" in one && one.noteOmitted !== true)
        this.#o.history.noteSeen({ name: one.lock, fence, text: one.note ?? "" });
  }
}

function parseAcquireRequest(client: string, body: Body): OperationFields {
  const resources = (body["resources"] ?? [body]) as readonly [RequestedResource, ...RequestedResource[]];
  const [requested, ...also] = resources.map(
    ({ lock, mode = "exclusive", semaphore, permits = 1 }): ClaimTarget =>
      semaphore === undefined
        ? { name: String(lock), mode, permits: 1 }
        : { name: semaphore, mode: "permits", permits },
  ) as [ClaimTarget, ...ClaimTarget[]];
  return {
    kind: "acquire",
    client,
    sessionId: String(body["sessionId"]),
    claimId: String(body["claimId"]),
    requested,
    ...(also.length === 0 ? {} : { also }),
    capacity: resources[0].capacity,
    waitMs: Number(body["waitMs"] ?? 0),
    maxHoldMs: body["maxHoldMs"] as number | undefined,
    owner: body["owner"] as string | undefined,
    queuedAt: undefined,
    leftAt: undefined,
  };
}

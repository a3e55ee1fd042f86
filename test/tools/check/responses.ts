/**
 * Converts HTTP API responses into history records: the result that a client received, and its revision.
 * Shared by all history writers. Throws on a response that the API cannot produce.
 */
import type {
  Acquire,
  Check,
  Close,
  Denied,
  GetClaimOperation,
  GetResourceOperation,
  KeepAlive,
  Kill,
  ObservedClaim,
  Open,
  Release,
  SessionEndedResult,
  Shrink,
} from "./history.ts";

type Body = Readonly<Record<string, unknown>>;

export interface HistoryResponse {
  readonly status: number;
  /** Header names are lowercase. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Body;
}

/** Returns the log index that the response reflects. */
export function revisionOf({ headers }: HistoryResponse): number | undefined {
  const revision = headers["holdfast-revision"];
  return revision === undefined ? undefined : Number(revision);
}

/** Returns true if the response carries no result, so the client must retry on this or another node. */
export function isUndecided({ status }: HistoryResponse): boolean {
  return status === 307 || status === 503 || status === 408;
}

function parseSessionEnd({ status, body }: HistoryResponse): SessionEndedResult | undefined {
  if (status === 410) {
    const { reason, revision } = body["ended"] as {
      reason: "expired" | "closed" | "killed";
      revision: number;
    };
    return { kind: "gone", reason, endRevision: revision };
  }
  const isSession = status === 404 && String(body["detail"]).startsWith("No session");
  return isSession ? { kind: "gone", reason: "unknown", endRevision: undefined } : undefined;
}

function parseDenied({ body }: HistoryResponse): Denied {
  return { kind: "denied", code: String(body["code"]) };
}

export function parseOpenResponse(response: HistoryResponse): Exclude<Open["response"], undefined> {
  const { status, body } = response;
  if (status !== 200 && status !== 201) return parseSessionEnd(response) ?? parseDenied(response);
  const { sessionRef, ttlMs, leaseMs } = body as { sessionRef: string; ttlMs: number; leaseMs: number };
  return { kind: "live", sessionRef, ttlMs, leaseMs };
}

export function parseKeepAliveResponse(response: HistoryResponse): Exclude<KeepAlive["response"], undefined> {
  const { status, body } = response;
  if (status !== 200) return parseSessionEnd(response) ?? parseDenied(response);
  type Ends = Extract<KeepAlive["response"], { kind: "renewed" }>["ended"];
  const { ttlMs, leaseMs, ended } = body as { ttlMs: number; leaseMs: number; ended: Ends };
  return { kind: "renewed", ttlMs, leaseMs, ended };
}

export function parseCloseResponse(response: HistoryResponse): Exclude<Close["response"], undefined> {
  if (response.status !== 200) return parseSessionEnd(response) ?? parseDenied(response);
  return { kind: "closed", endRevision: Number(response.body["revision"]) };
}

export function parseKillResponse(response: HistoryResponse): Exclude<Kill["response"], undefined> {
  if (response.status !== 200) return parseSessionEnd(response) ?? parseDenied(response);
  return { kind: "killed", endRevision: Number(response.body["revision"]) };
}

/** Parses a claim from the body of a 200 or 202 response, or from an error response's `claim` field. */
function parseObservedClaim(body: Body): ObservedClaim {
  if (body["state"] === "waiting") return { kind: "waiting" };
  const fence = body["fence"] === undefined ? undefined : Number(body["fence"]);
  const claimRevision = Number(body["revision"]);
  if (body["state"] === "ended")
    return { kind: "ended", reason: String(body["reason"]), fence, claimRevision };
  const [resource] = body["resources"] as readonly { readonly permits?: number }[];
  return { kind: "held", fence: fence ?? Number.NaN, claimRevision, permits: resource?.permits ?? 1 };
}

export function parseAcquireResponse(response: HistoryResponse): Exclude<Acquire["response"], undefined> {
  const { status, body } = response;
  const code = body["code"];
  if (status === 200 || status === 202) return parseObservedClaim(body);
  if (code === "locked" || code === "wait-timeout") {
    const blockedBy = body["blockedBy"] as readonly { readonly claimId: string; readonly name?: string }[];
    return {
      kind: "refused",
      code,
      reason: String(body["reason"]),
      blockedBy: blockedBy.map(({ claimId }) => claimId),
      name: blockedBy[0]?.name,
    };
  }
  if (code === "claim-ended" || code === "claim-lost") return parseObservedClaim(body["claim"] as Body);
  return parseSessionEnd(response) ?? parseDenied(response);
}

export function parseReleaseResponse(response: HistoryResponse): Exclude<Release["response"], undefined> {
  const { status, body } = response;
  const endFields = (claim: Body): { reason: string; claimRevision: number } => ({
    reason: String(claim["reason"]),
    claimRevision: Number(claim["revision"]),
  });
  if (status === 200) return { kind: "ended", ...endFields(body) };
  if (body["code"] === "claim-lost") return { kind: "lost", ...endFields(body["claim"] as Body) };
  return parseSessionEnd(response) ?? parseDenied(response);
}

export function parseShrinkResponse(response: HistoryResponse): Exclude<Shrink["response"], undefined> {
  const { status, body } = response;
  if (status === 200) return parseObservedClaim(body);
  if (body["code"] === "claim-ended" || body["code"] === "claim-lost")
    return parseObservedClaim(body["claim"] as Body);
  return parseSessionEnd(response) ?? parseDenied(response);
}

export function parseGetClaimResponse(
  response: HistoryResponse,
): Exclude<GetClaimOperation["response"], undefined> {
  return response.status === 200 || response.status === 202
    ? parseObservedClaim(response.body)
    : parseDenied(response);
}

export function parseGetResourceResponse(
  response: HistoryResponse,
): Exclude<GetResourceOperation["response"], undefined> {
  const { status, body } = response;
  if (status !== 200) return parseDenied(response);
  type Holders = readonly { readonly claimId: string; readonly fence: number; readonly permits?: number }[];
  const holders = body["holders"] as Holders;
  const queue = (body["queue"] ?? []) as readonly { readonly claimId: string }[];
  return {
    kind: "shown",
    state: String(body["state"] ?? ""),
    holders: holders.map(({ claimId, fence, permits = 1 }) => ({ claimId, fence, permits })),
    queue: queue.map(({ claimId }) => claimId),
    capacity: body["capacity"] === undefined ? undefined : Number(body["capacity"]),
  };
}

export function parseCheckResponse(response: HistoryResponse): Exclude<Check["response"], undefined> {
  if (response.status !== 200) return parseDenied(response);
  const [result] = response.body["results"] as readonly { readonly status: string }[];
  return { kind: "checked", status: result?.status ?? "" };
}

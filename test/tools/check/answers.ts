/**
 * Converts HTTP API responses into history records: the result that a client received, and its revision.
 * Shared by all history writers. Throws on a response that the API cannot produce.
 */
import type {
  Acquire,
  Check,
  Close,
  Denied,
  Gone,
  KeepAlive,
  Kill,
  LookClaim,
  LookName,
  Open,
  Release,
  Shown,
  Shrink,
} from "./history.ts";

type Body = Readonly<Record<string, unknown>>;

export interface Told {
  readonly status: number;
  /** Header names are lowercase. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Body;
}

/** Returns the log index that the response reflects. */
export function revisionOf({ headers }: Told): number | undefined {
  const revision = headers["holdfast-revision"];
  return revision === undefined ? undefined : Number(revision);
}

/** Returns true if the response carries no result, so the client must retry on this or another node. */
export function isUndecided({ status }: Told): boolean {
  return status === 307 || status === 503 || status === 408;
}

function parseSessionEnd({ status, body }: Told): Gone | undefined {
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

function parseDenied({ body }: Told): Denied {
  return { kind: "denied", code: String(body["code"]) };
}

export function openAnswer(response: Told): Exclude<Open["answer"], undefined> {
  const { status, body } = response;
  if (status !== 200 && status !== 201) return parseSessionEnd(response) ?? parseDenied(response);
  const { sessionRef, ttlMs, leaseMs } = body as { sessionRef: string; ttlMs: number; leaseMs: number };
  return { kind: "live", sessionRef, ttlMs, leaseMs };
}

export function keepAliveAnswer(response: Told): Exclude<KeepAlive["answer"], undefined> {
  const { status, body } = response;
  if (status !== 200) return parseSessionEnd(response) ?? parseDenied(response);
  type Ends = Extract<KeepAlive["answer"], { kind: "renewed" }>["ended"];
  const { ttlMs, leaseMs, ended } = body as { ttlMs: number; leaseMs: number; ended: Ends };
  return { kind: "renewed", ttlMs, leaseMs, ended };
}

export function closeAnswer(response: Told): Exclude<Close["answer"], undefined> {
  if (response.status !== 200) return parseSessionEnd(response) ?? parseDenied(response);
  return { kind: "closed", endRevision: Number(response.body["revision"]) };
}

export function killAnswer(response: Told): Exclude<Kill["answer"], undefined> {
  if (response.status !== 200) return parseSessionEnd(response) ?? parseDenied(response);
  return { kind: "killed", endRevision: Number(response.body["revision"]) };
}

/** Parses a claim from the body of a 200 or 202 response, or from an error response's `claim` field. */
export function shown(body: Body): Shown {
  if (body["state"] === "waiting") return { kind: "waiting" };
  const fence = body["fence"] === undefined ? undefined : Number(body["fence"]);
  const claimRevision = Number(body["revision"]);
  if (body["state"] === "ended")
    return { kind: "ended", reason: String(body["reason"]), fence, claimRevision };
  const [resource] = body["resources"] as readonly { readonly permits?: number }[];
  return { kind: "held", fence: fence ?? Number.NaN, claimRevision, permits: resource?.permits ?? 1 };
}

export function acquireAnswer(response: Told): Exclude<Acquire["answer"], undefined> {
  const { status, body } = response;
  const code = body["code"];
  if (status === 200 || status === 202) return shown(body);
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
  if (code === "claim-ended" || code === "claim-lost") return shown(body["claim"] as Body);
  return parseSessionEnd(response) ?? parseDenied(response);
}

export function releaseAnswer(response: Told): Exclude<Release["answer"], undefined> {
  const { status, body } = response;
  const endFields = (claim: Body): { reason: string; claimRevision: number } => ({
    reason: String(claim["reason"]),
    claimRevision: Number(claim["revision"]),
  });
  if (status === 200) return { kind: "ended", ...endFields(body) };
  if (body["code"] === "claim-lost") return { kind: "lost", ...endFields(body["claim"] as Body) };
  return parseSessionEnd(response) ?? parseDenied(response);
}

export function shrinkAnswer(response: Told): Exclude<Shrink["answer"], undefined> {
  const { status, body } = response;
  if (status === 200) return shown(body);
  if (body["code"] === "claim-ended" || body["code"] === "claim-lost") return shown(body["claim"] as Body);
  return parseSessionEnd(response) ?? parseDenied(response);
}

export function lookClaimAnswer(response: Told): Exclude<LookClaim["answer"], undefined> {
  return response.status === 200 || response.status === 202 ? shown(response.body) : parseDenied(response);
}

export function lookNameAnswer(response: Told): Exclude<LookName["answer"], undefined> {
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

export function checkAnswer(response: Told): Exclude<Check["answer"], undefined> {
  if (response.status !== 200) return parseDenied(response);
  const [result] = response.body["results"] as readonly { readonly status: string }[];
  return { kind: "checked", status: result?.status ?? "" };
}

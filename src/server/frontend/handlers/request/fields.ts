/**
 * Parses and validates the parts of a request that its schema cannot check: names and IDs in the path, the
 * session, durations bounded by settings, and Unicode. Throws a ProblemError on invalid input. Checks that
 * depend on cluster state are left to the state machine.
 */
import { type Caller, createRoleFilter } from "../../../../api/access.ts";
import {
  claimIdRule,
  decodePathPart,
  isClaimId,
  isSessionId,
  isWellFormed,
  lockNameErrorOf,
  pollMsMax,
  sessionIdRule,
  utf8Length,
} from "../../../../api/names.ts";
import { type GeneratedId, type RouteWithQuery, routes } from "../../../../api/routes.ts";
import type { AcquireBody, ClaimBody, ResourceBody } from "../../../../api/schemas.ts";
import { compareStrings } from "../../../../base/order.ts";
import { trimName } from "../../../../base/trim-name.ts";
import type { Metadata, ResourceRequest, SemaphoreRequest } from "../../../../core/locks/commands.ts";
import { oldRulesOf } from "../../../../core/locks/old-rules.ts";
import type { Claim } from "../../../../core/locks/records.ts";
import type { Settings } from "../../../../core/locks/settings.ts";
import type { Proposal, View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { badRequest, invalid } from "../render/problems.ts";
import { demandOfHolder, demandRole } from "./authorize.ts";
import { scheduledStartOf, scheduleRankOf } from "./schedule.ts";
import { keptClaimId, keptSessionId } from "./session-ref.ts";

// ---- path, query and headers ------------------------------------------------------------------------------

/** Returns the `pollMs` query parameter: how long the request may be held open. */
export function parsePollMs(exchange: Exchange<RouteWithQuery<"pollMs">>): number {
  const { pollMs: requested } = exchange.request.query;
  const pollMs = requested === undefined ? routes[exchange.routeId].pollMsDefault : Number(requested);
  if (pollMs > pollMsMax) throw invalid("pollMs", `must be at most ${pollMsMax}`);
  return pollMs;
}

/** Returns the decoded and validated `{name}` path parameter. */
export function nameParam(exchange: Exchange): string {
  const name = decodedParam(exchange);
  const error = lockNameErrorOf(name);
  if (error !== undefined) throw invalid("name", error);
  return name;
}

/** Returns the session ID in the path, as sent by the client. */
export function sessionIdParam(exchange: Exchange): string {
  const id = decodedParam(exchange);
  if (!isSessionId(id)) throw invalid("id", sessionIdRule);
  return id;
}

export function ownSessionId({ request }: Exchange, sessionId: string): string {
  return keptSessionId(request.caller, sessionId);
}

/**
 * Returns the cluster's internal ID for the caller's claim. `state` is the latest state known to this node.
 */
export function ownClaimId(
  { request, node }: Exchange,
  claimId: string,
  state = node.staleView().state,
): string {
  return keptClaimId(request.caller, claimId, (id) => state.claims.get(id));
}

/**
 * Finds the caller's own claim with this ID, falling back to any other claim with this ID. Returns undefined
 * unless the caller may read all of the claim's resources.
 */
export function findReadableClaim(exchange: Exchange, claimId: string, { state }: View): Claim | undefined {
  const claim = state.claims.get(ownClaimId(exchange, claimId, state)) ?? state.claims.get(claimId);
  const mayRead = createRoleFilter(exchange.request.caller, "read");
  return claim?.requested.every(({ name }) => mayRead(name)) === true ? claim : undefined;
}

/** Returns the claim ID in the path, as sent by the client. */
export function claimIdParam(exchange: Exchange): string {
  const id = decodedParam(exchange);
  if (!isClaimId(id)) throw invalid("id", claimIdRule);
  return id;
}

/** Returns the decoded `{name}` or `{id}` path parameter. */
export function decodedParam(exchange: Exchange): string {
  const text = decodePathPart(exchange.param);
  if (text === undefined) throw badRequest("The path is not valid percent-encoded UTF-8.");
  return text;
}

/**
 * Returns the requesting session, from the `Holdfast-Session` header or the body. Throws if the header and
 * the body disagree.
 */
export function presentedSession(exchange: Exchange, inBody: string | undefined): string {
  const inHeader = exchange.request.headers["holdfast-session"];
  const sessionId = inBody ?? inHeader;
  if (sessionId === undefined)
    throw badRequest(
      "A session ID is required. Get one with POST /v1/sessions, and send it in the Holdfast-Session header or as sessionId in the body.",
    );
  if (typeof sessionId !== "string" || !isSessionId(sessionId))
    throw badRequest(`Holdfast-Session is not a valid session ID: it ${sessionIdRule}.`);
  if (inBody !== undefined && inHeader !== undefined && inBody !== inHeader)
    throw badRequest("The Holdfast-Session header does not match sessionId in the body.");
  return ownSessionId(exchange, sessionId);
}

// ---- values in a body -------------------------------------------------------------------------------------

/**
 * Checks a duration against the limit from a setting. Normalizes −0 to 0, so that equal requests encode to
 * equal bytes.
 */
export function atMost(path: string, value: number, max: number): number {
  if (value > max) throw invalid(path, `must be at most ${max}`, max);
  return value + 0;
}

export function metadataOf(
  path: string,
  value: Readonly<Record<string, string>> | undefined,
  settings: Settings,
): Metadata {
  if (value === undefined) return [];
  const pairs = Object.entries(value).sort(([a], [b]) => compareStrings(a, b));
  let bytes = 0;
  for (const pair of pairs) {
    for (const text of pair) {
      if (!isWellFormed(text)) throw invalid(path, "must be well-formed Unicode");
      bytes += utf8Length(text);
    }
  }
  if (bytes > settings.metadataBytes) throw invalid(path, `must be at most ${settings.metadataBytes} bytes`);
  return pairs;
}

/** Validates a string that will appear in logs and terminals. */
export function checkPlainText(path: string, text: string): void {
  if (!isWellFormed(text) || /\p{Cc}/u.test(text))
    throw invalid(path, "must be well-formed Unicode without control characters");
}

// ---- acquire requests -------------------------------------------------------------------------------------

/**
 * Returns the resources requested in the body: a single `lock` or `semaphore`, or the entries of `resources`.
 */
export function resourcesOf(body: ClaimBody): readonly ResourceRequest[] {
  const { resources } = body;
  if (resources === undefined) return [requestOf(body, "")];
  const fields = ["lock", "mode", "semaphore", "permits", "capacity", "slots"] as const;
  const misplaced = fields.find((field) => body[field] !== undefined);
  if (misplaced !== undefined)
    throw invalid(`/${misplaced}`, "must be set per entry when resources is given");
  const names = new Set<string>();
  return resources.map((requested, i) => {
    const request = requestOf(requested, `/resources/${i}`);
    if (names.size === names.add(trimName(request.name)).size)
      throw invalid(`/resources/${i}/${request.kind}`, `duplicates "${request.name}"`);
    return request;
  });
}

function requestOf(requested: ResourceBody, at: string): ResourceRequest {
  const { lock, mode, semaphore } = requested;
  if ((lock === undefined) === (semaphore === undefined)) {
    throw invalid(`${at}/lock`, "or semaphore is required, but not both");
  }
  if (lock !== undefined) {
    const stray = (["permits", "capacity", "slots"] as const).find((field) => requested[field] !== undefined);
    if (stray !== undefined) throw invalid(`${at}/${stray}`, "is valid only for semaphores");
    return { kind: "lock", name: checkedName(lock, `${at}/lock`), mode: mode ?? "exclusive" };
  }
  if (mode !== undefined) throw invalid(`${at}/mode`, "is valid only for locks");
  const name = checkedName(semaphore ?? "", `${at}/semaphore`);
  return permitsOf(name, requested, at);
}

/** Maximum number of permits in a claim that requests slots. */
const numberedMax = 64;

/** Parses a semaphore request. `at` is the JSON pointer to its fields in the body. */
export function permitsOf(
  name: string,
  { permits = 1, capacity, slots }: Pick<ResourceBody, "permits" | "capacity" | "slots">,
  at = "",
): SemaphoreRequest {
  const request = { kind: "semaphore", name, permits, capacity } as const;
  if (slots !== true) return request;
  if (permits > numberedMax) throw invalid(`${at}/permits`, `must be at most ${numberedMax} with \`slots\``);
  return { ...request, isNumbered: true };
}

export function checkedName(name: string, path: string): string {
  const error = lockNameErrorOf(name);
  if (error !== undefined) throw invalid(path, error);
  return name;
}

/**
 * Builds the acquire command with all defaults resolved. `isKept` is the default for whether the claim
 * survives a client disconnect.
 */
export function acquireProposal(
  body: AcquireBody,
  known: {
    readonly caller: Caller;
    readonly sessionId: string;
    readonly claimId: string;
    readonly beside: string | undefined;
    readonly resources: readonly ResourceRequest[];
    readonly settings: Settings;
    readonly isKept: boolean;
    /** True if the session already has this claim, so that the request starts nothing new. */
    readonly isResent: boolean;
    /** The lock machine version. */
    readonly version: number;
  },
): Proposal {
  const { caller, sessionId, claimId, beside, resources, settings, isKept } = known;
  for (const { name } of resources) {
    if (known.isResent) demandOfHolder(caller, name);
    else demandRole(caller, "acquire", name);
  }
  const { lockDelayMs, minHoldMs, owner, latest, latestSince, latestNumber, onDisconnect } = body;
  checkWord("/owner", owner);
  checkWord("/latest", latest);
  // A host that is rejected only after the grant could make the hosts that do not wait skip the job.
  const scheduled = body.schedule && scheduledStartOf(body.schedule);
  const isRanked =
    scheduled?.isRerun === false && latest === undefined && !oldRulesOf(known).staleRunsKeepWaiting;
  return {
    kind: "acquire",
    sessionId,
    claimId,
    resources,
    waitMs: atMost("/waitMs", body.waitMs ?? 0, settings.waitMsMax),
    lockDelayMs:
      lockDelayMs === undefined ? undefined : atMost("/lockDelayMs", lockDelayMs, settings.lockDelayMsMax),
    maxHoldMs: body.maxHoldMs,
    minHoldMs,
    beside,
    latest,
    latestSince: latest === undefined ? undefined : latestSince,
    latestNumber: latest === undefined ? undefined : latestNumber,
    owner,
    metadata: metadataOf("/metadata", body.metadata, settings),
    cancelOnDisconnect: onDisconnect === undefined ? !isKept : onDisconnect === "cancel",
    acks: body.acks,
    ...(body.standby === true && { isStandby: true }),
    ...(isRanked && scheduleRankOf(scheduled)),
  };
}

/** Validates an `owner` or `latest` value. */
function checkWord(path: string, word: string | undefined): void {
  if (word === undefined) return;
  // The schema counts code points, but the log format counts UTF-16 code units.
  if (word.length > wordUnitsMax) throw invalid(path, `must be at most ${wordUnitsMax} UTF-16 code units`);
  checkPlainText(path, word);
}

const wordUnitsMax = 128;

/** An ID has at least 96 random bits, so it is unguessable and unique across nodes. */
export function generateId({ context: { host } }: Exchange, field: GeneratedId): string {
  return field === "claimId" ? `c_${host.randomHex(12)}` : host.randomHex(16);
}

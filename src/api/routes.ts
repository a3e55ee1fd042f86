/**
 * The route table and URL matching, shared by server, client and documentation.
 *
 *   POST /v1/locks/user%3A42:acquire?…   split at the last literal colon first, then decode
 *        └ pattern ┘ └ raw ─┘ └ verb ┘
 *
 * Pure: contains no handler logic.
 */
import type { AccessRole } from "./access.ts";
import { pollMsMax, splitVerb } from "./names.ts";
import type { Schema, Value } from "./schema.ts";
import {
  acquireLockBody,
  acquireSemaphoreBody,
  anyQuery,
  batchBody,
  changesQuery,
  checkBody,
  claimBody,
  closeSessionBody,
  clusterQuery,
  endHandBackBody,
  historyQuery,
  historyStatsQuery,
  jobListQuery,
  keepAliveBody,
  killSessionBody,
  lockListQuery,
  membersBody,
  noBody,
  noQuery,
  noteBody,
  noteListQuery,
  oldestQuery,
  openSessionBody,
  pollQuery,
  readQuery,
  releaseBody,
  removeMemberBody,
  removeNotesBody,
  reportBody,
  reserveNoteBody,
  resourceQuery,
  revokeBody,
  semaphoreListQuery,
  sessionBody,
  sessionClaimsQuery,
  sessionListQuery,
  setSemaphoreBody,
  setTokenBody,
  settingsBody,
  shrinkBody,
  startAttemptBody,
  transferLeadershipBody,
} from "./schemas.ts";

export type Method = "GET" | "POST" | "PUT" | "DELETE";

/**
 * One endpoint. A `{name}` at the end of `path` matches the rest of the path, including slashes and colons.
 * An `{id}` cannot contain a slash or a colon, and may be followed by more segments.
 */
export interface Route {
  readonly method: Method;
  readonly path: string;
  /** The verb of a POST, as in `:acquire`. */
  readonly verb?: string;
  readonly query: Schema;
  /** Absent if the route takes no body. */
  readonly body?: Schema;
  readonly summary: string;
  /** The role that the caller needs. In a batch or on a WebSocket, the role is checked for each operation. */
  readonly needs: AccessRole;
  /**
   * True if the caller needs the role on all names (`*`). This is implied for `admin` routes, and for
   * `operate` routes without a name in the path.
   */
  readonly isOfAll?: true;
  /** The capacity that the request uses. A `lookup` is `ordinary`, unless it precedes a revoke, a kill or a record. */
  readonly admission: RequestClass | "lookup";
  /** Set if the route long-polls: the default of `pollMs`, which is in the query of a GET and otherwise in the body. */
  readonly pollMsDefault?: number;
  /** The field of the body for which the server generates an ID if the client omits it. */
  readonly generates?: GeneratedId;
}

export type GeneratedId = "sessionId" | "claimId";

/**
 * Each class has its own capacity in every limit, so that load in one class cannot exhaust another.
 * - `probe`: a health check. A supervisor must not kill a node that is merely overloaded.
 * - `renewal`: keeps something.
 * - `release`: frees something.
 * - `record`: may record finished work. Any holder can write notes, so they must not share the releases' capacity.
 * - `batch`: a batch whose body has not been read, so that the classes of its operations are unknown.
 */
export type RequestClass = "probe" | "renewal" | "release" | "record" | "batch" | "ordinary";

/**
 * The class of each lock machine command. Routes, batches, Redis requests and the leader's reserve all take it from
 * here. `proposal-admission.ts` does not compile if a command is missing.
 */
export const commandClasses = {
  "keep-alive": "renewal",
  release: "release",
  shrink: "release",
  cancel: "release",
  "close-session": "release",
  "kill-session": "release",
  "kill-gone-session": "release",
  revoke: "release",
  "end-hand-back": "release",
  // Counts as an `acquire` if it adds a key.
  "change-keys": "release",
  "write-note": "record",
  "report-job": "record",
  "open-session": "ordinary",
  acquire: "ordinary",
  "start-attempt": "ordinary",
  "start-job": "ordinary",
  "remove-job": "ordinary",
  "reserve-note": "ordinary",
  "remove-notes": "ordinary",
  "set-semaphore": "ordinary",
  "delete-semaphore": "ordinary",
  "set-settings": "ordinary",
  "set-token": "ordinary",
  "delete-token": "ordinary",
  found: "ordinary",
  "advance-time": "ordinary",
  "forget-claims": "ordinary",
  "raise-fence": "ordinary",
  "raise-version": "ordinary",
} as const satisfies Readonly<Record<string, RequestClass>>;

export type RouteId = keyof typeof routes;

/** The types of each route's query and body, once they are validated. */
export type RouteInputs = {
  readonly [Id in RouteId]: {
    readonly query: Value<(typeof routes)[Id]["query"]>;
    readonly body: (typeof routes)[Id] extends { readonly body: infer Body } ? Value<Body> : unknown;
  };
};

/** The routes whose query has this parameter. */
export type RouteWithQuery<Name extends string> = {
  readonly [Id in RouteId]: Name extends keyof RouteInputs[Id]["query"] ? Id : never;
}[RouteId];

export const routes = {
  "open-session": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses["open-session"],
    path: "/v1/sessions",
    query: noQuery,
    body: openSessionBody,
    generates: "sessionId",
    summary: "Open a session, or renew it if it exists",
  },
  "list-sessions": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    isOfAll: true,
    path: "/v1/sessions",
    query: sessionListQuery,
    summary: "List live sessions, ordered by ref",
  },
  "get-session": {
    method: "GET",
    needs: "read",
    admission: "lookup",
    path: "/v1/sessions/{id}",
    query: readQuery,
    summary: "Get a session by ID or ref",
  },
  "keep-alive": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses["keep-alive"],
    path: "/v1/sessions/{id}",
    verb: "keepalive",
    query: noQuery,
    body: keepAliveBody,
    summary: "Renew a session",
  },
  "close-session": {
    method: "DELETE",
    needs: "acquire",
    admission: commandClasses["close-session"],
    path: "/v1/sessions/{id}",
    query: noQuery,
    body: closeSessionBody,
    summary: "Close a session and release its claims without a lock-delay",
  },
  "kill-session": {
    method: "POST",
    needs: "operate",
    admission: commandClasses["kill-session"],
    path: "/v1/sessions/{id}",
    verb: "kill",
    query: noQuery,
    body: killSessionBody,
    summary: "Kill a session by ref; its locks become available after hand-back and lock-delay",
  },
  "get-session-claims": {
    method: "GET",
    needs: "acquire",
    admission: "ordinary",
    path: "/v1/sessions/{id}/claims",
    query: sessionClaimsQuery,
    pollMsDefault: pollMsMax,
    summary: "Long-poll for changes to a session's claims since a given revision",
  },
  "acquire-lock": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses.acquire,
    path: "/v1/locks/{name}",
    verb: "acquire",
    query: noQuery,
    body: acquireLockBody,
    pollMsDefault: pollMsMax,
    generates: "claimId",
    summary: "Acquire a lock",
  },
  "list-locks": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/locks",
    query: lockListQuery,
    summary: "List locks that have state, ordered by name",
  },
  "get-lock": {
    method: "GET",
    needs: "read",
    admission: "lookup",
    path: "/v1/locks/{name}",
    query: resourceQuery,
    summary: "Get a lock's state, holders and queue",
  },
  "get-oldest": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/oldest",
    query: oldestQuery,
    summary: "List the longest holds, the longest waits, and resources in lock-delay or hand-back",
  },
  "get-changes": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/changes",
    query: changesQuery,
    pollMsDefault: 0,
    summary: "Watch for changes to locks and semaphores (served by any node)",
  },
  "get-history": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/history",
    query: historyQuery,
    summary: "List finished and live claims, newest first (served by any node)",
  },
  "get-history-stats": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/history/stats",
    query: historyStatsQuery,
    summary: "Get totals per name or group, most contended first (served by any node)",
  },
  "acquire-semaphore": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses.acquire,
    path: "/v1/semaphores/{name}",
    verb: "acquire",
    query: noQuery,
    body: acquireSemaphoreBody,
    pollMsDefault: pollMsMax,
    generates: "claimId",
    summary: "Acquire semaphore permits",
  },
  "list-semaphores": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/semaphores",
    query: semaphoreListQuery,
    summary: "List semaphores, ordered by name",
  },
  "get-semaphore": {
    method: "GET",
    needs: "read",
    admission: "lookup",
    path: "/v1/semaphores/{name}",
    query: resourceQuery,
    summary: "Get a semaphore's capacity, available permits, holders and queue",
  },
  "set-semaphore": {
    method: "PUT",
    needs: "operate",
    admission: commandClasses["set-semaphore"],
    path: "/v1/semaphores/{name}",
    query: noQuery,
    body: setSemaphoreBody,
    summary: "Create a persistent semaphore, or change its capacity",
  },
  "delete-semaphore": {
    method: "DELETE",
    needs: "operate",
    admission: commandClasses["delete-semaphore"],
    path: "/v1/semaphores/{name}",
    query: noQuery,
    body: noBody,
    summary: "Delete an unused semaphore",
  },
  claim: {
    method: "POST",
    needs: "acquire",
    admission: commandClasses.acquire,
    path: "/v1/claims",
    query: noQuery,
    body: claimBody,
    pollMsDefault: pollMsMax,
    generates: "claimId",
    summary: "Acquire one or more locks and semaphores atomically",
  },
  "get-claim": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/claims/{id}",
    query: pollQuery,
    pollMsDefault: pollMsMax,
    summary: "Get a claim, long-polling while it waits",
  },
  "release-claim": {
    method: "DELETE",
    needs: "acquire",
    admission: commandClasses.release,
    path: "/v1/claims/{id}",
    query: noQuery,
    body: releaseBody,
    summary: "Release or cancel a claim",
  },
  "shrink-claim": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses.shrink,
    path: "/v1/claims/{id}",
    verb: "shrink",
    query: noQuery,
    body: shrinkBody,
    summary: "Release some of a claim's permits",
  },
  "write-note": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses["write-note"],
    path: "/v1/claims/{id}",
    verb: "note",
    query: noQuery,
    body: noteBody,
    summary: "Write the note on an exclusively held lock, for the next holder",
  },
  "reserve-note": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses["reserve-note"],
    path: "/v1/claims/{id}",
    verb: "reserve-note",
    query: noQuery,
    body: reserveNoteBody,
    summary: "Check whether a job is already done, and if not, reserve space for its completion note",
  },
  "list-notes": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    isOfAll: true,
    path: "/v1/notes",
    query: noteListQuery,
    summary: "List notes, ordered by lock name",
  },
  "remove-notes": {
    method: "POST",
    needs: "operate",
    admission: commandClasses["remove-notes"],
    path: "/v1/notes",
    verb: "remove",
    query: noQuery,
    body: removeNotesBody,
    summary: "Remove the notes that match all given filters, along with their retained job keys",
  },
  "start-attempt": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses["start-attempt"],
    path: "/v1/claims/{id}",
    verb: "start-attempt",
    query: noQuery,
    body: startAttemptBody,
    summary: "Start an attempt under a hold, and learn whether its job is due",
  },
  "report-job": {
    method: "POST",
    needs: "acquire",
    admission: commandClasses["report-job"],
    path: "/v1/claims/{id}",
    verb: "report",
    query: noQuery,
    body: reportBody,
    summary: "Report the outcome of work under a hold, and record its job as done",
  },
  "list-jobs": {
    method: "GET",
    needs: "read",
    admission: "ordinary",
    path: "/v1/jobs",
    query: jobListQuery,
    summary: "List monitored jobs: overdue and failing ones first, then by name",
  },
  "remove-job": {
    method: "DELETE",
    needs: "operate",
    admission: commandClasses["remove-job"],
    path: "/v1/jobs/{name}",
    query: noQuery,
    body: noBody,
    summary: "Stop monitoring a job",
  },
  "revoke-claim": {
    method: "POST",
    needs: "operate",
    admission: commandClasses.revoke,
    path: "/v1/claims/{id}",
    verb: "revoke",
    query: noQuery,
    body: revokeBody,
    summary: "Revoke a claim, now or after a grace period, and notify its holder",
  },
  "end-hand-back": {
    method: "POST",
    needs: "operate",
    admission: commandClasses["end-hand-back"],
    path: "/v1/hand-backs/{name}",
    verb: "end",
    query: noQuery,
    body: endHandBackBody,
    summary: "Assert that a former holder of a lock or semaphore has stopped, which ends its hand-back",
  },
  "sign-claim": {
    method: "POST",
    needs: "acquire",
    admission: "ordinary",
    path: "/v1/claims/{id}",
    verb: "sign",
    query: noQuery,
    body: sessionBody,
    summary: "Get signed sequencers for a held claim, for offline verification",
  },
  "check-sequencers": {
    method: "POST",
    needs: "read",
    admission: "ordinary",
    path: "/v1/sequencers",
    verb: "check",
    query: noQuery,
    body: checkBody,
    summary: "Check whether sequencers are still `current`",
  },
  batch: {
    method: "POST",
    needs: "monitor",
    admission: "batch",
    path: "/v1/batch",
    query: noQuery,
    body: batchBody,
    summary: "Run independent operations in one request, each with its own status (not atomic)",
  },
  connect: {
    method: "GET",
    needs: "monitor",
    admission: "ordinary",
    path: "/v1/connect",
    query: noQuery,
    summary: "Open a WebSocket that multiplexes requests",
  },
  "get-cluster": {
    method: "GET",
    needs: "monitor",
    admission: "ordinary",
    path: "/v1/cluster",
    query: clusterQuery,
    pollMsDefault: pollMsMax,
    summary: "Get this node's view of the members, leader, settings and counts",
  },
  "post-members": {
    method: "POST",
    needs: "admin",
    admission: "ordinary",
    path: "/v1/cluster/members",
    query: noQuery,
    body: membersBody,
    summary: "Add a joining node, replace a member, or update a member's address",
  },
  "delete-member": {
    method: "DELETE",
    needs: "admin",
    admission: "ordinary",
    path: "/v1/cluster/members/{id}",
    query: noQuery,
    body: removeMemberBody,
    summary: "Remove a member",
  },
  "transfer-leadership": {
    method: "POST",
    needs: "admin",
    // An operator needs it most when the leader is overloaded.
    admission: "release",
    path: "/v1/cluster",
    verb: "transfer-leadership",
    query: noQuery,
    body: transferLeadershipBody,
    summary: "Transfer leadership to another member",
  },
  "make-snapshot": {
    method: "POST",
    needs: "admin",
    admission: "ordinary",
    path: "/v1/cluster",
    verb: "snapshot",
    query: noQuery,
    body: noBody,
    summary: "Take a snapshot on the node that receives the request",
  },
  "get-backup": {
    method: "GET",
    needs: "backup",
    admission: "ordinary",
    isOfAll: true,
    path: "/v1/cluster/backup",
    query: readQuery,
    summary: "Download a backup of the full state, for `cluster restore`",
  },
  "confirm-backup": {
    method: "POST",
    needs: "backup",
    admission: "ordinary",
    isOfAll: true,
    path: "/v1/cluster",
    verb: "confirm-backup",
    query: noQuery,
    body: noBody,
    summary: "Record in the node's metrics that a backup downloaded with `Holdfast-Confirms: yes` is stored",
  },
  "get-settings": {
    method: "GET",
    needs: "monitor",
    admission: "ordinary",
    path: "/v1/cluster/settings",
    query: readQuery,
    summary: "Get the replicated settings",
  },
  "put-settings": {
    method: "PUT",
    needs: "admin",
    admission: commandClasses["set-settings"],
    path: "/v1/cluster/settings",
    query: noQuery,
    body: settingsBody,
    summary: "Update settings atomically",
  },
  "list-tokens": {
    method: "GET",
    needs: "admin",
    admission: "ordinary",
    path: "/v1/tokens",
    query: noQuery,
    summary: "List access tokens and their permissions, ordered by name",
  },
  "set-token": {
    method: "PUT",
    needs: "admin",
    admission: commandClasses["set-token"],
    path: "/v1/tokens/{name}",
    query: noQuery,
    body: setTokenBody,
    summary: "Create an access token, or change its permissions or secret",
  },
  "delete-token": {
    method: "DELETE",
    needs: "admin",
    admission: commandClasses["delete-token"],
    path: "/v1/tokens/{name}",
    query: noQuery,
    body: noBody,
    summary: "Delete an access token; its sessions end when their leases expire",
  },
  "end-token-sessions": {
    method: "POST",
    needs: "admin",
    admission: commandClasses["kill-session"],
    path: "/v1/tokens/{name}",
    verb: "end-sessions",
    query: noQuery,
    body: killSessionBody,
    summary: "Kill all sessions of an access token, even if the token was deleted",
  },
  livez: {
    method: "GET",
    needs: "none",
    admission: "probe",
    path: "/livez",
    query: anyQuery,
    summary: "Liveness check: 200 while the process is running",
  },
  readyz: {
    method: "GET",
    needs: "none",
    admission: "probe",
    path: "/readyz",
    query: anyQuery,
    summary: "Readiness check: 200 once this node knows a leader and has caught up",
  },
  stopz: {
    method: "GET",
    needs: "none",
    admission: "probe",
    path: "/stopz",
    query: anyQuery,
    summary: "Stop check: 200 unless this node should keep running until more voters are ready",
  },
  "get-metrics": {
    method: "GET",
    needs: "monitor",
    admission: "ordinary",
    path: "/metrics",
    query: noQuery,
    summary: "Get this node's metrics in Prometheus text format",
  },
  whoami: {
    method: "GET",
    needs: "monitor",
    admission: "ordinary",
    path: "/v1/whoami",
    query: noQuery,
    summary: "Get the caller's permissions",
  },
  "get-openapi": {
    method: "GET",
    needs: "monitor",
    admission: "ordinary",
    path: "/openapi.json",
    query: noQuery,
    summary: "Get this API's OpenAPI 3.1 document",
  },
  "get-page": {
    method: "GET",
    needs: "none",
    admission: "ordinary",
    path: "/",
    query: noQuery,
    summary: "Get the status page, limited to what the caller may read",
  },
  "get-page-file": {
    method: "GET",
    needs: "none",
    admission: "ordinary",
    path: "/page/{id}",
    query: noQuery,
    summary: "Get the script, stylesheet or icon of the status page",
  },
} as const satisfies Readonly<Record<string, Route>>;

export const routeIds = Object.keys(routes) as readonly RouteId[];

export function routeOf(id: RouteId): Route {
  return routes[id];
}

/**
 * Returns the methods that a route accepts. GET routes also accept HEAD, because probes use it. The exception
 * is the backup route, where HEAD would trigger a snapshot that is never read.
 */
export function methodsOf(id: RouteId): readonly (Method | "HEAD")[] {
  const { method } = routes[id];
  return method === "GET" && id !== "get-backup" ? ["GET", "HEAD"] : [method];
}

/** The result of matching a method and a raw path. */
export type RouteMatch =
  /** `param` is the undecoded `{name}` or `{id}`, or "" if the path has none. */
  | { readonly kind: "route"; readonly id: RouteId; readonly param: string }
  /** The path matches, but the verb is missing or unknown. */
  | { readonly kind: "unknown-verb"; readonly verbs: readonly string[] }
  | { readonly kind: "wrong-method"; readonly allow: readonly string[] }
  | { readonly kind: "none" };

export type MatchedRoute = Extract<RouteMatch, { readonly kind: "route" }>;

/** All routes that share one path. */
interface PathRoutes {
  readonly prefix: string;
  /** The part of the path after an `{id}`. */
  readonly suffix: string;
  readonly param: "name" | "id" | undefined;
  readonly plain: ReadonlyMap<string, RouteId>;
  readonly verbs: ReadonlyMap<string, RouteId>;
  readonly allow: readonly string[];
}

const pathGroups = groupByPath();
const fixedPaths = new Map(pathGroups.flatMap((group) => (group.param ? [] : [[group.prefix, group]])));
const pathsWithParam = pathGroups.filter(({ param }) => param !== undefined);

function groupByPath(): readonly PathRoutes[] {
  const paths = [...new Set(routeIds.map((id) => routes[id].path))];
  return paths.map((path) => {
    const plain = new Map<string, RouteId>();
    const verbs = new Map<string, RouteId>();
    for (const id of routeIds.filter((each) => routes[each].path === path)) {
      const { verb } = routeOf(id);
      if (verb !== undefined) verbs.set(verb, id);
      else for (const method of methodsOf(id)) plain.set(method, id);
    }
    const methods = new Set<string>([...plain.keys(), ...(verbs.size > 0 ? ["POST"] : [])]);
    const brace = path.indexOf("{");
    return {
      prefix: brace < 0 ? path : path.slice(0, brace),
      suffix: brace < 0 ? "" : path.slice(path.indexOf("}") + 1),
      param: brace < 0 ? undefined : path.endsWith("{name}") ? "name" : "id",
      plain,
      verbs,
      allow: [...methods].sort(),
    };
  });
}

/** Finds the route for a request. `rawPath` is the undecoded path, without the query. */
export function matchRoute(method: string, rawPath: string): RouteMatch {
  const exact = findPath(rawPath);
  const plain = exact?.group.plain.get(method);
  if (exact !== undefined && plain !== undefined) return { kind: "route", id: plain, param: exact.param };
  const split = splitVerb(rawPath);
  const withoutVerb = split === undefined ? undefined : findPath(split.path);
  const verb = split === undefined ? undefined : withoutVerb?.group.verbs.get(split.verb);
  if (withoutVerb !== undefined && verb !== undefined) {
    if (method === "POST") return { kind: "route", id: verb, param: withoutVerb.param };
    if (exact === undefined) return { kind: "wrong-method", allow: ["POST"] };
  }
  const verbs = [...((exact ?? withoutVerb)?.group.verbs.keys() ?? [])];
  if (method === "POST" && verbs.length > 0) return { kind: "unknown-verb", verbs };
  return exact === undefined ? { kind: "none" } : { kind: "wrong-method", allow: exact.group.allow };
}

function findPath(rawPath: string): { readonly group: PathRoutes; readonly param: string } | undefined {
  const fixed = fixedPaths.get(rawPath);
  if (fixed !== undefined) return { group: fixed, param: "" };
  for (const group of pathsWithParam) {
    if (rawPath.startsWith(group.prefix) && rawPath.endsWith(group.suffix)) {
      const param = rawPath.slice(group.prefix.length, rawPath.length - group.suffix.length);
      if (group.param === "name" || (param !== "" && !/[/:]/.test(param))) return { group, param };
    }
  }
  return undefined;
}

/**
 * Tracks the known permissions of the simulated clients' tokens. Checks that each request is accepted or
 * rejected accordingly. A token's permissions are unknown while an update is in flight.
 */
import { matchRoute, routeOf } from "../../../src/api/routes.ts";
import type { HttpRequestSent, SimHttpResponse } from "./member.ts";
import { type Recorder, Violation } from "./recorder.ts";

export interface SimGrant {
  readonly role: string;
  /** One resource name, or `*`. */
  readonly names: string;
}

export interface SimToken {
  readonly secret: string;
  /**
   * Identifies the token as the owner of its sessions. A recreated token with the same name does not inherit
   * those sessions.
   */
  readonly createdAt: string;
}

/** The permissions associated with one token secret. */
interface Permissions {
  grants: readonly SimGrant[] | undefined;
  changes: number;
  /** A member that has applied this revision knows these grants. */
  revision: number;
}

interface Need {
  readonly role: string;
  /** Undefined if the request does not name its resources. */
  readonly name: string | undefined;
}

const roles = ["none", "monitor", "read", "acquire", "operate", "admin"];

export class TokenModel {
  readonly #recorder: Recorder;
  readonly #current = new Map<string, SimToken>();
  readonly #permissions = new Map<string, Permissions>();
  readonly #createdAt = new Map<string | undefined, string>();
  /** The revision in the response to the latest update. */
  revision = 0;

  constructor(recorder: Recorder) {
    this.#recorder = recorder;
  }

  /** Returns the client's current token. */
  of(client: string): SimToken | undefined {
    return this.#current.get(client);
  }

  /** True if two secrets of one client belong to the same token, and so to the same sessions. */
  isSameToken(a: string | undefined, b: string | undefined): boolean {
    return this.#createdAt.get(a) === this.#createdAt.get(b);
  }

  /** True if the secret is known to be valid for every resource. */
  coversAllNames(secret: string | undefined): boolean {
    return this.#permissionsOf(secret).grants?.some(({ names }) => names === "*") === true;
  }

  /** Marks the client's permissions as unknown because an update has started. */
  changing(client: string): void {
    this.#note(this.#current.get(client)?.secret, undefined);
  }

  /** Records the result of an update. `grants` is undefined if an earlier update may still take effect. */
  changed(client: string, token: SimToken | undefined, grants: readonly SimGrant[] | undefined): void {
    const before = this.#current.get(client);
    // A replaced secret never becomes valid again.
    if (before?.secret !== token?.secret) this.#note(before?.secret, []);
    if (token === undefined) this.#current.delete(client);
    else {
      this.#current.set(client, token);
      this.#createdAt.set(token.secret, token.createdAt);
    }
    this.#note(token?.secret, grants);
  }

  #note(secret: string | undefined, grants: readonly SimGrant[] | undefined): void {
    if (secret === undefined) return;
    const { changes } = this.#permissions.get(secret) ?? { changes: 0 };
    this.#permissions.set(secret, { grants, changes: changes + 1, revision: this.revision });
  }

  /**
   * Call this when a request is sent. The returned function checks the response and passes it on. An
   * authorization failure is converted to a 503 to make the client retry. By then, the client may have
   * regained its permissions. `applied` is the revision of the member that the request goes to.
   */
  expect(
    secret: string | undefined,
    sent: HttpRequestSent,
    applied: number,
  ): (response: SimHttpResponse) => SimHttpResponse {
    const before = this.#permissionsOf(secret);
    const isOutdated = applied < before.revision;
    // Each member serves the cluster status itself, with the tokens that it has applied.
    const usesOldGrants = isOutdated && sent.target.split("?")[0] === "/v1/cluster";
    return (response) => {
      const isRejected = isAuthFailure(sent, response);
      const now = this.#permissionsOf(secret);
      const isAllowed =
        now.grants === undefined || now.changes !== before.changes || usesOldGrants
          ? undefined
          : isPermitted(now.grants, sent);
      if (isAllowed === true && isRejected)
        throw new Violation("rights-are-kept", `${sent.target}: ${JSON.stringify(response.body)}`);
      if (isAllowed === false && !isRejected && isDecided(sent, response, isOutdated))
        throw new Violation("no-rights-no-answer", `${sent.target}: ${JSON.stringify(response.body)}`);
      if (!isRejected) return response;
      this.#recorder.count(
        isAllowed === undefined ? "refused while rights change" : "refused for lack of rights",
      );
      return { ...response, status: 503 };
    };
  }

  #permissionsOf(secret: string | undefined): Permissions {
    const nothing = { grants: [], changes: 0, revision: 0 };
    return secret === undefined ? nothing : (this.#permissions.get(secret) ?? nothing);
  }
}

type Result = Pick<SimHttpResponse, "status" | "body">;

/** Returns the result of each operation in a batch, or else the response itself. */
function resultsOf({ target }: HttpRequestSent, response: SimHttpResponse): readonly Result[] {
  const results = target === "/v1/batch" ? response.body["results"] : undefined;
  return (results ?? [response]) as readonly Result[];
}

/** Returns true for an authorization failure. In a batch, only the first operation counts. */
function isAuthFailure(sent: HttpRequestSent, response: SimHttpResponse): boolean {
  const [first] = resultsOf(sent, response);
  return ["unauthenticated", "forbidden"].includes(String(first?.body["code"]));
}

/**
 * Returns whether the grants permit the request. Returns undefined if the answer depends on resources not
 * named in the request.
 */
function isPermitted(grants: readonly SimGrant[], sent: HttpRequestSent): boolean | undefined {
  const { role, name } = needOf(sent);
  const fitting = grants.filter((grant) => roles.indexOf(grant.role) >= roles.indexOf(role));
  if (fitting.length === 0) return false;
  if (fitting.some(({ names }) => names === "*")) return true;
  return name === undefined ? undefined : fitting.some(({ names }) => names === name);
}

function needOf({ method, target, body }: HttpRequestSent): Need {
  if (target === "/v1/batch") {
    type Operation = { op: string; lock?: string; semaphore?: string };
    const [first] = (body as { operations: readonly Operation[] }).operations;
    if (first?.op === "get") return { role: routeOf("get-claim").needs, name: undefined };
    return { role: "acquire", name: first?.lock ?? first?.semaphore };
  }
  const match = matchRoute(method, target.split("?")[0] ?? "");
  if (match.kind !== "route") throw new Error(`no route: ${method} ${target}`);
  const { needs, path } = routeOf(match.id);
  if (path.includes("{name}")) return { role: needs, name: match.param };
  return { role: needs, name: needs === "operate" || needs === "admin" ? "*" : undefined };
}

/**
 * A batch has status 200 even if the node had no leader for any of its requests. A request also needs a slot for
 * the confirmed read that precedes its rejection. Any other 503 shows that the request was authorized, which only
 * a member that has missed the update may do, such as a deposed leader.
 */
function isDecided(sent: HttpRequestSent, response: SimHttpResponse, isOutdated: boolean): boolean {
  return resultsOf(sent, response).some(({ status, body }) => {
    const lacksSlot = body["code"] === "overloaded" && body["reason"] === "requests";
    return status !== 307 && body["code"] !== "no-leader" && !lacksSlot && !(isOutdated && status === 503);
  });
}

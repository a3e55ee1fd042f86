/**
 * /v1/tokens: manages access tokens and their roles. A token's secret is returned only once, when it is
 * created; the cluster stores only its hash.
 */
import { createHash } from "node:crypto";
import { type AccessRole, allNames, firstToken, tokenNameLengthMax } from "../../../../api/access.ts";
import { lockNameErrorOf } from "../../../../api/names.ts";
import type { GrantBody } from "../../../../api/schemas.ts";
import { tokenBytes, tokenOf } from "../../../../api/tokens.ts";
import type { TokenView } from "../../../../api/types.ts";
import { present } from "../../../../base/assert.ts";
import { compareStrings } from "../../../../base/order.ts";
import type { Metadata } from "../../../../core/locks/commands.ts";
import { realmOf, type Token } from "../../../../core/locks/records.ts";
import { limitsOf } from "../../../../core/locks/settings.ts";
import type { Proposal, View } from "../../../node/contract.ts";
import { grantsOf } from "../../listener/authenticate.ts";
import type { Exchange } from "../exchange.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { invalid } from "../render/problems.ts";
import { wallTime } from "../render/views.ts";
import { decodedParam } from "../request/fields.ts";

export function listTokens(exchange: Exchange<"list-tokens">): void {
  exchange.readConfirmed(({ state }) => {
    const items = Array.from(state.tokens.values(), (token) => tokenView(token, state));
    exchange.respond(200, { items: items.sort((a, b) => compareStrings(a.name, b.name)) });
  });
}

export function setToken(exchange: Exchange<"set-token">): void {
  const name = tokenParam(exchange);
  if (name === firstToken)
    throw invalid(
      "name",
      "must not be the initial admin token. To replace that token, run `holdfast cert --new-admin`",
    );
  const { body } = exchange.request;
  const { grants: requested, newSecret = false, expiresAt, oldSecretMs = 0 } = body;
  const given = requested && parseGrants(requested);
  const until = expiresAt === undefined || expiresAt === "never" ? undefined : Date.parse(expiresAt);
  if (until !== undefined && !(until >= 0))
    throw invalid("/expiresAt", "must be a timestamp such as 2027-01-31T00:00:00Z");
  exchange.readConfirmed(({ state }) => {
    const known = state.tokens.get(name);
    const { sessionsMax = known?.sessionsMax, claimsMax = known?.claimsMax } = body;
    const grants = given ?? known?.grants;
    const expiresWallMs = expiresAt === undefined ? known?.expiresWallMs : until;
    if (grants === undefined) throw invalid("/grants", "is required for a new token");
    const secret = tokenOf(Buffer.from(exchange.context.host.randomHex(tokenBytes), "hex"));
    const hash = createHash("sha256").update(secret).digest("hex");
    // If the token's previous secret is still valid, keep its expiry time, unless this request rotates the
    // secret or sets `oldSecretMs`.
    const isKept = !newSecret && body.oldSecretMs === undefined;
    const oldSecretUntilWallMs = isKept
      ? known?.oldSecret?.untilWallMs
      : oldSecretMs > 0
        ? Date.now() + oldSecretMs
        : undefined;
    const command: Proposal = {
      kind: "set-token",
      name,
      hash,
      isNewSecret: newSecret,
      grants,
      expiresWallMs,
      sessionsMax: sessionsMax === 0 ? undefined : sessionsMax,
      claimsMax: claimsMax === 0 ? undefined : claimsMax,
      oldSecretUntilWallMs,
    };
    exchange.write(command, ({ outcome, view }) => {
      if (outcome.kind !== "token") return exchange.problem(problemForOutcome(outcome, view));
      const { token, created } = outcome;
      const shown = token.hash === hash ? { token: secret } : undefined;
      exchange.respond(created ? 201 : 200, { ...tokenView(token, view.state), ...shown });
    });
  });
}

export function deleteToken(exchange: Exchange<"delete-token">): void {
  const name = tokenParam(exchange);
  exchange.write({ kind: "delete-token", name }, ({ outcome, revision, view }) => {
    if (outcome.kind === "token-deleted") exchange.respond(200, { name, state: "deleted", revision });
    else exchange.problem(problemForOutcome(outcome, view));
  });
}

export function tokenParam(exchange: Exchange): string {
  const name = decodedParam(exchange);
  if (name.length <= tokenNameLengthMax && /^([\w.-]|%[0-9A-F]{2})+$/.test(name)) return name;
  throw invalid(
    "name",
    `must be 1 to ${tokenNameLengthMax} characters from A-Z a-z 0-9 . _ -, with others percent-encoded, such as %2F`,
  );
}

/** Validates the requested grants and returns them in the cluster's storage order. */
function parseGrants(requested: readonly GrantBody[]): Metadata {
  const grants = new Map<string, AccessRole>();
  for (const [i, { role, names }] of requested.entries()) {
    const at = `/grants/${i}/names`;
    if (names !== allNames && names.includes("*"))
      throw invalid(at, `must end with "/" to match a prefix, or be ${allNames} to match all names`);
    const error = names === allNames ? undefined : lockNameErrorOf(names.replace(/\/$/, ""));
    if (error !== undefined) throw invalid(at, error);
    if (grants.has(names)) throw invalid(at, "is listed twice. Keep only the higher role");
    if ((role === "admin" || role === "backup") && names !== allNames)
      throw invalid(at, `must be ${allNames} for the ${role} role`);
    grants.set(names, role);
  }
  return [...grants].sort(([a], [b]) => compareStrings(a, b));
}

function tokenView(token: Token, { settings, shares }: View["state"]): TokenView {
  const { name, expiresWallMs, createdWallMs, revision } = token;
  const limits = limitsOf(present(settings, "settings"), token);
  const { oldSecret } = token;
  const isOldAccepted = oldSecret !== undefined && oldSecret.untilWallMs > Date.now();
  const { sessions, claims } = shares.get(realmOf(token)) ?? { sessions: 0, claims: 0 };
  return {
    name,
    grants: grantsOf(token),
    ...expiryOf(expiresWallMs),
    ...(isOldAccepted ? { oldSecretUntil: wallTime(oldSecret.untilWallMs) } : undefined),
    sessionsMax: limits.sessions,
    claimsMax: limits.claims,
    counts: { sessions, claims },
    createdAt: wallTime(createdWallMs),
    revision,
  };
}

function expiryOf(wallMs: number | undefined): { readonly expiresAt?: string } {
  return wallMs === undefined ? {} : { expiresAt: wallTime(wallMs) };
}

/** GET /v1/whoami: returns the caller's identity and permissions, so that a client can verify its token. */
export function whoami(exchange: Exchange<"whoami">): void {
  const { name, id, grants, expiresWallMs, workload } = exchange.request.caller;
  const identity =
    name === undefined ? undefined : { name, id, ...(workload && { subject: workload.subject }) };
  exchange.respond(200, { ...identity, grants, ...expiryOf(expiresWallMs) });
}

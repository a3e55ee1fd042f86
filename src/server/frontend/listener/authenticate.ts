/**
 * Authentication and access control for all protocols on the client port: HTTP, WebSocket frames and Redis.
 * For every request, this module decides whether TLS is required, who the caller is, and what the caller may
 * do. Each protocol only formats the resulting errors.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import { TLSSocket } from "node:tls";
import {
  type AccessRole,
  allNames,
  type Caller,
  firstToken,
  hasRole,
  type RoleGrant,
} from "../../../api/access.ts";
import type { ErrorCode } from "../../../api/errors.ts";
import { isToken, tokenIdOf } from "../../../api/tokens.ts";
import { realmOf, type Token } from "../../../core/locks/records.ts";
import type { PortTls } from "../../certs/reloader.ts";
import type { JwtVerifier } from "../../identity/contract.ts";
import type { HoldfastNode } from "../../node/contract.ts";
import { recordRequestOf } from "./connection-slots.ts";

/** This node's access control configuration. */
export interface AccessOptions {
  /** Hex-encoded SHA-256 hash of the initial admin token, or undefined if there is none. */
  readonly adminHash: () => string | undefined;
  /** The role of a caller without a token. */
  readonly anonymous: () => AccessRole;
  /** Undefined if no issuer is configured. */
  readonly jwts?: JwtVerifier | undefined;
}

export interface GateOptions {
  /** Returns the node once it has joined a cluster. */
  node(): HoldfastNode | undefined;
  /** If undefined, clients are served without TLS. */
  readonly tls?: PortTls | undefined;
  /** Access control is disabled if this method is omitted or returns undefined. */
  access?(): AccessOptions | undefined;
}

/** The reason why a caller is denied access. */
export interface AccessDenial {
  readonly code: Extract<
    ErrorCode,
    "bad-request" | "forbidden" | "no-leader" | "tls-required" | "unauthenticated"
  >;
  /** A human-readable message that explains what happened and what to do. */
  readonly detail: string;
  readonly fields?: Readonly<Record<string, unknown>>;
}

export type Identified = { readonly caller: Caller } | { readonly problem: AccessDenial };

/**
 * The parts of a request that identify its sender. A Redis client's password is passed as the
 * `Holdfast-Token` header.
 */
export interface Sender {
  readonly headers: {
    readonly authorization?: string | undefined;
    readonly "holdfast-token"?: string | readonly string[] | undefined;
  };
  /** The sender's connection, used as the key for caching results. */
  readonly socket: { readonly remoteAddress?: string | undefined };
}

/**
 * A placeholder for the socket of a client that another member forwards to this node. That member has already
 * enforced the TLS requirements.
 */
export class VouchedFor {
  readonly remoteAddress: string;

  constructor(remoteAddress: string) {
    this.remoteAddress = remoteAddress;
  }
}

/** With access control disabled, every caller is an admin. */
const unrestricted: Caller = { grants: [{ role: "admin", names: allNames }] };

const tlsRequired: AccessDenial = {
  code: "tls-required",
  detail: "This port requires TLS. Use https:// instead of http://.",
};

export function isSecure(socket: object): boolean {
  return socket instanceof TLSSocket || socket instanceof VouchedFor;
}

/** Returns true if the connection is unencrypted and this node now requires TLS. */
export function violatesTlsPolicy({ tls }: Pick<GateOptions, "tls">, socket: object): boolean {
  return tls !== undefined && !isSecure(socket) && !tls.isPlainAllowed();
}

interface CachedIdentity {
  /** The inputs from which `identified` was computed. */
  readonly basis: readonly unknown[];
  readonly identified: Identified;
  /**
   * The time at which the cached result expires. Matters only for a JWT, or a secret that has been rotated
   * out.
   */
  readonly untilWallMs: number;
}

/** Caches the last result per connection, because most clients send the same token with every request. */
const identityCache = new WeakMap<object, CachedIdentity>();

/**
 * Identifies the caller. A caller with at least the `monitor` role occupies one of the port's connection
 * slots (`connection-slots.ts`).
 */
export function identifyCaller(options: GateOptions, sender: Sender): Identified {
  const identified = identifyCached(options, sender);
  recordRequestOf(sender.socket, "caller" in identified && hasRole(identified.caller, "monitor"));
  return identified;
}

/** Like `identifyCaller`, for a request that needs no role. Never takes a connection slot. */
export function identifyWithoutSlot(options: GateOptions, sender: Sender): Identified {
  recordRequestOf(sender.socket, false);
  return identifyCached(options, sender);
}

/**
 * Returns the caller, or one without permissions for a rejected sender. That caller has the fairness key of
 * anonymous callers, so that inventing tokens gains no share.
 */
export function callerOf(identified: Identified): Caller {
  return "caller" in identified ? identified.caller : { grants: [] };
}

/** Returns the caller before its request is handled. Has no effect on the connection's slot. */
export function peekCaller(options: GateOptions, sender: Sender): Caller {
  return callerOf(identifyCached(options, sender));
}

/**
 * Identifies the caller, reusing the connection's last result unless the token, the known tokens or the
 * permissions have changed.
 */
function identifyCached(options: GateOptions, { headers, socket }: Sender): Identified {
  if (violatesTlsPolicy(options, socket)) return { problem: tlsRequired };
  const access = options.access?.();
  if (access === undefined) return { caller: unrestricted };
  const node = options.node();
  const basis = [
    headers.authorization,
    headers["holdfast-token"],
    access.adminHash(),
    access.anonymous(),
    access.jwts?.revision,
    node?.staleView().state.tokens,
  ];
  const before = identityCache.get(socket);
  const isSame = before?.basis.every((value, i) => value === basis[i]) === true;
  if (isSame && (before.untilWallMs === Infinity || before.untilWallMs > Date.now()))
    return before.identified;
  const { untilWallMs = Infinity, ...identified } = identify(access, node, headers);
  identityCache.set(socket, { basis, identified, untilWallMs });
  return identified;
}

function identify(
  access: AccessOptions,
  node: HoldfastNode | undefined,
  headers: Sender["headers"],
): Identified & { readonly untilWallMs?: number } {
  const token = tokenIn(headers);
  if (token === undefined) return { caller: { grants: [{ role: access.anonymous(), names: allNames }] } };
  if (token === "")
    return {
      problem: {
        code: "bad-request",
        detail: "The Authorization and Holdfast-Token headers contain different tokens.",
      },
    };
  const id = tokenIdOf(token);
  const hash = createHash("sha256").update(token).digest();
  const first = Buffer.from(access.adminHash() ?? "", "hex");
  if (first.length === hash.length && timingSafeEqual(first, hash))
    return { caller: { ...unrestricted, name: firstToken, id } };
  if (token.startsWith(jwtStart)) return identifyByJwt(access.jwts, node, token);
  const { token: found, untilWallMs = Infinity } = (node && tokenWith(node, hash.toString("hex"))) ?? {};
  if (node !== undefined && found !== undefined && untilWallMs > Date.now())
    return { caller: callerWith(node, found, id), untilWallMs };
  // Verify the checksum last, because the check is unnecessary for a known token.
  if (!isToken(token))
    return unauthenticated(
      "malformed",
      "The token is malformed. A token is 52 characters long and starts with hft_.",
    );
  return unrecognized(node, { id });
}

function unrecognized(
  node: HoldfastNode | undefined,
  known: Pick<Caller, "id" | "workload">,
  untilWallMs = Infinity,
): Identified & { readonly untilWallMs: number } {
  const caller: Caller = { grants: [], ...known, isUnsure: true };
  if (node?.status().stalenessMs !== undefined) return { caller, untilWallMs };
  // Not cached, because catching up need not change the tokens.
  return { caller: { ...caller, isNodeBehind: true }, untilWallMs: 0 };
}

/** `{"` in base64url, as a JWT's header begins. */
const jwtStart = "ey";
/** Shown in place of a token's public part. No part of a JWT is logged. */
const jwtId = "jwt";
/** How long a connection's rejected JWT is not verified again. Time alone can make it valid. */
const jwtRejectionMs = 1_000;

/** A valid JWT acts as a secret of the token that its claims name. */
function identifyByJwt(
  jwts: JwtVerifier | undefined,
  node: HoldfastNode | undefined,
  jwt: string,
): Identified & { readonly untilWallMs?: number } {
  if (jwts === undefined)
    return unauthenticated(
      "jwt-issuer",
      "This node trusts no JWT issuer. Add the issuer to security.issuers.",
    );
  const nowMs = Date.now();
  const verdict = jwts.verify(jwt, nowMs);
  if (verdict.kind === "rejected")
    return {
      ...unauthenticated(`jwt-${verdict.check}`, verdict.detail),
      untilWallMs: nowMs + jwtRejectionMs,
    };
  if (verdict.kind === "unknown-key") {
    // Clients of every release retry this code on another node. After a 401, a holder would give up.
    const detail = `This node has not found the JWT's signing key at ${verdict.issuer}. Retry; if this persists, look for issuer-failed in the node's log.`;
    return {
      problem: { code: "no-leader", detail, fields: { reason: "jwt-key" } },
      untilWallMs: nowMs + jwtRejectionMs,
    };
  }
  const { tokenName, subject, untilWallMs } = verdict;
  const workload = { subject, tokenName };
  const token = node?.staleView().state.tokens.get(tokenName);
  if (node === undefined || token === undefined)
    return unrecognized(node, { id: jwtId, workload }, untilWallMs);
  const expiresWallMs = Math.min(verdict.expiresWallMs, token.expiresWallMs ?? Infinity);
  return { caller: { ...callerWith(node, token, jwtId), workload, expiresWallMs }, untilWallMs };
}

/** Returns true if the caller may be accepted once this node has fetched its issuer's keys. */
export function isAwaitingKey(identified: Identified | undefined): boolean {
  return identified !== undefined && "problem" in identified && identified.problem.code === "no-leader";
}

function callerWith(node: HoldfastNode, token: Token, id: string): Caller {
  const { name, expiresWallMs } = token;
  const realm = realmOf(token);
  const hasSession = (): boolean => (node.staleView().state.shares.get(realm)?.sessions ?? 0) > 0;
  return { name, id, grants: grantsOf(token), realm, expiresWallMs, hasSession };
}

/**
 * Returns the request's token, undefined if there is none, or an empty string if the two headers disagree.
 */
function tokenIn(headers: Sender["headers"]): string | undefined {
  const bearer = /^Bearer +(.*)$/i.exec(headers.authorization ?? "")?.[1]?.trim();
  const own = headers["holdfast-token"]?.toString().trim();
  return bearer !== undefined && own !== undefined && bearer !== own ? "" : (own ?? bearer);
}

export function grantsOf({ grants }: Token): readonly RoleGrant[] {
  return grants.map(([names, role]) => ({ names, role: role as AccessRole }));
}

/** A token, and the time until which one of its secrets is accepted. */
interface KnownSecret {
  readonly token: Token;
  readonly untilWallMs: number;
}

/** Index of tokens by secret hash, cached per version of the token map. */
const byHash = new WeakMap<ReadonlyMap<string, Token>, ReadonlyMap<string, KnownSecret>>();

function tokenWith(node: HoldfastNode, hash: string): KnownSecret | undefined {
  const { tokens } = node.staleView().state;
  let found = byHash.get(tokens);
  if (found === undefined) {
    const known = new Map<string, KnownSecret>();
    for (const token of tokens.values()) {
      const { hash: present, oldSecret } = token;
      if (oldSecret !== undefined) known.set(oldSecret.hash, { token, untilWallMs: oldSecret.untilWallMs });
      known.set(present, { token, untilWallMs: Infinity });
    }
    found = known;
    byHash.set(tokens, found);
  }
  return found.get(hash);
}

function unauthenticated(reason: string, detail: string): { readonly problem: AccessDenial } {
  return { problem: { code: "unauthenticated", detail, fields: { reason } } };
}

export function unknownTokenOf({ workload, isNodeBehind }: Caller): AccessDenial {
  if (isNodeBehind)
    return {
      code: "no-leader",
      detail:
        "This node cannot check the access token until it has caught up. Retry, or use the admin token.",
    };
  if (workload === undefined) return unauthenticated("unknown", "The token is not recognized.").problem;
  const { tokenName } = workload;
  const detail = `The JWT is valid, but its token "${tokenName}" does not exist. An admin can create it: holdfast token set ${tokenName} ROLE:NAMES --no-secret`;
  return unauthenticated("unknown", detail).problem;
}

export const expiredToken: AccessDenial = unauthenticated(
  "expired",
  "The token has expired. It can still be used to release locks, but not to acquire new ones.",
).problem;

export function hasExpired({ expiresWallMs }: Caller): boolean {
  return expiresWallMs !== undefined && expiresWallMs <= Date.now();
}

/**
 * Returns a denial unless the caller has the role for `name`. If `name` is `*`, the caller needs the role for
 * all names. If `name` is undefined, the role for any one name suffices.
 */
export function accessDenialOf(
  caller: Caller,
  role: AccessRole,
  name: string | undefined,
): AccessDenial | undefined {
  if (hasRole(caller, role, name)) return undefined;
  const needs = name === undefined ? { role } : { role, names: name };
  const what = name === undefined ? `the ${role} role` : `the ${role} role for ${name}`;
  if (caller.name !== undefined)
    return { code: "forbidden", detail: `Token "${caller.name}" lacks ${what}.`, fields: { needs } };
  const detail = `This request requires ${what}. Send a token in the Authorization (Bearer) or Holdfast-Token header.`;
  return { code: "unauthenticated", detail, fields: { reason: "missing", needs } };
}

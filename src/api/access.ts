/**
 * Role-based permission checks. Pure. Whitespace around a name is ignored, because a name and its trimmed
 * form identify the same lock.
 */
import { trimName } from "../base/trim-name.ts";
import { guardedNameOf } from "./names.ts";

/** Each role includes the permissions of the roles before it. `none` allows only health checks. */
export const rankedRoles = ["none", "monitor", "read", "acquire", "operate", "admin"] as const;

/**
 * `backup` grants the `monitor` role plus permission to take backups. Only `admin` also has that permission.
 */
export const roles = [...rankedRoles, "backup"] as const;

export type AccessRole = (typeof roles)[number];

/** Returns true if the role passed as `has` includes the permissions of the role passed as `needed`. */
export function isAllowed(has: AccessRole, needed: AccessRole): boolean {
  if (needed === "backup") return has === "backup" || has === "admin";
  return rankedRoles.indexOf(has === "backup" ? "monitor" : has) >= rankedRoles.indexOf(needed);
}

/**
 * A role on a set of locks and semaphores. `names` is `*` for all names, a prefix such as `billing/`, or a
 * single name.
 */
export interface RoleGrant {
  readonly role: AccessRole;
  readonly names: string;
}

export const allNames = "*";

/** Name of the initial admin token, which `holdfast cert` creates. */
export const firstToken = "admin";

/** The sender of a request, as authenticated by its token. */
export interface Caller {
  readonly grants: readonly RoleGrant[];
  /** Token name. Undefined for an anonymous caller. */
  readonly name?: string;
  /** Public part of the token, safe to log. */
  readonly id?: string;
  /**
   * Namespace that isolates this token's sessions from those of other tokens. Undefined for the initial admin
   * token and for anonymous callers, which share one namespace.
   */
  readonly realm?: string;
  /** Token expiry time. After expiry, the caller may still release what it holds. */
  readonly expiresWallMs?: number | undefined;
  /** Set if the caller sent a valid JWT: its subject, and the name of its token, which may not exist. */
  readonly workload?: { readonly subject: string; readonly tokenName: string };
  /** Returns true if the caller's token has a live session. */
  readonly hasSession?: () => boolean;
  /** Set if this node does not recognize the token, which may have just been created. */
  readonly isUnsure?: true;
  /** Set if this node does not recognize the token, but has not caught up since it started. */
  readonly isNodeBehind?: true;
}

/**
 * Returns true if the caller has the role on `name`, or on all names if `name` is `*`. If `name` is omitted,
 * it is enough to have the role on at least one name.
 */
export function hasRole({ grants }: Caller, needed: AccessRole, name?: string): boolean {
  const trimmed = name === undefined ? undefined : trimName(name);
  return grants.some(
    ({ role, names }) =>
      isAllowed(role, needed) && (trimmed === undefined || covers(trimPattern(names), trimmed)),
  );
}

/**
 * Returns a predicate that tests whether the caller has the role on a name. The cost of each test is
 * independent of the number of grants.
 */
export function createRoleFilter({ grants }: Caller, needed: AccessRole): (name: string) => boolean {
  const granted = grants.filter(({ role }) => isAllowed(role, needed));
  const names = new Set(granted.map((grant) => trimPattern(grant.names)));
  if (names.has(allNames)) return () => true;
  const prefixes = [...names].filter((pattern) => pattern.endsWith("/"));
  const lengths = [...new Set(prefixes.map(({ length }) => length))];
  return (given) => {
    const name = trimName(given);
    return (
      names.has(name) ||
      names.has(guardedNameOf(name)) ||
      lengths.some((length) => name[length - 1] === "/" && names.has(name.slice(0, length)))
    );
  };
}

/** Trims the name or prefix of a grant. */
function trimPattern(names: string): string {
  return names.endsWith("/") ? `${trimName(names.slice(0, -1))}/` : trimName(names);
}

function covers(names: string, name: string): boolean {
  if (names === allNames || names === name) return true;
  // A grant on a single lock also covers its guard locks (`NAME#once`), because a `--once` job needs one to
  // exclude other jobs of the same named holder.
  return names.endsWith("/") ? name.startsWith(names) : names === guardedNameOf(name);
}

/**
 * Returns the distinct names on which the caller has the role. Returns undefined if a grant covers a prefix
 * or all names.
 */
export function singleNames({ grants }: Caller, needed: AccessRole): readonly string[] | undefined {
  const names = grants.filter(({ role }) => isAllowed(role, needed)).map((grant) => trimPattern(grant.names));
  return names.some((pattern) => pattern === allNames || pattern.endsWith("/"))
    ? undefined
    : [...new Set(names)];
}

/** Fits the longest Kubernetes namespace and service account, with a prefix. */
export const tokenNameLengthMax = 384;

/**
 * ZooKeeper paths, and their reversible mapping to Redis keys: `/jobs/a` is the key `zk/jobs/a`, and the root
 * is `zk`. The cluster percent-encodes a key to get its lock name, so decoding the name restores the path.
 * The bridge's own records have paths below `/.`, which ZooKeeper does not allow for a node.
 */
import { Rejection } from "./protocol.ts";

export const keyPrefix = "zk";
/** Leaves room for the prefix within the 512 bytes of a lock name. */
const pathBytesMax = 500;

/** Identifies the latest commit. Every commit compares and replaces it. */
export const headPath = "/./head";
/** While this key exists, only the bridge that it names may commit. */
export const turnPath = "/./turn";
/** The turn of a bridge that has waited long. It overrides an ordinary turn. */
export const urgentTurnPath = "/./urgent-turn";
export const headLock = `${keyPrefix}/%2E/head`;
const sessionsPath = "/./sessions/";
const leasesLock = `${keyPrefix}/%2E/leases/`;

/** Returns the path of the record that holds the number of a session's current connection. */
export function sessionPathOf(sessionId: number): string {
  return sessionsPath + sessionId.toString(16);
}

export function sessionOfPath(path: string): number | undefined {
  return idAfter(sessionsPath, path);
}

/** Returns the name of the lock that a session holds for as long as it lives. */
export function leaseLockOf(sessionId: number): string {
  return leasesLock + sessionId.toString(16);
}

export function sessionOfLock(lock: string): number | undefined {
  return idAfter(leasesLock, lock);
}

function idAfter(prefix: string, name: string): number | undefined {
  return name.startsWith(prefix) ? Number.parseInt(name.slice(prefix.length), 16) : undefined;
}

/** Returns the key with one character per byte, as the Redis protocol needs it. */
export function keyOf(path: string): string {
  return Buffer.from(keyPrefix + (path === "/" ? "" : path)).toString("latin1");
}

/** Returns undefined for a lock that is not the key of any path. */
export function pathOfLock(lock: string): string | undefined {
  if (lock === keyPrefix) return "/";
  if (!lock.startsWith(`${keyPrefix}/`)) return undefined;
  try {
    return decodeURIComponent(lock.slice(keyPrefix.length));
  } catch {
    return undefined;
  }
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/")) || "/";
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Applies ZooKeeper's rules. They are stated in UTF-16, so they also exclude all characters above U+FFFF. */
export function isValidPath(path: string): boolean {
  if (path === "/") return true;
  if (!path.startsWith("/") || /[\p{Cc}\ud800-\uf8ff\ufff0-\u{10ffff}]/u.test(path)) return false;
  return !/\/\.{0,2}(\/|$)/.test(path);
}

export function checkPathLength(path: string): void {
  if (Buffer.byteLength(path) > pathBytesMax)
    throw new Rejection("badArguments", `a path exceeds ${pathBytesMax} bytes`);
}

/**
 * Handles a directory that was initialized to bootstrap a cluster that already exists. A container creates
 * such a directory when its volume is lost or new, because it cannot distinguish that case from the cluster's
 * first startup. The node has acknowledged nothing, so it can safely join the cluster instead.
 *
 * The directory is converted only after peers have rejected it twice, at least 20 seconds apart. One
 * rejection does not prove that a cluster exists: while a cluster is being recreated, a new node may reach an
 * old node that is still shutting down, which takes up to 10 seconds. The containers' `supervise.sh` makes
 * those attempts, and depends on the file name and the interval below.
 */
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readIdentity, writeIdentity } from "./identity.ts";

/** The file that holds the times of the first and the latest rejection, in Unix milliseconds. */
const lateFileName = "CLUSTER-EXISTS";
const lateAfterMs = 20_000;

/** Records that a member of an existing cluster rejected this directory because it is new. */
export function recordLate(path: string, nowMs: number): void {
  const { first = nowMs } = readRejectionTimes(path);
  try {
    writeFileSync(join(path, lateFileName), `${first} ${nowMs}\n`);
  } catch {
    // Ignore the error: the process exits because of the rejection anyway, and will be rejected again at the
    // next startup.
  }
}

/**
 * If the directory was initialized too late to bootstrap, converts it into a joining directory with a new
 * incarnation and returns true. Never converts a directory that was seeded from a backup, because an operator
 * created it deliberately. Throws DamageError, NewerFormatError or an I/O error.
 */
export function joinIfLate(path: string): boolean {
  const { first, last } = readRejectionTimes(path);
  if (first === undefined || last === undefined || last - first < lateAfterMs) return false;
  const before = readIdentity(path);
  if (before?.state !== "new" || before.seed !== undefined) return false;
  writeIdentity(path, {
    ...before,
    format: 2,
    state: "joining",
    incarnation: randomBytes(16).toString("hex"),
  });
  rmSync(join(path, lateFileName), { force: true });
  return true;
}

function readRejectionTimes(path: string): { readonly first?: number; readonly last?: number } {
  try {
    const [, first, last] = /^(\d+) (\d+)$/m.exec(readFileSync(join(path, lateFileName), "utf8")) ?? [];
    return first === undefined ? {} : { first: Number(first), last: Number(last) };
  } catch {
    return {};
  }
}

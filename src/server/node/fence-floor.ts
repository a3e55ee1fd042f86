/**
 * Ties the fencing token counter to the wall clock, so that tokens keep increasing even if every disk is rolled back
 * (Guarantees §6). The counter never falls, so one wrong clock must not be able to raise it.
 */
import { isQuorum, quorumReached } from "../../core/raft/configuration.ts";
import type { Configuration, MemberId } from "../../core/raft/types.ts";

/** Two wall clocks agree if they differ by at most this much. */
export const clockOffsetMsMax = 5_000;

/** The clock outruns the counter as long as a cluster grants fewer claims than this per second. */
const fencesPerSecond = 2 ** 20;

export function fenceFloorAt(wallMs: number): number {
  return Math.floor((wallMs / 1000) * fencesPerSecond);
}

/** Returns the time at which the floor reaches this fencing token. */
export function wallMsAtFloor(fence: number): number {
  return Math.floor((fence / fencesPerSecond) * 1000);
}

/** Returns a time that a quorum's clocks have reached and on which a quorum agrees, or undefined if there is none. */
export function agreedWallMs(
  configuration: Configuration,
  wallMsOf: (voter: MemberId) => number | undefined,
): number | undefined {
  const reachedMs = quorumReached(configuration, (voter) => wallMsOf(voter) ?? -Infinity);
  const agrees = (voter: MemberId): boolean =>
    Math.abs((wallMsOf(voter) ?? Infinity) - reachedMs) <= clockOffsetMsMax;
  return isQuorum(configuration, agrees) ? reachedMs : undefined;
}

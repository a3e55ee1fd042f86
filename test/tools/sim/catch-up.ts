/** The one allowance that the liveness checks make for a member that lags. */
import type { SimMember } from "./member.ts";

/**
 * The time limit for a member to catch up, however steadily it progresses. That takes seconds with 100-byte
 * snapshot parts, or with one entry per read from the leader's disk.
 */
export const catchUpMsMax = 30_000;

/** Returns a value that changes whenever the member receives entries or a part of a snapshot. */
export function progressOf({ driver }: SimMember): string {
  const status = driver?.status();
  return `${status?.lastIndex} ${status?.fetching?.index} ${status?.fetching?.bytes}`;
}

/** The rule by which nodes and clients decide that a follower has gone silent. */

/** Must exceed the two seconds between the pings that followers exchange. */
const silentAfterMs = 2_500;

export interface MemberContact {
  readonly role: string;
  readonly state: string;
  readonly lastContactMs?: number | undefined;
}

/** The leader never counts as silent, because only an election can replace it. */
export function isSilentFollower({ role, state, lastContactMs = 0 }: MemberContact): boolean {
  return role !== "leader" && (state === "down" || lastContactMs >= silentAfterMs);
}

/** The failure detection rule that nodes and clients use to decide that a follower is unresponsive. */

/** Must exceed the 2 s interval at which followers ping each other. */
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

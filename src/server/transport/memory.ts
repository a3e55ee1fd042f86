/**
 * Remembers the boot IDs and steps of all members that this node has seen since startup. The history reveals
 * when a member has lost announced steps, or when its process has been replaced. The history is kept only in
 * memory. An outdated copy of a directory therefore goes undetected once every node that saw the higher step
 * has restarted (docs/operations/troubleshooting.md).
 */

interface BootHistory {
  /** Maps each boot ID to its highest step, oldest boot first. */
  readonly boots: Map<string, number>;
  /** The highest step among the boots that were evicted from `boots`. */
  forgottenStep: number;
}

const membersMax = 256;
const bootsMax = 16;

export class MemberMemory {
  readonly #members = new Map<string, BootHistory>();

  /** Returns the highest step that `member` announced with other boot IDs, or 0 if there is none. */
  stepFloor(member: string, bootId: string): number {
    const history = this.#members.get(member);
    let floor = history?.forgottenStep ?? 0;
    for (const [boot, step] of history?.boots ?? []) if (boot !== bootId) floor = Math.max(floor, step);
    return floor;
  }

  /**
   * Records an accepted HELLO. Returns true if the member is known but this boot ID is new. In that case, the
   * member's previous process has exited. Steps with the same boot ID are never checked against each other,
   * because HELLOs from one process may arrive in any order.
   */
  record(member: string, bootId: string, step: number): boolean {
    const history = this.#members.get(member) ?? { boots: new Map(), forgottenStep: 0 };
    this.#members.set(member, history);
    dropOldest(this.#members, membersMax);
    const isRestarted = history.boots.size > 0 && !history.boots.has(bootId);
    history.boots.set(bootId, Math.max(step, history.boots.get(bootId) ?? 0));
    const dropped = dropOldest(history.boots, bootsMax);
    if (dropped !== undefined) history.forgottenStep = Math.max(history.forgottenStep, dropped);
    return isRestarted;
  }
}

/** Removes and returns the oldest value if the map has more than `max` entries. */
function dropOldest<T>(map: Map<string, T>, max: number): T | undefined {
  if (map.size <= max) return undefined;
  for (const [key, value] of map) {
    map.delete(key);
    return value;
  }
  return undefined;
}

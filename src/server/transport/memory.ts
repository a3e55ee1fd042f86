/**
 * Remembers the boot IDs and steps (durable write counts) that each member has reported since this node
 * started, in order to detect a member that has restarted or lost data. The history is kept only in memory,
 * so a rolled-back data directory goes undetected once every node that saw the higher step has restarted
 * (docs/operations/troubleshooting.md).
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
   * Records an accepted HELLO. Returns true if a known member has a new boot ID, which means that its
   * previous process has exited. A lower step with the same boot ID is not treated as data loss, because
   * HELLOs from one process may arrive out of order.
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

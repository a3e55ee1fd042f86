/**
 * Decides which processes belong to a run. Pure. A process belongs only by evidence:
 * - It is the command, or a child of a member.
 * - It is in a session that the command or another running member created.
 * - It carries the run's marker in its environment, or was a member earlier, and has not left for a new session.
 *
 * Process groups are no evidence. Starting a session and leaving the parent (`setsid -f`) detaches a process.
 */
import type { ProcessRow } from "./process-row.ts";

export type ProcessId = Pick<ProcessRow, "pid" | "startedAt">;

export interface Evidence {
  /** A random string in the command's environment. */
  readonly marker: string;
  /** The session of `holdfast run` itself, which also has unrelated processes. */
  readonly outerSession: number | undefined;
  /** Undefined while the command is being started. */
  readonly command: ProcessId | undefined;
  /** True if the command was started in a new session. */
  readonly hasOwnSession: boolean;
  /** Earlier members. One that has since lost its parent may have no other evidence. */
  readonly known: readonly ProcessId[];
  /** The sessions of signaled members. Nothing in them is detached by the death of a parent. */
  readonly signaledSessions: readonly number[];
}

/** Returns the running members among `rows`, oldest first. */
export function membersOf(
  rows: readonly ProcessRow[],
  evidence: Evidence,
  environmentOf: (pid: number) => string,
): readonly ProcessRow[] {
  const { marker, outerSession, command } = evidence;
  const members = new Set<ProcessRow>();
  const children = groupBy(rows, ({ ppid }) => ppid);
  const sessions = groupBy(rows, ({ session }) => session);
  if (outerSession !== undefined) sessions.delete(outerSession);
  const include = (first: ProcessRow): void => {
    const added = new Set([first]);
    for (const row of added) {
      if (members.has(row)) continue;
      members.add(row);
      // A zombie still links its children to the run. Its session may be that of a daemon that has detached.
      for (const child of children.get(row.pid) ?? []) added.add(child);
      if (row.isZombie) continue;
      for (const other of sessions.get(row.session) ?? []) added.add(other);
      sessions.delete(row.session);
    }
  };
  const ownSession = ownSessionIn(rows, evidence);
  const known = new Map(evidence.known.map(({ pid, startedAt }) => [pid, startedAt]));
  const attached = new Set([outerSession, ...evidence.signaledSessions]);
  for (const row of rows) {
    const isKnown = attached.has(row.session) && known.get(row.pid) === row.startedAt;
    if (isKnown || row.session === ownSession || isSameProcess(row, command)) include(row);
  }
  // Last, because reading an environment is the most expensive check.
  for (const row of rows) {
    if (members.has(row) || row.isZombie || !(command === undefined || attached.has(row.session))) continue;
    if (environmentOf(row.pid).includes(marker)) include(row);
  }
  return [...members]
    .filter(({ isZombie }) => !isZombie)
    .sort((a, b) => a.startedAt - b.startedAt || a.pid - b.pid);
}

export function isSameProcess(row: ProcessId, other: ProcessId | undefined): boolean {
  return row.pid === other?.pid && row.startedAt === other.startedAt;
}

/** A session's ID is its leader's PID, which the kernel may reuse once the session is empty. */
function ownSessionIn(rows: readonly ProcessRow[], { command, hasOwnSession }: Evidence): number | undefined {
  const isReused = rows.some((row) => row.pid === command?.pid && !isSameProcess(row, command));
  return hasOwnSession && !isReused ? command?.pid : undefined;
}

function groupBy(rows: readonly ProcessRow[], keyOf: (row: ProcessRow) => number): Map<number, ProcessRow[]> {
  const groups = new Map<number, ProcessRow[]>();
  for (const row of rows) {
    const group = groups.get(keyOf(row));
    if (group === undefined) groups.set(keyOf(row), [row]);
    else group.push(row);
  }
  return groups;
}

/**
 * Returns true if an existing process group has only zombies, which many containers never reap. If no member
 * is visible, or a zombie's parent is not, the group counts as running: /proc may be hiding it (`hidepid`).
 */
export function hasOnlyZombies(group: readonly ProcessRow[], isVisible: (pid: number) => boolean): boolean {
  return group.length > 0 && group.every(({ isZombie, ppid }) => isZombie && (ppid <= 1 || isVisible(ppid)));
}

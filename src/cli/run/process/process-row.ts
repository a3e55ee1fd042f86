/** What `holdfast run` needs to know about the host's processes. `proc-fs.ts` and `ps.ts` provide it. */

export interface ProcessRow {
  readonly pid: number;
  readonly ppid: number;
  readonly pgid: number;
  /** The ID of the process's session in the sense of setsid(2), not of a Holdfast session. */
  readonly session: number;
  /** In the table's own unit. Distinguishes the process from a later one with the same PID. */
  readonly startedAt: number;
  /** All threads have exited, but the parent has not reaped the process yet. */
  readonly isZombie: boolean;
}

/** A moment in the allocation of PIDs. */
export interface PidMark {
  readonly lastPid: number;
  /** The number of processes and threads created since boot. */
  readonly forks: number;
}

export interface ProcessTable {
  /** Returns undefined if the process does not exist or is hidden. */
  read(pid: number): ProcessRow | undefined;
  /** Returns the current moment, or undefined if the system does not expose it. */
  mark(): PidMark | undefined;
  /** Returns at least the visible processes that started between the marks. Without marks, returns all. */
  list(from?: PidMark, to?: PidMark): readonly ProcessRow[];
  /** Returns text that contains the environment with which the process started, or "" if that is unreadable. */
  environmentOf(pid: number): string;
  /** Returns the program's name without its arguments, which may contain secrets. */
  programOf(pid: number): string | undefined;
}

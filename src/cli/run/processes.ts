/**
 * Finds the processes of a command that has no process group of its own, and detects zombies in a group.
 * Works solely from the process table, read from /proc or ps. Never sends signals.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

export interface ProcessRow {
  readonly pid: number;
  readonly ppid: number;
  readonly pgid: number;
  /** All threads have exited, but the parent has not reaped the process yet. */
  readonly isZombie: boolean;
}

/**
 * The result of sending a signal: `sent`, `refused` (another user's process), or `no-process`.
 */
export type SignalDelivery = "sent" | "refused" | "no-process";

/** Returns all visible processes, or undefined if neither /proc nor ps is available. */
export function readProcesses(): readonly ProcessRow[] | undefined {
  return process.platform === "linux" ? (fromProc() ?? fromPs()) : fromPs();
}

function fromProc(): readonly ProcessRow[] | undefined {
  try {
    const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    return pids.flatMap((pid) => {
      try {
        return parseStat(readFileSync(`/proc/${pid}/stat`, "latin1")) ?? [];
      } catch {
        // The process exited after the directory was read.
        return [];
      }
    });
  } catch {
    return undefined;
  }
}

/**
 * The index of `num_threads` (field 20 of proc_pid_stat(5)) among the fields that follow the name (field 2).
 */
const threadsIndex = 17;

/**
 * Parses `pid (name) state ppid pgrp …`. The name may contain any character, including parentheses. The state
 * field describes only the main thread. The state is Z once that thread exits, even if other threads are
 * still running.
 */
export function parseStat(text: string): ProcessRow | undefined {
  const pid = Number.parseInt(text, 10);
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const [state, ppid, pgid] = fields;
  if (state === undefined || Number.isNaN(pid)) return undefined;
  const isZombie = (state === "Z" || state === "X") && !(Number(fields[threadsIndex]) > 1);
  return { pid, ppid: Number(ppid), pgid: Number(pgid), isZombie };
}

function fromPs(): readonly ProcessRow[] | undefined {
  const { status, stdout } = spawnSync("ps", ["-A", "-o", "pid=,ppid=,pgid=,stat="], { encoding: "utf8" });
  return status === 0 ? parsePs(stdout) : undefined;
}

/** Parses the output of ps. An `l` in the state marks a multithreaded process. */
export function parsePs(text: string): readonly ProcessRow[] {
  return text.split("\n").flatMap((line) => {
    const [pid, ppid, pgid, state] = line.trim().split(/\s+/);
    if (state === undefined) return [];
    const isZombie = state.startsWith("Z") && !state.includes("l");
    return [{ pid: Number(pid), ppid: Number(ppid), pgid: Number(pgid), isZombie }];
  });
}

/**
 * Returns the live processes of a command that shares its process group with other processes. The result
 * contains the command's descendants in any group, plus orphans that joined the group after the command
 * started. It excludes the processes in `before`, which were already in the group, such as other commands in
 * the same shell pipeline.
 */
export function membersOf(
  rows: readonly ProcessRow[],
  of: {
    readonly child: number;
    readonly pgid: number;
    readonly self: number;
    readonly before: ReadonlySet<number>;
  },
): readonly number[] {
  const { child, pgid, self, before } = of;
  const alive = rows.filter(({ isZombie }) => !isZombie);
  const group = new Set(alive.filter((row) => row.pgid === pgid).map(({ pid }) => pid));
  const isOrphan = (row: ProcessRow): boolean =>
    row.pgid === pgid && row.pid !== self && !before.has(row.pid) && !group.has(row.ppid);
  const found = new Set(alive.filter((row) => row.pid === child || isOrphan(row)).map(({ pid }) => pid));
  // A zombie parent still links its children to the command until they are reparented.
  const parents = new Set([child, ...found]);
  for (let size = -1; size !== parents.size; ) {
    size = parents.size;
    for (const { pid, ppid } of rows) if (parents.has(ppid) && pid !== self) parents.add(pid);
  }
  return alive.map(({ pid }) => pid).filter((pid) => parents.has(pid));
}

/**
 * Returns true if no process in the group is alive. `delivery` is the result of sending signal 0. That alone
 * is not enough, because it also succeeds for zombies, and many containers never reap them. If the group
 * exists but the process table lists no members, it counts as alive, because `/proc` may be hiding them
 * (`hidepid`).
 */
export function isGroupGone(
  delivery: SignalDelivery,
  rows: readonly ProcessRow[] | undefined,
  pgid: number,
): boolean {
  if (delivery === "no-process") return true;
  const members = rows?.filter((row) => row.pgid === pgid) ?? [];
  return members.length > 0 && members.every((row) => row.isZombie && !hasHiddenParent(row, rows ?? []));
}

/**
 * Returns true if a zombie's parent is missing from the process table. Such a parent is alive but hidden, and
 * may belong to the same group. PID 1 is excluded, because it adopts all orphans.
 */
function hasHiddenParent({ ppid }: ProcessRow, rows: readonly ProcessRow[]): boolean {
  return ppid > 1 && !rows.some(({ pid }) => pid === ppid);
}

/** Returns the program's name without its arguments, which may contain secrets. */
export function programOf(pid: number): string | undefined {
  try {
    if (process.platform === "linux") return readFileSync(`/proc/${pid}/comm`, "utf8").trim();
  } catch {
    return undefined;
  }
  const { stdout } = spawnSync("ps", ["-o", "comm=", "-p", String(pid)], { encoding: "utf8" });
  return stdout?.trim() || undefined;
}

export function livingIn(rows: readonly ProcessRow[], pgid: number): readonly number[] {
  return rows.filter((row) => row.pgid === pgid && !row.isZombie).map(({ pid }) => pid);
}

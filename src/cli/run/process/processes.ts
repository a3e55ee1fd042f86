/** The host's process table, and signals to single processes and groups. */
import { procFs } from "./proc-fs.ts";
import type { ProcessTable } from "./process-row.ts";
import { psTable } from "./ps.ts";

export const processTable: ProcessTable =
  process.platform === "linux" && procFs.read(process.pid) !== undefined ? procFs : psTable;

/**
 * Signals one process, or a group if `pid` is negative. Signal 0 only checks for existence. Returns false if
 * there is no such process. Another user's process exists, but is not signaled.
 */
export function kill(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(pid, signal);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/** Returns true if the process exists, but belongs to a user whose processes this one may not signal. */
export function isUnsignalable(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

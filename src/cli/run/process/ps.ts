/**
 * The process table of a system without /proc, such as macOS. There, ps does not report session IDs, so each
 * process group stands in for a session. Without ps, the table is empty.
 */
import { spawnSync } from "node:child_process";
import type { ProcessRow, ProcessTable } from "./process-row.ts";

const columns = ["pid", "ppid", "pgid", "stat", "lstart"].flatMap((name) => ["-o", `${name}=`]);

export const psTable: ProcessTable = {
  read: (pid) => parsePs(ps(...columns, "-p", String(pid)))[0],
  mark: () => undefined,
  list: () => parsePs(ps(...columns, "-A")),
  environmentOf: (pid) => ps("eww", String(pid)),
  programOf: (pid) => ps("-o", "comm=", "-p", String(pid)).trim() || undefined,
};

function ps(...args: readonly string[]): string {
  const env = { PATH: process.env["PATH"], LC_ALL: "C", TZ: "UTC" };
  return spawnSync("ps", args, { encoding: "utf8", env, maxBuffer: Infinity }).stdout ?? "";
}

/** An `l` in the state marks a multithreaded process. */
export function parsePs(text: string): readonly ProcessRow[] {
  return text.split("\n").flatMap((line) => {
    const [pid, ppid, pgid, state, ...start] = line.trim().split(/\s+/);
    if (state === undefined) return [];
    const isZombie = state.startsWith("Z") && !state.includes("l");
    const startedAt = Date.parse(`${start.join(" ")} UTC`) || 0;
    return [
      {
        pid: Number(pid),
        ppid: Number(ppid),
        pgid: Number(pgid),
        session: Number(pgid),
        startedAt,
        isZombie,
      },
    ];
  });
}

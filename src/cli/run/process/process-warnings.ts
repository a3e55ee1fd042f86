/**
 * Warns about processes that a run cannot control: those of another user, orphans of a run that is PID 1, and a
 * command without a watchdog.
 */
import { printable } from "../../../base/printable.ts";
import type { RunReport } from "../report.ts";
import type { RunningCommand } from "./child.ts";
import { processTable } from "./processes.ts";

export interface NamedProcess {
  readonly pid: number;
  readonly program: string | undefined;
}

export function namedProcesses(pids: readonly number[]): readonly NamedProcess[] {
  return pids.map((pid) => ({ pid, program: processTable.programOf(pid) }));
}

/** Formats `process 12 (sh), 13 (sleep)`, with at most three. */
export function formatProcesses(processes: readonly NamedProcess[]): string {
  const named = processes.slice(0, 3).map(({ pid, program = "unknown" }) => `${pid} (${printable(program)})`);
  const rest = processes.length > 3 ? ` and ${processes.length - 3} more` : "";
  return named.length === 0 ? "a hidden process" : `process ${named.join(", ")}${rest}`;
}

const remedy = "Change the user outside the run: sudo holdfast run NAME -- COMMAND";

/** Scans become rarer, because they read all of /proc on a busy host. */
const scanEveryMsMin = 200;
const scanEveryMsMax = 30_000;

export class ProcessWarnings {
  readonly #group: RunningCommand;
  readonly #report: RunReport;
  /** Each is true until its warning has been printed. */
  #watchesUsers: boolean;
  #watchesOrphans = process.pid === 1;
  #watchesSurvivors = true;
  #watchesWatchdog = true;
  #scanEveryMs = scanEveryMsMin;
  #scanAtMs: number | undefined;

  /** Without `warnsEarly`, another user's process is reported only when a signal fails, so that cron stays quiet. */
  constructor(group: RunningCommand, report: RunReport, warnsEarly: boolean) {
    this.#group = group;
    this.#report = report;
    this.#watchesUsers = warnsEarly;
  }

  maybeScan(nowMs: number): void {
    this.#scanAtMs ??= nowMs + scanEveryMsMin;
    if (nowMs < this.#scanAtMs) return;
    this.#scanEveryMs = Math.min(scanEveryMsMax, 2 * this.#scanEveryMs);
    this.#scanAtMs = nowMs + this.#scanEveryMs;
    if (this.#watchesUsers) this.#checkUsers();
    if (this.#watchesOrphans) this.#checkOrphans();
  }

  /** Call this after a signal that should end the command. Returns true if only unsignalable processes are left. */
  checkSurvivors(): boolean {
    const members = this.#group.members();
    const processes = namedProcesses(this.#group.unsignalable(members));
    if (processes.length > 0 && this.#watchesSurvivors) {
      this.#watchesSurvivors = false;
      this.#watchesUsers = false;
      const text = `cannot signal ${formatProcesses(processes)}: it belongs to another user. The lock stays unavailable until that process exits, unless the lease runs out or an operator revokes it. ${remedy}`;
      this.#report.warn("survivors", text, { processes });
    }
    return processes.length > 0 && processes.length === members.length;
  }

  warnUnwatched(): void {
    if (!this.#watchesWatchdog) return;
    this.#watchesWatchdog = false;
    const text =
      "warning: cannot start the watchdog or its timer; retrying. Until then, the command may keep running if this process is killed or frozen. Check the limits on processes and memory, and that /bin/sh works";
    this.#report.warn("unwatched", text);
  }

  #checkUsers(): void {
    const processes = namedProcesses(this.#group.unsignalable(this.#group.members()));
    if (processes.length === 0) return;
    this.#watchesUsers = false;
    const text = `warning: ${formatProcesses(processes)} belongs to another user, so it cannot be stopped if the lock is lost. ${remedy}`;
    this.#report.warn("unsignalable", text, { processes });
  }

  /** Node.js reaps only the children that it has started. */
  #checkOrphans(): void {
    const isOrphan = ({ pid, ppid, isZombie }: ReturnType<typeof processTable.list>[number]): boolean =>
      isZombie && ppid === 1 && pid !== this.#group.pid;
    if (!processTable.list().some(isOrphan)) return;
    this.#watchesOrphans = false;
    const text =
      "warning: holdfast runs as PID 1 and cannot reap the command's orphans, which stay zombies. Start the container with --init, or set shareProcessNamespace in the pod";
    this.#report.warn("zombies", text);
  }
}

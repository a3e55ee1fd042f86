/**
 * Pauses the snapshot process while its node needs the CPU quota that they share. A low priority does not help there:
 * the two run on different cores until the quota is used up, and the kernel then throttles both.
 */
import { readFileSync } from "node:fs";
import { cgroupQuotaMillicores } from "../cgroup-limit.ts";

/** Tests supply their own implementation. CPU times are totals over all threads. */
export interface PacerHost {
  /** Monotonic time. */
  nowMs(): number;
  ownCpuMs(): number;
  /** Undefined if the node has exited, or the system does not report it. */
  nodeCpuMs(): number | undefined;
  /** Infinity without a quota. */
  quotaMillicores(): number;
  /** Blocks the event loop. */
  sleep(ms: number): void;
  /** Called throughout a pause, in which the node may grow and no timer runs. */
  checkMemory(): void;
}

const intervalMs = 25;
/** How often the node's use and the quota are read. */
const windowMs = 250;
/**
 * A snapshot gets `shareMin` of the quota even from a saturated node. The limit on its pauses bounds the additional
 * growth of the log, and the additional wait for a backup.
 */
const limits = {
  background: { shareMin: 0.1, pausedMsMax: 60_000 },
  late: { shareMin: 0.25, pausedMsMax: 30_000 },
};
/** A throttled node wants more than it uses, so it is left room to grow. */
const headroom = { share: 0.5, millicoresMax: 200 };
/** After one long step, a longer pause would no longer help the requests that it has delayed. */
const excessMsMax = 500;

export class QuotaPacer {
  readonly #host: PacerHost;
  readonly #limits: typeof limits.late;
  #window: { readonly sinceMs: number; readonly nodeCpuMs: number | undefined };
  #allowedMillicores = Infinity;
  #last: { readonly atMs: number; readonly ownCpuMs: number };
  /** The CPU time that this process has used beyond its allowance. */
  #excessMs = 0;
  #pausedMs = 0;

  constructor(host: PacerHost, isLate: boolean) {
    this.#host = host;
    this.#limits = isLate ? limits.late : limits.background;
    this.#window = { sinceMs: host.nowMs(), nodeCpuMs: host.nodeCpuMs() };
    this.#last = { atMs: host.nowMs(), ownCpuMs: host.ownCpuMs() };
  }

  /** Sleeps until this process is within its allowance. */
  pace(): void {
    for (this.#sample(); this.#excessMs > 0 && this.#pausedMs < this.#limits.pausedMsMax; this.#sample()) {
      const ms = Math.min(intervalMs, Math.ceil((1_000 * this.#excessMs) / this.#allowedMillicores));
      this.#host.sleep(ms);
      this.#host.checkMemory();
      this.#pausedMs += ms;
    }
  }

  #sample(): void {
    const now = { atMs: this.#host.nowMs(), ownCpuMs: this.#host.ownCpuMs() };
    if (now.atMs - this.#window.sinceMs >= windowMs) this.#endWindow(now.atMs);
    const usedMs = now.ownCpuMs - this.#last.ownCpuMs;
    const allowedMs = (this.#allowedMillicores * (now.atMs - this.#last.atMs)) / 1_000;
    const excessMs = this.#allowedMillicores === Infinity ? 0 : this.#excessMs + usedMs - allowedMs;
    this.#excessMs = Math.min(excessMsMax, Math.max(0, excessMs));
    this.#last = now;
  }

  #endWindow(nowMs: number): void {
    const before = this.#window;
    const nodeCpuMs = this.#host.nodeCpuMs();
    this.#window = { sinceMs: nowMs, nodeCpuMs };
    this.#allowedMillicores = Infinity;
    if (nodeCpuMs === undefined || before.nodeCpuMs === undefined) return;
    const used = (1_000 * (nodeCpuMs - before.nodeCpuMs)) / (nowMs - before.sinceMs);
    const reserved = used + Math.min(headroom.share * used, headroom.millicoresMax);
    const quota = this.#host.quotaMillicores();
    this.#allowedMillicores = Math.max(this.#limits.shareMin * quota, quota - reserved);
  }
}

export function paceUnderQuota(nodePid: number, isLate: boolean, checkMemory: () => void): void {
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  const pacer = new QuotaPacer(
    {
      nowMs: () => performance.now(),
      ownCpuMs() {
        const { user, system } = process.cpuUsage();
        return (user + system) / 1_000;
      },
      nodeCpuMs: () => cpuMsOf(nodePid),
      quotaMillicores: () => cgroupQuotaMillicores(),
      sleep: (ms) => void Atomics.wait(neverNotified, 0, 0, ms),
      checkMemory,
    },
    isLate,
  );
  setInterval(() => pacer.pace(), intervalMs).unref();
}

/** Returns undefined for a process that has exited, and on systems without /proc. */
export function cpuMsOf(pid: number): number | undefined {
  try {
    // The fields follow the command's name, which may contain anything. Times are in hundredths of a second.
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const ms = 10 * (Number(fields[11]) + Number(fields[12]));
    return fields[0] === "Z" || Number.isNaN(ms) ? undefined : ms;
  } catch {
    return undefined;
  }
}

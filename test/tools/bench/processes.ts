/** Reads the CPU time and memory of processes from Linux's /proc. Every figure includes the child processes. */
import { readFileSync } from "node:fs";
import { sum } from "./stats.ts";

/** /proc uses 100 clock ticks per second on every Linux system that Node.js supports. */
const msPerTick = 10;

export interface ProcessUsage {
  readonly elapsedMs: number;
  /** User and system time of each process. */
  readonly cpuMs: readonly number[];
  /** The peak of the total resident memory, sampled four times per second. */
  readonly peakMiB: number;
}

/** Returns the function that ends the measurement. */
export function startMeter(pids: readonly number[]): () => ProcessUsage {
  const [begunMs, before] = [performance.now(), pids.map(cpuMsOf)];
  const samples = [residentMiBOf(pids)];
  const timer = setInterval(() => samples.push(residentMiBOf(pids)), 250);
  return () => {
    clearInterval(timer);
    return {
      elapsedMs: performance.now() - begunMs,
      cpuMs: pids.map((pid, i) => cpuMsOf(pid) - Number(before[i])),
      peakMiB: Math.max(...samples),
    };
  };
}

function cpuMsOf(pid: number): number {
  // The name in parentheses may contain any character. Fields 14 to 17 are the process's and its exited children's.
  const ticksOf = (stat: string): number[] =>
    stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .slice(11, 15)
      .map(Number);
  return msPerTick * sum(processTreeOf(pid).flatMap((each) => ticksOf(read(each, "stat"))));
}

export function residentMiBOf(pids: readonly number[]): number {
  const kibOf = (pid: number): number => Number(/^VmRSS:\s+(\d+)/m.exec(read(pid, "status"))?.[1] ?? 0);
  return sum(pids.flatMap(processTreeOf).map(kibOf)) / 1_024;
}

/** Returns the process and its descendants, such as a node's snapshot process. */
export function processTreeOf(pid: number): readonly number[] {
  const children = read(pid, `task/${pid}/children`).match(/\d+/g) ?? [];
  return [pid, ...children.flatMap((child) => processTreeOf(Number(child)))];
}

/** Returns an empty string if the process has exited. */
function read(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "latin1");
  } catch {
    return "";
  }
}

/**
 * Reads the CPU time and memory usage of processes from /proc. Only Linux has /proc. On other systems, every
 * reading is undefined and is recorded as such in the result file. This module also tracks the cleanup
 * actions that must run on every kind of exit. It stops only processes that were registered for cleanup.
 */
import { readdirSync, readFileSync } from "node:fs";
import { pause } from "../../support/wait.ts";
import { hostClockMs } from "./spec.ts";

/** /proc uses 100 clock ticks per second on every Linux system that Node.js supports. */
const microsPerTick = 10_000;

export interface CpuTime {
  /** User and system time of all threads, including those that have exited. */
  readonly allMicros: number;
  /**
   * CPU time of the JavaScript thread. The remainder is the thread pool (disk I/O) and V8's helper threads
   * (GC, compilation).
   */
  readonly mainThreadMicros: number;
}

export function cpuTimeOf(pid: number): CpuTime | undefined {
  const all = ticksIn(`/proc/${pid}/stat`);
  const main = ticksIn(`/proc/${pid}/task/${pid}/stat`);
  if (all === undefined || main === undefined) return undefined;
  return { allMicros: all * microsPerTick, mainThreadMicros: main * microsPerTick };
}

function ticksIn(path: string): number | undefined {
  const text = tryRead(path);
  if (text === undefined) return undefined;
  // The process name is in parentheses and may contain any character. Fields 14 and 15 are utime and stime.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return Number(fields[11]) + Number(fields[12]);
}

/** Returns the average number of cores that the processes use during the next `windowMs`. */
export async function measureIdleCores(
  pids: readonly number[],
  windowMs: number,
): Promise<number | undefined> {
  const totalMicros = (): number =>
    pids.reduce((sum, pid) => sum + (cpuTimeOf(pid)?.allMicros ?? Number.NaN), 0);
  const [startedMs, before] = [hostClockMs(), totalMicros()];
  await pause(windowMs);
  const cores = (totalMicros() - before) / 1_000 / (hostClockMs() - startedMs);
  return Number.isNaN(cores) ? undefined : cores;
}

/** Returns the resident set size of a process. */
export function residentBytesOf(pid: number): number | undefined {
  const kib = /^VmRSS:\s+(\d+)/m.exec(tryRead(`/proc/${pid}/status`) ?? "")?.[1];
  return kib === undefined ? undefined : Number(kib) * 1024;
}

/** Returns the process and its descendants, such as a node's snapshot process. */
export function processTreeOf(pid: number): readonly number[] {
  const children = tryRead(`/proc/${pid}/task/${pid}/children`)?.match(/\d+/g) ?? [];
  return [pid, ...children.flatMap((child) => processTreeOf(Number(child)))];
}

/** Returns the busy time of all CPUs on the machine: user, nice, system and interrupts. */
export function machineBusyMicros(): number | undefined {
  const line = tryRead("/proc/stat")?.split("\n")[0]?.trim().split(/\s+/).slice(1).map(Number);
  if (line === undefined) return undefined;
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = line;
  return (user + nice + system + irq + softirq) * microsPerTick;
}

export function hasProc(): boolean {
  try {
    return readdirSync("/proc/self").length > 0;
  } catch {
    return false;
  }
}

function tryRead(path: string): string | undefined {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return undefined;
  }
}

/** Cleanup actions. Each runs at most once, and `runAll` runs them in reverse order of registration. */
export class CleanUps {
  readonly #open = new Set<() => Promise<void>>();

  /** Registers an action, and returns a function that runs it early. */
  add(undo: () => Promise<void>): () => Promise<void> {
    const once = async () => {
      if (this.#open.delete(once)) await undo();
    };
    this.#open.add(once);
    return once;
  }

  async runAll(): Promise<void> {
    for (const undo of [...this.#open].reverse()) await undo();
  }
}

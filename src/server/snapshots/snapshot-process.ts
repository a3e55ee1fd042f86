/**
 * Creates snapshots in a child process, so that the second lock machine does not use the node's event loop or
 * heap. A worker thread would not suffice, because it shares the node's address space. Allocating and
 * garbage-collecting a gigabyte there would intermittently stall all other threads. The child requests
 * entries as needed. It exits after each snapshot or when the node exits. Its entry point is
 * `snapshot-main.ts`.
 */

import { writeFileSync } from "node:fs";
import * as os from "node:os";
import { fileURLToPath } from "node:url";
import { errorMessageOf } from "../../base/error-message.ts";
import { encodeEntry } from "../../core/codec/entry.ts";
import type { LogIndex } from "../../core/raft/types.ts";
import type { SnapshotJob, SnapshotJobResult, SnapshotMaker } from "../node/snapshot-maker.ts";
import type { MemoryLimit } from "./memory-watch.ts";
import { type ProcessExit, ProcessStarter, type SpawnListener } from "./process-starter.ts";

/** The task sent to the child process. */
export interface SnapshotTask {
  /** The path of the snapshot directory, which must exist. */
  readonly path: string;
  readonly order: SnapshotJob;
  readonly memory: MemoryLimit;
}

/**
 * Messages from the child. `begun` reports that the child is ready for its task. `more` requests entries
 * starting at an index. `ended` reports that the child has finished.
 */
export type FromMaker =
  | { readonly kind: "begun" }
  | { readonly kind: "more"; readonly from: LogIndex }
  | { readonly kind: "ended"; readonly made: SnapshotJobResult };

/** The reply to `more`: entries in their on-disk encoding, or undefined if the job was cancelled. */
export interface ToMaker {
  readonly entries: readonly Uint8Array[] | undefined;
}

const main = fileURLToPath(new URL("./snapshot-main.js", import.meta.url));

type Starter = Pick<ProcessStarter, "run" | "send" | "stop">;

/**
 * `background` starts processes at low priority, and `normal` starts them at the node's priority. Two
 * starters are needed because a process cannot raise its priority once it has been lowered.
 */
interface Starters {
  readonly background: Starter;
  readonly normal: Starter;
}

function createStarters(totalBytes: number | undefined): Starters {
  const starterOf = (onSpawn: SpawnListener): Starter =>
    new ProcessStarter(main, onSpawn, undefined, totalBytes);
  return {
    background: starterOf((pid, hasOwnSession) =>
      lowerPriority(pid, os, hasOwnSession ? writeFileSync : undefined),
    ),
    normal: starterOf(() => undefined),
  };
}

/**
 * Call this while the node's heap is still small, because it spawns the shells that start the child
 * processes. `totalBytes` is the memory budget of the node and a child together.
 */
export function createProcessMaker(
  path: string,
  totalBytes: number,
  { background, normal }: Starters = createStarters(totalBytes),
): SnapshotMaker {
  let isClosed = false;
  return {
    make(job, entries, done) {
      const starter = job.isLate === true ? normal : background;
      const memory = { totalBytes, nodePid: process.pid, nodeBytes: process.memoryUsage.rss() };
      let result: SnapshotJobResult | undefined;
      let hasEnded = false;
      const onMessage = (message: FromMaker): void => {
        if (message.kind === "begun") starter.send({ path, order: job, memory } satisfies SnapshotTask);
        else if (message.kind === "ended") result = message.made;
        else
          entries(message.from, (batch) => {
            // A read from storage can outlast the child that requested it.
            if (!hasEnded) starter.send({ entries: batch?.map(encodeEntry) } satisfies ToMaker);
          });
      };
      const ended = ({ isClean, why, stderrTail }: ProcessExit): void => {
        hasEnded = true;
        // Messages to this child may still be in flight, and must not be delivered to the next child.
        if (!isClean || result === undefined) void starter.stop();
        // A failed snapshot does not harm the node. However, if snapshots keep failing, writes are rejected
        // once the log is full.
        const message = stderrTail === "" ? `the snapshot process exited unexpectedly (${why})` : stderrTail;
        done(result ?? { kind: "interrupted", why: message });
      };
      try {
        starter.run({ onMessage: (message) => onMessage(message as FromMaker), ended });
      } catch (error) {
        // Spawning can fail, for example if the host is out of memory. This must not stop the node.
        const why = `cannot start the snapshot process: ${errorMessageOf(error)}`;
        setImmediate(() => isClosed || done({ kind: "interrupted", why }));
      }
    },
    async close() {
      isClosed = true;
      await Promise.all([background.stop(), normal.stop()]);
    },
  };
}

/**
 * Lowers a process's priority, because snapshots are less urgent than the node's own work. If this fails, the
 * snapshot runs at normal priority. If the process has its own session, the session's priority is lowered
 * too. With autogroup scheduling, Linux compares process priorities only within a session.
 */
export function lowerPriority(
  pid: number | undefined,
  { getPriority, setPriority }: Pick<typeof os, "getPriority" | "setPriority">,
  setSession?: (file: string, priority: string) => void,
): void {
  const { PRIORITY_BELOW_NORMAL } = os.constants.priority;
  try {
    if (pid !== undefined && getPriority(pid) < PRIORITY_BELOW_NORMAL)
      setPriority(pid, PRIORITY_BELOW_NORMAL);
    if (pid !== undefined) setSession?.(`/proc/${pid}/autogroup`, String(PRIORITY_BELOW_NORMAL));
  } catch {
    // Not permitted, not supported, or the process has already exited.
  }
}

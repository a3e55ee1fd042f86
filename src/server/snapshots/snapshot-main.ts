/**
 * The entry point of the child process that creates one snapshot (see `snapshot-process.ts`). It writes only
 * to the snapshot directory. A crash here does not affect the node, and the process always exits when the
 * node does.
 */
import { writeFileSync } from "node:fs";
import { decodeEntry } from "../../core/codec/entry.ts";
import type { LogIndex } from "../../core/raft/types.ts";
import { limitOldGeneration } from "../heap.ts";
import { type EntrySource, makeSnapshot, type SnapshotJobResult } from "../node/snapshot-maker.ts";
import { snapshotFilesIn } from "../storage/snapshot-files.ts";
import { watchMemory } from "./memory-watch.ts";
import { paceUnderQuota } from "./quota-pacer.ts";
import type { FromMaker, SnapshotTask, ToMaker } from "./snapshot-process.ts";

limitOldGeneration({ mayRelax: false });
process.on("disconnect", () => process.exit());
// Ignore these signals. A terminal or service manager broadcasts them, but only the node should decide when
// this process exits.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => undefined);

try {
  // Make the OOM killer prefer this process over the node and most others, because a snapshot can be retried.
  writeFileSync("/proc/self/oom_score_adj", "500");
} catch {
  // Only Linux has this file.
}

function send(message: FromMaker, then = (): void => undefined): void {
  process.send?.(message, then);
}

/**
 * Returns an entry source that prefetches entries up to `last`, because a busy node is slow to reply. Each
 * batch is requested as soon as the previous one arrives. The request is in flight while that previous batch
 * is applied.
 */
function prefetchEntries(last: LogIndex): EntrySource {
  let take: Parameters<EntrySource>[1] | undefined;
  let requested: LogIndex = 0;
  const request = (from: LogIndex): void => {
    requested = from;
    send({ kind: "more", from });
  };
  process.on("message", ({ entries }: ToMaker) => {
    const batch = entries?.map(decodeEntry);
    const next = (batch?.at(-1)?.index ?? last) + 1;
    if (next <= last) request(next);
    const taking = take;
    take = undefined;
    // No callback is waiting if the snapshot has already failed.
    taking?.(batch);
  });
  return (from, taking) => {
    take = taking;
    if (requested !== from) request(from);
  };
}

process.once("message", ({ path, order: job, memory }: SnapshotTask) => {
  paceUnderQuota(memory.nodePid, job.isLate === true, watchMemory(memory));
  const ended = (made: SnapshotJobResult): void => send({ kind: "ended", made }, () => process.exit());
  makeSnapshot(snapshotFilesIn(path), job, prefetchEntries(job.header.last.index), ended);
});
// Announce readiness and wait for the task, so that no snapshot is created if the node was killed while this
// process was starting.
send({ kind: "begun" });

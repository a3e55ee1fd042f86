/**
 * Ends the snapshot process before it and its node exceed their memory budget. The kernel might kill both. A heap
 * limit would not do: it covers neither buffers nor the node, and is fixed before the node's size is known.
 */
import { readFileSync, writeSync } from "node:fs";
import { formatMebibytes } from "../../base/mebibytes.ts";

export interface MemoryLimit {
  /** For both processes together. */
  readonly totalBytes: number;
  readonly nodePid: number;
  /** The node's resident size at the start, for systems without /proc. */
  readonly nodeBytes: number;
}

const intervalMs = 25;
/** Leaves room for the kernel's own memory, and for the growth between two checks. */
const usableShare = 0.93;

/** Returns the check, for code that blocks the event loop. */
export function watchMemory({ totalBytes, nodePid, nodeBytes }: MemoryLimit): () => void {
  const check = (): void => {
    const ownBytes = anonymousBytesOf(process.pid) ?? process.memoryUsage.rss();
    if (ownBytes + (anonymousBytesOf(nodePid) ?? nodeBytes) <= usableShare * totalBytes) return;
    const budget = formatMebibytes(totalBytes);
    writeSync(2, `the snapshot does not fit into the memory budget of ${budget}: give the node more memory`);
    process.exit(1);
  };
  setInterval(check, intervalMs).unref();
  return check;
}

/** Leaves out mapped files, which the two processes share and the kernel can reclaim. */
function anonymousBytesOf(pid: number): number | undefined {
  try {
    const kibibytes = /^RssAnon:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1];
    return kibibytes === undefined ? undefined : 1024 * Number(kibibytes);
  } catch {
    return undefined;
  }
}

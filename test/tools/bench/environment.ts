/** Describes the machine for a result, including the sync latency of the disk under test. */
import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { cpus, tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { percentile } from "./stats.ts";

export function describeMachine(): string {
  const processor = `${cpus().length} cores (${cpus()[0]?.model.trim()})`;
  const memory = `${Math.round(totalmem() / 2 ** 30)} GiB of memory`;
  return `${processor}, ${memory}, median fdatasync latency ${measureSyncMs().toFixed(2)} ms`;
}

function measureSyncMs(): number {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-bench-"));
  const file = openSync(join(folder, "appended"), "w");
  try {
    const samples = Array.from({ length: 500 }, () => {
      const begunMs = performance.now();
      writeSync(file, Buffer.alloc(256, "x"));
      fdatasyncSync(file);
      return performance.now() - begunMs;
    });
    return percentile(samples, 0.5);
  } finally {
    closeSync(file);
    rmSync(folder, { recursive: true });
  }
}

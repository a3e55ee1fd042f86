/** Protects a long-running process from a reader of stderr that has stalled. */
import { sleep } from "../clients/typescript/transport/index.ts";
import type { Output } from "./output.ts";
import { flush, isBackedUp, queueWrites } from "./stderr-queue.ts";

const flushMsMax = 1_000;

/** Runs `serve` with asynchronous writes to stderr, and then gives the reader a moment to receive the rest. */
export async function withQueuedStderr<T>(serve: () => Promise<T>): Promise<T> {
  const restore = queueWrites(process.stderr);
  try {
    return await serve();
  } finally {
    await Promise.race([flush(process.stderr), sleep(flushMsMax)]);
    restore();
  }
}

/** Drops all lines from when stderr's buffer is full until it has drained, and then reports their number. */
export function withBacklogLimit(
  write: (line: string) => void,
  isFull: () => boolean,
  report: (dropped: number) => void,
): (line: string) => void {
  let dropped = 0;
  const resume = (): void => {
    const count = dropped;
    dropped = 0;
    report(count);
  };
  return (line) => {
    if (dropped === 0 && !isFull()) write(line);
    else if (dropped++ === 0) process.stderr.once("drain", resume);
  };
}

/** Returns a function that prints messages of one event, with a bounded backlog. */
export function createServiceLog(output: Output, event: string): (text: string) => void {
  return withBacklogLimit(
    (text) => output.note(event, text),
    () => isBackedUp(process.stderr),
    (leftOut) =>
      output.note("log-dropped", `${leftOut} messages were dropped because stderr was not read`, { leftOut }),
  );
}

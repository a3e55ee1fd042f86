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

/**
 * Drops all lines from when stderr's buffer is full until it is empty, and then reports their number. `write` and
 * `report` may call `onLost` if their write fails. The lost lines are then reported before the next one.
 */
export function withBacklogLimit(
  write: (line: string, onLost: () => void) => void,
  isFull: () => boolean,
  report: (dropped: number, onLost: () => void) => void,
): (line: string) => void {
  let dropped = 0;
  let isDropping = false;
  const dropOne = (): void => void dropped++;
  const resume = (): void => {
    process.stderr.off("drain", resume);
    const count = dropped;
    dropped = 0;
    isDropping = false;
    report(count, () => (dropped += count));
  };
  return (line) => {
    // If the reader exits, the buffer is discarded without a `drain` event. A named pipe can get a new reader.
    if (dropped > 0 && (!isDropping || process.stderr.writableLength === 0)) resume();
    if (!isDropping && isFull()) {
      isDropping = true;
      process.stderr.on("drain", resume);
    }
    if (isDropping) dropOne();
    else write(line, dropOne);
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

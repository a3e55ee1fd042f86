/**
 * Keeps a stalled reader from blocking the event loop. Node.js writes synchronously to terminals and files, and to
 * pipes that a child process has inherited. A stream already is a queue with one write in flight, so only that
 * write moves to the thread pool. The descriptor's blocking mode, which other processes share, does not change.
 */
import { write } from "node:fs";

/** The poll interval for a full pipe in non-blocking mode. */
const retryMs = 20;
const backlogMax = 64 * 1024;

/**
 * Makes all writes to the stream asynchronous, until the returned function is called. After an error, such as a
 * closed pipe or a full disk, the message is dropped and the stream stays usable.
 */
export function queueWrites(
  stream: NodeJS.WriteStream & { readonly fd?: number },
  onError?: (error: Error) => void,
): () => void {
  const { fd } = stream;
  // A Windows console needs the conversion that the stream does.
  if (fd === undefined || process.platform === "win32") return () => undefined;
  const queued = {
    _write: (chunk: string, encoding: BufferEncoding, done: () => void) =>
      writeAll(fd, Buffer.from(chunk, encoding), (error) => {
        if (error !== undefined) onError?.(error);
        done();
      }),
    _writev: undefined,
  };
  Object.assign(stream, queued);
  return () => {
    for (const method of Object.keys(queued)) Reflect.deleteProperty(stream, method);
  };
}

function writeAll(fd: number, bytes: Buffer, done: (error?: Error) => void): void {
  if (bytes.length === 0) return done();
  write(fd, bytes, (error, written) => {
    if (error === null) writeAll(fd, bytes.subarray(written), done);
    else if (error.code === "EAGAIN") setTimeout(writeAll, retryMs, fd, bytes, done);
    else done(error);
  });
}

/** Returns true if the reader is so far behind that messages which repeat should be dropped. */
export function isBackedUp(stream: NodeJS.WriteStream): boolean {
  return stream.writableLength > backlogMax;
}

/** Resolves when everything that is queued now has been written. */
export async function flush(stream: NodeJS.WriteStream): Promise<void> {
  if (stream.writableLength > 0) await new Promise((resolve) => stream.write("", resolve));
}

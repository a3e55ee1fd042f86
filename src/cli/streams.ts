/** Handles write errors on stdout and stderr. */
import { fstatSync, writeFileSync } from "node:fs";
import { exitCodes } from "./exit-codes.ts";
import type { Output } from "./output.ts";

/**
 * Fails the command if its output cannot be written, because a script would otherwise continue with
 * incomplete output. Two kinds of error are ignored: a closed stdout pipe (`holdfast ls | head -1`), and any
 * error on stderr. If `run` exited on these errors, its command would keep running while the lock expired.
 */
export function guardStreams(output: Output): void {
  const fail = (error: NodeJS.ErrnoException): void => {
    if (error.code === "EPIPE") return;
    const detail = `cannot write to stdout (${error.message}), so the output is incomplete. The command may still have taken effect.\nFree some space, or redirect the output elsewhere.`;
    output.failure({ exitCode: exitCodes.fault, code: "output-failed", detail });
    process.exit(exitCodes.fault);
  };
  process.stdout.on("error", fail);
  process.stderr.on("error", () => {});
  if (!isFile(process.stdout)) return;
  // Use `writeFileSync`, which avoids two problems when stdout is a file. Node.js ignores short writes, and
  // it emits errors too late for a short-lived command to see them.
  process.stdout._write = (chunk: Buffer, _encoding, done) => {
    try {
      writeFileSync(process.stdout.fd, chunk);
    } catch (error) {
      fail(error as NodeJS.ErrnoException);
    }
    done();
  };
}

function isFile({ fd, isTTY }: typeof process.stdout): boolean {
  // Worker threads have no file descriptor.
  if (isTTY || fd === undefined) return false;
  const stat = fstatSync(fd);
  return stat.isFile() || stat.isCharacterDevice();
}

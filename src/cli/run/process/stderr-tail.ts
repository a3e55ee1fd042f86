/**
 * Keeps the end of a command's stderr.
 *
 *    command ──▶ tee ──▶ the run's own stderr
 *                 └────▶ the run, which keeps the tail
 *
 * `tee` outlives the run, so no output is lost if the run is killed, and a slow destination cannot block renewals.
 * The pipes are FIFOs, because those of Node.js are sockets, on which `> /dev/stderr` fails.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, mkdtempSync, openSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { jobErrorBytesMax } from "../../../api/names.ts";
import { checkCommand } from "./child.ts";

export interface StderrTail {
  /** The descriptor to give to the command. */
  readonly fd: number;
  /** Call this once, after the command has ended. */
  end(): Promise<string>;
}

/** A daemon that the command has started can keep the pipe open forever. */
const drainMsMax = 2_000;

/** Rejects if there is no `tee`, no `mkfifo` or no writable temporary directory. */
export async function captureStderr(): Promise<StderrTail> {
  checkCommand("tee");
  const [input, copy] = [createPipe(), createPipe()];
  const script = "trap '' HUP INT QUIT TERM PIPE USR1 USR2; exec tee /dev/fd/3";
  const tee = spawn("/bin/sh", ["-c", script], {
    stdio: [input.readFd, 2, "ignore", copy.writeFd],
    detached: true,
  });
  await once(tee, "spawn");
  tee.unref();
  closeSync(input.readFd);
  closeSync(copy.writeFd);
  let tail = Buffer.alloc(0);
  const reader = new Socket({ fd: copy.readFd, readable: true, writable: false });
  reader.on("data", (chunk: Buffer) => {
    tail = Buffer.concat([tail, chunk]).subarray(-jobErrorBytesMax);
  });
  const closed = once(reader, "close").catch(() => undefined);
  return {
    fd: input.writeFd,
    async end() {
      closeSync(input.writeFd);
      const timer = setTimeout(() => reader.destroy(), drainMsMax);
      await closed;
      clearTimeout(timer);
      return tail.toString();
    },
  };
}

function createPipe(): { readonly readFd: number; readonly writeFd: number } {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-"));
  try {
    const path = join(directory, "pipe");
    execFileSync("mkfifo", [path], { stdio: "ignore" });
    // Opening one end blocks until the other is open.
    const placeholder = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const pipe = { writeFd: openSync(path, "w"), readFd: openSync(path, "r") };
    closeSync(placeholder);
    return pipe;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Real pipes and terminals whose reader can stall, as the output of a process. They close when the test ends. */
import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, constants, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { type RunningProcess, startFile } from "../cli/process.ts";
import { temporaryDirectory } from "./temporary-directory.ts";
import { until } from "./wait.ts";

/** A pipe is `shared` if another process has put it into blocking mode, as starting a child with it does. */
export type OutputKind = "pipe" | "shared pipe" | "terminal";

export interface BlockableOutput {
  readonly path: string;
  readonly fd: number;
  /** What the reader has received. */
  text(): string;
  /** Resolves once no further byte can be written. */
  block(): Promise<void>;
  unblock(): void;
  /** Kills the reader of a pipe, and resolves once it has exited. */
  killReader(): Promise<unknown>;
  /** Opens a pipe with a new reader, whose output `text` then returns. */
  restartReader(): void;
}

export async function createBlockableOutput(kind: OutputKind): Promise<BlockableOutput> {
  const device = kind === "terminal" ? await openTerminal() : openPipe();
  const { path } = device;
  let { reader } = device;
  const fd = openSync(path, constants.O_WRONLY | constants.O_NOCTTY);
  const probe = openSync(path, constants.O_WRONLY | constants.O_NOCTTY | constants.O_NONBLOCK);
  onTestFinished(() => {
    reader.child.kill("SIGKILL");
    for (const each of [fd, probe]) closeSync(each);
  });
  return {
    path,
    fd,
    text: () => reader.stdout(),
    async block() {
      if (kind === "terminal") reader.child.stdin?.write(ctrlS);
      else await stop(reader);
      if (kind === "shared pipe") spawnSync("true", { stdio: ["ignore", fd, "ignore"] });
      await until(() => (kind === "terminal" || isFull(probe, 65_536)) && isFull(probe, 1));
    },
    unblock: () =>
      void (kind === "terminal" ? reader.child.stdin?.write(ctrlQ) : reader.child.kill("SIGCONT")),
    killReader() {
      reader.child.kill("SIGKILL");
      return reader.ended;
    },
    restartReader() {
      reader = startFile("cat", [path]);
    },
  };
}

const [ctrlS, ctrlQ] = ["\x13", "\x11"];

interface Device {
  readonly path: string;
  readonly reader: RunningProcess;
}

/** Uses util-linux's `script`, whose stdin is the keyboard and whose stdout is the screen. */
async function openTerminal(): Promise<Device> {
  const reader = startFile("script", ["-qfc", "tty; exec cat", "/dev/null"]);
  return { path: (await reader.waitForOutput("stdout", /\n/)).trim(), reader };
}

function openPipe(): Device {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const path = join(directory.path, "pipe");
  execFileSync("mkfifo", [path]);
  return { path, reader: startFile("cat", [path]) };
}

/** Until it has handled the signal, a reader that waits in `read` can still empty the pipe once. */
async function stop({ child }: RunningProcess): Promise<void> {
  child.kill("SIGSTOP");
  await until(() => /^State:\s+T/m.test(readFileSync(`/proc/${child.pid}/status`, "utf8")));
}

function isFull(fd: number, bytes: number): boolean {
  try {
    writeSync(fd, "\n".repeat(bytes));
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
    return true;
  }
}

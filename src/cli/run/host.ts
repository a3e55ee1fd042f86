/** Everything that a run uses of its machine. Tests replace it to run in virtual time, without processes. */
import { execFile } from "node:child_process";
import { type ClientHost, machineHost } from "../../clients/typescript/transport/index.ts";
import type { SignalHost } from "../signals.ts";
import { isOnTerminal, startChild } from "./process/child.ts";

export interface RunHost extends ClientHost {
  readonly process: SignalHost["process"] & Pick<NodeJS.Process, "env" | "uptime">;
  readonly isOnTerminal: typeof isOnTerminal;
  readonly startChild: typeof startChild;
  readonly readUtcOffset: typeof readUtcOffset;
}

export const processHost: RunHost = { ...machineHost, process, isOnTerminal, startChild, readUtcOffset };

/** Returns the offset that cron uses, such as `+0100`. Node.js has its own zone rules, and may misread /etc/localtime. */
function readUtcOffset(): Promise<string | undefined> {
  const options = { env: { ...process.env, TZ: undefined }, timeout: 2_000 };
  return new Promise<string | undefined>((resolve) => {
    execFile("/bin/date", ["+%z"], options, (_, stdout) => resolve(/^[+-]\d{4}/.exec(stdout)?.[0]));
  }).catch(() => undefined);
}

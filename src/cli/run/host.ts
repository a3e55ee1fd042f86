/** Everything that a run uses of its machine. Tests replace it to run in virtual time, without processes. */
import { type ClientHost, machineHost } from "../../clients/typescript/transport/index.ts";
import type { SignalHost } from "../signals.ts";
import { isOnTerminal, startChild } from "./process/child.ts";
import { readZoneRules } from "./system-zone.ts";

export interface RunHost extends ClientHost {
  readonly process: SignalHost["process"] & Pick<NodeJS.Process, "env" | "uptime">;
  readonly isOnTerminal: typeof isOnTerminal;
  readonly startChild: typeof startChild;
  readonly readZoneRules: typeof readZoneRules;
}

export const processHost: RunHost = { ...machineHost, process, isOnTerminal, startChild, readZoneRules };

/** Builds the command that starts a built-in driver (main.ts). */
import { fileURLToPath } from "node:url";
import type { Command } from "./system.ts";
import type { SystemName } from "./systems.ts";

export interface DriverOptions {
  readonly name: SystemName;
  /** The parent folder of the data directories. */
  readonly data: string;
  /** True if the driver runs in its own network namespace, and gives each server another. */
  readonly isIsolated: boolean;
}

const program = fileURLToPath(new URL("./main.js", import.meta.url));

/** `isolation` is the result of `findIsolation`. Without it, the servers listen on loopback. */
export function driverCommand(options: Omit<DriverOptions, "isIsolated">, isolation?: Command): Command {
  const all: DriverOptions = { ...options, isIsolated: isolation !== undefined };
  const command: Command = [process.execPath, program, JSON.stringify(all)];
  return isolation === undefined ? command : [...isolation, ...command];
}

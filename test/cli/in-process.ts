/**
 * Runs a command of the built CLI inside the test process, because starting Node.js takes longer than running
 * most commands. Commands may run concurrently: each has its own environment and output, tracked across
 * asynchronous calls. In-process commands receive no signals. Do not use this for a command that relies on
 * process exit for cleanup.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { root } from "../support/root.ts";
import type { CliResult } from "./process.ts";

interface CommandContext {
  readonly environment: Record<string, string | undefined>;
  stdout: string;
  stderr: string;
}

const selfCleaningCommands = new Set([
  "check",
  "cluster",
  "completion",
  "config",
  "doctor",
  "help",
  "init",
  "log",
  "ls",
  "recover",
  "release",
  "revoke",
  "semaphore",
  "session",
  "show",
  "top",
  "try",
]);

export function canRunInProcess(args: readonly string[]): boolean {
  const [command = ""] = args.filter((word, i) => !word.startsWith("-") && args[i - 1] !== "-o");
  return selfCleaningCommands.has(command);
}

const contexts = new AsyncLocalStorage<CommandContext>();
let isPatched = false;

/**
 * Patches `process` so that each in-process command sees its own streams and environment, and installs no
 * signal handlers.
 */
function patchProcess(): void {
  isPatched = true;
  for (const name of ["stdout", "stderr"] as const) {
    const stream = process[name];
    // Every command adds a listener to detect a closed pipe.
    stream.setMaxListeners(0);
    const write = stream.write.bind(stream) as (...args: readonly unknown[]) => boolean;
    stream.write = (chunk: string | Uint8Array, ...rest: readonly unknown[]): boolean => {
      const own = contexts.getStore();
      if (own === undefined) return write(chunk, ...rest);
      own[name] += typeof chunk === "string" ? chunk : Buffer.from(chunk).toString();
      return true;
    };
  }
  const on = process.on.bind(process) as (event: string, listener: () => void) => NodeJS.Process;
  const listen = (event: string, listener: () => void): NodeJS.Process =>
    contexts.getStore() !== undefined && /^(SIG|exit|uncaughtException)/.test(event)
      ? process
      : on(event, listener);
  process.on = listen as typeof process.on;
  const real = process.env;
  const own = (): NodeJS.ProcessEnv => contexts.getStore()?.environment ?? real;
  process.env = new Proxy(real, {
    get: (_, name) => Reflect.get(own(), name),
    has: (_, name) => Reflect.has(own(), name),
    set: (_, name, value) => Reflect.set(own(), name, value),
    deleteProperty: (_, name) => Reflect.deleteProperty(own(), name),
    ownKeys: () => Reflect.ownKeys(own()),
    getOwnPropertyDescriptor: (_, name) => Reflect.getOwnPropertyDescriptor(own(), name),
  });
}

/** `environment` is the command's entire environment; nothing is inherited. */
export function runInProcess(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): Promise<CliResult> {
  if (!isPatched) patchProcess();
  const own: CommandContext = { environment: { ...environment }, stdout: "", stderr: "" };
  return contexts.run(own, async () => {
    const built = pathToFileURL(join(root, "dist/cli/main.js")).href;
    const { main } = (await import(built)) as typeof import("../../src/cli/main.ts");
    return { code: await main(args), signal: null, stdout: own.stdout, stderr: own.stderr };
  });
}

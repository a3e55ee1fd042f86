/** Calls the application's hooks. A broken one must not lose a lock, stop renewals or end the process. */
import { inspect } from "node:util";

/** Turns an exception or a rejection into a process warning. Does not wait for an async hook. */
export function callHook<T>(hook: ((event: T) => unknown) | undefined, event: T): void {
  try {
    const result = hook?.(event);
    if (result !== undefined) Promise.resolve(result).catch(warn);
  } catch (error) {
    warn(error);
  }
}

function warn(error: unknown): void {
  // Unlike `String`, `inspect` accepts an object without a prototype.
  process.emitWarning(error instanceof Error || typeof error === "string" ? error : inspect(error));
}
